using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Requests.Reads;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.Lanes.LeadershipWindowTests;

namespace DistDb.Tests.Scenarios.Master;

/// <summary>What a client holds from before a restore is not applied to the restored content.</summary>
public sealed class ReplacedDatabaseTests
{
    [Scenario]
    public async Task Repeated_write_neither_reports_its_old_success_nor_runs_again()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        Done(await cluster.InsertAsync(1, "kept", id: "kept"));
        var backup = await BackUpAsync(cluster, "main");
        var lost = Done(await cluster.InsertAsync(1, "lost", id: "lost"));
        await RestoreAsync(cluster, backup, "main");

        var failure = Failed(await cluster.InsertAsync(2, "lost", id: "lost"));
        failure.Code.Should().Be(FailureCode.Conflict);
        failure.Detail.Should().Contain($"entry {lost.Index}").And.Contain("restore");
        Failed(await cluster.InsertAsync(2, "kept", id: "kept")).Code.Should().Be(FailureCode.Conflict);

        // Clients take id_reused as proof that a transaction with this id is committed.
        Failed(await cluster.InsertAsync(2, "other", id: "lost")).Code.Should().Be(FailureCode.Conflict);
        var first = Done(await cluster.InsertAsync(2, "new", id: "new"));
        Done(await cluster.InsertAsync(1, "new", id: "new")).Index.Should().Be(first.Index);
        await cluster.SettleAsync();
        (await cluster.TokensAsync(1)).Should().BeEquivalentTo("kept", "new");
    }

    [ScenarioTheory]
    [InlineData("written")]
    [InlineData("empty")]
    [InlineData("main")]
    public async Task Change_feed_ends_at_a_restore(string name)
    {
        await using var cluster = await ScenarioCluster.FormAsync(null, size: 1);
        Done(await cluster[0].Writes.SubmitAsync(new CreateDatabaseOperation("empty", false), Caller.Node, default));
        Done(await cluster[0].Writes.SubmitAsync(new CreateDatabaseOperation("written", false), Caller.Node, default));
        Done(await cluster[0].WriteAsync("written", [ScenarioCluster.Sql("CREATE TABLE t AS SELECT 1")], false, null, default));
        var backup = await BackUpAsync(cluster, "written");
        var before = cluster[0].Position.Acknowledged.Value;

        await RestoreAsync(cluster, backup, name);

        (await cluster[0].Changes.ReadChangesAsync(name, new(before), default)).Should().BeOfType<ChangesResult.Gone>();
    }

    [Scenario]
    public async Task Change_feed_ends_at_a_restore_that_turns_it_on()
    {
        var options = ScenarioCluster.Options with { Writes = ScenarioCluster.Options.Writes with { ChangesBytesMax = 0 } };
        await using var cluster = await ScenarioCluster.StartAsync(node => node == 1 ? options : ScenarioCluster.Options);
        var backup = await BackUpAsync(cluster, "main");
        await cluster.ElectAsync(1);
        var before = Done(await cluster.InsertAsync(1, "lost")).Index.Value;
        await cluster.ElectAsync(0);

        await RestoreAsync(cluster, backup, "main");

        (await cluster[0].Changes.ReadChangesAsync("main", new(before), default)).Should().BeOfType<ChangesResult.Gone>();
    }

    private static async Task<string> BackUpAsync(ScenarioCluster cluster, string name)
    {
        var folder = Directory.CreateDirectory(Path.Combine(cluster.Folder, "backups")).FullName;
        (await cluster[0].Backups.BackUpAsync(name, isStrong: true, folder, default)).Failure.Should().BeNull();
        return DatabaseFile.PathIn(folder, name);
    }

    private static async Task RestoreAsync(ScenarioCluster cluster, string path, string name)
    {
        ImportedFile.Prepare(path, foreignKeys: true, cluster[0].Databases.Extensions, [], default).Should().BeNull();
        var restored = await cluster[0].Loader.LoadAsync(path, name, replaces: true, foreignKeys: true, Caller.Node, null, default);
        restored.Should().BeOfType<WriteResult.Done>();
    }
}
