using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Transport;

namespace DistDb.Tests.Unit.Replication;

/// <summary>One node's part in resolving a divergence. The cluster has voters 0, 1 and 2 and learner 3.</summary>
public sealed class DivergenceResolverTests
{
    private const ulong Recorded = LocalReplayResults.AsRecorded;
    private const ulong Other = 77;

    private static readonly NodeId _one = new(1);
    private static readonly NodeId _two = new(2);
    private static readonly NodeId _learner = new(3);
    private static readonly LogIndex _entry = new(10);
    private static readonly Membership _members = new(
        Enumerable.Range(0, 4).Select(n => new Member(new(n), IsVoter: n < 3, LogId: 1, Address: ""))
    );

    private readonly ReplicaPosition _applied = new(NodeRuntime.Machine);
    private readonly LocalReplayResults _own;
    private readonly List<(NodeId To, ReplayVote Opinion)> _sent = [];
    private readonly HealthMonitor _health = new(new ReplicaHealth(), NodeRuntime.Machine);
    private readonly DivergenceResolver _opinions;

    public DivergenceResolverTests()
    {
        _own = new(_applied);
        _own.Begin(new(5), []);
        _opinions = new(
            new(0),
            _own,
            () => _members,
            () => [_one, _two, _learner],
            (to, message) => _sent.Add((to, (ReplayVote)message)),
            _health
        );
    }

    [Fact]
    public void Overruled_results_are_available_when_the_entry_is_applied()
    {
        _own.Begin(new(5), new() { [3] = 33 });
        _own.OnDivergence(new(_entry, Other, "", DateTimeOffset.UnixEpoch, IsOfCommit: false));
        _applied.Dispatch(_entry);
        _own.OverruledAt(_entry).Should().Be(Other, "the archive may look at this very moment");
        _own.Overruled(_own.Divergence!);
        _own.OverruledAt(_entry).Should().Be(Other);
        _own.OverruledAt(new(3)).Should().Be(33);
        _own.OverruledAt(new(4)).Should().BeNull();
    }

    [Theory]
    [InlineData(4, 20, null)]
    [InlineData(5, 20, null)]
    [InlineData(6, 20, Recorded)]
    [InlineData(20, 20, Recorded)]
    [InlineData(21, 20, null)]
    public void Questions_are_answered_only_for_entries_that_the_node_has_applied(long index, long applied, ulong? expected)
    {
        _applied.Dispatch(new(applied));
        _opinions.Receive(_learner, new(new(index), Other, IsQuestion: true), 0);
        _sent
            .Should()
            .Equal(
                expected is { } opinion
                    ? [.. ((NodeId[])[_one, _two, _learner]).Select(p => (p, new ReplayVote(new(index), opinion, IsQuestion: false)))]
                    : Array.Empty<(NodeId, ReplayVote)>()
            );
    }

    [Fact]
    public void Answers_receive_no_response()
    {
        _applied.Dispatch(new(20));
        _opinions.Receive(_one, new(_entry, Recorded, IsQuestion: false), 0);
        _sent.Should().BeEmpty();
    }

    [Fact]
    public void Votes_on_overruled_entries_contain_the_observed_result()
    {
        OnDivergence();
        _own.At(_entry).Should().Be(Other);
        _applied.Dispatch(_entry);
        _own.Overruled(_own.Divergence!);
        _own.Divergence.Should().BeNull();
        _own.At(_entry).Should().Be(Other);
        _own.At(new(9)).Should().Be(Recorded);
        _own.End();
        _own.At(_entry).Should().BeNull();
        _own.Begin(_entry, new() { [10] = Other, [12] = Other });
        _applied.Dispatch(new(12));
        _own.At(_entry).Should().Be(Other, "the copy records the decision");
        _own.At(new(9)).Should().BeNull("it came as a copy");
        _own.OnExecuted(new(9));
        _own.At(new(9)).Should().Be(Recorded, "it wrote only other databases");
        _own.At(new(11)).Should().Be(Recorded);
        _own.At(new(12)).Should().Be(Other);
    }

