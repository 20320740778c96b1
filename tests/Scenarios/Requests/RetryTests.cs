using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Tests.Support;

namespace DistDb.Tests.Scenarios.Requests;

/// <summary>A write with an id is executed once.</summary>
public sealed class RetryTests
{
    [ScenarioTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_jump_of_the_clocks_does_not_expire_ids(bool restarts)
    {
        await using var cluster = await TenantCluster.StartAsync();
        (await IncrementAsync(cluster, "first")).IsDuplicate.Should().BeFalse();

        cluster.ShiftClocks(TimeSpan.FromDays(3));
        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(10));
        (await IncrementAsync(cluster, "first")).IsDuplicate.Should().BeTrue();
        (await IncrementAsync(cluster, "second")).IsDuplicate.Should().BeFalse();
        if (restarts)
        {
            await TenantCluster.StopAllAsync(cluster, _ => { });
            cluster.ShiftClocks(TimeSpan.FromDays(6));
            await TenantCluster.StartAllAsync(cluster);
        }

        // A new leader looks for expired ids.
        await cluster.ElectAsync(1);
        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(10));
        (await IncrementAsync(cluster, "third")).IsDuplicate.Should().BeFalse();
        (await IncrementAsync(cluster, "first")).IsDuplicate.Should().BeTrue();
        (await IncrementAsync(cluster, "second")).IsDuplicate.Should().BeTrue();
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_restored_database_does_not_repeat_the_writes_of_its_backup()
    {
        await using var cluster = await TenantCluster.StartAsync();
        await IncrementAsync(cluster, "first");
        await TenantCluster.RestoreAsync(cluster, "a", "copy");
        await TenantCluster.ChangeAsync(cluster, new DropDatabaseOperation("a", IfExists: false));
        await TenantCluster.RestoreAsync(cluster, "copy", "a");

        var retry = await IncrementAsync(cluster, "first");

        (retry.IsDuplicate, retry.Results.Count).Should().Be((true, 0));

        // The backup and the database that it replaces have the same id.
        await TenantCluster.RestoreAsync(cluster, "copy", "a");
        (await WriteAsync(cluster, "first")).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.Conflict);
        await cluster.CheckAsync();
    }

    private static Task<WriteResult> WriteAsync(ScenarioCluster cluster, string id) =>
        cluster[1].WriteAsync("a", [ScenarioCluster.Sql("UPDATE t SET n = n + 1")], false, id, default);

    private static async Task<WriteResult.Done> IncrementAsync(ScenarioCluster cluster, string id) =>
        (await WriteAsync(cluster, id)).Should().BeOfType<WriteResult.Done>().Subject;
}
