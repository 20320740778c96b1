using System.Diagnostics;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Monitoring;
using DistDb.Node.Commands;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Lanes;

/// <summary>
/// Tracks the writes of this node's clients until they have a result. It sends each write to the leader, resends it if necessary, and
/// recognizes it when it appears in the log. Thread safe; it never calls other components while holding its lock.
/// <para>Each write is applied exactly once, even if messages are lost or duplicated or nodes fail, and nothing has to be stored on disk
/// for that. Three rules provide this guarantee:</para>
/// <list type="number">
/// <item>Each attempt is addressed to the leader of one term. Only that leader may append it to the log, and only during that term.</item>
/// <item>Within its term, the leader ignores duplicate attempts (<see cref="DuplicateFilter"/>).</item>
/// <item>The write is sent to the leader of a later term only after an entry of a term later than the last attempt's has been committed,
/// and the write's lane has applied all of its entries before that one. Terms never decrease along the log, so by then this node has seen
/// every entry that could contain the earlier attempt, and knows that none of them did.</item>
/// </list>
/// <para>A write never overtakes a detached write, which is one whose client did not wait for the result. Each attempt refers to the last
/// detached write to its database, and the leader accepts the attempt only after that write.</para>
/// </summary>
internal sealed class PendingWrites(NodeId self, ulong incarnation, WriteOptions options, NodeRuntime runtime)
{
    // The leader enforces the client's time limit. If no response has arrived this long after the limit, none will.
    private static readonly TimeSpan _verdictGrace = TimeSpan.FromSeconds(1);

    // Each database may always use this fraction of the limit on bytes in transit, because writes to other databases may be stuck behind a
    // long write.
    private const int ForwardedShareDivisor = 16;

    // The wait for the leader's response is extended by one resend interval each time the size of a write grows by this many bytes.
    private const long ResendBytes = 1 << 20;

    private readonly Lock _lock = new();
    private readonly WriteLimits _waiting = new(options.PendingWritesMax, options.PendingBytesMax);

    // Sorted by sequence number, so that writes are resent to a new leader in their original order.
    private readonly SortedDictionary<long, Pending> _pending = [];

    // The lanes that have pending writes.
    private readonly Dictionary<string, LaneWrites> _lanes = [];
    private Leadership? _leadership;

    // The last committed term, and the lanes that may still apply entries of earlier terms.
    private Term _appliedTerm;
    private HashSet<string> _behind = [];
    private long _nextSequence = 1;
    private long _oldest = 1;
    private long _leaderKnownAtMs;

    // The lanes' backlogs as of the last sweep.
    private IReadOnlyDictionary<string, LaneBacklog> _backlogs = new Dictionary<string, LaneBacklog>();

    // The lanes that are holding writes back, in the order in which they started to do so.
    private readonly List<LaneWrites> _holding = [];
    private long _forwardedBytes;

    // Attempts to send, in order.
    private readonly Queue<(NodeId Leader, ForwardedWrite Attempt)> _unsent = new();
    private bool _isSending;
    private bool _stopped;

    /// <summary>Sends a write to the leader, which may be this node.</summary>
    public required Action<NodeId, ForwardedWrite> Forward { get; init; }

    /// <summary>Returns an explanation for clients of which nodes are missing.</summary>
    public required Func<string> DescribeQuorum { get; init; }

    /// <summary>Returns why this node or the cluster cannot take a write now, or null.</summary>
    public Func<WriteCommand, Failure?> RefusalOf { get; init; } = _ => null;

    /// <summary>
    /// How long a write waits while no leader is known, regardless of its deadline, so that its client can try another node.
    /// </summary>
    public TimeSpan LeaderlessMax { get; init; } = new ReplicationOptions().RequestTimeout;

    public int Count
    {
        get
        {
            lock (_lock)
            {
                return _pending.Count;
            }
        }
    }

    /// <summary>Approximate size in bytes.</summary>
    public long Bytes
    {
        get
        {
            lock (_lock)
            {
                return _waiting.Bytes;
            }
        }
    }

