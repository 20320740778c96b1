using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Tests.Unit.Replication;

/// <summary>One node's part in resolving a divergence. The cluster has voters 0, 1 and 2 and learner 3.</summary>
public sealed class DivergenceResolverTests : IDisposable
{
    private const ulong Recorded = LocalReplayResults.AsRecorded;
    private const ulong Other = 77;
    private const string Main = "main";

    private static readonly NodeId _one = new(1);
    private static readonly NodeId _two = new(2);
    private static readonly NodeId _learner = new(3);
    private static readonly LogIndex _entry = new(10);
    private static readonly Membership _members = new(
        Enumerable.Range(0, 4).Select(n => new Member(new(n), IsVoter: n < 3, LogId: 1, Address: ""))
    );

    private readonly ReplicaPosition _applied = new(NodeRuntime.Machine);
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-votes-");
    private readonly CopyRecords _copies;
    private readonly LocalReplayResults _own;
    private readonly List<(NodeId To, ReplayVote Vote)> _sent = [];
    private readonly HealthMonitor _health = new(NodeRuntime.Machine);
    private readonly DivergenceResolver _resolver;

    public DivergenceResolverTests()
    {
        _own = new(_applied, _health, _copies = new(new(_folder.FullName, new(0)), logId: 100, NodeRuntime.Machine));
        _own.Begin(new(5), []);
        _resolver = new(
            new(0),
            _own,
            (_, _) => false,
            () => _members,
            () => [_one, _two, _learner],
            (to, message) => _sent.Add((to, (ReplayVote)message)),
            _health,
            (name, isDisputed) => _health.Update(name, file => file.Disputed(isDisputed))
        );
    }

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public void Overruled_results_are_remembered()
    {
        _own.Begin(new(5), new() { [3] = 33 });
        _own.Overrule(Divergence);
        _own.OverruledAt(_entry).Should().Be(Other);
        _own.OverruledAt(new(3)).Should().Be(33);
        _own.OverruledAt(new(4)).Should().BeNull();
    }

    [Theory]
    [InlineData(4, 20, nameof(VoteKind.Copied))]
    [InlineData(5, 20, nameof(VoteKind.Copied))]
    [InlineData(6, 20, nameof(VoteKind.Result))]
    [InlineData(20, 20, nameof(VoteKind.Result))]
    [InlineData(21, 20, null)]
    public void A_node_votes_only_on_entries_that_it_has_executed_and_abstains_from_copied_ones(long index, long applied, string? expected)
    {
        _applied.Dispatch(new(applied));
        _resolver.Receive(_learner, Vote(_learner, new(index), Other, isQuestion: true), 0);
        _sent
            .Select(sent => (sent.Item1, sent.Item2.Kind.ToString(), sent.Item2.Effect))
            .Should()
            .Equal(expected is null ? [] : ((NodeId[])[_one, _two, _learner]).Select(peer => (peer, expected, Recorded)));
    }

    [Fact]
    public void Answers_receive_no_response()
    {
        _applied.Dispatch(new(20));
        _resolver.Receive(_one, Vote(_one, _entry, Recorded, isQuestion: false), 0);
        _sent.Should().BeEmpty();
    }

    [Fact]
    public void Votes_on_overruled_entries_contain_the_observed_result()
    {
        OnDivergence();
        EffectOf(10).Should().Be(Other);
        _own.Overrule(Divergence);
        _applied.Dispatch(_entry);
        _health.Update(Main, file => file.DivergenceEnded());
        (EffectOf(9), EffectOf(10)).Should().Be((Recorded, Other));
        _health.Update(Main, file => file.Condemned("", DateTimeOffset.UnixEpoch));
        EffectOf(10).Should().BeNull();

        Directory.CreateDirectory(new NodeFolder(_folder.FullName, new(0)).Path);
        _copies.Add(Main, _entry, origin: 101, isComplete: true);
        _health.Update(Main, file => file.SetAside(null).Installed());
        _applied.Dispatch(new(12));
        EffectOf(10).Should().Be(Other, "this node knows the decision");
        EffectOf(9).Should().BeNull("it came with the copy");
        _own.At("other", new(9)).Should().Be(new EffectVote(Recorded, Origin: 100));
        _own.At(Main, new(11)).Should().Be(new EffectVote(Recorded, Origin: 101));

        ulong? EffectOf(long index) => _own.At(Main, new(index))?.Effect;
    }

    [Fact]
    public void A_diverging_node_requests_votes_until_there_is_a_majority()
    {
        OnDivergence();
        _resolver.Sweep(0).Should().ContainSingle().Which.Majority.Should().BeNull();
        _sent.Should().HaveCount(3).And.OnlyContain(s => s.Vote == Vote(new(0), _entry, Other, isQuestion: true));
        _resolver.Sweep(100);
        _sent.Should().HaveCount(3, "not at every sweep");
        _resolver.Sweep(500);
        _sent.Should().HaveCount(6);

        _resolver.Receive(_learner, Vote(_learner, _entry, Other, isQuestion: false), 600);
        _resolver.Sweep(600).Single().Majority.Should().BeNull("a learner does not count");
        _resolver.Receive(_one, Vote(_one, _entry, Other, isQuestion: true), 700);
        _resolver.Sweep(700).Single().Majority.Should().Be(Other);
        _health.Of(Main).IsDisputed.Should().BeFalse("nothing applied is suspect");
    }

