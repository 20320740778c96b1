using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Monitoring;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Lanes.Transactions;

/// <summary>
/// A write lock as the leader tracks it. The request is waiting until it has a <see cref="Grant"/>. The <see cref="LockTable"/> guards this
/// object.
/// </summary>
/// <param name="origin">The node that requested the lock.</param>
/// <param name="request">That node's first request.</param>
/// <param name="deadline">When the request stops waiting for the lock.</param>
internal sealed class TableLock(NodeId origin, LockRequest request, Deadline deadline)
{
    public Guid Id => request.Lock;

    public NodeId Origin => origin;

    public LockTarget Target => request.Target!;

    public string Database => Target.Database;

    public Deadline Deadline => deadline;

    /// <summary>
    /// Whether this lock resumes an earlier one, and therefore goes ahead of the writes that were waiting for the earlier lock.
    /// </summary>
    public bool IsResumed { get; set; }

    /// <summary>The holder's id in the list of activities.</summary>
    public string ActivityId { get; } = Cluster.Monitoring.ActivityId.OfTransaction(origin.Value, request.Holder);

    /// <summary>Whether its turn has come, and it only waits for the leadership to be confirmed.</summary>
    public bool IsDue { get; set; }

    /// <summary>The grant; null while the request is waiting.</summary>
    public LockGrant? Grant { get; set; }

    /// <summary>The timestamp of the grant, or of the last time that the leader asked the holder whether it still needs the lock.</summary>
    public long RepliedAt { get; set; }

    /// <summary>The timestamp of the oldest poll that the holder's node has not answered, or null.</summary>
    public long? AskedAt { get; set; }
}

