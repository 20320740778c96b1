using DistDb.Node.Raft;

namespace DistDb.Tests.RaftSimulator;

/// <summary>
/// Observes all nodes and, after every step, checks Raft's guarantees (Raft Figure 3) and those that the core's caller depends on.
/// <para>The cost of the checks does not depend on the length of the logs: each entry has a chained hash of itself and all previous
/// entries, so equal hashes at an index mean equal logs up to it.</para>
/// <para>The checker itself decides which nodes count towards a majority, from complete knowledge: voters whose disk contains the log
/// recorded in the configuration or, while none is recorded, voters that may vote.</para>
/// <para>If one node's disk reverts, Raft can only guarantee what does not depend on that disk: one leader per term, equal logs up to equal
/// entries, and entries that a leader committed while a majority had them on the other disks. Those entries are in the log of every later
/// leader, and only they count as committed here. Other entries that a node has applied may be lost, and the cluster may commit different
/// ones. The node must then stop instead of mixing both.</para>
/// </summary>
internal sealed class SafetyChecker(int nodeCount, Membership initial, NodeId? reverting)
{
    private const string Durability = "Committed entries stay on a majority's disks";

    private readonly NodeView[] _views = [.. Enumerable.Range(0, nodeCount).Select(_ => new NodeView())];
    private readonly Dictionary<Term, NodeId> _leaders = [];
    private readonly Dictionary<(NodeId Voter, ulong LogId, Term Term), NodeId> _votes = [];
    private readonly Dictionary<(LogIndex Index, Term Term), ulong> _entries = [];

    // The configuration in each configuration entry, by chained hash.
    private readonly Dictionary<ulong, Membership> _memberships = [];

    // For each committed entry, its chained hash and the term in which the commit was first seen. The first element is for index 0.
    private readonly List<(ulong Chain, Term Term)> _committed = [(0, Term.Zero)];

    // The state after each entry, from the first node that applied it.
    private readonly List<ulong> _applied = [0];

    /// <summary>The highest index that any node knows to be committed.</summary>
    public LogIndex Committed => new(_committed.Count - 1);

    /// <summary>The latest committed configuration.</summary>
    public Membership Membership { get; private set; } = initial;

    /// <summary>Number of committed configurations.</summary>
    public int ChangeCount { get; private set; }

    public int LeaderCount => _leaders.Count;

    public int ReadCount { get; private set; }

    /// <summary>How many times a node stopped because its log conflicted with the cluster's.</summary>
    public int ConflictCount { get; private set; }

    /// <summary>Number of entries that were replaced by those of another leader.</summary>
    public int ReplacedCount { get; private set; }

    public void OnStart(SimulatedNode node)
    {
        var view = _views[node.Id.Value];
        view.Commit = node.Core!.CommitIndex;
        view.Term = node.Core.Term;
        view.LedTerm = Term.Zero;
        view.CommitSeen = view.Commit;
        OnCommit(node);
    }

    /// <summary>Called after the core has processed an input.</summary>
    public void OnStep(SimulatedNode node)
    {
        var core = node.Core!;
        var view = _views[node.Id.Value];
        Check(core.Term >= view.Term, "Terms never go back", $"n{node.Id} went from {view.Term} to {core.Term}");
        view.Term = core.Term;
        Check(core.CommitIndex >= view.Commit, "Commit never goes back", $"n{node.Id} went from {view.Commit} to {core.CommitIndex}");
        view.Commit = core.CommitIndex;
        if (core.KnowsAllCommits)
        {
            Check(core.CommitIndex >= Committed, "Linearizable reads", $"n{node.Id} would read at {core.CommitIndex}, before {Committed}");
        }

        if (core.Role != Role.Leader)
        {
            return;
        }

        if (view.LedTerm != core.Term)
        {
            OnElected(node, view);
        }

        Check(core.LastIndex >= view.LedTo, "Leader append-only", $"n{node.Id} shortened its log to {core.LastIndex}");
        view.LedTo = core.LastIndex;

        // A leader commits only entries that it has already handed out, so the checker knows them. For other nodes, this is checked when
        // they are ready.
        OnCommit(node);
    }

