using DistDb.Node.Cluster;
using DistDb.Node.Database;
using DistDb.Node.Raft;
using DistDb.Node.Storage;

namespace DistDb.Node.Lanes;

/// <summary>Restarts the lanes on newly opened files, at startup and after a snapshot. The caller must hold all lanes.</summary>
internal sealed class LaneRestart(
    DatabaseSet databases,
    RaftStorage log,
    WriteScheduler scheduler,
    PendingWrites pending,
    ReplicaPosition position,
    AppliedState applied
)
{
    /// <summary>Whether continuing with files at this index would skip entries that the lanes have not applied.</summary>
    public bool WouldSkip(LogIndex index) => index > position.Applied;

    /// <summary>Reloads the state from the files, and restarts the lanes at the first entry that the files may lack.</summary>
    /// <param name="known">The last entry that clients may have seen. Reads wait for it.</param>
    /// <param name="hasSkipped">What <see cref="WouldSkip"/> returned before the files were replaced.</param>
    public void Resume(LogIndex known, bool hasSkipped)
    {
        if (hasSkipped)
        {
            // The skipped entries may contain writes of this node's clients.
            pending.Skipped();
        }

        // The log takes precedence: after a recovery, the file gets its new cluster id from it.
        applied.Refresh(log.ClusterId ?? databases.Cluster.Id);
        scheduler.Restart(new(databases.OpenedIndex), known);
    }
}
