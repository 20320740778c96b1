using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Requests.Reads;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.Lanes.LeadershipWindowTests;

namespace DistDb.Tests.Scenarios.Requests;

public sealed class TableStatisticsTests
{
    /// <param name="analyze">Null to wait for the automatic one. A PRAGMA in a transaction has its effect afterwards.</param>
    [ScenarioTheory]
    [InlineData("ANALYZE")]
    [InlineData("ANALYZE t")]
    [InlineData(null)]
    [InlineData("PRAGMA optimize")]
    public async Task Open_readers_of_all_nodes_use_new_statistics(string? analyze)
    {
        var maintenance = ScenarioCluster.Options.Maintenance with { AnalyzeInterval = TimeSpan.FromSeconds(analyze is null ? 1 : 0) };
        await using var cluster = await ScenarioCluster.StartAsync(_ => ScenarioCluster.Options with { Maintenance = maintenance });
        await WriteAsync("CREATE TABLE t(a, b)", "CREATE INDEX by_a ON t(a)", "CREATE INDEX by_b ON t(b)");

        foreach (var (count, values, index) in new[] { (1000, "i, 0", "by_a"), (30_000, "0, i", "by_b") })
        {
            await WriteAsync(
                "DELETE FROM t",
                $"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {count}) INSERT INTO t SELECT {values} FROM n"
            );
            await (analyze is null ? Task.CompletedTask : WriteAsync("DELETE FROM t WHERE 0", analyze));
            await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(analyze is null or ['P', ..] ? 5 : 0));
            foreach (var node in cluster.Running)
            {
                var explain = ScenarioCluster.Sql("EXPLAIN QUERY PLAN SELECT * FROM t WHERE a = 0 AND b = 0");
                var plan = await node.QueryAsync("main", explain, isStrong: true, default, default);
                plan.Should().BeOfType<QueryResult.Done>().Which.Rows.Rows[0][3].Text.Should().Contain(index);
            }
        }

        await cluster.CheckAsync();

