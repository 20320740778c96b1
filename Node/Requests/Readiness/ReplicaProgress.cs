using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Database;
using DistDb.Node.Lanes;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Repair.Snapshots;

namespace DistDb.Node.Requests.Readiness;

/// <summary>Whether this node keeps up with the log. Thread safe.</summary>
internal sealed class ReplicaProgress(
    DatabaseSet databases,
    RaftLoop raft,
    WriteScheduler scheduler,
    ReplicaPosition position,
    SnapshotReceiver receiver,
    CopyRequests requests,
    StartupCatchUp catchUp,
    DiskMonitor disks,
    HealthMonitor health
)
{
    /// <summary>A node that is more entries behind than this is not ready.</summary>
    public const long LagMax = 1000;

    /// <summary>Whether this node has caught up since its start, and is not far behind now.</summary>
    public bool IsCaughtUp => scheduler.Lag < LagMax && !requests.LacksEntries && catchUp.HasCaughtUp;

    /// <summary>Whether committed entries wait for this node's disk, which is full or hangs.</summary>
    public bool IsStalled => disks.Room.IsStalled || disks.IsHanging;

    /// <summary>Whether a snapshot is arriving.</summary>
    public bool IsReceiving => receiver.Progress is not null;

    /// <summary>Why this node does not keep up, as a sentence; null if it does.</summary>
    public string? FindProblem()
    {
        if (disks.IsHanging)
        {
            return "This node's disk hangs.";
        }

        if (disks.Room is { IsStalled: true } room)
        {
            return $"This node is waiting for space on its disk, which has {DiskRoom.Format(room.FreeBytes)} free.";
        }

        if (receiver.Progress is { } s && !databases.Missing.Contains(s.Database) && !health.Of(s.Database).AwaitsReplacement)
        {
            return $"This node is receiving a snapshot of \"{s.Database}\": {s.Arrived >> 20} of {s.Total >> 20} MiB.";
        }

        return requests.LacksEntries ? "This node has missed entries, and needs a snapshot to catch up."
            : scheduler.Lag >= LagMax ? $"This node has applied entry {position.Applied} of {raft.CommitIndex}."
            : !catchUp.HasCaughtUp ? "This node has not caught up with the cluster since it started."
            : null;
    }
}