    /// <summary>Called after a tick. If the core announced that it would do nothing, this is checked.</summary>
    public void OnTick(SimulatedNode node, bool mayAct)
    {
        Check(mayAct || !node.Core!.HasReady, "Quiet ticks", $"n{node.Id} acts at a tick before the one that was due");
        OnStep(node);
    }

    /// <summary>Called with each Ready of the core.</summary>
    public void OnReady(SimulatedNode node, Ready ready)
    {
        var view = _views[node.Id.Value];
        view.Pending.Clear();
        if (ready.Entries.Count > 0)
        {
            var first = ready.Entries[0].Index;
            Check(
                node.Core!.Role != Role.Leader || first == node.Disk.LastIndex.Next,
                "Leader append-only",
                $"n{node.Id} replaces {first} while it leads term {node.Core.Term}"
            );
            view.PendingFrom = first;
            var chain = view.ChainAt(first.Previous);
            foreach (var entry in ready.Entries)
            {
                chain = Extend(chain, entry);
                view.Pending.Add(chain);
            }

            view.PendingEntries = ready.Entries;
            if (ready.MessagesBeforeSync.Count > 0)
            {
                // Other nodes may receive these entries from now on, even if this node loses them. A single voter may reuse a term that it
                // has not written.
                Register(node, view);
            }
        }

        OnCommit(node);
    }

    /// <summary>Called when the Ready is on the node's disk.</summary>
    public void OnWritten(SimulatedNode node)
    {
        var view = _views[node.Id.Value];
        if (view.Pending.Count == 0)
        {
            return;
        }

        Register(node, view);
        var keep = (int)view.PendingFrom.Value;
        var replaced = view.Durable.Count - keep;
        ReplacedCount += replaced;
        view.Durable.RemoveRange(keep, replaced);
        view.Durable.AddRange(view.Pending);
        view.Pending.Clear();
        var last = view.Durable.Count - 1;
        Check(
            !node.Core!.MayVote
                || node.Membership.IsVoter(node.Id)
                || (last <= Committed.Value && view.Durable[last] == _committed[last].Chain),
            "Learners hold only committed entries",
            $"n{node.Id} may vote, is no voter by its own log, and has written up to {last} of {Committed}"
        );
        if (replaced > 0)
        {
            CheckKept(node);
        }
    }

    /// <summary>Called after a crash. The node will restart with the current content of its disk.</summary>
    public void OnCrash(SimulatedNode node)
    {
        var view = _views[node.Id.Value];
        view.Pending.Clear();
        var kept = (int)node.Disk.LastIndex.Value + 1;
        if (kept < view.Durable.Count)
        {
            view.Durable.RemoveRange(kept, view.Durable.Count - kept);
            CheckKept(node);
        }
    }

    /// <summary>Called when a node gets a new disk and the log with the given identity is lost.</summary>
    public void OnWiped(SimulatedNode node, ulong logId)
    {
        var view = _views[node.Id.Value];
        view.Lost.Add(logId, [.. view.Durable]);
        view.Durable.Clear();
        view.Durable.Add(0);
        CheckKept(node);
    }

    /// <summary>Called when a node's disk has returned to an earlier state.</summary>
    public void OnReverted(SimulatedNode node, IReadOnlyList<ulong> chain)
    {
        var view = _views[node.Id.Value];
        view.Durable.Clear();
        view.Durable.AddRange(chain);
        CheckKept(node);
    }

    /// <summary>Called when a node stops because the cluster has committed different entries.</summary>
    public void OnConflict()
    {
        Check(reverting is not null, "Committed entries agree", $"a node conflicts with the cluster, though all disks are sound");
        ConflictCount++;
    }

