using DistDb.Node.Raft;
using static DistDb.Tests.Unit.Raft.TestNode;

namespace DistDb.Tests.Unit.Raft;

/// <summary>A follower whose disk has no room for entries (<see cref="RaftNode.IsFull"/>).</summary>
public sealed class FullLogTests
{
    [Fact]
    public void Full_follower_neither_stores_nor_confirms_nor_commits_new_entries()
    {
        var node = new TestNode();
        node.Receive(Append(A, 1, 0, 0, Entries(1, 1)));
        node.Raft.IsFull = true;

        var answer = node.Ask<AppendEntriesAccepted>(Append(A, 1, 1, 1, Entries(2, 1, 1), commit: 3));

        (answer.IsFull, answer.MatchIndex.Value, node.Raft.CommitIndex.Value).Should().Be((true, 1, 1));
        node.DiskTerms.Should().Equal(1);
    }

    [Fact]
    public void Leader_sends_a_full_follower_no_entries_until_it_has_room()
    {
        var node = new TestNode();
        node.BecomeSettledLeader();
        node.Receive(Accepted(A, 1, 1) with { IsFull = true });

        node.Propose();

        node.Drain().OfType<AppendEntries>().Select(m => m.To).Should().Equal(B);
        node.Ask<AppendEntries>(Accepted(A, 1, 1)).Entries.Should().ContainSingle();
    }
}