    [Fact]
    public void A_diverging_node_requests_votes_until_there_is_a_majority()
    {
        OnDivergence();
        _opinions.Sweep(0).Should().ContainSingle().Which.Majority.Should().BeNull();
        _sent.Should().HaveCount(3).And.OnlyContain(s => s.Opinion == new ReplayVote(_entry, Other, IsQuestion: true));
        _opinions.Sweep(100);
        _sent.Should().HaveCount(3, "not at every sweep");
        _opinions.Sweep(500);
        _sent.Should().HaveCount(6);

        _opinions.Receive(_learner, new(_entry, Other, IsQuestion: false), 600);
        _opinions.Sweep(600).Single().Majority.Should().BeNull("a learner does not count");
        _opinions.Receive(_one, new(_entry, Other, IsQuestion: true), 700);
        _opinions.Sweep(700).Single().Majority.Should().Be(Other);
        _health.Current.IsDisputed.Should().BeFalse("nothing applied is in doubt");
    }

    [Fact]
    public void Only_the_latest_vote_of_each_voter_counts_until_it_expires()
    {
        OnDivergence();
        _opinions.Receive(_one, new(_entry, Recorded, IsQuestion: false), 0);
        _opinions.Receive(_one, new(_entry, Other + 1, IsQuestion: false), 10);
        _opinions.Receive(_two, new(_entry, Recorded, IsQuestion: false), 6000);
        _opinions.Sweep(6000).Single().Majority.Should().BeNull();
        _opinions.Receive(_one, new(_entry, Recorded, IsQuestion: false), 6100);
        _opinions.Sweep(6100).Single().Majority.Should().Be(Recorded);
    }

    [Fact]
    public async Task A_disputed_node_requests_votes_until_a_majority_agrees_with_it()
    {
        _applied.Dispatch(new(20));
        _opinions.Receive(_one, new(_entry, Other, IsQuestion: true), 0);
        _health.Current.IsDisputed.Should().BeTrue();
        _sent.Clear();
        Positions(50).Should().Equal((_entry, Recorded, null));
        _sent.Should().OnlyContain(s => s.Opinion == new ReplayVote(_entry, Recorded, IsQuestion: true)).And.HaveCount(3);

        var waiting = _health.WaitForAsync(h => !h.IsDisputed, default);
        waiting.IsCompleted.Should().BeFalse();
        _opinions.Receive(_two, new(_entry, Recorded, IsQuestion: false), 100);
        _health.Current.IsDisputed.Should().BeFalse();
        await waiting;
        _opinions.Receive(_one, new(_entry, Other, IsQuestion: true), 7000);
        _health.Current.IsDisputed.Should().BeFalse("the decision stays, even if voters stop responding");
        _opinions.Sweep(7000).Should().BeEmpty();
    }

    [Fact]
    public void Disputes_end_when_the_other_node_agrees_or_becomes_silent()
    {
        _applied.Dispatch(new(20));
        _opinions.Receive(_one, new(_entry, Other, IsQuestion: true), 0);
        _opinions.Sweep(4900);
        _health.Current.IsDisputed.Should().BeTrue();
        _opinions.Sweep(5100).Should().BeEmpty();
        _health.Current.IsDisputed.Should().BeFalse();

        _opinions.Receive(_one, new(_entry, Other, IsQuestion: true), 6000);
        _health.Current.IsDisputed.Should().BeTrue();
        _opinions.Receive(_one, new(_entry, Recorded, IsQuestion: false), 6100);
        _health.Current.IsDisputed.Should().BeFalse();
    }

    [Fact]
    public void Learners_cannot_start_disputes()
    {
        _applied.Dispatch(new(20));
        _opinions.Receive(_learner, new(_entry, Other, IsQuestion: true), 0);
        _health.Current.IsDisputed.Should().BeFalse();
        _opinions.Sweep(50).Should().BeEmpty();
    }

    [Fact]
    public void An_overruled_node_remains_disputed()
    {
        _applied.Dispatch(new(20));
        _opinions.Receive(_one, new(_entry, Other, IsQuestion: true), 0);
        _opinions.Receive(_two, new(_entry, Other, IsQuestion: true), 0);
        Positions(50).Should().Equal((_entry, Recorded, Other));
        _health.Current.IsDisputed.Should().BeTrue();
        _own.End();
        _opinions.Sweep(100).Should().BeEmpty();
        _health.Current.IsDisputed.Should().BeFalse();
    }

    private IEnumerable<(LogIndex Index, ulong Own, ulong? Majority)> Positions(long nowMs) =>
        _opinions.Sweep(nowMs).Select(q => (q.Index, q.Own, q.Majority));

    private void OnDivergence() => _own.OnDivergence(new(_entry, Other, "", DateTimeOffset.UtcNow, IsOfCommit: false));
}
