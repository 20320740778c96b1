using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Snapshots;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Writes;

/// <summary>
/// Decides when an entry is executed, answered, committed or rolled back, and when the write loop does other work or sleeps. It has no
/// thread, disk or network, so the simulator runs it. docs/architecture.md has the table of its priorities.
/// <para>Any thread may report events. Only the write loop calls <see cref="Next"/> and reports what its steps did. At most one entry is
/// open, and only the log decides whether it is applied (ADR 1).</para>
/// </summary>
internal sealed class WriteScheduler
{
    /// <summary>How often to look whether an interactive transaction has reached a deadline.</summary>
    private static readonly TimeSpan _expiryInterval = TimeSpan.FromMilliseconds(50);

    private readonly WriteQueue _queue;
    private readonly PendingWrites _pending;
    private readonly ReplicaPosition _position;
    private readonly HealthMonitor _health;
    private readonly Func<LogIndex, Term> _termAt;
    private readonly TimeProvider _time;
    private readonly Action _wake;

    // Guards everything below. Never held while clients are answered.
    private readonly Lock _lock = new();
    private readonly ApplyPacer _applyPacer;
    private readonly BatchPacer _batchPacer;
    private readonly MaintenanceSchedule _maintenance;
    private Leadership _leadership = new(Term.Zero, null, Role.Follower, LogIndex.Zero, IsTransferring: false);
    private LogIndex _committed;
    private OpenEntry? _open;

    // This leader's last proposal, if it was discarded. No other entry may be opened with the same index and term.
    private OpenEntry? _discarded;
    private Activity _activity;
    private bool _isStopping;
    private int? _writerThread;

    // What other threads want the loop to do.
    private Entry? _received;
    private ProposedMembership? _membership;
    private ReceivedSnapshot? _snapshot;
    private RepairRequest? _repair;
    private LogIndex? _overrule;

    // For the pacers: the positions when the open entry was begun, and the writes that waited when it was committed.
    private (LogIndex Applied, LogIndex Committed) _begun;
    private int _waitingCount;

    /// <param name="queue">The writes that wait at the leader.</param>
    /// <param name="pending">The writes of this node's clients.</param>
    /// <param name="position">Advanced here.</param>
    /// <param name="health">Decides whether writes may be executed and answered.</param>
    /// <param name="termAt">Returns the term of a committed entry in the log.</param>
    /// <param name="maintenance">From now on, only the scheduler may use it.</param>
    /// <param name="time">The clock.</param>
    /// <param name="wake">Ends the loop's current or next sleep. Called on any thread.</param>
    public WriteScheduler(
        WriteQueue queue,
        PendingWrites pending,
        ReplicaPosition position,
        HealthMonitor health,
        Func<LogIndex, Term> termAt,
        MaintenanceSchedule maintenance,
        TimeProvider time,
        Action wake
    )
    {
        (_queue, _pending, _position, _health, _termAt) = (queue, pending, position, health, termAt);
        (_maintenance, _time, _wake) = (maintenance, time, wake);
        _applyPacer = new(position, () => pending.Count > 0, time);
        _batchPacer = new(time);
        position.Waiting += wake;
        health.Changed += wake;
    }

    private enum Activity
    {
        /// <summary>The loop calls <see cref="Next"/> again without being woken.</summary>
        Working,

        Sleeping,

        /// <summary>It sleeps at most until the end of a pacer's delay.</summary>
        Collecting,
    }

    /// <summary>Another node leads, or this one does. Writes that were sent to it in an earlier term are dropped.</summary>
    public void LeadershipChanged(Leadership leadership)
    {
        _queue.Lead(leadership.IsLeader ? leadership.Term : null);
        Post(() => (_membership, _leadership) = (leadership.Leads(_leadership.Term) ? _membership : null, leadership));
    }

    /// <inheritdoc cref="WriteQueue.Enqueue"/>
    public Failure? Enqueue(ForwardedWrite write)
    {
        // Even a rejected write may have released others that waited for it.
        var refusal = _queue.Enqueue(write);
        bool wakes;
        lock (_lock)
        {
            wakes = _open is null && MustWake();
        }

        WakeIf(wakes);
        return refusal;
    }

    /// <summary>The log is committed up to an entry. May answer clients on the calling thread, which saves them a thread switch.</summary>
    public void Committed(LogIndex index)
    {
        OpenEntry? acknowledged;
        bool wakes;
        lock (_lock)
        {
            _committed = index;
            acknowledged = Settle();
            wakes = MustWake();
        }

        acknowledged?.Answer(_pending);
        WakeIf(wakes);
    }

    /// <summary>A follower has received an entry. If its clients wait for writes, it executes it while the cluster commits it.</summary>
    public void Received(Entry entry)
    {
        if (_pending.Count > 0)
        {
            Post(() => _received = entry);
        }
    }

    /// <summary>The Raft core has rejected the proposal of an entry.</summary>
    public void Refused(OpenEntry entry) => Post(entry.Refuse);

