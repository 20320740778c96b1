using System.Security.Cryptography;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Transport;
using DistDb.Tests.Support;

namespace DistDb.Tests.Integration.Replication;

/// <summary>Offline writes of node 2, whose messages are lost at chosen moments.</summary>
public sealed class OutboxTests
{
    /// <summary>Node 2 still knows its leader, so a write becomes tentative only at its time limit.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(2);

    [Fact]
    public async Task A_write_whose_answer_was_lost_is_not_repeated()
    {
        await using var cluster = await InProcessCluster.StartAsync();
        var deafness = cluster.Network.Drop(letter => letter.To == 2);

        var result = WriteAsync(cluster, "INSERT INTO w(token) VALUES ('once')");

        await Wait.UntilAsync("the leader has it", async () => (await cluster.TokensAsync(0)).Count == 1);
        (await result).Should().BeOfType<WriteResult.Tentative>();
        await cluster.CrashAsync(2);
        deafness.Dispose();
        await cluster.StartAsync(2);
        await DrainAsync(cluster, conflictCount: 0);
        (await cluster.TokensAsync(2, isStrong: true)).Should().Equal("once");
    }

    [Fact]
    public async Task A_write_in_doubt_never_gets_tentative_keys()
    {
        await using var cluster = await InProcessCluster.StartAsync();
        cluster.Network.CutOff(2);

        var result = await WriteAsync(cluster, "INSERT INTO w(token) VALUES ('x') RETURNING rowid");

        result.Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.OutcomeUnknown);
        cluster[2].Offline.Outbox.Totals.WaitingCount.Should().Be(0);
    }

    [Fact]
    public async Task A_late_copy_does_not_execute_a_discarded_write()
    {
        await using var cluster = await InProcessCluster.StartAsync();
        var delay = cluster.Network.Drop(letter => letter is { From: 2, Message: ForwardedWrite });
        var id = ((WriteResult.Tentative)await WriteAsync(cluster, "INSERT INTO w VALUES ('late', 1)")).Id!;
        var late = cluster.Network.Sent.First(letter => letter is { From: 2, Message: ForwardedWrite });
        await cluster.CrashAsync(2);
        delay.Dispose();
        (await cluster.InsertAsync(0, "first", k: 1)).Should().BeOfType<WriteResult.Done>();
        await cluster.StartAsync(2);
        await DrainAsync(cluster, conflictCount: 1);
        cluster[2].Offline.Outbox.Discard("main", id).Should().BeNull();
        (await cluster.WriteAsync(0, "first", "UPDATE w SET k = 2 WHERE token = ?")).Should().BeOfType<WriteResult.Done>();

        var copy = (ForwardedWrite)late.Message;
        var again = await cluster[1].Writes.WriteAsync(copy.Command, InProcessCluster.Options.RequestTimeout, null, default);

        again.Should().Be(new WriteResult.NotDone(OfflineContext.Superseded));
    }

    [Theory]
    [InlineData(false, "was revoked")]
    [InlineData(true, "has expired")]
    public async Task The_token_is_checked_again(bool expires, string reason)
    {
        await using var cluster = await InProcessCluster.StartAsync();
        await CreateTokenAsync(cluster, "admin");
        var hash = await CreateTokenAsync(cluster, "till", lifetimeMs: expires ? 1 : null);
        await cluster.SettleAsync();
        cluster.Network.CutOff(2);
        (await WriteAsync(cluster, "INSERT INTO w(token) VALUES ('x')", hash)).Should().BeOfType<WriteResult.Tentative>();
        if (!expires)
        {
            // A new token with the same name must not count.
            (await cluster[0].ChangeTokensAsync(new RevokeTokenOperation("till"), default)).Should().BeOfType<WriteResult.Done>();
            await CreateTokenAsync(cluster, "till");
        }

        await cluster.CrashAsync(2);
        cluster.Network.Heal();
        await cluster.StartAsync(2);

        await DrainAsync(cluster, conflictCount: 1);
        cluster[2].Offline.Outbox.List(_ => true)[0].Writes[0].Conflict!.Failure.Detail.Should().Contain(reason);
        (await cluster.TokensAsync(0, isStrong: true)).Should().BeEmpty();
    }

    [Fact]
    public async Task Tentative_reads_see_each_write_once_while_the_outbox_is_submitted()
    {
        const int Count = 300;
        await using var cluster = await InProcessCluster.StartAsync(_ =>
            InProcessCluster.Options with
            {
                Offline = new() { BatchWritesMax = 7 },
            }
        );
        var delay = cluster.Network.Hold(letter => letter is { From: 2, Message: ForwardedWrite });
        for (var i = 0; i < Count; i++)
        {
            var timeout = i == 0 ? _timeout : InProcessCluster.Options.RequestTimeout;
            (await WriteAsync(cluster, "INSERT INTO w(token) VALUES ('x')", timeout: timeout)).Should().BeOfType<WriteResult.Tentative>();
        }

        delay.Dispose();
        bool isWaiting;
        do
        {
            isWaiting = cluster[2].Offline.Outbox.HasWaiting("main");
            var read = await cluster[2]
                .Reads.QueryAsync(
                    "main",
                    InProcessCluster.Sql("SELECT count(*) FROM w"),
                    new() { IsTentative = true },
                    new(InProcessCluster.Options.RequestTimeout),
                    default
                );
            read.Should().BeOfType<QueryResult.Done>().Which.Rows.Rows[0][0].Integer.Should().Be(Count);
        } while (isWaiting);

        (await cluster.TokensAsync(0, isStrong: true)).Should().HaveCount(Count);
    }

    private static Task<WriteResult> WriteAsync(InProcessCluster cluster, string sql, byte[]? tokenHash = null, TimeSpan? timeout = null) =>
        cluster[2]
            .Offline.Writer.WriteAsync(
                new()
                {
                    Statements = [InProcessCluster.Sql(sql) with { Counters = SessionCounters.Unknown }],
                    Client = "127.0.0.1",
                    Token = tokenHash is null ? null : "till",
                },
                timeout ?? _timeout,
                tokenHash,
                memory: null
            );

    private static Task DrainAsync(InProcessCluster cluster, int conflictCount) =>
        cluster.UntilAsync(
            () => cluster[2].Offline.Outbox.Totals is { WaitingCount: 0 } totals && totals.ConflictCount == conflictCount,
            "no write waits"
        );

    private static async Task<byte[]> CreateTokenAsync(InProcessCluster cluster, string name, long? lifetimeMs = null)
    {
        var hash = RandomNumberGenerator.GetBytes(CreateTokenOperation.HashBytes);
        var create = new CreateTokenOperation(name, TokenRole.Admin, [], lifetimeMs, hash, MustBeFirst: false);
        (await cluster[0].ChangeTokensAsync(create, default)).Should().BeOfType<WriteResult.Done>();
        return hash;
    }
}
