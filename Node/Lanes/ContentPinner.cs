using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;

namespace DistDb.Node.Lanes;

/// <summary>
/// Takes read snapshots of this node's database files that are all as of the same log entry. It waits for slow lanes to reach that entry,
/// but it never stops a lane, so writes continue. Thread safe.
/// </summary>
internal sealed class ContentPinner(
    DatabaseSet databases,
    WriteScheduler scheduler,
    ReplicaPosition position,
    TimeSpan waitMax,
    TimeProvider time
)
{
    private static readonly TimeSpan _pinnedWaitMin = TimeSpan.FromSeconds(1);

    /// <summary>Takes a snapshot that includes all committed entries that this node knows of.</summary>
    /// <param name="name">A database, which need not exist; null for all that clients write. With <see cref="DatabaseName.Cluster"/>, the
    /// snapshot also has the <see cref="PinnedDatabases.Positions"/> of all other files, but does not wait for their lanes.</param>
    /// <param name="minIndex">An entry that the snapshot must include, even if this node does not know it yet.</param>
    /// <param name="atEntry">Called once or more while no lane can pass the snapshot's entry. It must be quick.</param>
    /// <returns>Null if this node is too far behind, or its files are being replaced.</returns>
    public async Task<PinnedDatabases?> PinAsync(
        string? name,
        LogIndex minIndex,
        CancellationToken cancellationToken,
        Action? atEntry = null
    )
    {
        var (history, isOfCluster) = (DatabaseName.HistoryQuery.Value, name == DatabaseName.Cluster);
        string?[] lanes = isOfCluster ? [name, history] : [name];
        bool Includes(string file) =>
            name is null ? file != history && file != DatabaseName.Cluster && !DatabaseName.IsStaging(file) : isOfCluster || file == name;

        Dictionary<string, long> unapplied = [];
        PinnedDatabases? Pin(LogIndex index)
        {
            unapplied = isOfCluster ? scheduler.ListUnapplied() : unapplied;
            atEntry?.Invoke();
            return databases.Pin(index.Value, Includes);
        }

        // While a snapshot waits for a slow lane, it keeps all files open that the other lanes change. The first wait therefore happens
        // without a snapshot.
        var (started, deadline) = (time.GetTimestamp(), time.DeadlineAfter(waitMax));
        while (await ReachAsync(lanes, LogIndex.Max(minIndex, position.Dispatched), deadline, cancellationToken))
        {
            if (scheduler.AtDispatched(Pin) is not { } content)
            {
                return null;
            }

            var isReached = false;
            try
            {
                var limit = time.DeadlineAfter(_pinnedWaitMin + time.GetElapsedTime(started));
                isReached = await ReachAsync(lanes, new(content.Index), limit, cancellationToken);
            }
            finally
            {
                if (isReached)
                {
                    // This comes first, because a stopped lane may continue at any moment.
                    content.Unreached = name is null ? position.FindBehind(new(content.Index)) : [];
                    content.Complete(name is null || isOfCluster ? null : [name]);
                }
                else
                {
                    content.Dispose();
                }
            }

            if (isReached && isOfCluster)
            {
                content.KeepOnly(DatabaseName.Cluster, unapplied);
            }

            if (isReached || deadline.HasPassed)
            {
                return isReached ? content : null;
            }
        }

        return null;
    }

    private async Task<bool> ReachAsync(string?[] lanes, LogIndex index, Deadline deadline, CancellationToken cancellationToken)
    {
        using var timeout = deadline.CancelAfter(cancellationToken);
        var reached = Task.WhenAll(lanes.Select(lane => position.WaitForAsync(lane, index, timeout.Token)));
        await reached.SuppressThrowing();
        cancellationToken.ThrowIfCancellationRequested();
        return reached.IsCompletedSuccessfully;
    }
}
