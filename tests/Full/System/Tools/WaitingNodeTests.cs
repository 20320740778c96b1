using System.Text.Json;
using DistDb.Tests.Support;
using DistDb.Tests.System.Backups;
using DistDb.Tools;

namespace DistDb.Tests.System.Tools;

/// <summary>The tools explain a node that waits for its cluster or its data.</summary>
public sealed class WaitingNodeTests
{
    [Fact]
    public async Task Tools_skip_and_name_an_empty_node_while_there_is_no_majority()
    {
        await using var place = new BackupPlace();
        await using var cluster = BackedUpCluster.Create(place, nodeCount: 2);
        await cluster.StartAsync();
        await cluster.RunAsync("main", "CREATE TABLE t AS SELECT 'kept' AS a");
        var nodes = cluster.Processes;
        await nodes.ConvergeAsync();
        nodes[0].Kill();
        nodes[2].Kill();
        Directory.Delete(nodes[0].Folder, recursive: true);

        // If the survivor were still the leader, it would tell the empty node which cluster it belongs to.
        await nodes.WaitUntilAsync("the survivor knows no leader", async () =>
            (await nodes[1].StatusAsync())?.GetProperty("leader").ValueKind == JsonValueKind.Null
        );
        nodes[0].Start();
        await nodes.WaitUntilAsync("it waits", () => nodes[0].Current().Contains("This node's log is new, but", StringComparison.Ordinal));
        string[] connection = ["--url", string.Join(',', nodes.Nodes.Select(node => node.Address)), "--token-file", cluster.TokenFile];

        var backup = await place.ToolAsync([
            "backup",
            "--consistency",
            "local",
            "--to",
            Path.Combine(place.Folder, "all.tar"),
            .. connection,
        ]);
        var shell = await place.ToolAsync(["shell", "--consistency", "local", "-c", "SELECT a FROM t", .. connection]);

        backup.ExitCode.Should().Be(ExitCode.Success, backup.Error);
        shell.Output.Should().Contain("kept");
        shell.Error.Should().Contain($"Skipped {nodes[0].Address.Authority}");
        await Wait.ForAsync(async () =>
            (await place.ToolAsync(["doctor", .. connection])).Output.Should().Contain("voters are available, and")
        );
    }

    [Fact]
    public async Task The_program_alone_lists_its_commands() =>
        (await FakeCluster.RunToolAsync()).Output.Should().Contain("cluster <n>").And.Contain("doctor");

    [Fact]
    public async Task Doctor_points_to_the_log_of_a_restore_that_fails()
    {
        await using var place = new BackupPlace();
        await using var cluster = ProcessCluster.Create(0, _ => ["--restore-from", place.Backups]);
        cluster.StartAll();

        await Wait.ForAsync(async () =>
            (await place.ToolAsync("doctor", "--url", $"{cluster.Master.Address}"))
                .Output.Should()
                .Contain("why the restore fails")
                .And.NotContain("Start nodes that are down")
        );
    }
}
