using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Lanes;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Storage;

namespace DistDb.Node.Repair;

/// <summary>
/// Applies an entry whose result on this node may differ from the one that the leader recorded, and marks the file if it does
/// (docs/design/integrity.md). All workers use this class concurrently.
/// </summary>
internal sealed partial class DifferingEntries(
    DatabaseSet databases,
    WriteScheduler scheduler,
    EntryApplier entries,
    PendingWrites pending,
    AppliedState applied,
    RepairCoordinator repair,
    NodeRuntime runtime,
    ILogger logger
)
{
    /// <summary>Handles an entry whose first attempt had an unexpected result and was rolled back. Its lane executes it again.</summary>
    /// <exception cref="RaftStorageException">The entry belongs to the cluster's file, on which all databases depend.</exception>
    public void OnMismatch(Worker worker, ReplayMismatchException e)
    {
        var name = worker.Step!.Scope!.Lane;
        if (name == DatabaseName.Cluster)
        {
            throw new RaftStorageException(
                $"The file {databases.ClusterPath} differs from the leader's. {e.Message} The entry was not applied. Start this node "
                    + "once with --rebuild: its files are moved aside, and it copies all data from the other nodes."
            );
        }

        LogRepeating(name, e.Message);
        _ = scheduler.Repeat(worker, new(e.Entry));
    }

    /// <summary>
    /// Handles a bug that prevented this node from applying an entry: the lane stops until it receives a copy that includes the entry. If
    /// several entries shared the step, they are first applied one by one, to find the cause.
    /// </summary>
    /// <param name="worker">The worker that holds the lane. It has already rolled back.</param>
    /// <param name="index">The last entry of the step.</param>
    /// <param name="error">The bug; or a wrong checksum, on the only node of a cluster.</param>
    public void OnBug(Worker worker, string name, LogIndex index, Exception error)
    {
        if (worker.Step is WriteStep.Commit)
        {
            // SQLite may already have committed. The lane would then skip the entries without answering their clients, and the writes would
            // be sent again.
            pending.Skipped();
        }

        if (scheduler.Repeat(worker, index))
        {
            repair.Stop(
                name,
                InternalErrors.IsBug(error)
                    ? $"A bug in DistDb prevents this node from applying entry {index} to the database \"{name}\" (event 444)."
                    : $"A damaged page prevents this node from applying entry {index} to the database \"{name}\", which must be restored."
            );
        }
    }

    /// <summary>Whether a step's first entry needs <see cref="Apply"/>, because its result differed or its file is marked.</summary>
    public bool MayDiffer(WriteStep.Replay step) =>
        step.Scope!.Lane is var name
        && (step.IsRepeated || databases.Marks.Of(name) is not null)
        && databases.Names.Contains(name)
        && !databases.Missing.Contains(name)
        && databases.PositionOf(name) < step.Entries[0].Index.Value;

    /// <summary>Executes and commits an entry with the result that it has on this node. This is never interrupted.</summary>
    public void Apply(Worker worker, LaneEntry next)
    {
        var (name, batch) = (next.Scope.Lane, (WriteBatch)entries.Read(next.Index).ReadCommand()!);
        var attempt = new Attempt([.. batch.Writes.Index()]);
        using var disk = new DiskScope(DiskUse.Replay) { Waits = true };
        while (!TryCommit(databases.Begin(name, EntryContext.Of(next.Index.Value, batch))!, batch, attempt)) { }

        if (attempt.Difference is not null)
        {
            // Otherwise, after a power failure, the entry could be executed again with a result that differs from the one that a comparison
            // or an operator has seen.
            DatabaseFile.FlushLog(databases.PathOf(name));
        }

        var isMarked = databases.Marks.Of(name) is not null;
        foreach (var write in isMarked ? batch.Writes : [])
        {
            pending.Skipped(write.Command.Id, next.Index, attempt.Cause);
        }

        var entry = new OpenEntry(next.Scope, next.Index, next.Term, isMarked ? [] : attempt.Own) { IsFromLog = true };
        applied.Count(batch.Writes.Count);
        scheduler.Opened(worker, entry);
        scheduler.Applied(worker, entry);
    }

    /// <summary>Tries to commit an entry. Returns false after a rollback, if the next attempt must leave out some writes.</summary>
    private bool TryCommit(EntryTransaction transaction, WriteBatch batch, Attempt attempt)
    {
        var (writer, index) = (transaction.Writer, transaction.Context.Index);
        writer.ResetConnection();
        Note(transaction.FindGap(batch.Previous));
        attempt.Own.Clear();
        foreach (var (ordinal, write) in attempt.Writes)
        {
            var (id, isAwaited) = (write.Command.Id, pending.IsAwaited(write.Command.Id));
            var outcome = writer.Apply(write, ordinal, isAwaited && pending.NeedsRows(id));
            Note(writer.FindDifference(write, ordinal, outcome));
            if (writer.TransactionLost)
            {
                // SQLite has rolled back the earlier writes too, for example because of ON CONFLICT ROLLBACK.
                attempt.Writes.RemoveAll(lost => lost.Index == ordinal);
                transaction.Rollback();
                return false;
            }

            if (isAwaited && outcome is WriteOutcome.Succeeded { Results: var results })
            {
                attempt.Own.Add((id, results));
            }
        }

        try
        {
            writer.NextMark = attempt.Difference?.After(writer.Mark) ?? writer.Mark;
            entries.Commit(transaction);
            return true;
        }
        catch (ReplayMismatchException e)
        {
            transaction.Rollback();
            if (attempt.Writes.Count == 0)
            {
                throw new InvalidOperationException("SQLite has rejected the commit of an entry without writes.", e);
            }

            // SQLite does not report which write caused a virtual table to reject the commit, so leave out all writes.
            attempt.Writes.Clear();
            attempt.Cause = $"SQLite has rejected the commit here ({e.Rejection}); check the virtual tables of the database";
            Note(e.Message, isOfRejection: true);
            return false;
        }

        // A node that replays a rejected commit later must get the same id, so that the repair in the log clears its mark too.
        void Note(string? difference, bool isOfRejection = false) =>
            attempt.Difference ??= difference is null
                ? null
                : new(isOfRejection ? (ulong)index : runtime.NextRandom(), index, isOfRejection, difference);
    }

    [LoggerMessage(
        EventId = 447,
        Level = LogLevel.Warning,
        Message = "In the database \"{Database}\": {Reason} This node resets its connection, and executes the entry again."
    )]
    private partial void LogRepeating(string database, string reason);

    /// <summary>What the attempts to commit an entry have found so far.</summary>
    /// <param name="Writes">The writes that are not left out, with their positions in the entry.</param>
    private sealed record Attempt(List<(int Index, LoggedWrite Item)> Writes)
    {
        public FileMark? Difference { get; set; }

        /// <summary>A clause that explains why clients get no result if the file is marked.</summary>
        public string Cause { get; set; } = "its copy of the database differs from the leader's";

        /// <summary>The results that clients of this node wait for.</summary>
        public List<(WriteId Id, IReadOnlyList<StatementResult> Results)> Own { get; } = [];
    }
}
