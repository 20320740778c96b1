using DistDb.Node.Raft;
using DistDb.Node.Replication.Members;
using DistDb.Node.Transport;

namespace DistDb.Tests.Unit.Replication;

public sealed class ClusterBootstrapTests
{
    private static readonly NodeId[] _others = [new(1), new(2)];

    [Fact]
    public void A_new_cluster_starts_when_all_nodes_are_connected_and_new()
    {
        var watch = new ClusterBootstrap(_others, TimeSpan.FromHours(1), TimeProvider.System);
        watch.IsNewCluster(Met()).Should().BeFalse();
        watch.IsNewCluster(Met(New(1))).Should().BeFalse("all are waited for");
        watch.IsNewCluster(Met(New(1), New(2))).Should().BeTrue();
    }

    [Fact]
    public void A_majority_can_start_a_new_cluster_after_a_timeout()
    {
        var watch = new ClusterBootstrap(_others, TimeSpan.Zero, TimeProvider.System);
        watch.IsNewCluster(Met()).Should().BeFalse("one of three is no majority");
        watch.IsNewCluster(Met(New(1))).Should().BeTrue();
    }

    [Fact]
    public void No_new_cluster_starts_if_another_node_has_a_history()
    {
        var watch = new ClusterBootstrap(_others, TimeSpan.Zero, TimeProvider.System);
        watch.IsNewCluster(Met(New(1) with { HasHistory = true })).Should().BeFalse();
        watch.IsNewCluster(Met(New(1), New(2) with { HasHistory = true })).Should().BeFalse();
    }

    [Fact]
    public void Joining_nodes_do_not_count_when_a_cluster_starts() =>
        new ClusterBootstrap(_others, TimeSpan.Zero, TimeProvider.System)
            .IsNewCluster(Met(New(1) with { IsJoining = true }))
            .Should()
            .BeFalse();

    [Fact]
    public void A_single_node_starts_a_cluster_immediately() =>
        new ClusterBootstrap([], TimeSpan.FromHours(1), TimeProvider.System).IsNewCluster(Met()).Should().BeTrue();

    private static Func<NodeId, PeerIdentity?> Met(params PeerIdentity[] met) => id => met.FirstOrDefault(m => m.Node == id.Value);

    private static PeerIdentity New(int id) =>
        new()
        {
            Node = id,
            LogId = 1,
            HasHistory = false,
            Address = "",
            IsJoining = false,
            ClusterSize = 3,
            ClusterId = Guid.Empty,
            Sqlite = "",
            SqliteLibraries = ["3.53.4"],
            Version = "",
        };
}
