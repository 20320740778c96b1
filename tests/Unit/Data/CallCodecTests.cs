using DistDb.Data;
using DistDb.Data.Calls;
using DistDb.Data.Core;
using DistDb.Tests.Support;
using Microsoft.Extensions.Time.Testing;
using Answer = DistDb.Data.Calls.Answer;

namespace DistDb.Tests.Unit.Data;

/// <summary>The messages between the provider and a node.</summary>
public sealed class CallCodecTests
{
    private static readonly SqlValue[] _values =
    [
        SqlValue.Null,
        SqlValue.From(long.MinValue),
        SqlValue.From(-0.0),
        SqlValue.From(double.PositiveInfinity),
        SqlValue.From(""),
        SqlValue.From("Zoë\0"),
        SqlValue.From(Array.Empty<byte>()),
        SqlValue.From([0, 255]),
    ];

    private static readonly Call _call = new(
        CallKind.Batch,
        [
            new("SELECT ?", _values, ExpectedRows: 0),
            new("x", [default], References: new Dictionary<int, ResultReference> { [0] = new(0, 2) }),
        ]
    )
    {
        Database = "shop",
        Options = CallOptions.Strong | CallOptions.LocksAtFirstWrite,
        TimeoutMs = int.MaxValue,
        MinIndex = long.MaxValue,
        Id = "id",
        Counters = new(-5, null),
        Mode = TransactionMode.ReadOnly,
        DurationMs = 7,
        Transaction = "transaction",
        Via = "via",
        TraceParent = "parent",
        TraceState = "state",
    };

    private static readonly Answer _answer = new(
        [
            new() { RowsAffected = 3 },
            new()
            {
                Columns = [.. _values.Select(value => $"{value}")],
                Types = [.. _values.Select(value => $"{value.Kind}")],
                Rows = { _values, _values },
            },
        ],
        Index: 9
    )
    {
        Counters = new(null, 4),
        IsTentative = true,
        Transaction = "transaction",
        Node = 2,
        Leader = 0,
    };

    private static readonly CallError _error = new("constraint", 409, "UNIQUE")
    {
        SqliteCode = 2067,
        Statement = 0,
        Counters = SessionCounters.Initial,
        Master = "http://localhost:8080",
        Address = "http://localhost:9080",
        TransactionState = "open",
        Transaction = "transaction",
    };

    [Fact]
    public void Messages_are_read_as_they_were_written()
    {
        var call = CallCodec.ReadCall(Bytes(CallCodec.Write, _call));
        var answer = CallCodec.ReadAnswer(Bytes(CallCodec.Write, _answer));

        (call with { Statements = _call.Statements }).Should().Be(_call);
        call.Statements.Select(s => (s.Sql, s.ExpectedRows)).Should().Equal(("SELECT ?", 0), ("x", null));
        call.Statements[0].Values.Should().Equal(_values);
        call.Statements[1].References.Should().Equal(_call.Statements[1].References!);
        (answer with { Results = _answer.Results }).Should().Be(_answer);
        answer.Results.Select(r => (r.RowsAffected, r.Columns?[5], r.Types.Count)).Should().Equal((3, null, 0), (null, "Zoë\0", 8));
        answer.Results[1].Rows.SelectMany(row => row).Should().Equal([.. _values, .. _values]);
        CallCodec.ReadError(Bytes(CallCodec.Write, _error)).Should().Be(_error);
    }

    [Fact]
    public void The_documented_example_is_what_the_provider_sends()
    {
        var frame = new WireWriter();
        var call = new Call(CallKind.Query, [new("SELECT ?", [SqlValue.From(42L)])]) { Database = "main" };

        new Frame(FrameKind.Call, 1, Bytes(CallCodec.Write, call)).WriteTo(frame);

        var example = Markdown.CodeBlocks("text", Repository.Read("docs/design/protocol.md"))[^1];
        string.Concat(example.Split('\n').Select(line => line.Split("  ")[0].Replace(" ", "")))
            .Should()
            .Be(Convert.ToHexStringLower(frame.Written.Span));
    }

    [Fact]
    public void A_call_cannot_have_more_items_than_it_announces()
    {
        var bytes = Bytes(CallCodec.Write, _call);
        CallCodec.ItemCountOf(bytes).Should().Be(12);
        bytes[0] -= 2;

        bytes.Invoking(b => CallCodec.ReadCall(b)).Should().Throw<InvalidDataException>().WithMessage("*item count*");
    }

    [Fact]
    public void Damaged_messages_are_read_or_rejected_with_one_kind_of_exception()
    {
        var random = new Random(TestSize.Seed);
        (byte[] Bytes, Action<byte[]> Read)[] messages =
        [
            (Bytes(CallCodec.Write, _call), bytes => _ = CallCodec.ReadCall(bytes).Statements.SelectMany(s => s.Values).Count()),
            (Bytes(CallCodec.Write, _answer), bytes => CallCodec.ReadAnswer(bytes)),
            (Bytes(CallCodec.Write, _error), bytes => CallCodec.ReadError(bytes)),
        ];
        var (count, rejectedCount) = (TestSize.Of(20_000, 2_000_000), 0);
        for (var i = 0; i < count; i++)
        {
            var (bytes, read) = messages[i % messages.Length];
            try
            {
                read(Mutation.Of(bytes, random));
            }
            catch (InvalidDataException)
            {
                rejectedCount++;
            }
        }

        rejectedCount.Should().BeInRange(count / 4, count - (count / 20));
    }

    [Fact]
    public void A_long_message_takes_memory_only_as_it_arrives()
    {
        var before = GC.GetAllocatedBytesForCurrentThread();

        using var message = new MessageBuffer(1 << 30);
        message.Add([1, 2, 3]);

        (GC.GetAllocatedBytesForCurrentThread() - before).Should().BeLessThan(100_000);
    }

    [Fact]
    public void A_session_is_continued_only_soon_after_a_known_outcome()
    {
        var time = new FakeTimeProvider();
        var ids = new WriteIds(time);
        var (first, concurrent) = (ids.Take(), ids.Take());
        ids.Release(first);
        ids.Release(concurrent, new("Lost.", "timeout", isTransient: false, DistDbOutcome.Unknown));
        var second = ids.Take();
        ids.Release(second);
        time.Advance(TimeSpan.FromMinutes(1));

        second.Should().Be(first with { Number = 2 });
        new[] { first, concurrent, ids.Take() }.Select(id => id.Session).Should().OnlyHaveUniqueItems();
    }

    private static byte[] Bytes<T>(Action<WireWriter, T> write, T message)
    {
        var writer = new WireWriter();
        write(writer, message);
        return writer.ToArray();
    }
}
