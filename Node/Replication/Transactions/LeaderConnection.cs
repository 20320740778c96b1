using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Transactions;

/// <summary>
/// Sends the requests of this node's interactive transactions to the leader, repeats them until they are answered, and cancels them when
/// the term ends. Thread safe; never calls other components while holding its lock.
/// </summary>
/// <param name="resendInterval">A request without a response is sent again after this time.</param>
/// <param name="send">Sends a request to the leader, which may be this node.</param>
internal sealed class LeaderConnection(
    TimeSpan resendInterval,
    NodeState state,
    NodeRuntime runtime,
    Action<NodeId, TransactionRequest> send
)
{
    // The leader enforces the client's time limit. This much later, no response will come.
    private static readonly TimeSpan _grace = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly Dictionary<Guid, Call> _calls = [];
    private TaskCompletionSource _leaderChanged = runtime.NewCompletion();
    private volatile Leadership? _leadership;
    private long _callCount;

    /// <summary>Raised with the leader's notice that it has ended a transaction, on the thread that has received it.</summary>
    public event Action<TransactionReply>? Expired;

    /// <summary>
    /// Raised when the leadership has changed, after the requests of earlier terms have ended. The only handler resumes this node's
    /// transactions without blocking, and returns how many of them the leader should wait for.
    /// </summary>
    public event Func<int>? Changed;

    /// <summary>The leader and its term; null while it is unknown.</summary>
    public (NodeId Leader, Term Term)? Current => _leadership is { Leader: { } leader, Term: var term } ? (leader, term) : null;

    /// <summary>Returns the leader; waits until it is known.</summary>
    /// <param name="deadline">The end of the wait.</param>
    /// <returns>Null if there is no leader by the deadline.</returns>
    /// <exception cref="OperationCanceledException">Cancelled.</exception>
    public async Task<(NodeId Leader, Term Term)?> LeaderAsync(Deadline deadline, CancellationToken cancellationToken)
    {
        while (true)
        {
            Task changed;
            lock (_lock)
            {
                if (state.IsStopping)
                {
                    return null;
                }

                if (_leadership is { Leader: { } leader, Term: var term })
                {
                    return (leader, term);
                }

                changed = _leaderChanged.Task;
            }

            try
            {
                await changed.WaitAsync(deadline.Remaining, runtime.Time, cancellationToken);
            }
            catch (TimeoutException)
            {
                return null;
            }
        }
    }

    /// <summary>
    /// Sends a request to the leader and returns its response; null if the term ends first, or the leader does not respond.
    /// </summary>
    public Task<TransactionReply?> SendAsync(NodeId leader, TransactionRequest request)
    {
        var call = new Call(
            leader,
            request,
            runtime.Time.DeadlineAfter(TimeSpan.FromMilliseconds(request.RemainingMs) + request.CheckTime + _grace),
            runtime.Time.GetTickMs()
        )
        {
            Completion = runtime.NewCompletion<TransactionReply?>(),
        };
        Call? replaced;
        lock (_lock)
        {
            if (state.IsStopping || !IsCurrent(call))
            {
                return Task.FromResult<TransactionReply?>(null);
            }

            // A transaction can be resumed before its request to the previous leader was given up.
            _calls.Remove(request.Transaction, out replaced);
            (_calls[request.Transaction], call.Ordinal) = (call, ++_callCount);
        }

        replaced?.Completion.SetResult(null);
        send(leader, request);
        return call.Completion.Task;
    }

    /// <summary>
    /// Sends a rollback to the leader. An unanswered request of the same transaction is not repeated, because the leader would begin the
    /// transaction a second time.
    /// </summary>
    public void Abandon(NodeId leader, TransactionRequest rollback)
    {
        GiveUp(call => call.Request.Transaction == rollback.Transaction);
        send(leader, rollback);
    }

    /// <summary>Stops waiting for the leader's response to the oldest request of some kind. The caller must answer it instead.</summary>
    /// <param name="isWanted">Gets a request, and the time until the leader gives up on it. It runs under the lock.</param>
    /// <returns>Null if there is none.</returns>
    public (TransactionRequest Request, TaskCompletionSource<TransactionReply?> Answer)? TakeOldest(
        Func<TransactionRequest, TimeSpan, bool> isWanted
    )
    {
        lock (_lock)
        {
            var call = _calls.Values.Where(c => isWanted(c.Request, c.Deadline.Remaining - _grace)).MinBy(c => c.Ordinal);
            return call is not null && _calls.Remove(call.Request.Transaction) ? (call.Request, call.Completion) : null;
        }
    }

    /// <summary>Sends a request that gets no response, once.</summary>
    public void Tell(NodeId leader, TransactionRequest request)
    {
        // A leader that this node no longer hears may still hear it, and would let it keep a write lock that it cannot use.
        if (!request.IsKeepAlive || Current is not null)
        {
            send(leader, request);
        }
    }

    /// <summary>Processes a response of the leader.</summary>
    public void Answered(TransactionReply reply)
    {
        if (reply.Number == TransactionReply.Unrequested)
        {
            Expired?.Invoke(reply);
            return;
        }

        Call? call;
        lock (_lock)
        {
            if (!_calls.TryGetValue(reply.Transaction, out call) || call.Request.Number != reply.Number || call.Request.Term != reply.Term)
            {
                return;
            }

            _calls.Remove(reply.Transaction);
        }

        call.Completion.SetResult(reply);
    }

    public void LeadershipChanged(Leadership leadership)
    {
        TaskCompletionSource changed;
        lock (_lock)
        {
            _leadership = leadership;
            changed = _leaderChanged;
            _leaderChanged = runtime.NewCompletion();
        }

        changed.TrySetResult();
        GiveUp(call => !IsCurrent(call));
        var resumedCount = Changed?.Invoke() ?? 0;
        if (leadership is { Leader: { } leader, IsLeader: false })
        {
            Tell(leader, new(leadership.Term, Guid.Empty, Number: resumedCount, 0, null, null) { IsKeepAlive = true });
        }
    }

    /// <summary>Repeats unanswered requests, and cancels those past their deadline. Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        GiveUp(call => call.Deadline.HasPassed);
        var now = runtime.Time.GetTickMs();
        List<Call> due;
        lock (_lock)
        {
            // The copies wait in the leader's memory while it executes a long statement, so the intervals grow.
            var resendMs = (long)resendInterval.TotalMilliseconds;
            due = [.. _calls.Values.Where(c => now - c.SentAtMs >= Math.Max(resendMs, (c.SentAtMs - c.BegunAtMs) / 4))];
            due.ForEach(c => c.SentAtMs = now);
        }

        due.ForEach(c => send(c.Leader, c.Request));
    }

    /// <summary>Cancels all requests, once the node is stopping.</summary>
    public void Stop()
    {
        lock (_lock)
        {
            _leaderChanged.TrySetResult();
        }

        GiveUp(_ => true);
    }

    /// <summary>
    /// Whether the request's term is still current. A node that lost its leader may find it again in the same term. The caller holds the
    /// lock.
    /// </summary>
    private bool IsCurrent(Call call) =>
        _leadership is { } leadership && leadership.Term == call.Request.Term && (leadership.Leader ?? call.Leader) == call.Leader;

    private void GiveUp(Func<Call, bool> which)
    {
        List<Call> lost;
        lock (_lock)
        {
            lost = [.. _calls.Values.Where(which)];
            lost.ForEach(c => _calls.Remove(c.Request.Transaction));
        }

        lost.ForEach(c => c.Completion.SetResult(null));
    }

    private sealed class Call(NodeId leader, TransactionRequest request, Deadline deadline, long nowMs)
    {
        public NodeId Leader { get; } = leader;

        public TransactionRequest Request { get; } = request;

        public Deadline Deadline { get; } = deadline;

        public long BegunAtMs { get; } = nowMs;

        /// <summary>Orders the calls, several of which may begin in one millisecond.</summary>
        public long Ordinal { get; set; }

        public long SentAtMs { get; set; } = nowMs;

        public required TaskCompletionSource<TransactionReply?> Completion { get; init; }
    }
}
