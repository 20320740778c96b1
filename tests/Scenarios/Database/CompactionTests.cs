using DistDb.Node.Requests.Reads;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.Lanes.LeadershipWindowTests;

namespace DistDb.Tests.Scenarios.Database;

public sealed class CompactionTests
{
    [Scenario]
    public async Task Vacuum_removes_free_pages_on_all_nodes()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await WriteAsync("CREATE TABLE large(v)");
        await WriteAsync(
            "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3000) INSERT INTO large SELECT zeroblob(1000) FROM n"
        );
        await WriteAsync("DELETE FROM large WHERE rowid > 2900");
        await cluster.SettleAsync();
        (await CountFreeAsync()).Should().OnlyContain(free => free > 0, "these are too few to be removed automatically");

        await WriteAsync("VACUUM");
        await Wait.UntilAsync("no page is free", async () => (await CountFreeAsync()).All(free => free == 0));

        await cluster.CheckAsync();

        async Task WriteAsync(string sql) => Done(await cluster[0].WriteAsync("main", [ScenarioCluster.Sql(sql)], false, null, default));

        async Task<long[]> CountFreeAsync() =>
            await Task.WhenAll(
                Enumerable
                    .Range(0, 3)
                    .Select(async i =>
                        (await cluster[i].QueryAsync("main", ScenarioCluster.Sql("PRAGMA freelist_count"), false, default, default))
                            .Should()
                            .BeOfType<QueryResult.Done>()
                            .Subject.Rows.Rows[0][0]
                            .Integer
                    )
            );
    }
}