    [Theory]
    [InlineData(Recorded, Other)]
    [InlineData(Other, Recorded)]
    public void Of_two_decisions_the_same_one_wins_in_whichever_order_they_arrive(ulong first, ulong second)
    {
        OnDivergence();
        _resolver.Receive(_learner, Vote(_learner, _entry, first, isQuestion: false) with { IsDecided = true }, 0);
        _resolver.Sweep(0).Single().Majority.Should().Be(first);

        _resolver.Receive(_one, Vote(_one, _entry, second, isQuestion: false) with { IsDecided = true }, 100);

        _resolver.Sweep(100).Single().Majority.Should().Be(Other);
    }

    [Fact]
    public void Only_the_latest_vote_of_each_voter_counts_until_it_expires()
    {
        OnDivergence();
        _resolver.Receive(_one, Vote(_one, _entry, Recorded, isQuestion: false), 0);
        _resolver.Receive(_one, Vote(_one, _entry, Other + 1, isQuestion: false), 10);
        _resolver.Receive(_two, Vote(_two, _entry, Recorded, isQuestion: false), 6000);
        _resolver.Sweep(6000).Single().Majority.Should().BeNull();
        _resolver.Receive(_one, Vote(_one, _entry, Recorded, isQuestion: false), 6100);
        _resolver.Sweep(6100).Single().Majority.Should().Be(Recorded);
    }

    [Fact]
    public async Task A_disputed_node_requests_votes_until_a_majority_agrees_with_it()
    {
        _applied.Dispatch(new(20));
        _resolver.Receive(_one, Vote(_one, _entry, Other, isQuestion: true), 0);
        _health.Of(Main).IsDisputed.Should().BeTrue();
        _sent.Clear();
        Positions(50).Should().Equal((_entry, Recorded, null));
        _sent.Should().OnlyContain(s => s.Vote == Vote(new(0), _entry, Recorded, isQuestion: true)).And.HaveCount(3);

        var waiting = _health.WaitForAsync(() => !_health.Of(Main).IsDisputed, default);
        waiting.IsCompleted.Should().BeFalse();
        _resolver.Receive(_two, Vote(_two, _entry, Recorded, isQuestion: false), 100);
        _health.Of(Main).IsDisputed.Should().BeFalse();
        await waiting;
        _resolver.Receive(_one, Vote(_one, _entry, Other, isQuestion: true), 7000);
        _health.Of(Main).IsDisputed.Should().BeFalse("the decision stays, even if voters stop responding");
        _resolver.Sweep(7000).Should().BeEmpty();
    }

    [Fact]
    public void Disputes_end_when_the_other_node_agrees_or_becomes_silent()
    {
        _applied.Dispatch(new(20));
        _resolver.Receive(_one, Vote(_one, _entry, Other, isQuestion: true), 0);
        _resolver.Sweep(4900);
        _health.Of(Main).IsDisputed.Should().BeTrue();
        _resolver.Sweep(5100).Should().BeEmpty();
        _health.Of(Main).IsDisputed.Should().BeFalse();

        _resolver.Receive(_one, Vote(_one, _entry, Other, isQuestion: true), 6000);
        _health.Of(Main).IsDisputed.Should().BeTrue();
        _resolver.Receive(_one, Vote(_one, _entry, Recorded, isQuestion: false), 6100);
        _health.Of(Main).IsDisputed.Should().BeFalse();
    }

    [Fact]
    public void One_node_that_remembers_a_decision_is_enough()
    {
        OnDivergence();
        _resolver.Receive(_one, Vote(_one, _entry, Other, isQuestion: false) with { Origin = 100, IsDecided = true }, 0);
        Positions(50).Should().Equal((_entry, Other, Other));
    }

    [Fact]
    public void Learners_cannot_start_disputes()
    {
        _applied.Dispatch(new(20));
        _resolver.Receive(_learner, Vote(_learner, _entry, Other, isQuestion: true), 0);
        _health.Of(Main).IsDisputed.Should().BeFalse();
        _resolver.Sweep(50).Should().BeEmpty();
    }

    [Fact]
    public void An_overruled_node_remains_disputed()
    {
        _applied.Dispatch(new(20));
        _resolver.Receive(_one, Vote(_one, _entry, Other, isQuestion: true), 0);
        _resolver.Receive(_two, Vote(_two, _entry, Other, isQuestion: true), 0);
        Positions(50).Should().Equal((_entry, Recorded, Other));
        _health.Of(Main).IsDisputed.Should().BeTrue();
        _health.Update(Main, file => file.Condemned("", DateTimeOffset.UnixEpoch));
        _resolver.Sweep(100).Should().BeEmpty();
        _health.Of(Main).IsDisputed.Should().BeFalse();
    }

    private IEnumerable<(LogIndex Index, ulong Own, ulong? Majority)> Positions(long nowMs) =>
        _resolver.Sweep(nowMs).Select(q => (q.Index, q.Own, q.Majority));

    private static Divergence Divergence => new(_entry, Other, "", DateTimeOffset.UnixEpoch, IsOfCommit: false, Main);

    private static ReplayVote Vote(NodeId from, LogIndex index, ulong effect, bool isQuestion) =>
        new(index, effect, isQuestion, Main, Origin: 100 + (ulong)from.Value);

    private void OnDivergence() => _health.Update(Main, file => file.Diverged(Divergence));
}