        async Task WriteAsync(params string[] statements) =>
            Done(await cluster[0].WriteAsync("main", [.. statements.Select(sql => ScenarioCluster.Sql(sql))], true, null, default));
    }

    [Scenario]
    public async Task Automatic_statistics_are_renewed_at_any_size_and_for_a_new_index()
    {
        var maintenance = ScenarioCluster.Options.Maintenance with { AnalyzeInterval = TimeSpan.FromSeconds(20) };
        await using var cluster = await ScenarioCluster.StartAsync(_ => ScenarioCluster.Options with { Maintenance = maintenance });
        await RunAsync(cluster, "CREATE TABLE t(owner, flag)", "CREATE INDEX by_owner ON t(owner)", "CREATE TABLE small(a UNIQUE)");
        await RunAsync(cluster, Insert("t", 100, "0, 0"), Insert("small", 2, "i"));
        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(21));
        (await ReadAsync(cluster, 1, "SELECT tbl || ' ' || stat FROM sqlite_stat1")).Should().Equal("t 100 100");

        await RunAsync(cluster, Insert("t", 310_000, "i / 20, i % 2"));
        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(20));
        await RequirePlanAsync(cluster, "SELECT * FROM t WHERE owner = 7", "by_owner");

        await RunAsync(cluster, "CREATE INDEX by_flag ON t(flag)");
        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(1));
        await RequirePlanAsync(cluster, "SELECT * FROM t WHERE owner = 7 AND flag = 1", "by_owner");

        var idle = cluster[0].Position.Acknowledged;
        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(45));
        cluster[0].Replica.Storage.Databases.PositionOf("main").Should().BeLessThanOrEqualTo(idle.Value, "nothing has changed");
    }

    [Scenario]
    public async Task Exact_statistics_are_not_replaced_by_a_smaller_sample()
    {
        const string Read = "SELECT idx || ' ' || stat FROM sqlite_stat1 ORDER BY idx";
        await using var cluster = await ScenarioCluster.StartAsync();
        await RunAsync(cluster, "CREATE TABLE t(flag, other)", "CREATE INDEX by_flag ON t(flag)", Insert("t", 20_000, "i % 2, i % 4"));
        await RunAsync(cluster, "ANALYZE");

        await RunAsync(cluster, "CREATE INDEX by_other ON t(other)");
        await ReadAsync(cluster, 1, "PRAGMA optimize");
        (await ReadAsync(cluster, 1, Read)).Should().Equal("by_flag 20000 10000", "by_other 20000 5000");

        await RunAsync(cluster, Insert("t", 250_000, "i % 2, i % 4"));
        await ReadAsync(cluster, 1, "PRAGMA optimize");
        await RequirePlanAsync(cluster, "SELECT * FROM t WHERE flag = 1 AND other = 3", "by_other");
        (await ReadAsync(cluster, 1, Read))[0].Should().Be("by_flag 270000 100001");
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_new_index_is_preferred_to_a_flag_whose_statistics_were_sampled()
    {
        await using var cluster = await ScenarioCluster.StartAsync(size: 1);
        await RunAsync(cluster, "CREATE TABLE t(flag, other)", "CREATE INDEX by_flag ON t(flag)", Insert("t", 30_000, "i % 2, i % 10"));
        await ReadAsync(cluster, 0, "PRAGMA optimize");

        await RunAsync(cluster, "CREATE INDEX by_other ON t(other)");
        await ReadAsync(cluster, 0, "PRAGMA optimize");

        await RequirePlanAsync(cluster, "SELECT * FROM t WHERE flag = 1 AND other = 3", "by_other");
    }

    [Scenario]
    public async Task Optimize_on_a_follower_gives_all_nodes_the_same_statistics_although_their_pages_differ()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await RunAsync(cluster, "CREATE TABLE a(k)", "CREATE INDEX ak ON a(k)", "CREATE TABLE \"b\"\"\"(k UNIQUE)", Insert("a", 1, "0"));
        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(1));
        await ReadAsync(cluster, 1, "PRAGMA optimize");
        (await ReadAsync(cluster, 1, "SELECT tbl || ' ' || stat FROM sqlite_stat1")).Should().Equal("a 1 1");
        await RunAsync(cluster, Insert("a", 50_000, "random()"), Insert("\"b\"\"\"", 50_000, "i"));
        await cluster.SettleAsync();
        await TenantCluster.ChangeStoppedAsync(cluster, 2, () => cluster.Tamper(2, "REINDEX ak"));

        (await ReadAsync(cluster, 1, "PRAGMA optimize(0x10003)")).Should().BeEmpty();
        (await ReadAsync(cluster, 1, "SELECT stat FROM sqlite_stat1")).Should().Equal("1 1");
        await ReadAsync(cluster, 1, "PRAGMA optimize = 0x10002");

        const string All = "SELECT concat_ws(' ', rowid, tbl, idx, stat) FROM sqlite_stat1";
        var statistics = await ReadAsync(cluster, 1, All);
        statistics.Should().HaveCount(2).And.ContainMatch("* a ak 50001 1").And.ContainMatch("* 50000 1");
        (await ReadAsync(cluster, 2, All)).Should().Equal(statistics);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_table_whose_size_SQLite_misjudges_is_analyzed_only_once()
    {
        await using var cluster = await ScenarioCluster.StartAsync(size: 1);
        await RunAsync(cluster, "CREATE TABLE t(a UNIQUE, b)", Insert("t", 20, "-i, zeroblob(3900)"), Insert("t", 30_000, "i, 0"));
        await ReadAsync(cluster, 0, "PRAGMA optimize");
        await RunAsync(cluster, Insert("t", 1, "0, 0"));

        // A write is acknowledged before it is applied, but a read waits for it.
        await ReadAsync(cluster, 0, "SELECT count(*) FROM t");
        var position = cluster[0].Replica.Storage.Databases.PositionOf("main");

        await ReadAsync(cluster, 0, "PRAGMA optimize");

        cluster[0].Replica.Storage.Databases.PositionOf("main").Should().Be(position);
    }

    [Scenario]
    public async Task A_client_that_may_only_read_causes_no_analysis()
    {
        await using var cluster = await ScenarioCluster.StartAsync(size: 1);
        await RunAsync(cluster, "CREATE TABLE t(a UNIQUE)", Insert("t", 10, "i"));
        var (optimize, limit) = (ScenarioCluster.Sql("PRAGMA optimize"), TimeSpan.FromSeconds(10));
        foreach (var role in new[] { TokenRole.Admin, TokenRole.Read })
        {
            var hash = Enumerable.Repeat((byte)role, CreateTokenOperation.HashBytes).ToArray();
            await TenantCluster.ChangeAsync(cluster, new CreateTokenOperation($"of-{(int)role}", role, [], null, hash, MustBeFirst: false));
        }

        var reader = cluster[0].Tokens.Current!.All.Single(token => token.Role == TokenRole.Read);
        var options = new TransactionOptions
        {
            Database = "main",
            Mode = TransactionMode.Deferred,
            Token = reader,
        };

        await cluster[0].Reads.QueryAsync("main", optimize, default, new(limit) { Caller = options.Caller }, default);
        using var transaction = cluster[0].Transactions.Open(options, out _)!;
        (await transaction.BeginAsync(limit, isStatementNext: true, default)).Should().BeNull();
        (await transaction.RunAsync(optimize, limit, default)).Failure.Should().BeNull();

        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(1));
        (await ReadAsync(cluster, 0, "SELECT name FROM sqlite_schema WHERE name = 'sqlite_stat1'")).Should().BeEmpty();
    }

    [Scenario]
    public async Task Clients_cannot_send_the_internal_statement()
    {
        await using var cluster = await ScenarioCluster.StartAsync(size: 1);
        var forged = new WriteCommand
        {
            Statements = [StatisticsUpdate.AnalysisOf(["w"])],
            Caller = Caller.Node with { Client = "127.0.0.1" },
        };

        Failed(await cluster[0].Writes.WriteAsync(forged, TimeSpan.FromSeconds(10), null, default)).Code.Should().Be(FailureCode.Forbidden);
    }

    [ScenarioTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_loop_of_incremental_vacuum_ends(bool isInTransaction)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await RunAsync(cluster, "CREATE TABLE t(b)", Insert("t", 100, "zeroblob(4000)"));
        await RunAsync(cluster, "DELETE FROM t");
        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(5));
        using var transaction = cluster[1].Transactions.Open(new() { Database = "main", Mode = TransactionMode.Immediate }, out _)!;
        var limit = TimeSpan.FromSeconds(10);
        (isInTransaction ? await transaction.BeginAsync(limit, isStatementNext: true, default) : null).Should().BeNull();
        (await SendAsync("PRAGMA freelist_count")).Should().NotBe("0");

        for (var count = 0; await SendAsync("PRAGMA freelist_count") != "0"; count++)
        {
            count.Should().BeLessThan(20);
            await SendAsync("PRAGMA incremental_vacuum(256)");
            await cluster.Loop.DelayAsync(TimeSpan.FromMilliseconds(20));
        }

        (isInTransaction ? await transaction.CommitAsync(limit, default) : null).Should().Match(result => !(result is WriteResult.NotDone));
        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(1));
        (await ReadAsync(cluster, 1, "PRAGMA freelist_count")).Should().Equal("0");

        async Task<string?> SendAsync(string sql) =>
            isInTransaction
                ? (await transaction.RunAsync(ScenarioCluster.Sql(sql), limit, default))
                    .Result!.Rows?.Rows.ElementAtOrDefault(0)
                    ?[0].ToString()
                : (await ReadAsync(cluster, 1, sql)).FirstOrDefault();
    }

    private static string Insert(string table, int count, string values) =>
        $"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {count}) INSERT INTO {table} SELECT {values} FROM n";

    private static async Task RunAsync(ScenarioCluster cluster, params string[] statements) =>
        Done(await cluster[0].WriteAsync("main", [.. statements.Select(sql => ScenarioCluster.Sql(sql))], true, null, default));

    /// <summary>Returns the last column of a strong read.</summary>
    private static async Task<List<string>> ReadAsync(ScenarioCluster cluster, int node, string sql) =>
        [
            .. (await cluster[node].QueryAsync("main", ScenarioCluster.Sql(sql), isStrong: true, default, default))
                .Should()
                .BeOfType<QueryResult.Done>()
                .Subject.Rows.Rows.Select(row => row[^1].Kind == SqlValueKind.Text ? row[^1].Text : row[^1].ToString()),
        ];

    private static async Task RequirePlanAsync(ScenarioCluster cluster, string sql, string index)
    {
        for (var node = 0; node < cluster.Size; node++)
        {
            (await ReadAsync(cluster, node, $"EXPLAIN QUERY PLAN {sql}")).Should().ContainSingle().Which.Should().Contain(index);
        }
    }
}
