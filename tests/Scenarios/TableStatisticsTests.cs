using DistDb.Node.Replication.Reads;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.LeadershipWindowTests;

namespace DistDb.Tests.Scenarios;

public sealed class TableStatisticsTests
{
    /// <param name="analyze">Null to wait for the automatic one.</param>
    [ScenarioTheory]
    [InlineData("ANALYZE")]
    [InlineData("ANALYZE t")]
    [InlineData(null)]
    public async Task Open_readers_of_all_nodes_use_new_statistics(string? analyze)
    {
        var maintenance = ScenarioCluster.Options.Maintenance with { AnalyzeInterval = TimeSpan.FromSeconds(analyze is null ? 1 : 0) };
        await using var cluster = await ScenarioCluster.StartAsync(_ => ScenarioCluster.Options with { Maintenance = maintenance });
        await WriteAsync("CREATE TABLE t(a, b)", "CREATE INDEX by_a ON t(a)", "CREATE INDEX by_b ON t(b)");

        foreach (var (count, values, index) in new[] { (1000, "i, 0", "by_a"), (11_000, "0, i", "by_b") })
        {
            await WriteAsync(
                "DELETE FROM t",
                $"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {count}) INSERT INTO t SELECT {values} FROM n"
            );
            await (analyze is null ? cluster.Loop.DelayAsync(TimeSpan.FromSeconds(5)) : WriteAsync(analyze));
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
    [Trait("Suite", "extended")]
    public async Task Statistics_are_updated_on_all_nodes_when_a_table_has_grown_much()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ =>
            ScenarioCluster.Options with
            {
                Maintenance = ScenarioCluster.Options.Maintenance with { AnalyzeInterval = TimeSpan.FromMilliseconds(50) },
            }
        );
        await WriteAsync("CREATE TABLE events(kind, v)");
        await WriteAsync("CREATE INDEX by_kind ON events(kind)");
        await WriteAsync("CREATE TABLE small(kind UNIQUE)");
        await WriteAsync("INSERT INTO small VALUES (1), (2)");
        await InsertAsync(1000);
        await UntilAsync("events by_kind 1000 100");
        await InsertAsync(1000);
        await InsertAsync(9000);
        await UntilAsync("events by_kind 11000 1100");
        await cluster.CheckAsync();

        async Task UntilAsync(string statistics)
        {
            foreach (var node in Enumerable.Range(0, 3))
            {
                await Wait.UntilAsync($"node {node} has {statistics}", async () => await StatisticsAsync(node) == statistics);
            }
        }

        async Task<string?> StatisticsAsync(int node) =>
            await cluster[node].QueryAsync("main", ScenarioCluster.Sql("SELECT tbl, idx, stat FROM sqlite_stat1"), false, default, default)
                is QueryResult.Done { Rows.Rows: var rows }
                ? string.Join('\n', rows.Select(r => $"{r[0].Text} {r[1].Text} {r[2].Text}"))
                : null;

        Task InsertAsync(int count) =>
            WriteAsync(
                $"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {count}) "
                    + "INSERT INTO events SELECT i % 10, i FROM n"
            );

        async Task WriteAsync(string sql) => Done(await cluster[0].WriteAsync("main", [ScenarioCluster.Sql(sql)], false, null, default));
    }
}
