using DistDb.Node.Raft;

namespace DistDb.Tests.Simulator;

/// <summary>
/// Checks that nodes keep the promises of their Raft messages. A broken one rarely loses data in the same run, so the clients would need
/// thousands of seeds to notice it. A node that has lost its log has a new id for it, and begins afresh.
/// </summary>
/// <param name="loop">Has the time.</param>
/// <param name="syncedOf">Returns what a power failure would leave of a node's log; null if the node is starting or stopping.</param>
/// <param name="logOf">Returns a node's log; null in the same cases.</param>
internal sealed class MessageChecker(
    EventLoop loop,
    Func<NodeId, (LogIndex Last, HardState HardState)?> syncedOf,
    Func<NodeId, ILogStore?> logOf
)
{
    private readonly Dictionary<Term, NodeId> _leaders = [];
    private readonly Dictionary<(ulong LogId, Term Term), NodeId> _votes = [];
    private readonly Dictionary<(ulong LogId, Term Term), LogIndex> _confirmed = [];
    private readonly HashSet<(Term Term, LogIndex BaseIndex)> _offered = [];

    private readonly Dictionary<(NodeId Candidate, Term Term), (Term, LogIndex)> _candidates = [];
    private readonly Dictionary<NodeId, TimeSpan> _answeredAt = [];

    // The last entry that the leader of each term had on disk while it led.
    private readonly Dictionary<Term, LogIndex> _led = [];

    /// <summary>The number of nodes that have answered a leader since a time.</summary>
    public int CountAnswersSince(TimeSpan time) => _answeredAt.Values.Count(at => at >= time);

    /// <summary>The last entry that a number of logs have had on disk in one term, with its leader's as one of them if it has it.</summary>
    public LogIndex FindStoredOn(int logCount)
    {
        var stored = LogIndex.Zero;
        foreach (var (term, leader) in _leaders)
        {
            if (syncedOf(leader) is var (last, state) && state.Term == term)
            {
                _led[term] = LogIndex.Max(last, _led.GetValueOrDefault(term));
            }

            var logs = _confirmed.Where(log => log.Key.Term == term).Select(log => log.Value).Append(_led.GetValueOrDefault(term));
            stored = LogIndex.Max(stored, logs.OrderDescending().ElementAtOrDefault(logCount - 1));
        }

        return stored;
    }

    /// <summary>Returns the promise that a sent message breaks, or null.</summary>
    public string? Check(Message message)
    {
        var synced = syncedOf(message.From);
        if (message is AppendEntriesAccepted or AppendEntriesRejected)
        {
            _answeredAt[message.From] = loop.Now;
        }
        else if (message is AppendEntries && synced is var (own, state) && state.Term == message.Term)
        {
            _led[message.Term] = LogIndex.Max(own, _led.GetValueOrDefault(message.Term));
        }
        else if (message is AppendEntries sent && synced is null)
        {
            // The log of a leader that is stopping is not watched. It may only now sync an entry that it has sent before.
            _led[message.Term] = LogIndex.Max(new(sent.PrevLogIndex.Value + sent.Entries.Count), _led.GetValueOrDefault(message.Term));
        }

        switch (message)
        {
            case AppendEntries or AppendEntriesAccepted or RequestVote or RequestVoteResponse when synced?.HardState.Term < message.Term:
                return $"Node {message.From} acts in term {message.Term} before it has that on disk.";
            case RequestVoteResponse { Granted: true }
                when synced?.HardState is { } vote && vote.Term == message.Term && vote != new HardState(message.Term, message.To):
                return $"Node {message.From} votes in term {message.Term} before it has that on disk.";
            case RequestVote request:
                _candidates[(request.From, request.Term)] = (request.LastLogTerm, request.LastLogIndex);
                return null;
            case RequestVoteResponse { Granted: true }
                when logOf(message.From) is { LastIndex: var last } entries
                    && entries.TermAt(last) < message.Term
                    && (entries.TermAt(last), last).CompareTo(_candidates[(message.To, message.Term)]) > 0:
                return $"Node {message.From} votes in term {message.Term} for a node with an older log (Raft §5.4.1).";
            case AppendEntries when !_leaders.TryAdd(message.Term, message.From) && _leaders[message.Term] != message.From:
                return $"Nodes {_leaders[message.Term]} and {message.From} both lead term {message.Term}.";
            case RequestVoteResponse { Granted: true, LogId: var log } when !_votes.TryAdd((log, message.Term), message.To):
                return _votes[(log, message.Term)] == message.To ? null : $"Node {message.From} has voted twice in term {message.Term}.";
            // A node that wakes up can accept an old leader's entries and replace them with a newer one's before its next sync. That equals
            // two steps with a sync each, and those entries can never be committed, or the newer leader would have had them.
            case AppendEntriesAccepted { MatchIndex: var index } when index > synced?.Last && synced.Value.HardState.Term == message.Term:
                return $"Node {message.From} confirms entry {index} before it has it on disk.";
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