    /// <summary>The chained hashes of a node's log from index 0 to the given index.</summary>
    public IReadOnlyList<ulong> ChainOf(SimulatedNode node, LogIndex index) =>
        [.. _views[node.Id.Value].Durable.Take((int)index.Value + 1)];

    /// <summary>Whether a node counts as a voter in a configuration.</summary>
    public static bool IsSound(SimulatedNode node, Membership membership) =>
        membership.Find(node.Id) switch
        {
            { IsVoter: true, LogId: 0 } => !node.IsVotingSuspended,
            { IsVoter: true, LogId: var logId } => logId == node.LogId,
            _ => false,
        };

    /// <summary>Called when a node sends a message.</summary>
    public void OnSent(SimulatedNode node, Message message)
    {
        switch (message)
        {
            case RequestVote m:
                OnVote(node, m.Term, m.From);
                break;
            case RequestVoteResponse { Granted: true } m:
                OnVote(node, m.Term, m.To);
                break;
            case AppendEntriesAccepted m
                when node.Core!.Term == m.Term && node.Cluster[m.To.Value].Core is { Role: Role.Leader } leader && leader.Term == m.Term:
                Check(
                    m.MatchIndex <= leader.LastIndex
                        && _views[node.Id.Value].ChainAt(m.MatchIndex) == _views[m.To.Value].ChainAt(m.MatchIndex),
                    "Followers match",
                    $"n{node.Id} says that its log is that of n{m.To} up to {m.MatchIndex}"
                );
                break;
            default:
                break;
        }
    }

    /// <summary>Called when a node's state machine has reached a new state, by applying an entry or installing a snapshot.</summary>
    public void OnApplied(SimulatedNode node)
    {
        var (index, state) = (node.Applied, node.Database.State);
        if (reverting is not null)
        {
            return;
        }

        if (index.Value == _applied.Count)
        {
            _applied.Add(state);
        }

        Check(
            index.Value < _applied.Count && _applied[(int)index.Value] == state,
            "State machine safety",
            $"n{node.Id} applied something else up to {index}"
        );
    }

    /// <summary>Called after the installation of a snapshot. The log either starts after it or has only been compacted.</summary>
    public void OnLogBegins(SimulatedNode node, Snapshot snapshot)
    {
        Check(
            reverting is not null || snapshot.Index <= Committed,
            "Snapshots hold what is committed",
            $"n{node.Id} has one up to {snapshot.Index} of {Committed}"
        );
        var durable = _views[node.Id.Value].Durable;
        if (node.Disk.BaseIndex == snapshot.Index)
        {
            durable.Clear();
            durable.AddRange(snapshot.Chain);
        }
        else
        {
            durable.RemoveRange((int)node.Disk.BaseIndex.Value + 1, durable.Count - (int)node.Disk.BaseIndex.Value - 1);
        }

        foreach (var entry in node.Disk.Entries)
        {
            durable.Add(Extend(durable[^1], entry));
            Check(
                _entries.TryGetValue((entry.Index, entry.Term), out var known) && known == durable[^1],
                "Log matching",
                $"n{node.Id} keeps {entry.Index} of term {entry.Term} behind a snapshot that it does not follow"
            );
        }

        CheckKept(node);
    }

    /// <summary>
    /// Called when a read is confirmed at <paramref name="index"/>. When it was requested, the last index known to be committed was
    /// <paramref name="committed"/>.
    /// </summary>
    public void OnRead(SimulatedNode node, LogIndex index, LogIndex committed)
    {
        ReadCount++;
        Check(index >= committed, "Linearizable reads", $"n{node.Id} reads at {index}, yet {committed} was known before it asked");
    }

    /// <summary>Adds an entry to a chained hash.</summary>
    public static ulong Extend(ulong chain, Entry entry)
    {
        const ulong Prime = 1099511628211;
        chain = (chain ^ (ulong)entry.Index.Value) * Prime;
        chain = (chain ^ (ulong)entry.Term.Value) * Prime;
        chain = (chain ^ (ulong)entry.Kind) * Prime;
        foreach (var b in entry.Data.Span)
        {
            chain = (chain ^ b) * Prime;
        }

        return chain;
    }

