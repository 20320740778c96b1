using System.Net.WebSockets;
using Dapper;
using DistDb.Data;
using DistDb.Data.Calls;
using DistDb.Data.Core;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>A malformed frame closes its connection, and harms neither the node nor other connections.</summary>
public sealed class MalformedFrameTests(SharedNode shared) : IClassFixture<SharedNode>
{
    [Theory]
    [InlineData("ffff0301000000", "too long")]
    [InlineData("00006301000000", "not expected")]
    [InlineData("00000701000000", "not expected")]
    [InlineData("0100030100000000", "bytes are required")]
    [InlineData("0400010100000000000000", "number of bytes")]
    [InlineData("0400010100000001000000" + "020002010000000000", "longer than announced")]
    [InlineData("0400010100000009000000" + "0400010100000009000000", "not expected")]
    [InlineData("0400010100000001000000" + "010004010000007f", "item count")]
    public async Task The_node_says_why_it_closes_the_connection(string frames, string reason)
    {
        using var client = await RawCallClient.OpenAsync(shared.Cluster.Master.Address);

        await client.SendAsync(Convert.FromHexString(frames));

        (await client.ReadAsync()).Should().BeNull();
        client.CloseReason.Should().Contain(reason);
    }

    [Fact]
    public async Task Damaged_calls_cause_no_internal_error_and_leak_nothing()
    {
        // With so few requests, a leaked one soon shows.
        await using var cluster = await ProcessCluster.StartAsync(0, "--max-requests", "32", "--timeout", "2s");
        await using var bystander = new DistDbConnection($"Servers={cluster.Master.Address};Command Timeout=120");
        await bystander.OpenAsync();
        await bystander.ExecuteAsync("CREATE TABLE t (a)");
        var random = new Random(TestSize.Seed);
        Dictionary<string, int> outcomes = [];
        var client = await RawCallClient.OpenAsync(cluster.Master.Address);
        for (var i = 0u; i < TestSize.Of(1500, 100_000); i++)
        {
            var outcome = await TryAsync(client, Mutation.Of(Draw(random, 2 * i), random), (2 * i) + 1_000_001);
            outcomes[outcome] = outcomes.GetValueOrDefault(outcome) + 1;
            if (outcome == "closed")
            {
                client.Dispose();
                client = await RawCallClient.OpenAsync(cluster.Master.Address);
            }
        }

        client.Dispose();
        outcomes.Keys.Should().Contain(["closed", "answered", "sql_error", "bad_request"]).And.NotContain("internal");
        cluster.Master.Log.Should().NotContainAny("internal error", "Exception");
        await bystander.ExecuteAsync("INSERT INTO t VALUES (1)");
        await Wait.UntilAsync("all requests have ended", async () =>
        {
            using var last = await RawCallClient.OpenAsync(cluster.Master.Address);
            await last.SendAsync([.. Enumerable.Range(1, 32).SelectMany(n => RawCallClient.Query((uint)n, "SELECT 1"))]);
            var answerCount = 0;
            while (answerCount < 32 && await last.ReadAsync() is { Kind: FrameKind.Answer })
            {
                answerCount++;
            }

            return answerCount == 32;
        });
    }

    private static byte[] Draw(Random random, uint number)
    {
        SqlValue[] values = [SqlValue.From("text"), SqlValue.From(1.5)];
        var references = new Dictionary<int, ResultReference> { [1] = new(0, 0) };
        Call[] calls =
        [
            new(CallKind.Query, [new("SELECT ?, ?", values)]),
            new(CallKind.Run, [new("PRAGMA table_info(t)", [])]),
            new(CallKind.Exec, [new("INSERT INTO t VALUES (? || ?)", values)]) { Id = $"{number}" },
            new(CallKind.Batch, [new("SELECT 1", [], 1), new("INSERT INTO t VALUES (? || ?)", values, References: references)]),
            new(CallKind.Begin, [new("SELECT 1", [])]) { Mode = TransactionMode.ReadOnly, DurationMs = 1 },
            new(CallKind.Commit, []) { Transaction = "unknown", Via = "unknown" },
        ];
        var frame = RawCallClient.Bytes(
            number,
            random.GetItems(calls, 1)[0] with
            {
                Database = "main",
                Counters = SessionCounters.Initial,
            }
        );
        var message = frame.AsSpan(Frame.HeaderBytes);
        return random.Next(4) > 0
            ? frame
            :
            [
                .. RawCallClient.Bytes(Frame.OfByteCount(FrameKind.Long, number, message.Length)),
                .. RawCallClient.Bytes(new(FrameKind.Part, number, message[..9])),
                .. RawCallClient.Bytes(new(FrameKind.CallEnd, number, message[9..])),
                .. random.Next(2) == 0 ? RawCallClient.Bytes(new(FrameKind.Cancel, number, [])) : [],
            ];
    }

    /// <summary>Sends damaged frames and a valid query, and returns what has become of the former by the time of the answer.</summary>
    private static async Task<string> TryAsync(RawCallClient client, byte[] damaged, uint number)
    {
        var outcome = "answered";
        try
        {
            // If a length was damaged, the node waits for more bytes. Then the connection ends within a frame.
            var rest = damaged.AsSpan();
            while (!(rest is [_, > 0x7f, ..]) && Frame.TryRead(rest, out var frame))
            {
                rest = rest[(Frame.HeaderBytes + frame.Payload.Length)..];
            }

            var isComplete = rest.IsEmpty;
            await client.SendAsync([.. damaged, .. RawCallClient.Query(number, "SELECT 1")]);
            while (isComplete && await client.ReadAsync() is var (kind, call, payload))
            {
                if (call == number)
                {
                    return outcome;
                }

                outcome = kind == FrameKind.Error ? CallCodec.ReadError(payload).Code : outcome;
            }
        }
        catch (WebSocketException)
        {
            // The node has closed the connection because of an earlier long call.
        }

        return "closed";
    }
}