    /// <summary>Adds a client's write. Completes with its result, or at its deadline.</summary>
    /// <param name="write">The write; its id is assigned here.</param>
    /// <param name="resultBytesMax">Bytes of memory reserved for result rows. A write that returns more is rolled back and fails with
    /// <see cref="Failure.ResultBytes"/>.</param>
    /// <param name="isDetached">Whether the client does not wait for the result.</param>
    /// <param name="abandoned">Ends the wait early, so that the write is not sent to another leader.</param>
    public Task<WriteResult> SubmitAsync(
        WriteCommand write,
        Deadline deadline,
        long resultBytesMax = 0,
        bool isDetached = false,
        CancellationToken abandoned = default
    )
    {
        var result = RefusalOf(write) is { } refusal ? Refuse(refusal) : null;
        lock (_lock)
        {
            if (result is null && TryAdd(write, deadline, resultBytesMax, abandoned, out result) is { } pending)
            {
                if (isDetached)
                {
                    pending.Lane.Detached.Add(pending.Command.Id.Sequence);
                }

                AddAttempt(pending);
            }
        }

        SendAttempts();
        return result;
    }

    /// <summary>
    /// Lists the pending writes, except operations and commits. Writes that are waiting or running on the leader are shown as committing.
    /// </summary>
    public List<ActivityItem> List()
    {
        (WriteCommand Command, long AddedAtMs, string? Obstacle)[] writes;
        lock (_lock)
        {
            writes = [.. _pending.Values.Where(p => p.Command.IsPlain).Select(p => (p.Command, p.AddedAtMs, ObstacleOf(p)))];
        }

        return
        [
            .. writes.Select(write =>
                ActivityItem.Of(write.Command, TimeSpan.FromMilliseconds(runtime.Time.GetTickMs() - write.AddedAtMs)) with
                {
                    State = write.Obstacle is null ? ActivityItem.Committing : ActivityItem.Waiting,
                    WaitsFor = write.Obstacle ?? "the leader, a majority, and then its own node",
                }
            ),
        ];

        string? ObstacleOf(Pending pending) =>
            _leadership?.Leader is null ? "a leader"
            : pending.SentTerm != _leadership.Term ? "its node to catch up"
            : null;
    }

    /// <summary>Whether a client of this node waits for a write in the log.</summary>
    public bool IsAwaited(WriteId id)
    {
        lock (_lock)
        {
            return Find(id) is not null;
        }
    }

    /// <summary>Whether a client of this node waits for the rows of a write in the log.</summary>
    public bool NeedsRows(WriteId id)
    {
        lock (_lock)
        {
            return Find(id) is { IsDetached: false };
        }
    }

    /// <summary>The trace of a write that a client waits for; default if there is none.</summary>
    public ActivityContext TraceOf(WriteId id)
    {
        lock (_lock)
        {
            return Find(id)?.Trace ?? default;
        }
    }

    /// <summary>Whether clients of this node wait for writes to a database.</summary>
    public bool HasWritesTo(string database)
    {
        lock (_lock)
        {
            return _lanes.ContainsKey(database);
        }
    }

    /// <summary>Whether the commit of a write lock was last sent to an earlier leader. It then waits for this node; see rule 3.</summary>
    public bool IsCommitCatchingUp(Guid writeLock)
    {
        lock (_lock)
        {
            return _pending.Values.Any(pending => pending.Command.Commit?.Lock == writeLock && pending.SentTerm != _leadership?.Term);
        }
    }

    /// <summary>Completes a write of this node after it has been applied.</summary>
    public void Applied(WriteId id, LogIndex index, IReadOnlyList<StatementResult> results) =>
        Complete(id, null, new WriteResult.Done(index, results));

    /// <summary>Completes a write of this node whose entry was skipped, because its database is missing.</summary>
    public void Skipped(WriteId id, LogIndex index, string cause = "its copy of the database is being replaced") =>
        Complete(
            id,
            null,
            new WriteResult.NotDone(
                new(
                    FailureCode.OutcomeUnknown,
                    $"The write is in entry {index}, but this node cannot determine its result, because {cause}. Read the data on "
                        + "another node. Send the write again only if it has an \"id\"."
                )
            )
        );