    /// <summary>
    /// Proposes a configuration between two batches, if this node is the leader. It may be lost without notice, so the caller must check
    /// the log and propose again.
    /// </summary>
    /// <inheritdoc cref="ProposedMembership" path="/param"/>
    public void Propose(Membership membership, Membership basis) => Post(() => _membership = new(membership, basis));

    /// <summary>A snapshot has arrived.</summary>
    public void Install(ReceivedSnapshot snapshot) => Post(() => _snapshot = snapshot);

    /// <summary>Discards bad content as soon as possible, and waits for a snapshot. Ignored during another repair.</summary>
    public void Repair(RepairRequest request) => Post(() => _repair ??= request);

    /// <summary>Applies a divergent entry with the effect that it has on this node. Ignored if the loop is not waiting at it.</summary>
    public void Overrule(LogIndex index) => Post(() => _overrule = index);

    /// <summary>Acknowledges no more entries early, and ends the loop as soon as the acknowledged ones are in the files.</summary>
    public void Stop() => Post(() => _isStopping = true);

    /// <inheritdoc cref="ApplyPacer.EndDelay"/>
    public (LogIndex Index, Deadline Deadline)? EndDelay()
    {
        lock (_lock)
        {
            return _applyPacer.EndDelay();
        }
    }

    /// <summary>The write loop's next step. It must be complete before the next call.</summary>
    public WriteStep Next(in WriterState writer)
    {
        using var turn = EnterAsWriter();
        _activity = Activity.Working;
        if (writer.HistoryDueIn is { } dueIn && (_isStopping || dueIn <= TimeSpan.Zero))
        {
            return new WriteStep.FlushHistory();
        }

        if (_isStopping)
        {
            return _open is { Stage: not EntryStage.Executed } last && _repair is null ? new WriteStep.Commit(last) : new WriteStep.Stop();
        }

        if (_repair is { } request && !writer.LacksContent)
        {
            return new WriteStep.Repair(request);
        }

        if (_open is { } open)
        {
            return Close(open) ?? Sleep(writer);
        }

        if (Take(ref _snapshot) is { } snapshot)
        {
            return new WriteStep.Install(snapshot);
        }

        if (writer.LacksContent || writer.Divergence is not null)
        {
            return !writer.LacksContent && _overrule == writer.Divergence ? new WriteStep.Overrule() : Sleep(writer);
        }

        _begun = (writer.Applied, _committed);
        return _maintenance.Take(writer) ?? ChooseEntry(writer);
    }

    /// <summary>The current step has executed an entry. It must not be proposed before this call. May answer its clients.</summary>
    public void Opened(OpenEntry entry)
    {
        OpenEntry? acknowledged;
        using (EnterAsWriter())
        {
            Invariant.Check(_open is null, "at most one entry is open");
            _open = entry;
            acknowledged = Settle();
        }

        acknowledged?.Answer(_pending);
    }

    /// <summary>The open entry is in the files. Reads that wait for it continue, and its clients are answered.</summary>
    public void Applied(OpenEntry entry)
    {
        using (EnterAsWriter())
        {
            Invariant.Check(entry == _open, "only the open entry is applied");
            entry.Apply();
            _open = null;
            if (entry.Batch is { } batch)
            {
                _batchPacer.Committed(batch.Succeeded.Count, _waitingCount, _time.GetElapsedTime(batch.BegunAt));
            }
            else
            {
                _applyPacer.Applied(entry.Index - _begun.Applied, isBehind: entry.Index < _begun.Committed);
            }
        }

        // PendingWrites explains why the term must be last.
        _position.Advance(entry.Index);
        entry.Answer(_pending);
        _pending.AppliedTerm(entry.Term);
    }

    /// <summary>The files are bad, or have rejected an entry. The caller rolls back the open entry, if there is one.</summary>
    public void Discard()
    {
        OpenEntry? entry;
        bool isAcknowledged;
        using (EnterAsWriter())
        {
            (entry, _overrule) = (Take(ref _open), null);
            isAcknowledged = entry?.Stage == EntryStage.Acknowledged;
            _discarded = entry?.Batch is null ? _discarded : entry;
            entry?.Discard();
        }

        if (isAcknowledged)
        {
            entry!.Answer(_pending);
        }

        PutBack(entry);
    }

    /// <summary>Returns the <see cref="OpenEntry.Unsent"/> writes of an entry that was rolled back to the queue.</summary>
    public void PutBack(OpenEntry? entry)
    {
        if (entry?.Batch is not null)
        {
            _queue.PutBack([.. entry.Unsent], entry.Term);
        }
    }

    /// <summary>A snapshot was installed. Earlier requests for a repair were about the old content.</summary>
    public void ContentReplaced()
    {
        using var turn = EnterAsWriter();
        _repair = null;
        _maintenance.Reset();
    }

