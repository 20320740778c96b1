using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Writes;

namespace DistDb.Node.Replication;

/// <summary>Takes read snapshots of this node's files at one log entry. It waits for slow lanes, and stops none. Thread safe.</summary>
/// <param name="waitMax">How long it waits for lanes.</param>
internal sealed class ContentPinner(
    DatabaseSet databases,
    WriteScheduler scheduler,
    ReplicaPosition position,
    TimeSpan waitMax,
    TimeProvider time
)
{
    private static readonly TimeSpan _pinnedWaitMin = TimeSpan.FromSeconds(1);

    /// <summary>Takes a snapshot that has all committed entries which this node knows of.</summary>
    /// <param name="name">A database, which need not exist; null for all.</param>
    /// <param name="hasInternals">Whether all databases include the query history, staging databases and the cluster's file.</param>
    /// <returns>Null if this node is too far behind, or its files are being replaced.</returns>
    /// <exception cref="OperationCanceledException">Cancelled.</exception>
    public async Task<ContentSnapshot?> PinAsync(string? name, bool hasInternals, CancellationToken cancellationToken)
    {
        var history = DatabaseName.HistoryQuery.Value;
        string?[] lanes = name is null && hasInternals ? [null, history] : [name];
        bool Includes(string file) =>
            name is not null
                ? file == name
                : hasInternals || (file != history && file != DatabaseName.Cluster && !DatabaseName.IsStaging(file));

        // While a snapshot waits for a slow lane, it keeps all files open that the other lanes change. So the first wait is without one.
        var (started, deadline) = (time.GetTimestamp(), time.DeadlineAfter(waitMax));
        while (await ReachAsync(lanes, position.Dispatched, deadline, cancellationToken))
        {
            if (scheduler.AtDispatched(index => databases.Pin(index.Value, Includes)) is not { } content)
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
                (isReached ? (Action)content.Complete : content.Dispose)();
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
