using DistDb.Node.Raft;
using static DistDb.Tests.Unit.Raft.TestNode;

namespace DistDb.Tests.Unit.Raft;

/// <summary>Learners that fetch entries from another node than the leader.</summary>
public sealed class UpstreamTests
{
    [Fact]
    public void Learner_commits_fetched_entries_and_reports_them_to_the_leader()
    {
        var node = Replica();

        node.Ask<Fetch>(Fetched(prevTerm: 1)).Should().Be(new Fetch(Me, B, new(1), new(3)));

        node.DiskTerms.Should().Equal(1, 1, 1);
        var answer = node.Ask<AppendEntriesAccepted>(Append(A, 1, 1, 1, [], commit: 3));
        (answer.HasUpstream, answer.MatchIndex.Value).Should().Be((true, 3));
    }

    [Theory]
    [InlineData(3, true)]
    [InlineData(4, false)]
    public void Learner_leaves_a_silent_upstream_only_if_entries_are_missing(long leaderCommit, bool hasUpstream)
    {
        var node = Replica();
        node.Receive(Fetched(prevTerm: 1));
        node.Tick(DefaultOptions.ElectionTimeoutTicksMin);

        var sent = node.Receive(Append(A, 1, 3, 1, [], leaderCommit));

        sent.OfType<AppendEntriesAccepted>().Single().HasUpstream.Should().Be(hasUpstream);
        sent.OfType<Fetch>().Any().Should().Be(hasUpstream, "a stalled upstream is tried again only after a pause");
        node.Tick(DefaultOptions.UpstreamPauseTicks);
        node.Receive(Append(A, 1, 3, 1, [], leaderCommit)).OfType<Fetch>().Should().ContainSingle();
    }

    [Fact]
    public void Learner_ignores_an_upstream_with_another_log()
    {
        var node = Replica();

        node.Receive(Fetched(prevTerm: 0)).Should().BeEmpty();

        node.DiskTerms.Should().Equal(1);
    }

    [Fact]
    public void Upstream_sends_entries_once_and_only_when_they_are_committed()
    {
        var node = new TestNode();
        node.Receive(Append(A, 1, 0, 0, Entries(1, 1, 1, 1), commit: 1));
        var fetch = new Fetch(B, Me, new(1), new(1));
        node.Receive(fetch).Should().BeEmpty();

        var sent = node.Receive(Append(A, 1, 3, 1, [], commit: 2));

        sent.OfType<FetchResponse>().Single().Entries.Select(e => e.Index.Value).Should().Equal(2);
        node.Receive(fetch).Should().BeEmpty();
    }

    [Fact]
    public void Leader_sends_only_heartbeats_to_learners_with_an_upstream_but_entries_to_all_voters()
    {
        var node = new TestNode(initial: Voters(2).With(Learner(B, LogOf(B))));
        node.BecomeSettledLeader();
        node.Receive(Accepted(A, 1, 1) with { HasUpstream = true });
        node.Receive(Accepted(B, 1, 1) with { HasUpstream = true });

        node.Propose();
        node.Drain().Select(m => m.To).Should().Equal(A);
        node.Receive(Accepted(A, 1, 2)).Should().NotContain(m => m.To == B);
        node.Tick(DefaultOptions.HeartbeatTicks).OfType<AppendEntries>().Single(m => m.To == B).Entries.Should().BeEmpty();

        node.Ask<AppendEntries>(Accepted(B, 1, 1)).Entries.Should().ContainSingle("the learner has left its upstream");
    }

    private static FetchResponse Fetched(long prevTerm) => new(B, Me, new(1), new(1), new(prevTerm), Entries(2, 1, 1));

    /// <summary>A learner with one entry, whose leader is A and whose upstream is B.</summary>
    private static TestNode Replica()
    {
        var node = new TestNode(upstream: B);
        node.Receive(Append(A, 1, 0, 0, [Configuration(1, 1, Voters(3).With(Learner(Me, MyLog)))], commit: 1));
        return node;
    }
}
