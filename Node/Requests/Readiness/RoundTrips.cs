using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Machine;
using DistDb.Node.Raft;

namespace DistDb.Node.Requests.Readiness;

/// <summary>
/// Twice a second, performs the round trip that a strong read needs: it asks the leader for its commit index, and waits until this node's
/// log has that entry. Heartbeats cannot show that this works. They arrive even if this node's messages do not, and on a slow link, they
/// are as old as the entries before them. Thread safe, except for <see cref="Sweep"/>.
/// </summary>
/// <param name="readIndex">Returns an index that a majority has confirmed, and renews this node's staleness with it.</param>
internal sealed class RoundTrips(RaftLoop raft, Func<CancellationToken, Task<LogIndex>> readIndex, TimeProvider time)
{
    /// <summary>Long enough for several elections, and shorter than the time limit of a request.</summary>
    public const long DurationMaxMs = 3000;

    private const long IntervalMs = 500;

    private volatile Trip? _trip;

    /// <summary>Whether a round trip has succeeded in time since this node has had a leader, and the current one is not late.</summary>
    public bool AreInTime => _trip is { } trip && (trip.FollowsSuccess || HasEnded(trip)) && AgeMs(trip) < DurationMaxMs;

    /// <summary>Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        if (raft.Leadership.Leader is null)
        {
            // This node may be cut off, and miss any number of entries.
            _trip?.Cancellation.Cancel();
            _trip = null;
        }
        else if (_trip is not { } last || (HasEnded(last) && AgeMs(last) >= IntervalMs))
        {
            var cancellation = new CancellationTokenSource();
            _trip = new(readIndex(cancellation.Token), cancellation, time.GetTickMs(), FollowsSuccess: AreInTime);
        }
    }

    private long AgeMs(Trip trip) => time.GetTickMs() - trip.BegunAtMs;

    private bool HasEnded(Trip trip) => trip.Index is { IsCompletedSuccessfully: true, Result: var index } && index <= raft.CommitIndex;

    private sealed record Trip(Task<LogIndex> Index, CancellationTokenSource Cancellation, long BegunAtMs, bool FollowsSuccess);
}
