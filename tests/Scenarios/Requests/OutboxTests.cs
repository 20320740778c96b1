using System.Security.Cryptography;
using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Transport;
using DistDb.Tests.Support;

namespace DistDb.Tests.Scenarios.Requests;

/// <summary>Offline writes of node 2, whose messages are lost at chosen moments.</summary>
public sealed class OutboxTests
{
    /// <summary>Node 2 still knows its leader, so a write becomes tentative only at its time limit.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(2);

    [Scenario]
    public async Task A_write_whose_answer_was_lost_is_not_repeated()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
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

    [Scenario]
    public async Task A_numbered_id_is_refused()
    {
        await using var cluster = await ScenarioCluster.StartAsync();

        var result = await WriteAsync(cluster, "INSERT INTO w(token) VALUES ('no')", id: new NumberedId(Guid.AllBitsSet, 1).ToString());

        result.Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.BadRequest);
        (await cluster.TokensAsync(2, isStrong: true)).Should().BeEmpty();
    }

    /// <summary>A write with an unknown outcome gets no tentative keys, so its client repeats it.</summary>
    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(false, false, 0)]
    [InlineData(true, false, 1)]
    [InlineData(true, true, 0)]
    public async Task A_repetition_is_recognized_even_if_its_id_has_expired(bool expires, bool crashes, int conflictCount)
    {
        // Only the protocol of an earlier release lets a jump of the clocks expire the id.
        var options = ScenarioCluster.Options with
        {
            Maintenance = ScenarioCluster.Options.Maintenance with { PostponesUpgrade = expires },
        };
        await using var cluster = await ScenarioCluster.StartAsync(_ => options);
        var sql = $"INSERT INTO w(token) VALUES ('once'){(crashes ? "" : " RETURNING token")}";
        var deafness = cluster.Network.Drop(letter => letter.To == 2);
        var first = WriteAsync(cluster, sql, timeout: crashes ? ScenarioCluster.Options.RequestTimeout : _timeout, id: "pay");
        await Wait.UntilAsync("the leader has it", async () => (await cluster.TokensAsync(0)).Count == 1);
        if (crashes)
        {
            await cluster.CrashAsync(2);
            await cluster.StartAsync(2);
        }

        (await first).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.OutcomeUnknown);
        var silence = cluster.Network.Drop(letter => letter.From == 2);
        await cluster.CrashAsync(2);
        await cluster.StartAsync(2);
        (await WriteAsync(cluster, sql, id: "pay")).Should().BeOfType<WriteResult.Tentative>();
        await cluster.CrashAsync(2);
        await cluster.CrashAsync(1);
        await cluster.CrashAsync(0);
        cluster.ShiftClocks(expires ? TimeSpan.FromHours(25) : TimeSpan.Zero);
        await cluster.StartAsync(0);
        await cluster.StartAsync(1);
        await cluster.ElectAsync(0);
        deafness.Dispose();
        silence.Dispose();
        await cluster.StartAsync(2);

        await DrainAsync(cluster, conflictCount);
        (await cluster.TokensAsync(2, isStrong: true)).Should().Equal("once");
    }

    /// <summary>The node cannot tell which database of that name the leader had at the first attempt.</summary>
    [Scenario]
    public async Task A_write_with_an_unknown_outcome_is_not_kept_if_the_node_learns_of_its_database_later()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var deafness = cluster.Network.Hold(letter => letter.To == 2);
        var silence = cluster.Network.Drop(letter => letter is { From: 2, Message: ForwardedWrite });
        (await cluster[0].Writes.SubmitAsync(new CreateDatabaseOperation("shop", false), Caller.Node, default))
            .Should()
            .BeOfType<WriteResult.Done>();
        (await cluster[0].WriteAsync("shop", [ScenarioCluster.Sql("CREATE TABLE t(n)")], false, null, default))
            .Should()
            .BeOfType<WriteResult.Done>();

        var result = WriteAsync(cluster, "INSERT INTO t VALUES (1)", database: "shop");
        await cluster.UntilAsync(() => silence.Count > 0, "the first attempt is lost");
        deafness.Dispose();

        (await result).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.OutcomeUnknown);
        cluster[2].Offline.Outbox.Totals.Bytes.Should().Be(0);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Writes_are_committed_at_once_again_under_steady_load()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ =>
            ScenarioCluster.Options with
            {
                Offline = new() { DrainWaitMax = ScenarioCluster.Options.RequestTimeout },
            }
        );
        var delay = cluster.Network.Hold(letter => letter is { From: 2, Message: ForwardedWrite });
        (await WriteAsync(cluster, "INSERT INTO w(token) VALUES ('first')")).Should().BeOfType<WriteResult.Tentative>();

        var second = WriteAsync(cluster, "INSERT INTO w(token) VALUES ('second')", timeout: ScenarioCluster.Options.RequestTimeout);
        delay.Dispose();

        (await second).Should().BeOfType<WriteResult.Done>();
        (await cluster.TokensAsync(2)).Should().BeEquivalentTo("first", "second");
    }

    [Scenario]
    public async Task A_late_copy_does_not_execute_a_discarded_write()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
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
        var again = await cluster[1].Writes.WriteAsync(copy.Command, ScenarioCluster.Options.RequestTimeout, null, default);

        again.Should().Be(new WriteResult.NotDone(OfflineContext.Superseded));
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(false, "was revoked")]
    [InlineData(true, "has expired")]
    public async Task The_token_is_checked_again(bool expires, string reason)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await CreateTokenAsync(cluster, "admin");
        var hash = await CreateTokenAsync(cluster, "till", lifetimeMs: expires ? 3_600_000 : null);
        await cluster.SettleAsync();
        cluster.Network.CutOff(2);
        (await WriteAsync(cluster, "INSERT INTO w(token) VALUES ('x')", hash)).Should().BeOfType<WriteResult.Tentative>();
        if (expires)
        {
            cluster.ShiftClocks(TimeSpan.FromHours(1));
        }
        else
        {
            // A new token with the same name must not count.
            (await cluster[0].Tokens.ChangeAsync(new RevokeTokenOperation("till"), Caller.Node, default))
                .Should()
                .BeOfType<WriteResult.Done>();
            await CreateTokenAsync(cluster, "till");
        }

        await cluster.CrashAsync(2);
        cluster.Network.Heal();
        await cluster.StartAsync(2);

        await DrainAsync(cluster, conflictCount: 1);
        cluster[2].Offline.Outbox.List(_ => true)[0].Writes[0].Conflict!.Failure.Detail.Should().Contain(reason);
        (await cluster.TokensAsync(0, isStrong: true)).Should().BeEmpty();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Tentative_reads_see_each_write_once_while_the_outbox_is_submitted()
    {
        const int Count = 300;
        await using var cluster = await ScenarioCluster.StartAsync(_ =>
            ScenarioCluster.Options with
            {
                Offline = new() { BatchWritesMax = 7, DrainWaitMax = TimeSpan.Zero },
            }
        );
        var delay = cluster.Network.Hold(letter => letter is { From: 2, Message: ForwardedWrite });
        for (var i = 0; i < Count; i++)
        {
            var timeout = i == 0 ? _timeout : ScenarioCluster.Options.RequestTimeout;
            (await WriteAsync(cluster, "INSERT INTO w(token) VALUES ('x')", timeout: timeout)).Should().BeOfType<WriteResult.Tentative>();
        }

        delay.Dispose();
        bool isWaiting;
        do
        {
            isWaiting = cluster[2].Offline.Outbox.CountWaiting("main") > 0;
            var read = await cluster[2]
                .Reads.QueryAsync(
                    "main",
                    ScenarioCluster.Sql("SELECT count(*) FROM w"),
                    new() { IsTentative = true },
                    new(ScenarioCluster.Options.RequestTimeout),
                    default
                );
            read.Should().BeOfType<QueryResult.Done>().Which.Rows.Rows[0][0].Integer.Should().Be(Count);
            await cluster.Loop.DelayAsync(TimeSpan.FromMilliseconds(1));
        } while (isWaiting);

        (await cluster.TokensAsync(0, isStrong: true)).Should().HaveCount(Count);
    }

    private static Task<WriteResult> WriteAsync(
        ScenarioCluster cluster,
        string sql,
        byte[]? tokenHash = null,
        TimeSpan? timeout = null,
        string? id = null,
        string database = "main"
    ) =>
        cluster[2]
            .Offline.Writer.WriteAsync(
                new()
                {
                    Database = database,
                    Statements = [ScenarioCluster.Sql(sql) with { Counters = SessionCounters.Unknown }],
                    IdempotencyKey = id,
                    Client = "127.0.0.1",
                    Token = tokenHash is null ? null : "till",
                    TokenId = tokenHash is null ? null : StoredToken.IdOf(tokenHash),
                },
                timeout ?? _timeout,
                memory: null
            );

    private static async Task DrainAsync(ScenarioCluster cluster, int conflictCount)
    {
        await cluster.UntilAsync(() => cluster[2].Offline.Outbox.Totals.WaitingCount == 0, "no write waits");
        cluster[2].Offline.Outbox.Totals.ConflictCount.Should().Be(conflictCount);
    }

    private static async Task<byte[]> CreateTokenAsync(ScenarioCluster cluster, string name, long? lifetimeMs = null)
    {
        var hash = RandomNumberGenerator.GetBytes(CreateTokenOperation.HashBytes);
        var create = new CreateTokenOperation(name, TokenRole.Admin, [], lifetimeMs, hash, MustBeFirst: false);
        (await cluster[0].Tokens.ChangeAsync(create, Caller.Node, default)).Should().BeOfType<WriteResult.Done>();
        return hash;
    }
}
