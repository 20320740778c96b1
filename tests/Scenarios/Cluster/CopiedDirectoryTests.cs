using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Members;
using Microsoft.VisualBasic.FileIO;
using static DistDb.Tests.Scenarios.ScenarioCluster;

namespace DistDb.Tests.Scenarios.Cluster;

/// <summary>
/// Nodes start on copies of their data directories, which may be older than what the nodes have acknowledged (docs/design/membership.md).
/// </summary>
public sealed class CopiedDirectoryTests
{
    private static ReplicationOptions Electing => Options with { Raft = new(), RequestTimeout = TimeSpan.FromSeconds(2) };

    /// <param name="overwrites">Whether the copy is written over the existing files, which keep their identities.</param>
    [ScenarioTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_old_copy_does_not_outvote_the_node_that_has_a_write(bool overwrites)
    {
        await using var cluster = await LoseWriteOnOneNodeAsync(overwrites);

        await Task.Delay(TimeSpan.FromSeconds(5), cluster.Time);
        cluster.Running.Should().OnlyContain(node => node.Topology.Leader == null);
        (await cluster.InsertAsync(0, "refused"))
            .Should()
            .BeOfType<WriteResult.NotDone>()
            .Which.Failure.Detail.Should()
            .Match("*copy of its data directory*node 2*");

        var timeline = cluster[1].Topology.Timeline;
        await cluster.StartAsync(2);
        await UntilReadyAsync(cluster);
        (await cluster.TokensAsync(0, isStrong: true)).Should().Equal("acknowledged");
        cluster[0].Topology.Timeline.Should().Be(timeline, "it is still the same cluster");
        await cluster.CheckAsync();

        // The copy is an ordinary voter now, also after a restart.
        await cluster.StopAsync(2);
        await cluster.StopAsync(0);
        await cluster.StartAsync(0);
        await UntilReadyAsync(cluster);
    }

    [Scenario]
    public async Task A_copy_votes_only_for_the_newest_log_that_it_has_met()
    {
        await using var cluster = await LoseWriteOnOneNodeAsync(overwrites: false);

        // Node 2 connects, but none of its Raft messages arrive.
        using (cluster.Network.Drop(letter => letter.From == 2))
        {
            await cluster.StartAsync(2);
            await Task.Delay(TimeSpan.FromSeconds(5), cluster.Time);
            cluster.Running.Should().OnlyContain(node => node.Topology.Leader == null);
        }

        await UntilReadyAsync(cluster);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_copy_of_a_running_node_is_recognized_if_it_overwrites_the_directory_after_a_crash()
    {
        await using var cluster = await StartAsync(_ => Electing);
        var folder = cluster.FolderOf(0).Path;
        var copied = Directory.GetFiles(folder, CopyMark.Pattern);
        await Task.Delay(TimeSpan.FromSeconds(10), cluster.Time);
        await cluster.InsertAsync(0, "later");
        await cluster.UntilAsync(() => !Array.TrueForAll(copied, File.Exists), "a mark is replaced", TimeSpan.FromSeconds(11));
        await cluster.CrashAsync(0);
        await cluster.StopAsync(2);

        Array.ForEach(copied, mark => File.WriteAllBytes(mark, []));
        await cluster.StartAsync(0);

        cluster[0].Monitor.View.Wait.Should().Contain("copy of its data directory");
    }

    [ScenarioTheory]
    [InlineData(3)]
    [InlineData(2)]
    [InlineData(1)]
    public async Task A_cluster_on_copies_of_all_directories_continues_on_its_own_timeline(int size)
    {
        await using var cluster = await StartAsync(_ => Electing, size);
        await cluster.InsertAsync(0, "before");
        var parent = cluster[0].Topology.Timeline!;
        await TenantCluster.StopAllAsync(cluster, node => Move(cluster, node));

        await StartAllAsync(cluster);

        var timeline = cluster[0].Topology.Timeline!;
        (timeline.Branch?.Parent, timeline.Branch?.SharesLog).Should().Be((parent, true));
        (await cluster.InsertAsync(0, "after")).Should().BeOfType<WriteResult.Done>();
        await cluster.CheckAsync();

        await TenantCluster.StopAllAsync(cluster, _ => { });
        await StartAllAsync(cluster);
        cluster[0].Topology.Timeline.Should().Be(timeline, "a restart is no copy");
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_copy_of_a_copied_cluster_begins_another_timeline()
    {
        await using var cluster = await StartAsync(_ => Electing);
        List<Guid> timelines = [cluster[0].Topology.Timeline!.Id];

        for (var i = 0; i < 2; i++)
        {
            await TenantCluster.StopAllAsync(cluster, node => Move(cluster, node));
            await StartAllAsync(cluster);
            timelines.Add(cluster[0].Topology.Timeline!.Id);
        }

        timelines.Should().OnlyHaveUniqueItems();
    }

    [ScenarioTheory]
    [InlineData(3, "distdb recover on", "distdb members remove")]
    [InlineData(5, "distdb members remove", "distdb recover")]
    public async Task A_waiting_copy_advises_a_removal_only_if_there_is_a_leader(int size, string advice, string other)
    {
        await using var cluster = await StartAsync(size: size);
        await cluster.CrashAsync(2);
        await cluster.StopAsync(1);
        Move(cluster, 1);
        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(15));

        await cluster.StartAsync(1);
        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(1));

        cluster[1].Monitor.View.Wait.Should().Contain(advice).And.NotContain(other);
    }

    [Scenario]
    public async Task Nodes_that_move_one_by_one_keep_their_timeline()
    {
        await using var cluster = await StartAsync(_ => Electing);
        var timeline = cluster[0].Topology.Timeline;
        for (var node = 0; node < cluster.Size; node++)
        {
            await cluster.StopAsync(node);
            Move(cluster, node);
            await cluster.StartAsync(node);
            await UntilReadyAsync(cluster);
            (await cluster.InsertAsync(node, $"moved {node}")).Should().BeOfType<WriteResult.Done>();
        }

        cluster[0].Topology.Timeline.Should().Be(timeline);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_copy_from_before_the_cluster_grew_does_not_lead_alone()
    {
        await using var cluster = await StartAsync(_ => Electing, size: 1);
        await cluster.StopAsync(0);
        var copy = Copy(cluster, 0);
        await cluster.StartFounderAsync();
        await cluster.JoinAsync(1);
        await cluster.JoinAsync(2);
        await UntilReadyAsync(cluster);
        await cluster.InsertAsync(0, "acknowledged");
        await cluster.StopAsync(0);
        cluster.Wipe(0);
        FileSystem.CopyDirectory(copy, cluster.FolderOf(0).Path);

        // Peers try to connect again only about once a second.
        cluster.Network.CutOff(0);
        await cluster.StartFounderAsync();
        await Task.Delay(TimeSpan.FromSeconds(1.5), cluster.Time);
        cluster[0].Topology.Leader.Should().BeNull();
        cluster.Network.Heal();

        await UntilReadyAsync(cluster);
        await cluster.CheckAsync();
    }

    /// <summary>Only the nodes 0 and 2 have a write. Node 2 is then down, and node 0 runs on a copy without the write.</summary>
    private static async Task<ScenarioCluster> LoseWriteOnOneNodeAsync(bool overwrites)
    {
        var cluster = await StartAsync(_ => Electing);
        await cluster.StopAsync(1);
        await cluster.StopAsync(0);
        var copy = Copy(cluster, 0);
        await cluster.StartAsync(0);
        await UntilReadyAsync(cluster);
        (await cluster.InsertAsync(2, "acknowledged")).Should().BeOfType<WriteResult.Done>();
        await cluster.StopAsync(2);
        await cluster.StopAsync(0);
        if (!overwrites)
        {
            cluster.Wipe(0);
        }

        FileSystem.CopyDirectory(copy, cluster.FolderOf(0).Path, overwrite: true);
        await cluster.StartAsync(0);
        await cluster.StartAsync(1);
        return cluster;
    }

    private static string Copy(ScenarioCluster cluster, int node)
    {
        var copy = Path.Combine(cluster.Folder, $"directory-{node}");
        FileSystem.CopyDirectory(cluster.FolderOf(node).Path, copy);
        return copy;
    }

    private static void Move(ScenarioCluster cluster, int node)
    {
        var (path, copy) = (cluster.FolderOf(node).Path, Copy(cluster, node));
        cluster.Wipe(node);
        Directory.Move(copy, path);
    }

    private static async Task StartAllAsync(ScenarioCluster cluster)
    {
        await Task.WhenAll(Enumerable.Range(0, cluster.Size).Select(node => cluster.StartAsync(node)));
        await UntilReadyAsync(cluster);
    }

    private static Task UntilReadyAsync(ScenarioCluster cluster) =>
        cluster.UntilAsync(() => cluster.Running.All(node => node.Readiness.IsReady), "all running nodes are ready");
}