    private static void Check(bool holds, string property, FormattableString detail)
    {
        if (!holds)
        {
            throw new SafetyViolationException(property, FormattableString.Invariant(detail));
        }
    }

    private void Register(SimulatedNode node, NodeView view)
    {
        foreach (var entry in view.PendingEntries)
        {
            var chain = view.ChainAt(entry.Index);
            if (entry.Kind == EntryKind.Configuration)
            {
                _memberships.TryAdd(chain, MembershipCodec.Decode(entry.Data.Span));
            }

            if (!_entries.TryAdd((entry.Index, entry.Term), chain))
            {
                Check(
                    _entries[(entry.Index, entry.Term)] == chain,
                    "Log matching",
                    $"n{node.Id} has another log up to {entry.Index} of term {entry.Term} than another node had before"
                );
            }
        }
    }

    private void OnVote(SimulatedNode voter, Term term, NodeId candidate)
    {
        // A node with a new log and identity counts as a different voter.
        var vote = (voter.Id, voter.ShownLogId, term);
        _votes.TryAdd(vote, candidate);
        Check(_votes[vote] == candidate, "One vote per term", $"n{voter.Id} voted twice in term {term}");
    }

    private void OnElected(SimulatedNode node, NodeView view)
    {
        var term = node.Core!.Term;
        _leaders.TryAdd(term, node.Id);
        Check(_leaders[term] == node.Id, "Election safety", $"n{node.Id} and n{_leaders[term]} lead term {term}");
        view.LedTerm = term;
        view.LedTo = node.Core.LastIndex;
        var last = _committed.Count - 1;
        while (_committed[last].Term >= term)
        {
            last--;
        }

        CheckComplete(node, new(last));
    }

    private void CheckComplete(SimulatedNode leader, LogIndex index) =>
        Check(
            _views[leader.Id.Value].ChainAt(index) == _committed[(int)index.Value].Chain,
            "Leader completeness",
            $"n{leader.Id} leads term {leader.Core!.Term} without {index}, committed in term {_committed[(int)index.Value].Term}"
        );

    private void OnCommit(SimulatedNode node)
    {
        var view = _views[node.Id.Value];
        var core = node.Core!;
        if (reverting is not null && !IsSettled(node, view))
        {
            return;
        }

        var before = Committed;
        for (var index = before.Next; index <= core.CommitIndex; index = index.Next)
        {
            _committed.Add((view.ChainAt(index), core.Term));
            if (_memberships.TryGetValue(_committed[^1].Chain, out var membership))
            {
                ChangeCount++;
                Membership = membership;
            }
        }

        Check(
            view.ChainAt(core.CommitIndex) == _committed[(int)core.CommitIndex.Value].Chain,
            "Committed entries agree",
            $"n{node.Id} commits something else up to {core.CommitIndex}"
        );
        if (Committed == before)
        {
            return;
        }

        CheckMajority(node);
        CheckKept(node);
        foreach (var other in node.Cluster.Where(n => n.Core is { Role: Role.Leader } leader && leader.Term > core.Term))
        {
            CheckComplete(other, Committed);
        }
    }

    /// <summary>
    /// For reverting disks: whether a leader has committed an entry of its own term that a majority has on the other disks, none of them in
    /// a later term. Also checks that a node with a new commit index has all entries that are settled in this sense.
    /// </summary>
    private bool IsSettled(SimulatedNode node, NodeView view)
    {
        var core = node.Core!;
        if (core.CommitIndex > view.CommitSeen)
        {
            view.CommitSeen = core.CommitIndex;
            var index = LogIndex.Min(core.CommitIndex, Committed);
            while (_committed[(int)index.Value].Term > core.Term)
            {
                index = index.Previous;
            }

            Check(
                view.ChainAt(index) == _committed[(int)index.Value].Chain,
                "Committed entries agree",
                $"n{node.Id} commits something else up to {index}"
            );
        }

        return core.Role == Role.Leader
            && core.CommitIndex >= core.TermStart
            && core.CommitIndex > Committed
            && node.Cluster.Count(n => n.Id != reverting && HasWritten(n, core.CommitIndex, view) && n.Disk.HardState.Term <= core.Term)
                > node.Cluster.Count / 2;
    }

