using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Commands;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Cluster.Members;

/// <summary>
/// Carries requests for changes of the membership to the leader, repeatedly, until they are in the log or rejected. A request describes the
/// desired state, so repeating it is harmless. Thread safe.
/// </summary>
internal sealed class MembershipRequests(RaftLoop raft, IPeerTransport transport, MembershipManager manager, NodeRuntime runtime)
{
    private const long AskAgainMs = 250;

    private readonly Lock _lock = new();
    private readonly Dictionary<long, PendingChange> _pendingChanges = [];
    private long _nextNumber = runtime.NextRandom(long.MaxValue / 2);
    private long _joinForwardedAtMs;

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
        if (manager.Handle(request) is { } failure)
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
        var (now, view) = (runtime.Time.GetTickMs(), raft.View);
        List<(long Number, PendingChange PendingChange)> due;
        lock (_lock)
        {
            foreach (
                var pending in _pendingChanges.Values.Where(w => view.IsCommitted && MembershipPolicy.IsDone(view.Membership, w.Change))
            )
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
            return manager.Handle(request);
        }

        if (leadership.Leader is { } leader)
        {
            transport.Send(leader, request);
        }

        return null;
    }

    private sealed class PendingChange(MembershipChange change, Caller caller, NodeRuntime runtime)
    {
        public Caller Caller { get; } = caller;

        public MembershipChange Change { get; } = change;

        public long AskedAtMs { get; set; }

        public TaskCompletionSource<Failure?> Outcome { get; } = runtime.NewCompletion<Failure?>();
    }
}
