using DistDb.Node.Raft;

namespace DistDb.Tests.Simulator;

/// <summary>
/// Checks that nodes keep the promises of their Raft messages. A broken one rarely loses data in the same run, so the clients would need
/// thousands of seeds to notice it. A node that has lost its log has a new id for it, and begins afresh.
/// </summary>
/// <param name="storedUpTo">Returns the last entry that a node has on disk; null if it is starting or stopping.</param>
internal sealed class MessageChecker(Func<NodeId, LogIndex?> storedUpTo)
{
    private readonly Dictionary<Term, NodeId> _leaders = [];
    private readonly Dictionary<(ulong LogId, Term Term), NodeId> _votes = [];
    private readonly Dictionary<(ulong LogId, Term Term), LogIndex> _confirmed = [];
    private readonly HashSet<(Term Term, LogIndex BaseIndex)> _offered = [];

    /// <summary>Returns the promise that a sent message breaks, or null.</summary>
    public string? Check(Message message)
    {
        switch (message)
        {
            case AppendEntries when !_leaders.TryAdd(message.Term, message.From) && _leaders[message.Term] != message.From:
                return $"Nodes {_leaders[message.Term]} and {message.From} both lead term {message.Term}.";
            case RequestVoteResponse { Granted: true, LogId: var log } when !_votes.TryAdd((log, message.Term), message.To):
                return _votes[(log, message.Term)] == message.To ? null : $"Node {message.From} has voted twice in term {message.Term}.";
            case AppendEntriesAccepted { MatchIndex: var index } when index > storedUpTo(message.From):
                return $"Node {message.From} confirms entry {index} before it has stored it.";
            case AppendEntriesAccepted { LogId: var log, MatchIndex: var index }:
                _confirmed[(log, message.Term)] = LogIndex.Max(index, _confirmed.GetValueOrDefault((log, message.Term)));
                return null;
            case InstallSnapshot offer:
                // A follower rejects it with its commit index, even if it has the entry.
                _offered.Add((message.Term, offer.BaseIndex));
                return null;
            case AppendEntriesRejected { PrevLogIndex: var index } rejected
                when _leaders.TryGetValue(message.Term, out var leader)
                    && leader == message.To
                    && rejected.HintIndex < index
                    && index <= _confirmed.GetValueOrDefault((rejected.LogId, message.Term))
                    && !_offered.Contains((message.Term, index)):
                return $"Node {message.From} has confirmed entry {index} in term {message.Term}, and now lacks it.";
            default:
                return null;
        }
    }
}