    /// <summary>Reports that an entry of this term is committed. Reports may arrive in any order.</summary>
    /// <param name="behind">
    /// The lanes that may still have entries of earlier terms. All other lanes have already reported those entries through
    /// <see cref="Applied"/>.
    /// </param>
    public void AppliedTerm(Term term, IReadOnlySet<string> behind)
    {
        lock (_lock)
        {
            if (term < _appliedTerm)
            {
                return;
            }

            (_appliedTerm, _behind) = (term, [.. term > _appliedTerm ? behind : behind.Intersect(_behind)]);
        }

        SendAll(pending => pending.SentTerm < term);
    }

    /// <summary>
    /// Reports that log entries were skipped, for example by installing a snapshot. Writes that were already sent may be in those entries,
    /// so they are not sent to a new leader. Unless they appear in the log later, their outcome is unknown.
    /// </summary>
    public void Skipped()
    {
        lock (_lock)
        {
            foreach (var pending in _pending.Values)
            {
                pending.MayBeSkipped |= pending.SentTerm != Term.Zero;
            }
        }

        // A comparison is not worth waiting for, because it can be repeated.
        Expire((pending, _) => pending is { MayBeSkipped: true, Command.Operation: CompareOperation }, NoQuorum);
    }

    public void LeadershipChanged(Leadership leadership)
    {
        lock (_lock)
        {
            _leadership = leadership;
            foreach (var pending in _pending.Values)
            {
                SetSentTerm(pending, pending.SentTerm);
            }
        }

        SendAll(_ => true);
    }

    /// <summary>Fails a write that the leader has rejected.</summary>
    public void Refused(WriteId id, Term term, Failure failure) => Complete(id, term, new WriteResult.NotDone(failure));

    /// <summary>The leader reports that the write was already done earlier, under the same idempotency key.</summary>
    public void Duplicate(WriteId id, Term term, LogIndex index, IReadOnlyList<StatementResult> results) =>
        Complete(id, term, new WriteResult.Done(index, results) { IsDuplicate = true });

    /// <summary>
    /// Reports that this node, as the leader, dropped a write before proposing it. If the write came from this node, it counts as never
    /// sent.
    /// </summary>
    public void Dropped(WriteId id, Term term)
    {
        lock (_lock)
        {
            if (Find(id) is { } pending && pending.SentTerm == term)
            {
                SetSentTerm(pending, Term.Zero);
            }
        }
    }

    /// <summary>Resends unanswered writes, and fails those past their deadline. Called every few dozen milliseconds.</summary>
    /// <param name="backlogs">
    /// The lanes that are behind and make progress. Writes that were already sent wait for these lanes beyond their time limits, because
    /// the backlog may contain their results. New writes to a slow lane are not sent, so that they can fail with a definite error.
    /// </param>
    public void Sweep(IReadOnlyDictionary<string, LaneBacklog> backlogs)
    {
        lock (_lock)
        {
            _backlogs = backlogs;
            _leaderKnownAtMs = _leadership?.Leader is null ? _leaderKnownAtMs : runtime.Time.GetTickMs();
        }

        var now = runtime.Time.GetTickMs();
        var resendMs = (long)options.ResendInterval.TotalMilliseconds;

        // A large write takes longer to execute and replicate. While it is in transit, the transport drops its retries.
        SendAll(pending => now - pending.SentAtMs >= resendMs * (1 + (pending.Bytes / ResendBytes)));

        Expire(HasExpired, NoQuorum);
    }

    /// <summary>
    /// Completes all writes with whatever is known about their outcome, because the node is stopping. Later writes are rejected.
    /// </summary>
    public void Stop()
    {
        lock (_lock)
        {
            _stopped = true;
        }

        Expire((_, _) => true, Stopping);
    }

