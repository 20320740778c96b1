using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Snapshots;
using DistDb.Node.Storage;

namespace DistDb.Node.Replication.Writes;

/// <summary>A request to replace bad databases.</summary>
/// <param name="Reason">The problem, as a sentence.</param>
/// <param name="Database">The bad database; null if it is unknown, or not the only one.</param>
internal sealed record RepairRequest(string Reason, string? Database = null);

/// <summary>
/// Moves bad databases to quarantine, and installs snapshots. Its members need all lanes, unless stated otherwise.
/// </summary>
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
    HealthMonitor health,
    IWriteEvents events,
    RepairTask? unfinished,
    NodeRuntime runtime,
    CancellationToken stopped
)
{
    private RepairTask? _repair = unfinished;

    // If a database is bad for the second time, the cause may be in another one.
    private readonly HashSet<string> _replacedAlone = [];

    /// <summary>Set while the databases are being replaced. Nothing is applied until a snapshot is installed. Thread safe.</summary>
    public RepairTask? Repair => Volatile.Read(ref _repair);

    /// <summary>Lets the lanes continue with files that were just opened.</summary>
    /// <param name="known">The last entry that any of them has.</param>
    public void Resume(LogIndex known)
    {
        replayed.Begin(LogIndex.Max(log.BaseIndex, DatabaseQuarantine.FindCopied(folder)), databases.Cluster.ReadOverruled());
        // The log takes precedence: after a recovery, the file gets its new cluster id from it.
        applied.Refresh(log.ClusterId ?? databases.Cluster.Id);
        scheduler.Restart(new(databases.OpenedIndex), known);
        Volatile.Write(ref _repair, null);
    }

    /// <summary>A step has found a bad file. It need not have all lanes.</summary>
    public void OnDamage(WriteStep step, RepairRequest request)
    {
        if (step.Scope is { IsExclusive: true })
        {
            BeginRepair(request);
        }
        else
        {
            scheduler.Repair(request);
        }
    }

    /// <summary>Deletes a snapshot that cannot be used. Needs no lane.</summary>
    public void Reject(ReceivedSnapshot snapshot)
    {
        FileRemoval.DeleteFolder(snapshot.Folder);
        events.SnapshotDone(snapshot, isInstalled: false);
    }

    /// <summary>Replaces one database with a snapshot; or all of them, and starts the log after it.</summary>
    public void Install(ReceivedSnapshot snapshot)
    {
        var repair = Repair;
        if (snapshot.Database is { } name)
        {
            var isInstalled = repair?.Database == name && snapshot.Index >= repair.MinIndex && InstallOne(snapshot, repair);
            FileRemoval.DeleteFolder(snapshot.Folder);
            events.SnapshotDone(snapshot, isInstalled);
            return;
        }

        var isAhead = snapshot.Index > position.Applied;
        var isNeeded = repair is null ? isAhead : snapshot.Index >= repair.MinIndex;
        if (isNeeded && !TryReadMembership(ref snapshot))
        {
            isNeeded = false;
        }

        try
        {
            isNeeded = isNeeded && runtime.Wait(raft.MayInstallAsync(snapshot), stopped);
        }
        catch (OperationCanceledException)
        {
            return;
        }

        if (isNeeded)
        {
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
                // Another snapshot is needed, and this one is no longer in the way.
                BeginRepair(new($"The snapshot at entry {snapshot.Index} is damaged: {e.Reason}."));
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
            events.SnapshotDone(snapshot, isInstalled: true);
        }
        else
        {
            // The snapshot is too old or damaged, or it conflicts with this node's log.
            Reject(snapshot);
        }
    }

    /// <summary>
    /// Puts the copy of one database in place, and opens all of them as after a crash. The copy is ahead of the others, so it skips the
    /// entries that it has.
    /// </summary>
    /// <returns>False if the others cannot be used either; then another repair has begun.</returns>
    private bool InstallOne(ReceivedSnapshot snapshot, RepairTask repair)
    {
        DatabaseQuarantine.NoteCopied(folder, repair, snapshot.Index);
        DatabaseFile.MoveTo(DatabaseFile.PathIn(snapshot.Folder, repair.Database!), databases.Folder);
        try
        {
            databases.Open(log.BaseIndex.Value, findChanged: after => log.FindChanged(new(after), raft.CommitIndex));
        }
        catch (StorageFailedException e) when (e.IsDamage)
        {
            BeginRepair(new(databases.DescribeDamage(e), databases.NameOf(e.Path)));
            return false;
        }

        if (databases.OpenedIndex < log.BaseIndex.Value || databases.PositionOf(DatabaseName.Cluster) > log.LastIndex.Value)
        {
            BeginRepair(new($"The databases in {databases.Folder} do not match the log."));
            return false;
        }

        DatabaseQuarantine.End(folder);
        pending.Skipped();
        // Reads must wait until the other databases have reached the copy.
        Resume(known: snapshot.Index);
        return true;
    }

    /// <summary>Returns false if the snapshot is not a DistDb database.</summary>
    private static bool TryReadMembership(ref ReceivedSnapshot snapshot)
    {
        try
        {
            snapshot = snapshot with
            {
                Membership = DatabaseFile.ReadMembership(snapshot.ClusterPath) is { } bytes ? MembershipCodec.Decode(bytes) : null,
            };
            return true;
        }
        catch (Exception e) when (e is StorageFailedException or FormatException)
        {
            return false;
        }
    }

    /// <summary>
    /// Moves the bad databases to quarantine. Nothing is executed or applied until a snapshot from a peer is installed; the log continues.
    /// Whether proposed writes are committed is decided by the log and the other nodes.
    /// </summary>
    public void BeginRepair(RepairRequest request)
    {
        var reason = request.Reason;
        var database = request.Database is { } name && _replacedAlone.Add(name) ? name : null;
        scheduler.DiscardAll();
        replayed.End();
        events.ReplacementBegins(reason);
        health.Update(h => h.DivergenceEnded());
        // Deleted or damaged folders may be the cause.
        folder.Create();

        // Not the last applied entry: an entry that changes no data is not recorded in any file, so no copy might ever include it.
        // Operations that the cluster's file has are not executed again for a single database.
        var reached = Repair?.MinIndex ?? new(databases.FindLastIndex());
        var repair = DatabaseQuarantine.Begin(folder, runtime.Time.GetUtcNow(), reason, LogIndex.Max(reached, log.BaseIndex), database);
        Volatile.Write(ref _repair, repair);
        databases.MoveAside(repair.QuarantineFolder, repair.Database);
        events.MovedAside(repair);

        // A snapshot that could not be opened was being installed.
        SnapshotInstallation.End(folder);
    }
}
