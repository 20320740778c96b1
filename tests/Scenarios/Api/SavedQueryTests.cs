using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;

namespace DistDb.Tests.Scenarios.Api;

/// <summary>Saved queries are part of the replicated data.</summary>
public sealed class SavedQueryTests
{
    [Scenario]
    public async Task Saved_queries_survive_crashes_and_are_copied_with_a_snapshot()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await DoAsync(cluster, 1, new SaveQueryOperation(new("main", "b", "SELECT 1")));
        await DoAsync(cluster, 2, new SaveQueryOperation(new("main", "a", "SELECT 2")));
        await DoAsync(cluster, 0, new SaveQueryOperation(new("main", "b", "SELECT 3")));
        await cluster.CrashAsync(1);
        await cluster.StopAsync(2);
        cluster.Wipe(2);
        await cluster.StartAsync(1);
        await cluster.StartAsync(2);
        await cluster.SettleAsync();
        for (var node = 0; node < cluster.Size; node++)
        {
            cluster[node].Databases.SavedQueries.Should().Equal(new("main", "a", "SELECT 2"), new SavedQuery("main", "b", "SELECT 3"));
        }

        await DoAsync(cluster, 2, new DeleteQueryOperation("main", "a"));
        cluster[2].Databases.SavedQueries.Should().Equal(new SavedQuery("main", "b", "SELECT 3"));
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Each_database_has_a_share_of_the_total_length()
    {
        await using var cluster = await ScenarioCluster.StartAsync(size: 1);
        var sql = new string('x', SavedQueryTable.TotalLengthMax / 4);
        await DoAsync(cluster, 0, new SaveQueryOperation(new("main", "a", sql)));
        await DoAsync(cluster, 0, new SaveQueryOperation(new("main", "b", sql)));
        (await cluster[0].Writes.SubmitAsync(new SaveQueryOperation(new("main", "c", "x")), Caller.Node, default))
            .Should()
            .BeOfType<WriteResult.NotDone>()
            .Which.Failure.Code.Should()
            .Be(FailureCode.Conflict);
        cluster[0].Databases.SavedQueries.Should().HaveCount(2);
        await DoAsync(cluster, 0, new CreateDatabaseOperation("other", IfNotExists: false));
        await DoAsync(cluster, 0, new SaveQueryOperation(new("other", "a", sql)));
        await DoAsync(cluster, 0, new SaveQueryOperation(new("main", "b", sql[1..])));
    }

    private static async Task DoAsync(ScenarioCluster cluster, int node, Operation operation) =>
        (await cluster[node].Writes.SubmitAsync(operation, Caller.Node, default)).Should().BeOfType<WriteResult.Done>();
}