/// <summary>
/// The leader's table of the write locks of all nodes (docs/design/transactions.md). Lock requests wait in the <see cref="WriteQueue"/>.
/// The table knows nothing about statements, and does not remember locks that have ended. Instead, it keeps polling the nodes, which makes
/// up for any lost or late message. Thread safe.
/// </summary>
/// <param name="isConnected">Returns whether a node, which may be this one, is connected.</param>
/// <param name="send">Sends a reply to a node, which may be this one.</param>
internal sealed class LockTable(
    DatabaseSet databases,
    RaftLoop raft,
    WriteQueue queue,
    WriteScheduler scheduler,
    Authority authority,
    EntryClock clock,
    TransactionLimits limits,
    NodeInstruments instruments,
    TimeProvider time,
    Func<NodeId, bool> isConnected,
    Action<NodeId, LockReply> send,
    ILogger logger,
    CancellationToken stopped
)
{
    /// <summary>The intervals at which a lock holder is polled with and without waiting clients.</summary>
    private static readonly TimeSpan _awaitedPause = TimeSpan.FromMilliseconds(40);

    private static readonly TimeSpan _idlePause = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long the lock of a disconnected node is kept, so that the clients of a crashed process can resume their transactions on another
    /// node.
    /// </summary>
    private static readonly TimeSpan _resumptionMax = TimeSpan.FromMilliseconds(250);

    /// <summary>How long a new leader accepts claims to earlier locks, and a database is reserved for a resumed transaction.</summary>
    private static readonly TimeSpan _claimMax = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();
    private readonly Dictionary<Guid, TableLock> _all = [];

    // The databases whose write lock is reserved for resumed transactions that claim it.
    private readonly Dictionary<string, Reservation> _reservations = [];

    // The actions that the current event runs after it has released the lock, because they wake other threads.
    private List<Action>? _afterwards;
    private Term? _term;
    private long _ledSince;

    /// <summary>Accepts lock requests for the given term from now on. If the term has changed, forgets all locks.</summary>
    /// <param name="term">The term; null if this node is not the leader.</param>
    public void Lead(Term? term) =>
        Change(() =>
        {
            if (term != _term)
            {
                _all.Clear();
                _reservations.Clear();
                (_term, _ledSince) = (term, time.GetTimestamp());
            }
        });

    /// <summary>Processes a request, if this node leads its term.</summary>
    public void Receive(NodeId from, LockRequest request) =>
        Change(() =>
        {
            var known = _all.GetValueOrDefault(request.Lock);
            switch (request.Term == _term ? request.Action : LockAction.Announce)
            {
                case LockAction.Acquire or LockAction.Resume when known is null:
                    Add(from, request);
                    break;
                case LockAction.Acquire or LockAction.Resume when known.Grant is not null:
                    Reply(from, new(request.Term, known.Id, known.Grant));
                    break;
                case LockAction.Keep when known is null:
                    Reply(from, new(request.Term, request.Lock, null, LostInSilence(from)));
                    break;
                case LockAction.Keep:
                    known.AskedAt = null;
                    break;
                case LockAction.Release when known is not null:
                    End(known, reason: null);
                    VoidClaimsTo(known);
                    break;
            }
        });

    /// <summary>Grants the write lock if a lock request is next. The caller must hold the lane, so earlier writes are committed.</summary>
    public void Grant(string database) =>
        Change(() =>
        {
            if (_reservations.ContainsKey(database))
            {
                AdmitClaim(database);
            }

            if (queue.GrantLock(database) is not { } next || !_all.ContainsKey(next.Id))
            {
                return;
            }

            var refusal = authority.CheckWriter(next.Target.Caller, database, next.Target.AsOf)
                ?? (databases.Names.Contains(database) ? null : DatabaseSet.NoSuchDatabase(database))
                ?? (IsAtItsPlace(next) ? null : TransactionJournal.Overtaken);
            var (term, grant) = (_term!.Value, new LockGrant(new(databases.PositionOf(database)), clock.Next()));
            next.IsDue = true;
            (_afterwards ??= []).Add(() => _ = AnswerAsync(term, next, grant, refusal).LogFailureAsync(logger, "Granting a write lock"));
        });

    /// <summary>Releases a lock whose holder's commit is part of a proposed entry, so that the next writer may proceed.</summary>
    public void Release(Guid id) =>
        Change(() =>
        {
            if (_all.TryGetValue(id, out var held))
            {
                End(held, reason: null);
            }
        });

    /// <summary>Ends the locks of a database that is dropped or replaced.</summary>
    public void DatabaseGone(string database) =>
        // A move also drops its database. Its clients need the new address, or they would fail instead of following it.
        Change(() => EndAll(one => one.Database == database, authority.CheckMove(database) ?? TransactionRunner.Replaced(database)));

    /// <summary>Lists the transactions that are waiting for a write lock.</summary>
    public List<ActivityItem> List()
    {
        lock (_lock)
        {
            return
            [
                .. from waiting in _all.Values
                where waiting.Grant is null
                let caller = waiting.Target.Caller
                select new ActivityItem(
                    waiting.ActivityId,
                    "transaction",
                    waiting.Database,
                    "BEGIN",
                    caller.Token,
                    caller.Client,
                    waiting.Origin.Value,
                    AgeMs: 0
                )
                {
                    TokenId = caller.TokenId,
                }.WaitingFor(queue.BlockerOf(waiting.Database)),
            ];
        }
    }

    /// <summary>Polls the lock holders, and ends the locks that have reached a deadline. Called every few dozen milliseconds.</summary>
    public void Sweep() =>
        Change(() =>
        {
            foreach (var one in _all.Values.ToList().Where(one => _all.ContainsKey(one.Id)))
            {
                if (one.Grant is not null)
                {
                    Watch(one);
                }
                else if (one.Deadline.HasPassed)
                {
                    End(one, one.IsDue ? Unconfirmed : TimedOut(queue.BlockerOf(one.Database)));
                }
            }

            foreach (var database in _reservations.Keys)
            {
                Signal(database);
            }
        });

    private static Failure Unconfirmed { get; } =
        new(
            FailureCode.NoQuorum,
            "The leader could not grant the write lock, because a majority of the nodes did not respond to it in time. The transaction "
                + "was rolled back; run it again, if possible on another node."
        );

    private static Failure LostInSilence(NodeId node) =>
        new(
            FailureCode.TransactionLost,
            $"Node {node}, which runs the transaction, did not respond to the leader while other clients waited for the write lock "
                + "(--lock-silence). The transaction was rolled back; run it again from the beginning."
        );

    private static Failure TimedOut(string? blocker) =>
        new(
            FailureCode.Timeout,
            $"database is locked: other clients were writing until the request's time limit{ActivityId.Mention(blocker)}. The "
                + "transaction was rolled back; run it again.",
            SqliteErrors.Busy
        );

    /// <summary>
    /// Answers a request once the leadership is confirmed, which under a lease is at once (docs/design/transactions.md). A leader that was
    /// replaced without knowing it would let the holder read old rows, and a rollback would never reveal that.
    /// </summary>
    private async Task AnswerAsync(Term term, TableLock due, LockGrant grant, Failure? refusal)
    {
        var confirmed = raft.LeasedIndexAsync(stopped);
        await confirmed.SuppressThrowing();
        if (confirmed.IsCompletedSuccessfully && raft.Leadership.Leads(term))
        {
            Change(() => Answer(due, grant, refusal));
        }
    }

    /// <summary>Grants or refuses a lock whose turn has come, unless its request has ended in the meantime.</summary>
    private void Answer(TableLock due, LockGrant grant, Failure? refusal)
    {
        if (_all.GetValueOrDefault(due.Id) != due)
        {
            return;
        }

        if (refusal is not null)
        {
            End(due, refusal);
            return;
        }

        (due.Grant, due.RepliedAt) = (grant, time.GetTimestamp());
        instruments.LockGranted();
        if (due.IsResumed)
        {
            instruments.TransactionResumed(hasSucceeded: true);
        }

        Reply(due.Origin, new(_term!.Value, due.Id, grant));
    }

    private void Add(NodeId from, LockRequest request)
    {
        var (database, claim) = (request.Target!.Database, request.Target.Claim);

        // A client must not jump the queue with a lock that it has given up.
        var isClaimValid =
            claim is not null
            && (
                _all.GetValueOrDefault(claim.Lock) is { Grant: not null }
                || _reservations.GetValueOrDefault(database)?.Locks.Contains(claim.Lock) == true
                || (claim.Term < request.Term && time.GetElapsedTime(_ledSince) < _claimMax)
            );
        var added = _all[request.Lock] = new(from, request, time.DeadlineAfter(TimeSpan.FromMilliseconds(request.RemainingMs)))
        {
            IsResumed = request.Action == LockAction.Resume || isClaimValid,
        };
        if (database == DatabaseName.Cluster)
        {
            End(added, DatabaseSet.NoSuchDatabase(database));
        }
        else if (isClaimValid)
        {
            _reservations.TryAdd(database, new() { End = time.DeadlineAfter(_resumptionMax) });
            _reservations[database].Claims.Add(added);
            _reservations[database].Locks.Add(claim!.Lock);
            queue.Reserve(database, isReserved: true);
        }
        else
        {
            queue.RequestLock(added, request.Term);
        }

        Signal(database);
    }

    /// <summary>
    /// Turns the claims to a lock into ordinary queued requests, because the holder's node has released the lock. Otherwise a client could
    /// evade its time limit, or an operator's cancellation, with a claim that it made in advance.
    /// </summary>
    private void VoidClaimsTo(TableLock released)
    {
        if (_reservations.TryGetValue(released.Database, out var reservation) && reservation.Locks.Remove(released.Id))
        {
            foreach (var claim in reservation.Claims.FindAll(claim => claim.Target.Claim!.Lock == released.Id))
            {
                reservation.Claims.Remove(claim);
                claim.IsResumed = false;
                queue.RequestLock(claim, _term!.Value);
            }
        }
    }

    /// <summary>
    /// Queues a claim that may take the lock, or ends the reservation if no such claim arrived in time. The caller must hold the lane.
    /// </summary>
    private void AdmitClaim(string database)
    {
        var reservation = _reservations[database];
        var claims = reservation.Claims;
        var holder = _all.Values.FirstOrDefault(one => one.Database == database && one.Grant is not null);
        if (claims.Find(claim => IsAtItsPlace(claim) && (holder is null || MayReplace(claim, holder))) is { } next)
        {
            if (holder is not null)
            {
                End(holder, TransactionJournal.Overtaken);
            }

            claims.Remove(next);
            reservation.End = time.DeadlineAfter(_claimMax);
            queue.RequestLock(next, _term!.Value);
        }
        else if (reservation.End.HasPassed)
        {
            _reservations.Remove(database);
            claims.ForEach(claim => End(claim, TransactionJournal.Overtaken));
            queue.Reserve(database, isReserved: false);
        }
    }

    /// <summary>
    /// Whether a claim may take the lock from its holder. A node that still responds keeps its lock, because a client could otherwise
    /// evade the time limits of that node with its ticket.
    /// </summary>
    private bool MayReplace(TableLock claim, TableLock holder) =>
        claim.Target.Claim!.Lock == holder.Id
        && (!isConnected(holder.Origin) || (holder.AskedAt is { } askedAt && time.GetElapsedTime(askedAt) >= _resumptionMax));

    /// <summary>Whether the database has exactly the content that the claiming transaction saw. True if there is no claim.</summary>
    private bool IsAtItsPlace(TableLock wanted) =>
        wanted.Target.Claim is not { Position: var position } || databases.PositionOf(wanted.Database) <= position;

    /// <summary>Asks a holder's node whether it still needs the lock, or takes the lock away if that node is silent.</summary>
    private void Watch(TableLock held)
    {
        var isAwaited = queue.IsAwaited(held);
        var silenceMax =
            !isAwaited ? limits.Lifetime
            : isConnected(held.Origin) || limits.LockSilence < _resumptionMax ? limits.LockSilence
            : _resumptionMax;
        if (held.AskedAt is { } askedAt && time.GetElapsedTime(askedAt) >= silenceMax)
        {
            // Each of the node's waiting requests would block other writers for just as long again. The node resends them when it comes
            // back.
            End(held, LostInSilence(held.Origin));
            EndAll(one => one.Origin == held.Origin && one.Grant is null, reason: null);
        }
        else if (time.GetElapsedTime(held.RepliedAt) >= (isAwaited ? _awaitedPause : _idlePause))
        {
            held.RepliedAt = time.GetTimestamp();
            held.AskedAt ??= held.RepliedAt;
            Reply(held.Origin, new(_term!.Value, held.Id, held.Grant) { IsQuestion = true, IsAwaited = isAwaited });
        }
    }

    private void EndAll(Func<TableLock, bool> which, Failure? reason) => _all.Values.Where(which).ToList().ForEach(one => End(one, reason));

    /// <param name="reason">The error for the holder's client; null if the holder's node needs no reply.</param>
    private void End(TableLock ended, Failure? reason)
    {
        _all.Remove(ended.Id);
        queue.ReleaseLock(ended);
        if (_reservations.TryGetValue(ended.Database, out var reservation))
        {
            var isTurnOver = !reservation.Claims.Remove(ended) && ended is { IsResumed: true, Grant: not null };
            reservation.End = isTurnOver ? time.DeadlineAfter(TimeSpan.Zero) : reservation.End;
        }

        if (reason is not null)
        {
            if (ended is { IsResumed: true, Grant: null })
            {
                instruments.TransactionResumed(hasSucceeded: false);
            }

            Reply(ended.Origin, new(_term!.Value, ended.Id, null, reason));
        }

        Signal(ended.Database);
    }

    /// <summary>Runs an event under the lock, and then runs the actions that the event has deferred.</summary>
    private void Change(Action change)
    {
        List<Action>? afterwards;
        lock (_lock)
        {
            change();
            (afterwards, _afterwards) = (_afterwards, null);
        }

        afterwards?.ForEach(action => action());
    }

    private void Reply(NodeId to, LockReply reply) => (_afterwards ??= []).Add(() => send(to, reply));

    /// <summary>Notifies the scheduler, which sees the write queue but not the claims that wait outside it.</summary>
    private void Signal(string database)
    {
        var hasWork = _reservations.ContainsKey(database);
        (_afterwards ??= []).Add(() => scheduler.TransactionChanged(database, hasWork));
    }

    /// <summary>Reserves a database while the clients of a failed node move their transactions to other nodes.</summary>
    private sealed class Reservation
    {
        /// <summary>When other writers may continue, unless another claim is granted first.</summary>
        public required Deadline End { get; set; }

        /// <summary>The locks that may be claimed.</summary>
        public HashSet<Guid> Locks { get; } = [];

        /// <summary>The claims whose turn has not come yet. They are not in any queue.</summary>
        public List<TableLock> Claims { get; } = [];
    }
}