    private static Task<WriteResult> Refuse(Failure failure) => Task.FromResult<WriteResult>(new WriteResult.NotDone(failure));

    /// <summary>Adds a write without sending it. Returns null if it is refused. The caller holds the lock.</summary>
    private Pending? TryAdd(
        WriteCommand write,
        Deadline deadline,
        long resultBytesMax,
        CancellationToken abandoned,
        out Task<WriteResult> result
    )
    {
        var bytes = WriteSize.Of(write);
        if (_stopped || !_waiting.Allows(write, bytes))
        {
            result = Refuse(_stopped ? Stopping() : Overloaded());
            return null;
        }

        var command = write with { Id = new(self.Value, incarnation, _nextSequence++) };
        var lane = _lanes.GetValueOrDefault(command.Lane) ?? (_lanes[command.Lane] = new());
        lane.Count++;
        var pending = new Pending(command, lane, bytes, deadline, resultBytesMax, NodeTracing.Current)
        {
            AddedAtMs = runtime.Time.GetTickMs(),
            Abandoned = abandoned,
            Completion = runtime.NewCompletion<WriteResult>(),
        };
        _pending.Add(command.Id.Sequence, pending);
        _waiting.Add(command, bytes);
        result = pending.Completion.Task;
        return pending;
    }

    /// <summary>Whether the wait for a write is over. The caller holds the lock.</summary>
    private bool HasExpired(Pending pending, bool isSettled)
    {
        // Waiting longer for a skipped write would not reveal its outcome, and a commit would keep its write lock during the wait.
        var staysUnknown = pending.MayBeSkipped && !isSettled && HasPassedItsTerm(pending);
        if (pending.Abandoned.IsCancellationRequested || staysUnknown)
        {
            return true;
        }

        var end = pending.Deadline;
        if (_leadership?.Leader is null)
        {
            end = end.Earlier(new Deadline(runtime.Time, Math.Max(_leaderKnownAtMs, pending.AddedAtMs)).Plus(LeaderlessMax));
        }

        return isSettled ? end.HasPassed || pending.IsOvertaken : end.Plus(_verdictGrace).HasPassed && !MayBeInBacklog(pending);
    }

    /// <summary>
    /// Whether a write's lane still has entries that were committed when the write's deadline passed. The caller holds the lock.
    /// </summary>
    private bool MayBeInBacklog(Pending pending) =>
        _backlogs.TryGetValue(pending.Command.Lane, out var backlog) && backlog.First <= (pending.DecidedBy ??= backlog.Last);

    private bool IsSlow(Pending pending) => _backlogs.GetValueOrDefault(pending.Command.Lane).IsSlow;

    /// <summary>
    /// Fails the pending writes that match a condition. They are removed under the same lock that creates attempts, so a write that was
    /// reported as not executed can never be sent to a new leader.
    /// </summary>
    private void Expire(Func<Pending, bool, bool> isDue, Func<Failure> notDone)
    {
        List<(Pending Pending, bool IsSettled, Failure? HeldBack)> left = [];
        lock (_lock)
        {
            foreach (var pending in _pending.Values)
            {
                var isSettled = IsSettled(pending);
                if (isDue(pending, isSettled))
                {
                    // A held-back write means that the cluster is available, but busy with other writes.
                    var isBusy = !_stopped && pending.Lane.HeldBack.Contains(pending.Command.Id.Sequence);
                    left.Add(
                        (
                            pending,
                            isSettled,
                            !isBusy ? null
                            : IsSlow(pending) ? BehindLongWrite()
                            : Overloaded()
                        )
                    );
                }
            }

            left.ForEach(l => Remove(l.Pending));
            foreach (var (pending, _, _) in left.Where(l => !l.IsSettled && !_stopped))
            {
                Overtake(pending);
            }
        }

        foreach (var (pending, isSettled, heldBack) in left)
        {
            var failure =
                !isSettled ? Unknown(pending)
                : pending.IsOvertaken ? Overtaken(pending)
                : heldBack ?? notDone();
            pending.Completion.SetResult(new WriteResult.NotDone(failure));
        }
    }

