using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Snapshots;
using DistDb.Node.Replication.Transactions;
using DistDb.Node.Storage;

namespace DistDb.Node.Replication.Writes;

/// <summary>A request to replace a bad file.</summary>
/// <param name="Reason">The problem, as a sentence.</param>
/// <param name="Database">The file. With the cluster's, which lists the databases, all of them are replaced.</param>
internal sealed record RepairRequest(string Reason, string Database = DatabaseName.Cluster);

/// <summary>Moves bad files to quarantine, and installs snapshots. Its members need all lanes, unless stated otherwise.</summary>
internal sealed class DatabaseReplacer(
    NodeFolder folder,
    DatabaseSet databases,
    RaftStorage log,
    RaftLoop raft,
    WriteScheduler scheduler,
    PendingWrites pending,
    ReplicaPosition position,
    AppliedState applied,
    LocalReplayResults replayed,
    CopyRecords copies,
    EntryApplier entries,
    LeaderTransactions transactions,
    HealthMonitor health,
    IWriteEvents events,
    RepairTask? unfinished,
    NodeRuntime runtime,
    CancellationToken stopped
)
{
    private RepairTask? _repair = unfinished;

    /// <summary>Set while all files are being replaced. Nothing is applied until a snapshot is installed. Thread safe.</summary>
    public RepairTask? Repair => Volatile.Read(ref _repair);

    /// <summary>Lets the lanes continue with files that were just opened.</summary>
    /// <param name="known">The last entry that clients may have seen. Reads wait for it.</param>
    public void Resume(LogIndex known)
    {
        replayed.Begin(log.BaseIndex, databases.Cluster.ReadOverruled());
        // The log takes precedence: after a recovery, the file gets its new cluster id from it.
        applied.Refresh(log.ClusterId ?? databases.Cluster.Id);
        scheduler.Restart(new(databases.OpenedIndex), known);
        Volatile.Write(ref _repair, null);
    }

    /// <summary>A step has found a bad file. It need not have any lane.</summary>
    /// <param name="worker">The step's worker.</param>
    /// <param name="reason">The problem, as a sentence.</param>
    /// <param name="path">The file; null if it is unknown.</param>
    public void OnDamage(Worker worker, string reason, string? path)
    {
        if (worker.Step!.Scope is { IsExclusive: true })
        {
            BeginRepair(reason);
            return;
        }

        // The whole folder may have been deleted.
        var request = new RepairRequest(
            reason,
            (File.Exists(databases.ClusterPath) ? databases.NameOf(path) : null) ?? DatabaseName.Cluster
        );
        scheduler.Repair(request);
        if (worker.Step.Scope?.Lane == DatabaseName.Cluster && request.Database != DatabaseName.Cluster)
        {
            // The operation runs again when the database is set aside.
            scheduler.Discard(worker);
            databases.RollBackCluster();
        }
    }

    /// <summary>Moves a database's bad file to quarantine. Needs only its lane, which skips its entries from now on.</summary>
    public void SetAside(Worker worker, RepairRequest request)
    {
        var name = request.Database;
        foreach (var (write, _) in scheduler.Discard(worker)?.Batch?.Succeeded.Where(s => s.Write.Command.Interactive is not null) ?? [])
        {
            // The log decides about the commit.
            transactions.Committed(write.Command);
        }

        if (!databases.Names.Contains(name))
        {
            health.Update(name, _ => FileHealth.Good);
            return;
        }

        events.ReplacementBegins(request);
        transactions.DatabaseGone(name);
        folder.Create();
        databases.Missing.SetAside(name, request.Reason);
        health.Update(name, file => file.DivergenceEnded());
    }

    /// <summary>Installs the copy of a missing database. Needs only its lane.</summary>
    public void InstallOne(Worker worker, ReceivedSnapshot snapshot)
    {
        var (name, isInstalled) = (snapshot.Database, false);
        if (databases.Missing.Contains(name))
        {
            // Until it has caught up, the copy lacks entries that a start would not apply.
            Record(snapshot, isComplete: false);
            try
            {
                isInstalled = databases.Missing.TryInstall(name, snapshot.Path, () => entries.TryCatchUp(worker, snapshot.Index));
            }
            catch (Exception e) when (e is DatabaseTamperedException or StorageFailedException { IsDamage: true })
            {
                events.SnapshotDamaged(snapshot, e.Message);
            }

            Record(snapshot, isComplete: true);
        }

        if (isInstalled)
        {
            databases.Missing.Found(name);
        }

        FileRemoval.DeleteFolder(snapshot.Folder);
        Finish(snapshot, isInstalled);
    }

    /// <summary>Deletes a snapshot that cannot be used. Needs no lane.</summary>
    public void Reject(ReceivedSnapshot snapshot)
    {
        FileRemoval.DeleteFolder(snapshot.Folder);
        events.SnapshotDone(snapshot, isInstalled: false);
    }

    /// <summary>Replaces the cluster's file, and starts the log after it. The databases that have changed become missing.</summary>
    public void Install(ReceivedSnapshot snapshot)
    {
        var repair = Repair;
        var isAhead = snapshot.Index > position.Applied;
        var isNeeded = repair is null ? isAhead : snapshot.Index >= repair.MinIndex;
        if (isNeeded && !TryReadMembership(ref snapshot))
        {
            isNeeded = false;
        }

        try
        {
            isNeeded = isNeeded && runtime.Wait(raft.MayInstallAsync(snapshot, hasFiles: repair is null), stopped);
        }
        catch (OperationCanceledException)
        {
            return;
        }

        if (isNeeded)
        {
            databases.KeepCurrent(snapshot.Positions);
            Record(snapshot, isComplete: true);
            SnapshotInstallation.Begin(folder, snapshot);
            if (repair is not null)
            {
                DatabaseQuarantine.End(folder);
            }

            try
            {
                // The old tokens must not give access to the new files.
                databases.Replace(snapshot.Folder, snapshot.Index.Value, opened: () => applied.Refresh(clusterId: null));
            }
            catch (StorageFailedException e) when (e.IsDamage)
            {
                // It counts as a bad copy, or a donor that keeps sending it would fill the quarantine.
                var reason = $"The snapshot at entry {snapshot.Index} is damaged: {e.Reason}.";
                health.Update(DatabaseName.Cluster, file => file.Replaced().MustBeReplaced(reason, runtime.Time.GetUtcNow()));
                BeginRepair(reason);
                events.SnapshotDone(snapshot, false);
                return;
            }

            try
            {
                runtime.Wait(raft.InstallSnapshotAsync(snapshot), stopped);
            }
            catch (OperationCanceledException)
            {
                // The node stops during the installation; the next start completes it.
                return;
            }

            SnapshotInstallation.End(folder);
            if (isAhead)
            {
                // The skipped entries may contain writes of this node's clients.
                pending.Skipped();
            }

            Resume(known: snapshot.Index);
            Finish(snapshot, isInstalled: true);
        }
        else
        {
            // The snapshot is too old or damaged, or it conflicts with this node's log.
            Reject(snapshot);
        }
    }

    private void Finish(ReceivedSnapshot snapshot, bool isInstalled)
    {
        // A database that is still missing may have its last copy there.
        if (isInstalled && databases.Missing.All.IsEmpty)
        {
            DatabaseQuarantine.DeleteOldest(folder);
        }

        events.SnapshotDone(snapshot, isInstalled);
    }

    private void Record(ReceivedSnapshot snapshot, bool isComplete) =>
        copies.Add(snapshot.Database, snapshot.Index, snapshot.Origin, isComplete);

    /// <summary>Returns false if the snapshot is not a DistDb database.</summary>
    private static bool TryReadMembership(ref ReceivedSnapshot snapshot)
    {
        try
        {
            snapshot = snapshot with
            {
                Membership = DatabaseFile.ReadMembership(snapshot.Path) is { } bytes ? MembershipCodec.Decode(bytes) : null,
            };
            return true;
        }
        catch (Exception e) when (e is StorageFailedException or FormatException)
        {
            return false;
        }
    }

    /// <summary>
    /// Moves all files to quarantine. Nothing is executed or applied until a snapshot from a peer is installed; the log continues.
    /// Whether proposed writes are committed is decided by the log and the other nodes.
    /// </summary>
    /// <param name="reason">The problem, as a sentence.</param>
    public void BeginRepair(string reason)
    {
        scheduler.DiscardAll();
        events.ReplacementBegins(new(reason));
        foreach (var name in health.Files.Keys)
        {
            health.Update(name, file => file.DivergenceEnded());
        }

        // Deleted or damaged folders may be the cause.
        folder.Create();

        // Not the last applied entry: an entry that changes no data is not recorded in any file, so no copy might ever include it.
        var reached = Repair?.MinIndex ?? new(databases.FindLastIndex());
        var repair = DatabaseQuarantine.Begin(folder, runtime.Time.GetUtcNow(), reason, LogIndex.Max(reached, log.BaseIndex));
        Volatile.Write(ref _repair, repair);
        databases.MoveAside(repair.QuarantineFolder);
        events.MovedAside(repair);

        // A snapshot that could not be opened was being installed.
        SnapshotInstallation.End(folder);
    }
}