    /// <inheritdoc cref="MaintenanceSchedule.Compacted"/>
    public void Compacted(bool isBusy)
    {
        using var turn = EnterAsWriter();
        _maintenance.Compacted(isBusy);
    }

    /// <inheritdoc cref="MaintenanceSchedule.Checkpointed"/>
    public void Checkpointed()
    {
        using var turn = EnterAsWriter();
        _maintenance.Checkpointed();
    }

    private static T? Take<T>(ref T? wish)
        where T : class
    {
        var taken = wish;
        wish = null;
        return taken;
    }

    private static TimeSpan Min(TimeSpan one, TimeSpan? other) => other < one ? other.Value : one;

    /// <summary>Notes whether the log has committed the open entry. Returns it if its clients must be answered now.</summary>
    private OpenEntry? Settle()
    {
        if (_open is not { Stage: EntryStage.Executed } open || open.Index > _committed || _termAt(open.Index) != open.Term)
        {
            return null;
        }

        open.Commit();

        // Counted before the answers, because their clients send the next writes at once.
        _waitingCount = _queue.Size.Writes;
        if (!open.IsFinal || _isStopping || !_health.Current.CanServe)
        {
            return null;
        }

        open.Acknowledge();
        _position.Acknowledge(open.Index);
        return open;
    }

    /// <summary>The step that ends the open entry; null while the log has not decided.</summary>
    private WriteStep? Close(OpenEntry open)
    {
        if (open.Stage != EntryStage.Executed)
        {
            return new WriteStep.Commit(open);
        }

        var isReplaced = open.Index <= _committed || (_received?.Index == open.Index && _received.Term > open.Term);
        var isAbandoned = open.Batch is null ? _snapshot is not null : open.IsRefused || !_leadership.Leads(open.Term);
        if (!isReplaced && !isAbandoned)
        {
            return null;
        }

        // Under the lock, so that no other thread can acknowledge it from now on.
        open.RollBack();
        _open = null;
        return new WriteStep.RollBack(open);
    }

    /// <summary>The step that opens the next entry, or a sleep.</summary>
    private WriteStep ChooseEntry(in WriterState writer)
    {
        _discarded = _discarded is { IsRefused: false } last && last.Index > _committed && _leadership.Leads(last.Term) ? last : null;
        var isBehind = _committed > writer.Applied;
        var mayExecute =
            !isBehind
            && _discarded is null
            && _leadership is { IsLeader: true, IsTransferring: false }
            && writer.Applied >= _leadership.TermStart;
        var mayDelay = !_leadership.IsLeader || (mayExecute && !writer.HasTransactions && !writer.HasTransactionWork);
        if (mayDelay && Delay() is { Ticks: > 0 } delay)
        {
            return Sleep(writer, Min(delay, _maintenance.DueIn(writer)), Activity.Collecting);
        }

        if (isBehind)
        {
            return new WriteStep.Replay(_committed);
        }

        if (Take(ref _received) is { } received && received.Index == writer.Applied.Next && !_leadership.IsLeader)
        {
            return new WriteStep.Prepare(received);
        }

        if (mayExecute && Take(ref _membership) is { } proposal)
        {
            return new WriteStep.Configure(_leadership.Term, proposal);
        }

        if (mayExecute && (writer.IsUnformed || (_health.Current.IsTrusted && (writer.HasTransactionWork || !_queue.IsEmpty))))
        {
            return new WriteStep.Execute(_leadership.Term);
        }

        return Sleep(writer, Min(_maintenance.DueIn(writer), mayExecute && writer.HasTransactions ? _expiryInterval : null));
    }

    /// <summary>How much longer a follower collects entries for a commit, or the leader collects writes for its next batch.</summary>
    private TimeSpan Delay() => _leadership.IsLeader ? _batchPacer.DelayOf(_queue.Size.Writes) : _applyPacer.DelayOf(_committed);

    private WriteStep.Sleep Sleep(in WriterState writer, TimeSpan? limit = null, Activity activity = Activity.Sleeping)
    {
        _activity = activity;
        return new(limit is { } duration ? Min(duration, writer.HistoryDueIn) : writer.HistoryDueIn ?? Timeout.InfiniteTimeSpan);
    }

    /// <summary>Whether a new write or commit must wake the loop. These are so frequent that needless wake-ups would be slow.</summary>
    private bool MustWake()
    {
        var wakes = _activity == Activity.Sleeping || (_activity == Activity.Collecting && Delay() == TimeSpan.Zero);
        _activity = wakes ? Activity.Working : _activity;
        return wakes;
    }

    private void WakeIf(bool wakes)
    {
        if (wakes)
        {
            _wake();
        }
    }

    private void Post(Action change)
    {
        lock (_lock)
        {
            change();
        }

        _wake();
    }

    private Lock.Scope EnterAsWriter()
    {
        Invariant.Check((_writerThread ??= Environment.CurrentManagedThreadId) == Environment.CurrentManagedThreadId, "one thread writes");
        return _lock.EnterScope();
    }
}
