using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;
using DistDb.Node.Storage;

namespace DistDb.Node.Lanes;

/// <summary>
/// Applies log entries to their databases on every node, and checks that each has the effect that the leader recorded. Consecutive entries
/// of a database share one SQLite commit where possible. All workers use this class concurrently.
/// </summary>
internal sealed partial class EntryApplier(
    DatabaseSet databases,
    RaftStorage log,
    WriteScheduler scheduler,
    PendingWrites pending,
    ReplicaPosition position,
    AppliedState applied,
    IRepairs repair,
    NodeInstruments instruments,
    NodeRuntime runtime,
    ILogger logger
)
{
    /// <summary>
    /// No more entries are added to a commit after this time, because readers see none of its entries until it is committed.
    /// </summary>
    private static readonly TimeSpan _sharedTimeMax = TimeSpan.FromMilliseconds(10);

    private readonly ReplayOrder _order = new(log.Disk, position);

    /// <summary>Executes an entry that may not be committed yet, so that its clients can be answered sooner.</summary>
    public void Prepare(Worker worker, Entry entry)
    {
        var batch = (WriteBatch)entry.ReadCommand()!;
        var run = new Run(batch.Scope, worker.Interruption);

        // The entry is executed early only on exactly the state that the leader had. If an earlier entry of the database is still to come,
        // the results would be wrong, and a healthy file would look as if it differed from the leader's.
        if (
            !databases.Names.Contains(run.Scope.Lane)
            || databases.Missing.Contains(run.Scope.Lane)
            || databases.Marks.Of(run.Scope.Lane) is not null
            || databases.PositionOf(run.Scope.Lane) != batch.Previous
        )
        {
            return;
        }

        using var scope = new DiskScope(DiskUse.Replay) { Limit = () => _order.RoomOf(entry.Index) };
        try
        {
            Execute(run, entry, batch);
            Open(worker, run, entry, isFromLog: false);
        }
        catch (Exception e) when (e is ReplayMismatchException or OperationCanceledException or StorageFailedException { IsDiskFull: true })
        {
            // The failure matters only if the entry is committed, in which case the entry is executed again.
            run.Transaction?.Rollback();
        }
    }

    /// <summary>
    /// Executes a lane's next entry, and the following entries that can share its SQLite commit, and leaves the transaction open. Opens
    /// nothing if the worker is interrupted, or has to wait for disk space.
    /// </summary>
    /// <exception cref="ReplayMismatchException">An entry has a different effect here than recorded; see
    /// <c>DifferingEntries.OnMismatch</c>.</exception>
    public void Replay(Worker worker, IReadOnlyList<LaneEntry> entries)
    {
        var run = new Run(entries[0].Scope, worker.Interruption);
        long? started = null;

        // The first entry of the last run of consecutive entries. If it overtakes entries of other lanes, so does the whole commit.
        var (count, lastSeries) = (0, entries[0].Index);

        // Operations are not limited, because they write little and may free disk space.
        using var scope =
            run.Scope.Lane == DatabaseName.Cluster ? null : new DiskScope(DiskUse.Replay) { Limit = () => _order.RoomOf(lastSeries) };
        try
        {
            Entry entry;
            do
            {
                entry = Read(entries[count].Index);
                lastSeries = count > 0 && entries[count - 1].Index.Next != entry.Index ? entry.Index : lastSeries;
                count++;
                Execute(run, entry, entry.ReadCommand());

                // Do not time the first entry, which may have opened the file. A busy machine would otherwise reopen it for each entry.
                started ??= runtime.Time.GetTimestamp();
            } while (
                count < entries.Count
                && run.Own.Count == 0
                && (run.Transaction is null || databases.MayShareCommit(run.Transaction, entries[count].Index.Value))
                && !position.IsAwaited(entry.Index, run.Scope.Lane)
                && runtime.Time.GetElapsedTime(started.Value) <= _sharedTimeMax
            );

            Open(worker, run, entry, isFromLog: true);
        }
        catch (ReplayMismatchException)
        {
            run.Transaction?.Rollback();
            throw;
        }
        catch (OperationCanceledException)
        {
            run.Transaction?.Rollback();
        }
        catch (StorageFailedException e) when (e.IsDiskFull && scope is not null)
        {
            // The rollback frees disk space that earlier entries may need.
            run.Transaction?.Rollback();
            if (count > 1)
            {
                // The first half may fit on its own, and other entries may be waiting for it.
                Replay(worker, [.. entries.Take(count / 2)]);
            }
            else if (scope.IsOverLimit)
            {
                scheduler.Postpone(worker);
            }
            else
            {
                AwaitRoom(worker, scope.Refusal!.NeededBytes);
            }
        }
    }

    /// <summary>Commits open entries to the files.</summary>
    /// <exception cref="ReplayMismatchException">SQLite rejected the commit. The caller rolls back.</exception>
    public void Commit(Worker worker, OpenEntry entry)
    {
        var started = runtime.Time.GetTimestamp();
        if (entry.Transaction is { } transaction)
        {
            var growthBytes = log.Disk.GrowthBytes;
            Commit(transaction);
            _order.Committed(entry.Index, log.Disk.GrowthBytes - growthBytes);
        }

        foreach (var (i, (writeCount, duration)) in entry.Replayed.Index())
        {
            applied.Count(writeCount);
            instruments.EntryApplied(i + 1 < entry.Replayed.Count ? duration : duration + runtime.Time.GetElapsedTime(started));
        }

        scheduler.Applied(worker, entry);
    }

    /// <summary>Adds as many entries of a range to the query history as one read of the log returns.</summary>
    public void Record(Worker worker, LogIndex first, LogIndex last)
    {
        var entries = log.Read(first, last, LogEntries.BytesAtOnce);
        using var disk = new DiskScope(DiskUse.Replay) { Waits = true };
        Record(entries);
        scheduler.Recorded(worker, entries[^1].Index);
    }

    /// <summary>Applies the entries that a lane has skipped to the copy that is being installed.</summary>
    /// <param name="worker">The worker that holds the lane.</param>
    /// <param name="after">The last entry that the copy includes.</param>
    /// <returns>False if a later copy is needed, because an entry is gone, is an operation, or has failed.</returns>
    public bool TryCatchUp(Worker worker, LogIndex after)
    {
        var scope = worker.Step!.Scope!;
        using var disk = new DiskScope(DiskUse.Replay);
        try
        {
            for (var last = position.AppliedOf(scope.Lane); after < last; )
            {
                var entries = log.Read(after.Next, last, LogEntries.BytesAtOnce);
                Entry[] own = [.. entries.Where(entry => entry.ReadScope()?.Includes(scope.Lane) == true)];
                if (own.Any(entry => entry.ReadScope() != scope))
                {
                    // An operation, such as a restore, has changed the database since the copy was made. It cannot be repeated, because its
                    // staged file is gone. Applying only the writes would give this node different data from the other nodes.
                    return false;
                }

                Record(scope.Lane == DatabaseName.HistoryQuery.Value ? entries : []);
                foreach (var entry in own)
                {
                    var run = new Run(scope, worker.Interruption);
                    Execute(run, entry, entry.ReadCommand());
                    Commit(run.Transaction!);
                }

                after = entries[^1].Index;
            }

            return true;
        }
        catch (Exception e)
            when (e
                    is ArgumentOutOfRangeException
                        or ReplayMismatchException
                        or OperationCanceledException
                        or StorageFailedException { IsDiskFull: true }
            )
        {
            return false;
        }
    }

    /// <summary>
    /// Waits until the disk has more free space than the failed attempt needed, so that a large entry is not executed repeatedly.
    /// </summary>
    private void AwaitRoom(Worker worker, long bytes)
    {
        while (log.Disk.TryWait() && !worker.Interruption.IsCancellationRequested && log.Disk.Room.BytesFor(DiskUse.Replay) <= bytes * 1.1)
        { }
    }

    public Entry Read(LogIndex index) => log.Read(index, index, bytesMax: 0)[0];

    private void Record(IEnumerable<Entry> entries) =>
        databases.History.Record(
            from entry in entries
            let batch = entry.ReadForHistory()
            where batch is not null && !DatabaseName.IsStaging(batch.Scope.Lane)
            select (entry.Index.Value, batch)
        );

    /// <summary>Commits a SQLite transaction, and updates the node's state if its entry was an operation.</summary>
    public void Commit(EntryTransaction transaction)
    {
        if (transaction.Operation?.Operation is RepairOperation verdict)
        {
            repair.Apply(verdict, transaction.Context);
        }

        databases.Commit(transaction);
        if (transaction.Name == DatabaseName.Cluster)
        {
            applied.Refresh(transaction.IsBootstrap ? databases.Cluster.Id : null);
        }

        switch (transaction.Operation?.Operation)
        {
            case AlarmOperation alarm:
                LogAlarm(alarm.Name, alarm.Reason);
                break;
            case DropDatabaseOperation drop:
                instruments.ForgetDatabase(drop.Name);
                repair.Forget(drop.Name);
                break;
            case LoadDatabaseOperation load:
                repair.Forget(load.Staging);
                repair.Forget(load.Name);
                break;
        }
    }

    /// <summary>Reports executed entries to the scheduler. Only the last one has results that clients of this node wait for.</summary>
    private void Open(Worker worker, Run run, Entry last, bool isFromLog)
    {
        run.Transaction?.Writer.PrepareCommit();
        foreach (var (id, _) in NodeTracing.IsOn ? run.Own : [])
        {
            NodeTracing.Ended("apply", pending.TraceOf(id), run.Entries[^1].Duration, last.Index.Value);
        }

        scheduler.Opened(
            worker,
            new(run.Scope, last.Index, last.Term, run.Own)
            {
                Transaction = run.Transaction,
                Replayed = run.Entries,
                IsFromLog = isFromLog,
                IsFinal = run.Own.Count > 0 && run.IsPlain && !run.Transaction!.MayRejectCommit,
            }
        );
    }

    /// <summary>
    /// Executes an entry as recorded, after the open ones. Does nothing if the file already contains the entry, or is missing.
    /// </summary>
    private void Execute(Run run, Entry entry, LogCommand? command)
    {
        var started = runtime.Time.GetTimestamp();
        var batch = command as WriteBatch;
        // An entry without writes has no time of its own, so it uses the time stored in its file.
        var context = batch is null ? new(entry.Index.Value, databases.ClusterTimeMs, 0) : EntryContext.Of(entry.Index.Value, batch);
        run.Transaction?.BeginNext(context);
        if ((run.Transaction ??= databases.Begin(run.Scope.Lane, context)) is not { } transaction)
        {
            databases.SkipOperation(batch?.Writes is [var only] ? only.Command.Operation : null, run.Scope, context);
            foreach (var write in run.Scope.Lane == DatabaseName.Cluster ? [] : batch!.Writes)
            {
                pending.Skipped(write.Command.Id, entry.Index);
            }

            return;
        }

        switch (command)
        {
            case null:
                databases.Cluster.SetMembership(entry.Data.Span);
                break;
            case { IsSupported: false }:
                throw new OutdatedDataException($"Entry {entry.Index} of the Raft log");
            case BootstrapCommand bootstrap:
                databases.Bootstrap(transaction, bootstrap);
                break;
            default:
                if (transaction.FindGap(batch!.Previous) is { } gap)
                {
                    throw new ReplayMismatchException(gap, context.Index);
                }

                ReplayWrites(run, transaction, batch.Writes);
                break;
        }

        run.Entries.Add((batch?.Writes.Count ?? 0, runtime.Time.GetElapsedTime(started)));
    }

    private void ReplayWrites(Run run, EntryTransaction transaction, IReadOnlyList<LoggedWrite> writes)
    {
        run.IsPlain = true;
        for (var i = 0; i < writes.Count; i++)
        {
            var command = writes[i].Command;
            var isAwaited = pending.IsAwaited(command.Id);
            var results = transaction.Replay(writes[i], i, isAwaited && pending.NeedsRows(command.Id), run.Interruption);
            run.IsPlain &= command.IsPlain;
            if (isAwaited)
            {
                run.Own.Add((command.Id, results));
            }
        }
    }

    [LoggerMessage(
        EventId = 486,
        Level = LogLevel.Error,
        Message = "Alarm: the replicas of \"{Database}\" differ, so it serves only local reads; run distdb doctor. {Reason}"
    )]
    private partial void LogAlarm(string database, string reason);

    /// <summary>The entries that a step has executed so far.</summary>
    private sealed class Run(EntryScope scope, CancellationToken interruption)
    {
        public EntryScope Scope { get; } = scope;

        public CancellationToken Interruption { get; } = interruption;

        /// <summary>The open transaction. Null as long as the file already contained every entry of the run.</summary>
        public EntryTransaction? Transaction { get; set; }

        public List<(int WriteCount, TimeSpan Duration)> Entries { get; } = [];

        /// <summary>The results that clients of this node wait for.</summary>
        public List<(WriteId Id, IReadOnlyList<StatementResult> Results)> Own { get; } = [];

        /// <summary>Whether all writes of the last entry are <see cref="WriteCommand.IsPlain"/>.</summary>
        public bool IsPlain { get; set; }
    }
}
