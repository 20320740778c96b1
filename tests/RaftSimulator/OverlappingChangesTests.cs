using DistDb.Node.Raft;
using DistDb.Tests.Unit.Raft;

namespace DistDb.Tests.RaftSimulator;

/// <summary>
/// Reproduces the bug of single-server membership changes found in 2015 (raft-dev, "bug in single-server membership changes"): two
/// consecutive leaders change the same configuration, and the resulting majorities share no voter. Written step by step, because random
/// simulations are unlikely to find it.
/// </summary>
public sealed class OverlappingChangesTests
{
    private static readonly NodeId[] _all = [new(0), new(1), new(2), new(3)];

    private readonly Dictionary<NodeId, (RaftNode Core, MemoryLogStore Disk)> _nodes = [];

    public OverlappingChangesTests()
    {
        foreach (var id in _all)
        {
            var disk = new MemoryLogStore();
            disk.Write(new HardState(new(1), null), [TestNode.Configuration(1, 1, TestNode.Voters(4))]);
            var core = new RaftNode(
                id,
                TestNode.MyLog + (ulong)id.Value,
                Membership.Empty,
                false,
                disk.HardState,
                disk,
                new(1),
                TestNode.DefaultOptions,
                new(id.Value)
            );
            _nodes.Add(id, (core, disk));
        }
    }

    [Fact]
    public void Overlapping_membership_changes_without_the_rule_break_safety()
    {
        LetTwoLeadersChange(Sabotage.LeaderSkipsOwnTermBeforeChange).Should().Equal(true, true);

        Elect(_all[0], [0, 1], _ => true);

        var (first, second) = (_nodes[_all[2]], _nodes[_all[0]]);
        first.Core.CommitIndex.Should().BeGreaterThanOrEqualTo(new LogIndex(3));
        second.Core.CommitIndex.Should().BeGreaterThanOrEqualTo(new LogIndex(3));
        first.Disk.TermAt(new(3)).Should().NotBe(second.Disk.TermAt(new(3)), "this is what must never be");
    }

    // Thesis §4.1, as corrected: with the rule, the first leader, which reached no other node, has changed nothing, and can no longer be
    // elected.
    [Fact]
    public void Leaders_without_a_committed_entry_in_their_term_cannot_change_members()
    {
        LetTwoLeadersChange(Sabotage.None).Should().Equal(false, true);

        FluentActions.Invoking(() => Elect(_all[0], [0, 1], _ => true)).Should().Throw<InvalidOperationException>();
    }

    /// <summary>
    /// Node 0 tries to remove node 3 and reaches no other node. Then node 2 tries to remove node 0 and reaches node 3. Returns which of the
    /// two changes were started.
    /// </summary>
    private bool[] LetTwoLeadersChange(Sabotage sabotage)
    {
        Elect(_all[0], [0, 1, 3], m => m is not AppendEntries);
        var isFirst = CoreTampering.TryProposeMembership(_nodes[_all[0]].Core, TestNode.Voters(4).Without(_all[3]), sabotage);
        Carry([], _ => false);

        Elect(_all[2], [1, 2, 3], m => m is not AppendEntries || sabotage == Sabotage.None);
        var isSecond = CoreTampering.TryProposeMembership(_nodes[_all[2]].Core, TestNode.Voters(4).Without(_all[0]), sabotage);
        for (var i = 0; i < 2 * TestNode.DefaultOptions.HeartbeatTicks; i++)
        {
            _nodes[_all[2]].Core.Tick();
            Carry([2, 3], _ => true);
        }

        return [isFirst, isSecond];
    }

    /// <summary>Advances a node's time until it becomes the leader of a new term.</summary>
    private void Elect(NodeId id, int[] connected, Func<Message, bool> arrives)
    {
        var core = _nodes[id].Core;
        var before = core.Term;
        for (var i = 0; core.Role != Role.Leader || core.Term == before; i++)
        {
            if (i == 20 * TestNode.DefaultOptions.ElectionTimeoutTicksMax)
            {
                throw new InvalidOperationException("It is not elected.");
            }

            core.Tick();
            Carry(connected, arrives);
        }
    }

    /// <summary>Processes the Ready of all nodes and delivers some of the messages.</summary>
    private void Carry(int[] connected, Func<Message, bool> arrives)
    {
        while (_nodes.Values.FirstOrDefault(n => n.Core.HasReady) is { Core: { } core, Disk: var disk })
        {
            var ready = core.TakeReady();
            disk.Write(ready.HardState, ready.Entries);
            core.Advance();
            foreach (var message in ready.MessagesBeforeSync.Concat(ready.Messages))
            {
                if (connected.Contains(message.From.Value) && connected.Contains(message.To.Value) && arrives(message))
                {
                    _nodes[message.To].Core.Step(message);
                }
            }
        }
    }
}
