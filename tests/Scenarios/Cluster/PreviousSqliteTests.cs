using DistDb.Node.Cluster;
using DistDb.Node.Engine;
using DistDb.Node.Requests.Reads;
using DistDb.Tests.Support;
using DistDb.Tests.Unit.Engine;
using static DistDb.Tests.Scenarios.ScenarioCluster;

namespace DistDb.Tests.Scenarios.Cluster;

/// <summary>
/// A cluster that was created with the SQLite of the previous release changes to the current one (docs/design/upgrades.md).
/// </summary>
public sealed class PreviousSqliteTests
{
    private ReplicationOptions _options = Options with { SqliteLibraries = [SqliteLibrary.Included[1]] };

    /// <summary>In rows that are older than their column, SQLite 3.53 reads this default as '0.00', and later versions as '0.0'.</summary>
    [Scenario]
    public async Task An_index_follows_a_default_whose_text_changes()
    {
        await using var cluster = await UpgradeAsync(
            "CREATE TABLE t AS SELECT 1 AS a",
            "ALTER TABLE t ADD price TEXT DEFAULT 0.00",
            "CREATE INDEX i ON t(price)"
        );

        await UntilCurrentAsync(cluster);

        var check = await cluster[0].QueryAsync("main", Sql("PRAGMA integrity_check"), true, default, default);
        check.Should().BeOfType<QueryResult.Done>().Which.Rows.Rows.Single()[0].Text.Should().Be("ok");
    }

    [Scenario]
    public async Task A_view_that_is_too_deep_for_the_new_version_delays_the_change()
    {
        await using var cluster = await UpgradeAsync($"CREATE VIEW deep AS SELECT {DepthLimitTests.Collated(1000)}");

        await cluster.UntilAsync(() => cluster.Messages.Any(m => m.Contains("(deep)", StringComparison.Ordinal)), "the log names the view");
        await DoAsync(cluster, "DROP VIEW deep");

        await UntilCurrentAsync(cluster);
    }

    private static async Task DoAsync(ScenarioCluster cluster, string sql) =>
        (await cluster[0].WriteAsync("main", [Sql(sql)], false, null, default)).Should().BeOfType<WriteResult.Done>();

    private static Task UntilCurrentAsync(ScenarioCluster cluster) =>
        cluster.UntilAsync(
            () => cluster[0].Databases.SqliteVersion == SqliteLibrary.Bundled.Version,
            "the cluster uses the current SQLite",
            TimeSpan.FromMinutes(2)
        );

    private async Task<ScenarioCluster> UpgradeAsync(params string[] statements)
    {
        var cluster = await StartAsync(_ => _options, size: 1);
        foreach (var sql in statements)
        {
            await DoAsync(cluster, sql);
        }

        _options = Options;
        await cluster.StopAsync(0);
        await cluster.StartAsync(0);
        return cluster;
    }
}
