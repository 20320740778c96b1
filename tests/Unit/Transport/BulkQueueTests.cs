using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Transport;
using Microsoft.Extensions.Time.Testing;

namespace DistDb.Tests.Unit.Transport;

/// <summary>Which messages are bulky, and when they are sent again.</summary>
public sealed class BulkQueueTests
{
    private const int BytesMax = 1 << 20;

    private readonly FakeTimeProvider _time = new();
    private readonly BulkQueue _queue;

    public BulkQueueTests() => _queue = new(BytesMax, _time);

    [Theory]
    [InlineData(1_000, false)]
    [InlineData(40_000, true)]
    public void Writes_and_results_are_bulky_if_they_are_large(int bytes, bool isBulky) =>
        Messages(bytes, number: 1, remainingMs: 1000).Should().OnlyContain(m => m.IsBulky == isBulky);

    [Fact]
    public void Repetitions_are_dropped_while_the_first_copy_is_in_transit()
    {
        Messages(40_000, number: 1, remainingMs: 1000).Should().OnlyContain(m => IsSent(m));
        _time.Advance(TimeSpan.FromHours(1));
        Messages(40_000, number: 1, remainingMs: 500).Should().OnlyContain(m => !IsSent(m));
        Messages(40_000, number: 2, remainingMs: 500).Should().OnlyContain(m => IsSent(m));
    }

    [Fact]
    public void After_the_receipt_repetitions_are_dropped_for_as_long_as_the_delivery_took()
    {
        IsSent(Chunk(0)).Should().BeTrue();
        _time.Advance(TimeSpan.FromSeconds(5));
        _queue.Confirm();
        _time.Advance(TimeSpan.FromSeconds(4));
        IsSent(Chunk(0)).Should().BeFalse();
        _time.Advance(TimeSpan.FromSeconds(1));
        IsSent(Chunk(0)).Should().BeTrue();
    }

    [Fact]
    public void Repetitions_are_sent_after_the_connection_has_failed()
    {
        _queue.Add(Chunk(0));
        _queue.Clear();
        IsSent(Chunk(0)).Should().BeTrue();
        _queue.Unsent.TryPeek(out _).Should().BeFalse();
    }

    [Fact]
    public void The_bytes_in_transit_are_limited()
    {
        IsSent(Chunk(0, 2 * BytesMax)).Should().BeTrue("one message always fits");
        IsSent(Chunk(1)).Should().BeFalse();
        _queue.Confirm();
        IsSent(Chunk(1)).Should().BeTrue();
    }

    private static SnapshotChunk Chunk(long offset, int bytes = 100) => new(1, offset, new byte[bytes]);

    private static PeerMessage[] Messages(int bytes, int number, int remainingMs)
    {
        var text = new string('x', bytes);
        var statement = new Statement(text, StatementParameters.None);
        var result = new StatementResult(
            0,
            0,
            new(
                ["a"],
                ["TEXT"],
                [
                    [SqlValue.From(text)],
                ]
            )
        );
        var id = new WriteId(1, 1, number);
        return
        [
            new ForwardedWrite(new(1), 1, remainingMs, 0, new() { Id = id, Statements = [statement] }),
            new WriteDuplicate(id, new(1), new(1), [result]),
        ];
    }

    private bool IsSent(PeerMessage message)
    {
        _queue.Add(message);
        return _queue.Unsent.TryRead(out _);
    }
}
