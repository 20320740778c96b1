using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Commands;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Requests.Transactions;

/// <summary>A write lock that a transaction of this node holds or is waiting for. Only <see cref="NodeLocks"/> changes it.</summary>
/// <param name="deadline">When the request stops waiting for the lock.</param>
internal sealed class WriteLock(Guid id, LockTarget target, Deadline deadline, TaskCompletionSource<Failure?> answer)
{
    public Guid Id => id;

    public LockTarget Target => target;

    public Deadline Deadline => deadline;

    /// <summary>Null if the leader has granted the lock; otherwise why it has not.</summary>
    public TaskCompletionSource<Failure?> Answer => answer;

    /// <summary>The transaction that holds the lock or is waiting for it.</summary>
    public required Guid Holder { get; init; }

    /// <summary>The request's position among those of this node, so that a new leader gets them in the same order.</summary>
    public long Rank { get; set; }

    /// <summary>The first grant; null while the request is waiting.</summary>
    public LockGrant? Grant { get; set; }

    /// <summary>The term of the last leader that granted the lock.</summary>
    public Term GrantedIn { get; set; }

    /// <summary>The timestamp of the last request that was sent for this lock.</summary>
    public long SentAt { get; set; }

    /// <summary>The timestamp of the leader's last reply.</summary>
    public long HeardAt { get; set; }

    /// <summary>Whether the lock was also requested from a later leader, which may have granted it again after the commit.</summary>
    public bool IsResumed { get; set; }

    /// <summary>Whether other clients were waiting for the lock when the leader last polled this node.</summary>
    public bool IsAwaited { get; set; }

    /// <summary>Whether the holder has finished without writes, and only waits for this node to catch up.</summary>
    public bool IsConfirming { get; set; }
}