    /// <summary>A pending write of this process. (Earlier processes used the same sequence numbers.) The caller holds the lock.</summary>
    private Pending? Find(WriteId id) =>
        id.Node == self.Value && id.Incarnation == incarnation ? _pending.GetValueOrDefault(id.Sequence) : null;

    private void Remove(Pending pending)
    {
        _pending.Remove(pending.Command.Id.Sequence);
        pending.Lane.Detached.Remove(pending.Command.Id.Sequence);
        pending.Lane.HeldBack.Remove(pending.Command.Id.Sequence);
        _waiting.Remove(pending.Command, pending.Bytes);
        SetForwarded(pending, 0);
        if (--pending.Lane.Count == 0)
        {
            _lanes.Remove(pending.Command.Lane);
        }
    }

    private void SetSentTerm(Pending pending, Term term)
    {
        pending.SentTerm = term;
        SetForwarded(pending, term != Term.Zero && term == _leadership?.Term ? pending.Bytes : 0);
    }

    private void SetForwarded(Pending pending, long bytes)
    {
        _forwardedBytes += bytes - pending.ForwardedBytes;
        pending.Lane.ForwardedBytes += bytes - pending.ForwardedBytes;
        pending.ForwardedBytes = bytes;
    }

    /// <summary>
    /// Whether the first attempt for the current term must wait. Many writes and their retries would fill the connections to the leader and
    /// delay heartbeats; see also <see cref="Sweep"/>. Operations never wait, because they are small and all writes may depend on one of
    /// them. Commits never wait either: earlier writes may be waiting for the commit's transaction, which would then time out as idle.
    /// </summary>
    private bool MustWait(Pending pending) =>
        pending is { Command: { Operation: null, Interactive: null }, Lane: var lane }
        && (
            IsSlow(pending)
            || (lane.HeldBack.Count > 0 && lane.HeldBack.Min < pending.Command.Id.Sequence)
            || (
                lane.ForwardedBytes > 0
                && lane.ForwardedBytes + pending.Bytes > options.ForwardedBytesMax / ForwardedShareDivisor
                && _forwardedBytes + pending.Bytes > options.ForwardedBytesMax
            )
        );

    /// <summary>Whether it is certain that none of the attempts will be applied later.</summary>
    private bool IsSettled(Pending pending) =>
        // A leader that fails after it has appended a write may have replicated it. If the write were sent to the next leader at once, it
        // would be applied twice. Once this node has applied a later term, it has seen every entry that could contain the write.
        pending.SentTerm == Term.Zero
        || (HasPassedItsTerm(pending) && !pending.MayBeSkipped);

    /// <summary>Whether this node has applied or skipped every entry that could contain the last attempt of a write.</summary>
    private bool HasPassedItsTerm(Pending pending) => pending.SentTerm < _appliedTerm && !_behind.Contains(pending.Command.Lane);

    /// <summary>Whether a write can still be sent to the leader of a term, now or once its earlier attempts are settled.</summary>
    private static bool MayGoTo(Pending pending, Term term) => pending.SentTerm == term || !(pending.MayBeSkipped || pending.IsOvertaken);

    /// <summary>Whether a write can be sent to the leader of a term now.</summary>
    private bool MayGoNow(Pending pending, Term term) => MayGoTo(pending, term) && (IsSettled(pending) || pending.SentTerm == term);

    /// <summary>The detached writes that precede a write in its lane, newest first. The caller holds the lock.</summary>
    private IEnumerable<Pending> DetachedBefore(Pending pending) =>
        pending.Lane.Detached.Count == 0
            ? []
            : pending.Lane.Detached.GetViewBetween(0, pending.Command.Id.Sequence - 1).Reverse().Select(number => _pending[number]);

