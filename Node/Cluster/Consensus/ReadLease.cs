using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;

namespace DistDb.Node.Cluster.Consensus;

/// <summary>
/// This node's read lease (docs/design/transactions.md). While the lease is valid, the leader commits no entry that this node has not
/// confirmed, so the node can serve up-to-date reads by itself. The Raft loop renews the lease, and reads may use it on any thread.
/// </summary>
internal sealed class ReadLease(NodeRuntime runtime)
{
    /// <summary>Bridges the pauses between the requests of a busy application. An idle node has no lease, and delays no write.</summary>
    private static readonly TimeSpan _keptAfterRead = TimeSpan.FromSeconds(1);

    private volatile Grant? _grant;
    private long _wantedUntilTicks;
    private long _confirmed;

    /// <summary>Whether the node should ask for a lease, and renew it.</summary>
    public bool IsWanted(TimeSpan now) => now.Ticks < Interlocked.Read(ref _wantedUntilTicks);

    /// <summary>A read has asked for the lease.</summary>
    public void Want() => Interlocked.Exchange(ref _wantedUntilTicks, (runtime.Uptime + _keptAfterRead).Ticks);

    /// <summary>The leader has granted a lease.</summary>
    /// <param name="askedAt">
    /// When this node asked. The lease is timed from then, because the answer may have been in transit for longer than the leader waits.
    /// </param>
    /// <param name="index">The commit index when the lease was granted.</param>
    public void Granted(TimeSpan askedAt, LogIndex index) => _grant = new(askedAt + LeaseHolders.LeaseTime, index);

    /// <summary>
    /// Sets the last entry that a leader may commit without this node's knowledge. Call it before that entry is confirmed.
    /// </summary>
    public void Confirming(LogIndex index) => Interlocked.Exchange(ref _confirmed, index.Value);

    /// <summary>The last entry that another node may have committed by now; null without a lease.</summary>
    public LogIndex? FindIndex() =>
        _grant is { } grant && runtime.Uptime < grant.EndsAt ? LogIndex.Max(grant.Index, new(Interlocked.Read(ref _confirmed))) : null;

    private sealed record Grant(TimeSpan EndsAt, LogIndex Index);
}