    /// <summary>Whether a node's disk contains the same log as another node up to an index.</summary>
    private bool HasWritten(SimulatedNode node, LogIndex index, NodeView other) =>
        _views[node.Id.Value].Durable is var durable && durable.Count > index.Value && durable[(int)index.Value] == other.ChainAt(index);

    /// <summary>
    /// Checks that a newly committed entry is on the disks of a majority of the leader's latest configuration. Disks that were lost after
    /// their confirmation count as well.
    /// </summary>
    private void CheckMajority(SimulatedNode node)
    {
        if (node.Core!.Role == Role.Leader)
        {
            var membership = node.Core.Membership;
            var holders = node.Cluster.Count(n => membership.IsVoter(n.Id) && (IsSound(n, membership) ? Holds(n) : Held(n, membership)));
            var voters = membership.Voters.Count();
            Check(holders > voters / 2, Durability, $"{Committed} was committed by {holders} of {voters}");
        }
    }

    /// <summary>Checks that no majority of the latest committed configuration could elect a leader without the committed entries.</summary>
    private void CheckKept(SimulatedNode node)
    {
        var lacking = node.Cluster.Count(n => IsSound(n, Membership) && !Holds(n));
        var voters = Membership.Voters.Count();
        Check(lacking <= voters / 2, Durability, $"{Committed} is lacking on {lacking} of {voters}");
    }

    private bool Holds(SimulatedNode node) => HoldsCommitted(_views[node.Id.Value].Durable);

    private bool Held(SimulatedNode node, Membership membership) =>
        _views[node.Id.Value]
            .Lost.Any(l => membership.Find(node.Id)!.LogId is var logId && (logId == 0 || logId == l.Key) && HoldsCommitted(l.Value));

    private bool HoldsCommitted(List<ulong> log) => log.Count > Committed.Value && log[(int)Committed.Value] == _committed[^1].Chain;

    /// <summary>The checker's information about a node.</summary>
    private sealed class NodeView
    {
        /// <summary>The chained hashes of the entries on disk; the first one is for index 0.</summary>
        public List<ulong> Durable { get; } = [0];

        /// <summary>The content of lost disks, by the log's identity.</summary>
        public Dictionary<ulong, List<ulong>> Lost { get; } = [];

        /// <summary>The chained hashes of the entries being written, starting at <see cref="PendingFrom"/>.</summary>
        public List<ulong> Pending { get; } = [];

        public LogIndex PendingFrom { get; set; }

        public IReadOnlyList<Entry> PendingEntries { get; set; } = [];

        public Term Term { get; set; }

        public LogIndex Commit { get; set; }

        /// <summary>The part of the commit index that has been checked against the settled entries.</summary>
        public LogIndex CommitSeen { get; set; }

        /// <summary>The last term in which the node was the leader, since its last start.</summary>
        public Term LedTerm { get; set; }

        /// <summary>The last index of its log when it was last seen as the leader.</summary>
        public LogIndex LedTo { get; set; }

        /// <summary>The chained hash at an index. If there is no entry, a value that no log has.</summary>
        public ulong ChainAt(LogIndex index)
        {
            if (Pending.Count > 0 && index >= PendingFrom)
            {
                var at = (int)(index - PendingFrom);
                return at < Pending.Count ? Pending[at] : ulong.MaxValue;
            }

            return index.Value < Durable.Count ? Durable[(int)index.Value] : ulong.MaxValue;
        }
    }
}
