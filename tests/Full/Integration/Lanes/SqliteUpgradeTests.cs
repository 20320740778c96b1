using DistDb.Node.Cluster;
using DistDb.Node.Engine;
using DistDb.Node.Host;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using DistDb.Tests.Scenarios;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.ScenarioCluster;

namespace DistDb.Tests.Integration.Lanes;

/// <summary>A cluster with the operating system's SQLite switches to the bundled library as soon as all nodes have it.</summary>
public sealed class SqliteUpgradeTests
{
    private static readonly ReplicationOptions _old = Options with { SqliteLibraries = [Prerequisites.InstalledSqlite] };
    private static readonly ReplicationOptions _new = Options with
    {
        SqliteLibraries = [SqliteLibrary.Bundled, Prerequisites.InstalledSqlite],
    };

    [Scenario]
    public async Task Rolling_SQLite_upgrades_do_not_interrupt_writes()
    {
        var upgraded = new bool[3];
        await using var cluster = await StartAsync(node => upgraded[node] ? _new : _old);
        cluster[0].Databases.SqliteVersion.Should().Be(Prerequisites.InstalledSqlite.Version);
        foreach (
            var sql in (string[])
                [
                    "CREATE TABLE r(v REAL, t TEXT AS (CAST(v AS TEXT)) STORED)",
                    "CREATE INDEX r_text ON r(CAST(v AS TEXT))",
                    "INSERT INTO r(v) VALUES (0.1 + 0.2), (1.0 / 3)",
                    "CREATE VIRTUAL TABLE f USING fts5(a)",
                    "INSERT INTO f VALUES (0.1 + 0.2)",
                    "CREATE VIEW old AS SELECT rowid FROM (SELECT 1)",
                ]
        )
        {
            await DoAsync(cluster, sql);
        }

        await cluster.SettleAsync();
        (await TextsAsync(cluster[2])).Should().Equal("0.3", "0.333333333333333");
        foreach (var node in (int[])[2, 1, 0])
        {
            await cluster.StopAsync(node);
            await cluster.ElectAsync([.. Enumerable.Range(0, 3).Where(n => n != node)]);
            (await cluster.InsertAsync((node + 1) % 3, $"while {node} is away")).Should().BeOfType<WriteResult.Done>();
            upgraded[node] = true;
            await cluster.StartAsync(node);
            await cluster.SettleAsync();
            if (upgraded.Contains(false))
            {
                cluster[node]
                    .Databases.SqliteVersion.Should()
                    .Be(Prerequisites.InstalledSqlite.Version, "not all nodes have the newer one");
            }

            (await cluster.InsertAsync(node, $"after {node} came back")).Should().BeOfType<WriteResult.Done>();
        }

        await cluster.UntilAsync(
            () => Enumerable.Range(0, 3).All(n => cluster[n].Databases.SqliteVersion == SqliteLibrary.Bundled.Version),
            "all nodes use the bundled SQLite"
        );
        (await cluster.InsertAsync(1, "with the new one")).Should().BeOfType<WriteResult.Done>();
        await cluster.CheckAsync();
        for (var node = 0; node < 3; node++)
        {
            (await TextsAsync(cluster[node])).Should().Equal("0.30000000000000004", "0.33333333333333332");
            (await RowsAsync(cluster[node], "PRAGMA integrity_check")).Should().Equal("ok");
            (await RowsAsync(cluster[node], "SELECT rowid FROM f('30000000000000004')")).Should().Equal("1");
            (await RowsAsync(cluster[node], "SELECT v FROM r INDEXED BY r_text WHERE CAST(v AS TEXT) = '0.30000000000000004'"))
                .Should()
                .HaveCount(1);
        }

        await Wait.ForAsync(() => cluster.Messages.Should().ContainMatch("*Database \"main\": The view \"old\" does not compile*"));
        await cluster.CrashAsync(2);
        await cluster.StartAsync(2);
        await cluster.SettleAsync();
        cluster[2].Databases.SqliteVersion.Should().Be(SqliteLibrary.Bundled.Version, "it is recorded");
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task SQLite_is_not_upgraded_if_rows_would_violate_a_constraint()
    {
        var upgraded = false;
        await using var cluster = await StartAsync(_ => upgraded ? _new : _old, size: 1);
        await DoAsync(cluster, "CREATE TABLE p(v REAL CHECK (v = 1 OR round(v, 2) > 1))");
        await DoAsync(cluster, "CREATE UNIQUE INDEX p_rounded ON p(round(v, 2))");
        await DoAsync(cluster, "INSERT INTO p VALUES (1.005), (1.0)");

        upgraded = true;
        await cluster.StopAsync(0);
        await cluster.StartAsync(0);
        await cluster.UntilAsync(
            () => cluster.Messages.Any(m => m.Contains("would violate a constraint", StringComparison.Ordinal)),
            "it says why"
        );
        await Wait.ForAsync(() =>
            cluster.Messages.Should().ContainMatch("*(rowid = 1; rowid = 2)*p_rounded*(rowid = 1): CHECK constraint failed*")
        );
        cluster[0].Databases.SqliteVersion.Should().Be(Prerequisites.InstalledSqlite.Version);
        await DoAsync(cluster, "DELETE FROM p WHERE v = 1.0");
    }

    [Scenario]
    public async Task SQLite_is_not_upgraded_while_a_node_postpones_the_upgrade()
    {
        var options = _old;
        await using var cluster = await StartAsync(_ => options, size: 1);

        options = _new with { Maintenance = _new.Maintenance with { PostponesUpgrade = true } };
        await cluster.StopAsync(0);
        await cluster.StartAsync(0);
        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(10));

        cluster[0].Databases.SqliteVersion.Should().Be(Prerequisites.InstalledSqlite.Version);
    }

    private static async Task DoAsync(ScenarioCluster cluster, string sql) =>
        (await cluster[0].WriteAsync("main", [Sql(sql)], false, null, default)).Should().BeOfType<WriteResult.Done>();

    private static Task<List<string>> TextsAsync(ClusterNode node) => RowsAsync(node, "SELECT t FROM r ORDER BY v");

    private static async Task<List<string>> RowsAsync(ClusterNode node, string sql)
    {
        var result = await node.QueryAsync("main", Sql(sql), isStrong: false, LogIndex.Zero, default);
        return [.. result.Should().BeOfType<QueryResult.Done>().Subject.Rows.Rows.Select(r => r[0].ToString())];
    }
}
