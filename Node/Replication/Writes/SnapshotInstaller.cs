using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Snapshots;
using DistDb.Node.Storage;

namespace DistDb.Node.Replication.Writes;

/// <summary>Installs a snapshot of the cluster's file, which replaces the log up to its entry. Needs all lanes.</summary>
internal sealed class SnapshotInstaller(
    NodeFolder folder,
    DatabaseSet databases,
    RaftLoop raft,
    AppliedState applied,
    LaneRestart lanes,
    BadFileRemover remover,
    CopyInstaller copies,
    NodeRuntime runtime,
    CancellationToken stopped
)
{
    /// <summary>Replaces the cluster's file, and starts the log after it. The databases that have changed become missing.</summary>
    public void Install(ReceivedSnapshot snapshot)
    {
        var repair = remover.Repair;
        var isAhead = lanes.WouldSkip(snapshot.Index);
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
            copies.Record(snapshot, isComplete: true);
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
                remover.OnDamagedSnapshot($"The snapshot at entry {snapshot.Index} is damaged: {e.Reason}.");
                copies.Finish(snapshot, isInstalled: false);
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
            lanes.Resume(known: snapshot.Index, hasSkipped: isAhead);
            remover.EndRepair();
            copies.Finish(snapshot, isInstalled: true);
        }
        else
        {
            // The snapshot is too old or damaged, or it conflicts with this node's log.
            copies.Reject(snapshot);
        }
    }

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
}