/// <summary>
/// The write locks of this node's transactions (docs/design/transactions.md). It asks the leader for them, answers the leader's questions,
/// and asks each new leader again. Thread safe; it never calls other components while it holds its lock.
/// </summary>
/// <param name="resendInterval">A request without a reply is sent again after this time.</param>
/// <param name="describeQuorum">Returns an explanation for clients of which nodes are missing.</param>
/// <param name="isDiskHanging">Returns whether this node's disk hangs. It then neither keeps nor resumes a lock: a statement that hangs
/// cannot be interrupted, and would hold up the writers of all nodes.</param>
/// <param name="isBehind">Returns whether this node must apply more entries before a lock's holder can use a grant, or commit.</param>
/// <param name="send">Sends a request to the leader, which may be this node.</param>
internal sealed class NodeLocks(
    TimeSpan resendInterval,
    NodeState state,
    NodeRuntime runtime,
    Func<string> describeQuorum,
    Func<bool> isDiskHanging,
    Func<WriteLock, LockGrant, bool> isBehind,
    Action<NodeId, LockRequest> send
)
{
    /// <summary>
    /// The leader enforces the time limit, because it knows which transaction is blocking the request. If no reply has arrived this long
    /// after the limit, none will.
    /// </summary>
    private static readonly TimeSpan _grace = TimeSpan.FromSeconds(1);

    /// <summary>The leader polls each lock once a second. If no poll has arrived for this long, some have been missed.</summary>
    private static readonly TimeSpan _unaskedMax = TimeSpan.FromMilliseconds(1200);

    private readonly Lock _lock = new();
    private readonly Dictionary<Guid, WriteLock> _all = [];
    private (NodeId Id, Term Term)? _leader;
    private long _requestCount;

    /// <summary>Raised with the transaction whose lock the leader has taken away, and with the reason.</summary>
    public event Action<Guid, Failure>? Lost;

    /// <summary>Whether this node knows a leader.</summary>
    public bool HasLeader
    {
        get
        {
            lock (_lock)
            {
                return _leader is not null;
            }
        }
    }

    /// <summary>The error for a transaction that cannot begin because there is no quorum or the node is stopping.</summary>
    public Failure NoLeader() =>
        state.IsStopping
            ? NodeAvailability.Stopping
            : new(
                FailureCode.NoQuorum,
                $"The transaction could not begin: {describeQuorum()} Begin it again when more nodes are up. Until then, only reads with "
                    + "the consistency \"local\" work."
            );

    /// <summary>Requests a write lock. The caller must <see cref="Release"/> it, even if the request fails.</summary>
    /// <param name="holder">The transaction that needs the lock.</param>
    public WriteLock Request(Guid holder, LockTarget target, Deadline deadline)
    {
        WriteLock wanted = new(runtime.NewGuid(), target, deadline, runtime.NewCompletion<Failure?>()) { Holder = holder };
        Send(() =>
        {
            wanted.Rank = ++_requestCount;
            _all.Add(wanted.Id, wanted);
            return RequestsFor([wanted]);
        });
        if (state.IsStopping)
        {
            Stop();
        }

        return wanted;
    }

    /// <summary>Releases a lock, or cancels the request for it. Further calls do nothing.</summary>
    /// <param name="isCommitted">Whether the lock was returned with its commit, so that the leader needs no separate message.</param>
    public void Release(WriteLock ended, bool isCommitted = false) => End(ended, TransactionRunner.Interrupted, isCommitted);

    /// <summary>
    /// Notes that a lock holder has executed a statement. A slow sync can block the thread that receives the leader's polls, so the node
    /// then reports without being asked. It does so even if its disk hangs, because this holder has just shown that it is not stuck. If the
    /// polls stay missing, the node assumes that others are waiting, because otherwise no time limit would end the transaction.
    /// </summary>
    public void NoteActive(WriteLock held)
    {
        var time = runtime.Time;
        if (time.GetElapsedTime(held.HeardAt) >= _unaskedMax && time.GetElapsedTime(held.SentAt) >= resendInterval)
        {
            Send(() =>
            {
                (held.SentAt, held.IsAwaited) = (
                    time.GetTimestamp(),
                    held.IsAwaited || (_leader is not null && time.GetElapsedTime(held.HeardAt) >= 4 * _unaskedMax)
                );
                return IsUnanswered(held) ? RequestsFor([held]) : Message(held, LockAction.Keep);
            });
        }
    }

    /// <summary>Sets <see cref="WriteLock.IsConfirming"/>.</summary>
    public void NoteConfirming(WriteLock held)
    {
        lock (_lock)
        {
            held.IsConfirming = true;
        }
    }

    public void Receive(LockReply reply)
    {
        WriteLock? known = null;
        var (wasWaiting, mayKeep) = (false, reply.IsQuestion && !isDiskHanging() && !DelaysOthers(reply));
        Send(() =>
        {
            if (reply.Term != _leader?.Term)
            {
                return [];
            }

            if (!_all.TryGetValue(reply.Lock, out known))
            {
                // The release was lost, a request has arrived late, or this node was restarted.
                return reply.Grant is null ? [] : [new(reply.Term, reply.Lock, LockAction.Release)];
            }

            wasWaiting = known.Grant is null;
            (known.IsAwaited, known.GrantedIn, known.HeardAt) = (reply.IsAwaited, reply.Term, runtime.Time.GetTimestamp());
            known.Grant ??= reply.Grant;
            return mayKeep ? Message(known, LockAction.Keep) : [];
        });
        if (wasWaiting)
        {
            known!.Answer.TrySetResult(reply.Failure);
        }
        else if (known is not null && reply.Failure is { } failure)
        {
            Lost?.Invoke(known.Holder, failure);
        }
    }

    /// <summary>
    /// Sends all lock requests to a new leader at once. This does not wait for the clients, because the leader will soon execute the writes
    /// that were waiting for these locks. Locks whose commits have no result yet are included, because they would otherwise lose their
    /// places.
    /// </summary>
    public void LeadershipChanged(Leadership leadership) =>
        Send(() =>
        {
            _leader = leadership.Leader is { } leader ? (leader, leadership.Term) : null;
            var requests = RequestsFor(_all.Values.Where(IsUnanswered).OrderBy(one => one.Grant is null).ThenBy(one => one.Rank));
            var count = requests.Count(request => request.IsResumption);
            return leadership.IsLeader ? requests : [.. requests, new(leadership.Term, Guid.Empty, LockAction.Announce) { Count = count }];
        });

    /// <summary>Resends unanswered requests, and fails those past their deadline. Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        EndWaiting(one => one.Deadline.Plus(_leader is null ? TimeSpan.Zero : _grace).HasPassed);
        Send(() => RequestsFor(_all.Values.Where(one => IsUnanswered(one) && runtime.Time.GetElapsedTime(one.SentAt) >= resendInterval)));
    }

    /// <summary>Ends all waits, once the node is stopping.</summary>
    public void Stop() => EndWaiting(_ => true);

    /// <summary>
    /// Whether other writers wait for a holder that itself waits for this node. The poll then gets no answer, so the leader takes the lock
    /// from a slow node as soon as from a silent one.
    /// </summary>
    private bool DelaysOthers(LockReply poll)
    {
        WriteLock? held;
        lock (_lock)
        {
            held = poll.IsAwaited ? _all.GetValueOrDefault(poll.Lock) : null;
        }

        return held is not null && (held.IsConfirming || (poll.Grant is { } grant && isBehind(held, grant)));
    }

    private void EndWaiting(Func<WriteLock, bool> which)
    {
        List<WriteLock> ended;
        lock (_lock)
        {
            ended = [.. _all.Values.Where(one => one.Grant is null && which(one))];
        }

        ended.ForEach(one => End(one, NoLeader(), isCommitted: false));
    }

    /// <param name="reason">The answer to the request if it is still waiting.</param>
    private void End(WriteLock ended, Failure reason, bool isCommitted)
    {
        var wasKnown = false;
        Send(() => (wasKnown = _all.Remove(ended.Id)) && (ended.IsResumed || !isCommitted) ? Message(ended, LockAction.Release) : []);
        if (wasKnown)
        {
            ended.Answer.TrySetResult(reason);
        }
    }

    /// <summary>Whether the current leader has yet to reply to a lock request. The caller must hold this object's mutex.</summary>
    private bool IsUnanswered(WriteLock one) => one.GrantedIn != _leader?.Term;

    /// <summary>Builds the requests that acquire or resume the given write locks. The caller must hold this object's mutex.</summary>
    private List<LockRequest> RequestsFor(IEnumerable<WriteLock> locks)
    {
        List<LockRequest> requests = [];
        foreach (var one in _leader is null ? [] : locks.Where(one => one.Grant is null || !isDiskHanging()))
        {
            var isHeld = one.Grant is not null;
            (one.SentAt, one.IsResumed) = (runtime.Time.GetTimestamp(), isHeld);
            requests.Add(
                new(_leader!.Value.Term, one.Id, isHeld ? LockAction.Resume : LockAction.Acquire)
                {
                    Holder = one.Holder,
                    Target = isHeld ? one.Target with { Claim = null } : one.Target,
                    RemainingMs = isHeld ? int.MaxValue : (int)one.Deadline.Remaining.TotalMilliseconds,
                }
            );
        }

        return requests;
    }

    /// <summary>Builds a message about a write lock, if a leader is known. The caller must hold this object's mutex.</summary>
    private List<LockRequest> Message(WriteLock about, LockAction action) =>
        _leader is var (_, term) ? [new(term, about.Id, action) { Holder = about.Holder }] : [];

    /// <summary>
    /// Runs an event under the mutex, and sends its messages afterwards. Nothing is sent while no leader is known: a leader that this node
    /// no longer hears may still receive its messages, and would let the node keep a write lock that it cannot use.
    /// </summary>
    private void Send(Func<List<LockRequest>> change)
    {
        List<LockRequest> messages;
        NodeId? leader;
        lock (_lock)
        {
            (messages, leader) = (change(), _leader?.Id);
        }

        foreach (var message in leader is null ? [] : messages)
        {
            send(leader!.Value, message);
        }
    }
}
