using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Lanes;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Storage;

namespace DistDb.Node.Repair.Snapshots;

/// <summary>Installs a snapshot of the cluster's file, which replaces the log up to its index. The caller holds all lanes.</summary>
internal sealed class SnapshotInstaller(
    NodeFolder folder,
    DatabaseSet databases,
    RaftLoop raft,
    AppliedState applied,
    LaneRestart lanes,
    HealthMonitor health,
    CopyRecords copies,
    RepairCoordinator repair,
    NodeRuntime runtime,
    CancellationToken stopped
)
{
    /// <summary>Replaces the cluster's file, and continues the log after the snapshot. Changed databases are marked as missing.</summary>
    public void Install(ReceivedSnapshot snapshot)
    {
        var hasFiles = !health.IsReplacingAll;
        var isAhead = lanes.WouldSkip(snapshot.Index);
        var isNeeded = hasFiles ? isAhead : snapshot.Index >= health.Of(DatabaseName.Cluster).MinIndex;
        if (isNeeded && !TryReadMembership(ref snapshot))
        {
            isNeeded = false;
        }

        try
        {
            // If this node has the entry at which the new log would begin, the other nodes may rely on its files to hold that entry. In
            // that case it does not need a snapshot either, because no node's log begins later.
            (LogIndex, Term)? lacking = hasFiles ? SnapshotEntries.ReadBase(snapshot.EntriesPath, snapshot) : null;
            isNeeded = isNeeded && runtime.Wait(raft.MayInstallAsync(snapshot, lacking), stopped);
        }
        catch (OperationCanceledException)
        {
            return;
        }

        if (isNeeded)
        {
            databases.Missing.KeepCurrent(snapshot.Positions);
            copies.Add(snapshot.Database, snapshot.Index, isComplete: true);
            SnapshotInstallation.Begin(folder, snapshot);
            if (!hasFiles)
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
                repair.OnClusterDamaged(snapshot, $"The snapshot at entry {snapshot.Index} is damaged: {e.Reason}.");
                return;
            }

            try
            {
                runtime.Wait(
                    raft.InstallSnapshotAsync(snapshot.Index, log => SnapshotInstallation.ReplaceLog(folder, log, snapshot)),
                    stopped
                );
            }
            catch (OperationCanceledException)
            {
                // The node stops during the installation; the next start completes it.
                return;
            }

            SnapshotInstallation.End(folder);
            lanes.Resume(known: snapshot.Index, hasSkipped: isAhead);
            repair.OnClusterInstalled(snapshot);
        }
        else
        {
            // The snapshot is too old or damaged, or it conflicts with this node's log.
            repair.Reject(snapshot);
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
