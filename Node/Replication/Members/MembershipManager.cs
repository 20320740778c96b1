using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Members;

/// <summary>
/// Changes the cluster's members. The leader proposes the changes that <see cref="MembershipPolicy"/> finds necessary and those that were
/// requested, one at a time. Every node sends its requests to the leader repeatedly, until they are in the log or rejected. A request
/// describes the desired state, so repeating it is harmless. Thread safe.
/// </summary>
internal sealed partial class MembershipManager(
    NodeId self,
    ulong logId,
    ClusterSettings cluster,
    RaftLoop raft,
    IPeerTransport transport,
    Action<Membership, Membership> propose,
    Func<NodeId> master,
    PeerReports reports,
    RaftStorage log,
    MissingDatabases missing,
    Func<bool> mayAuthorize,
    Func<Caller, Failure?> authorize,
    TimeSpan removeDeadAfter,
    NodeRuntime runtime,
    ILogger logger
)
{
    private const long AskAgainMs = 250;
    private const long ProposeAgainMs = 1000;
    private const long NewLeaderMs = 1000;

    private readonly Lock _lock = new();
    private readonly Dictionary<long, PendingChange> _pendingChanges = [];
    private long _nextNumber = runtime.NextRandom(long.MaxValue / 2);
    private (LogIndex From, long AtMs)? _proposed;
    private long _joinForwardedAtMs;
    private Term _ledTerm;
    private long _leadsSinceMs;

    /// <summary>Makes a change. Returns null when it is committed, otherwise the reason for the failure.</summary>
    /// <exception cref="OperationCanceledException">The change was not seen in time; it may still happen.</exception>
    public async Task<Failure?> ChangeAsync(MembershipChange change, Caller caller, CancellationToken cancellationToken)
    {
        var pending = new PendingChange(change, caller, runtime);
        long number;
        lock (_lock)
        {
            number = _nextNumber++;
            _pendingChanges.Add(number, pending);
        }

        try
        {
            Carry(number, pending);
            return await pending.Outcome.Task.WaitAsync(cancellationToken);
        }
        finally
        {
            lock (_lock)
            {
                _pendingChanges.Remove(number);
            }
        }
    }

    /// <summary>Processes a peer's request. Only the leader responds, and only to reject it: the success is visible in the log.</summary>
    public void OnRequest(NodeId from, MembershipRequest request)
    {
        if (Handle(request) is { } failure)
        {
            transport.Send(from, new MembershipRefused(request.Number, failure));
        }
    }

    public void OnRefused(MembershipRefused refused)
    {
        lock (_lock)
        {
            _pendingChanges.GetValueOrDefault(refused.Number)?.Outcome.TrySetResult(refused.Failure);
        }
    }

    /// <summary>Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        var now = runtime.Time.GetTickMs();
        var view = raft.View;
        List<(long Number, PendingChange PendingChange)> due;
        lock (_lock)
        {
            foreach (var pending in _pendingChanges.Values.Where(w => view.IsCommitted && MembershipPolicy.IsDone(view.Membership, w.Change)))
            {
                pending.Outcome.TrySetResult(null);
            }

            due = [.. _pendingChanges.Where(w => now - w.Value.AskedAtMs >= AskAgainMs).Select(w => (w.Key, w.Value))];
        }

        foreach (var (number, pending) in due)
        {
            Carry(number, pending);
        }

        if (now - _joinForwardedAtMs >= AskAgainMs)
        {
            _joinForwardedAtMs = now;
            ForwardJoinRequests(view.Membership);
        }

        var leadership = raft.Leadership;
        if (!leadership.IsLeader || leadership.Term != _ledTerm)
        {
            (_ledTerm, _leadsSinceMs) = (leadership.Term, now);
        }

        if (leadership.IsLeader && MayPropose(view))
        {
            ProposeNextStep(view, Facts(view));
        }
    }

    private void ProposeNextStep(ClusterView view, MembershipFacts facts)
    {
        if (MembershipPolicy.NextStep(view.Membership, facts) is { } next)
        {
            Propose(view, next);
        }
        else if (MembershipPolicy.FindDead(view.Membership, facts) is { Id: var dead })
        {
            LogRemovingDead(dead, removeDeadAfter);
            Propose(view, view.Membership.Without(dead));
        }
    }

    /// <summary>Forwards requests of nodes that want to join. They know one node of the cluster, which may not be the leader.</summary>
    private void ForwardJoinRequests(Membership membership)
    {
        foreach (var joiner in transport.NonMembers)
        {
            if (transport.IdentityOf(joiner) is { IsJoining: true } identity && membership.Find(joiner)?.LogId != identity.LogId)
            {
                Submit(new(0, new JoinChange(joiner, identity.LogId, identity.Address)));
            }
        }
    }

    private void Carry(long number, PendingChange pending)
    {
        pending.AskedAtMs = runtime.Time.GetTickMs();
        if (Submit(new(number, pending.Change) { Caller = pending.Caller }) is { } failure)
        {
            pending.Outcome.TrySetResult(failure);
        }
    }

    private Failure? Submit(MembershipRequest request)
    {
        var leadership = raft.Leadership;
        if (leadership.IsLeader)
        {
            return Handle(request);
        }

        if (leadership.Leader is { } leader)
        {
            transport.Send(leader, request);
        }

        return null;
    }

    /// <summary>The leader's part. Returns null if the change is in progress or will be requested again.</summary>
    private Failure? Handle(MembershipRequest request)
    {
        var (view, change) = (raft.View, request.Change);
        if (!raft.Leadership.IsLeader || !MayPropose(view) || (request.Caller.Client is not null && !mayAuthorize()))
        {
            return null;
        }

        // The repetition of a request that has taken effect must not report that nothing was done.
        if (!MembershipPolicy.IsDone(view.Membership, change) && authorize(request.Caller) is { } refusal)
        {
            return refusal;
        }

        var (membership, failure) = MembershipPolicy.Evaluate(view.Membership, change, Facts(view));
        if (failure is not null || membership!.Equals(view.Membership))
        {
            return failure;
        }

        if (change is RemoveChange { Node: var leaving } && leaving == self)
        {
            // This node cannot remove itself. The request is repeated, and the next leader removes it.
            _ = raft.TransferLeadershipAsync();
        }
        else
        {
            Propose(view, membership);
        }

        return null;
    }

    /// <summary>Whether the last change is complete: committed, or lost.</summary>
    private bool MayPropose(ClusterView view)
    {
        lock (_lock)
        {
            return view.IsCommitted
                && !(_proposed is { } p && p.From == view.MembershipIndex && runtime.Time.GetTickMs() - p.AtMs < ProposeAgainMs);
        }
    }

    private void Propose(ClusterView view, Membership membership)
    {
        lock (_lock)
        {
            _proposed = (view.MembershipIndex, runtime.Time.GetTickMs());
        }

        propose(membership, view.Membership);
    }

    private MembershipFacts Facts(ClusterView view) =>
        new(
            self,
            logId,
            cluster.AddressOf(self),
            master(),
            raft.CommitIndex,
            runtime.Time.GetTickMs() - _leadsSinceMs < NewLeaderMs,
            view.Membership.Members.Where(m => m.Id != self)
                .Select(m => (m.Id, transport.StateOf(m.Id).Identity))
                .Where(m => m.Identity is not null)
                .ToDictionary(m => m.Id, m => m.Identity!),
            view.Followers.ToDictionary(f => f.Id),
            view.Followers.Select(f => f.Id)
                .Where(id => removeDeadAfter > TimeSpan.Zero && raft.SilenceOf(id) >= removeDeadAfter)
                .ToHashSet()
        )
        {
            IsAdvertised = cluster.IsAdvertised,

            // A report from before a snapshot does not show which databases that has made missing.
            LacksDatabases = node =>
                reports.HoldingsOf(node) is not { } has || has.Last < log.BaseIndex || has.MissingCount > missing.All.Count,
            CountMissing = node => node == self ? missing.All.Count : reports.HoldingsOf(node)?.MissingCount ?? 0,
            FindOnlyCopy = node =>
                missing.All.Keys.FirstOrDefault(name =>
                    reports.IsTrusted(node, name)
                    && !view.Membership.Voters.Any(voter => voter != node && voter != self && reports.IsTrusted(voter, name))
                ),
        };

    [LoggerMessage(
        EventId = 471,
        Level = LogLevel.Warning,
        Message = "Removing node {Node} from the cluster, because it has not responded for {RemoveDeadAfter}. To add it again, "
            + "start it with --rebuild --join <address of any node>."
    )]
    private partial void LogRemovingDead(NodeId node, TimeSpan removeDeadAfter);

    private sealed class PendingChange(MembershipChange change, Caller caller, NodeRuntime runtime)
    {
        public Caller Caller { get; } = caller;

        public MembershipChange Change { get; } = change;

        public long AskedAtMs { get; set; }

        public TaskCompletionSource<Failure?> Outcome { get; } = runtime.NewCompletion<Failure?>();
    }
}
