using DistDb.Node.Cluster.Consensus;

namespace DistDb.Tests.Unit.Cluster;

public sealed class StartupCommitPointTests
{
    private readonly StartupCommitPoint _start = new();

    [Fact]
    public void The_startup_commit_point_is_unknown_without_a_leader()
    {
        _start.IsBefore(new(9), new(9)).Should().BeFalse();
        _start.IsReached(new(9)).Should().BeFalse();
    }

    [Fact]
    public void Only_entries_committed_after_the_first_leader_message_are_new()
    {
        _start.Receive(new(5), new(10));
        _start.Receive(new(6), new(20));
        _start.IsBefore(new(5), new(10)).Should().BeFalse();
        _start.IsBefore(new(5), new(11)).Should().BeTrue();
    }

    [Fact]
    public void Entries_of_earlier_terms_are_not_new()
    {
        _start.Receive(new(5), new(10));
        _start.IsBefore(new(4), new(12)).Should().BeFalse();
        _start.IsBefore(new(6), new(13)).Should().BeTrue();
    }

    [Fact]
    public void The_startup_commit_point_is_reached_at_the_first_known_commit_index()
    {
        _start.Receive(new(5), new(10));
        _start.IsReached(new(9)).Should().BeFalse();
        _start.IsReached(new(10)).Should().BeTrue();
    }
}