    /// <summary>The attempt to send now, if any. The caller holds the lock.</summary>
    private (NodeId Leader, ForwardedWrite Attempt)? NextAttempt(Pending pending)
    {
        if (_leadership is not { Leader: { } leader, Term: var term } || !MayGoNow(pending, term))
        {
            pending.Lane.HeldBack.Remove(pending.Command.Id.Sequence);
            return null;
        }

        if (pending.SentTerm != term && MustWait(pending))
        {
            if (pending.Lane.HeldBack.Add(pending.Command.Id.Sequence) && !_holding.Contains(pending.Lane))
            {
                _holding.Add(pending.Lane);
            }

            return null;
        }

        pending.Lane.HeldBack.Remove(pending.Command.Id.Sequence);
        SetSentTerm(pending, term);
        pending.SentAtMs = runtime.Time.GetTickMs();
        while (_oldest < _nextSequence && !_pending.ContainsKey(_oldest))
        {
            _oldest++;
        }

        return (
            leader,
            new(term, _oldest, (int)pending.Deadline.Remaining.TotalMilliseconds, pending.ResultBytesMax, pending.Command, pending.Trace)
            {
                IsDetached = pending.IsDetached,
                Predecessor = PredecessorOf(pending, term),
            }
        );
    }

    /// <summary>Operations and commits have no predecessor, because earlier writes may be waiting for them.</summary>
    private long PredecessorOf(Pending pending, Term term) =>
        pending.Command.IsPlain ? DetachedBefore(pending).FirstOrDefault(earlier => MayGoTo(earlier, term))?.Command.Id.Sequence ?? 0 : 0;

    /// <summary>Sends the writes that are due, and the held-back writes that no longer need to wait, oldest first.</summary>
    private void SendAll(Func<Pending, bool> isDue)
    {
        lock (_lock)
        {
            foreach (var pending in _pending.Values.Where(isDue))
            {
                AddAttempt(pending);
            }

            AddHeldBack();
        }

        SendAttempts();
    }

    /// <summary>Adds attempts that no longer need to wait, the oldest first. The caller holds the lock.</summary>
    private void AddHeldBack()
    {
        foreach (var lane in _holding)
        {
            while (lane.HeldBack.Count > 0 && _pending[lane.HeldBack.Min] is var oldest && !MustWait(oldest))
            {
                AddAttempt(oldest);
            }
        }

        _holding.RemoveAll(lane => lane.HeldBack.Count == 0);
    }

    /// <summary>Queues an attempt of a write, if it may be sent.</summary>
    private void AddAttempt(Pending pending)
    {
        if (NextAttempt(pending) is { } next)
        {
            _unsent.Enqueue(next);
        }
    }

    /// <summary>Sends the queued attempts in order. If another thread is already sending, leaves them to that thread.</summary>
    private void SendAttempts()
    {
        while (true)
        {
            (NodeId Leader, ForwardedWrite Attempt) next;
            lock (_lock)
            {
                if (_isSending || !_unsent.TryDequeue(out next))
                {
                    return;
                }

                _isSending = true;
            }

            try
            {
                Forward(next.Leader, next.Attempt);
            }
            finally
            {
                lock (_lock)
                {
                    _isSending = false;
                }
            }
        }
    }

    /// <summary>Completes a write. A leader's response counts only if it is from the term that the last attempt was sent to.</summary>
    private void Complete(WriteId id, Term? verdictOf, WriteResult result)
    {
        Pending? pending;
        lock (_lock)
        {
            // An old leader's late error must not end a write that has been sent to the next leader since. Its client would hear that
            // nothing was done, while the new leader commits it.
            pending = Find(id);
            if (pending is null || (verdictOf is { } term && pending.SentTerm != term))
            {
                return;
            }

            if (verdictOf is null)
            {
                Overtake(pending);
            }

            Remove(pending);
            AddHeldBack();
        }

        pending.Completion.SetResult(result);
        SendAttempts();
    }

    /// <summary>
    /// Marks the detached writes before this write as overtaken, because this write is in the log, or may be. If they are not in the log,
    /// the leader has rejected them, and its answer is either on the way or lost. Another leader would execute them out of order. The
    /// caller holds the lock.
    /// </summary>
    private void Overtake(Pending pending)
    {
        if (pending.Command.IsPlain)
        {
            foreach (var earlier in DetachedBefore(pending))
            {
                earlier.IsOvertaken = true;
            }
        }
    }

    private static Failure Overloaded() =>
        new(
            FailureCode.Overloaded,
            "Too many writes are waiting on this node, in total or for this token. This write was not executed; send it again in a moment."
        );

    private static Failure BehindLongWrite() =>
        new(
            FailureCode.Timeout,
            "The write exceeded its time limit while waiting for a long write to this database that this node is applying. "
                + "It was not executed; send it again, to this or another node."
        );

    /// <summary>
    /// The error for an overtaken write. With an idempotency key its outcome is unknown, because duplicates are not logged either.
    /// </summary>
    private static Failure Overtaken(Pending pending) =>
        pending.Command.IdempotencyKey is not null
            ? Unknown(pending)
            : new(
                FailureCode.Conflict,
                "The write was not executed, and its error was lost when the leader changed. It was not repeated, because later "
                    + "writes may have been executed; send it again if the order does not matter."
            );

    private static Failure Stopping() =>
        new(FailureCode.NoQuorum, "This node is stopping. The write was not executed; send it to another node.");

    private Failure NoQuorum() =>
        new(
            FailureCode.NoQuorum,
            $"The write was not executed: {DescribeQuorum()} Send it again when more nodes are up; reads with "
                + "consistency \"local\" still work."
        );

    private static Failure Unknown(Pending pending) =>
        new(
            FailureCode.OutcomeUnknown,
            "The cluster did not confirm the write in time; it may or may not have been executed. "
                + pending.Command switch
                {
                    { IdempotencyKey: null } => "Check the data before sending it again. To retry writes safely, give them an \"id\".",
                    { Interactive: null, IdempotencyKey: var key } =>
                        $"Send it again with the same id, \"{key}\"; it will be executed only once.",
                    { IdempotencyKey: var key } => $"If another write with the id \"{key}\" fails with id_reused, it was executed.",
                }
        );

    private sealed class LaneWrites
    {
        public int Count { get; set; }

        /// <summary>The sequence numbers of the detached writes.</summary>
        public SortedSet<long> Detached { get; } = [];

        /// <summary>
        /// The writes that were not sent to the current leader yet, because too many bytes are in transit, or the lane is slow.
        /// </summary>
        public SortedSet<long> HeldBack { get; } = [];

        public long ForwardedBytes { get; set; }
    }

    private sealed class Pending(
        WriteCommand command,
        LaneWrites lane,
        long bytes,
        Deadline deadline,
        long resultBytesMax,
        ActivityContext trace
    )
    {
        public WriteCommand Command { get; } = command;

        public LaneWrites Lane { get; } = lane;

        public bool IsDetached => Lane.Detached.Contains(Command.Id.Sequence);

        public long Bytes { get; } = bytes;

        /// <summary>The write's size in bytes if an attempt was sent to the current leader; otherwise 0.</summary>
        public long ForwardedBytes { get; set; }

        /// <summary>The last committed entry of the write's lane when the write's deadline passed; null until then.</summary>
        public LogIndex? DecidedBy { get; set; }

        public ActivityContext Trace { get; } = trace;

        public Deadline Deadline { get; } = deadline;

        public long AddedAtMs { get; init; }

        public CancellationToken Abandoned { get; init; }

        public long ResultBytesMax { get; } = resultBytesMax;

        public required TaskCompletionSource<WriteResult> Completion { get; init; }

        /// <summary>The term that the last attempt was addressed to; zero if none was sent.</summary>
        public Term SentTerm { get; set; }

        /// <summary>Whether an attempt may be in an entry that this node skipped.</summary>
        public bool MayBeSkipped { get; set; }

        /// <summary>Whether this write is detached, and a later write to its database is in the log, or may be.</summary>
        public bool IsOvertaken { get; set; }

        public long SentAtMs { get; set; }
    }
}
