using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Commands;
using DistDb.Node.Lanes;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;

namespace DistDb.Node.Requests;

/// <summary>Finds out when this node has applied everything that was acknowledged before its start. Thread safe.</summary>
internal sealed class StartupCatchUp(
    RequestTimeouts timeouts,
    ReadBarrier barrier,
    RaftLoop raft,
    WriteScheduler scheduler,
    MemberDirectory directory,
    HealthMonitor health,
    NodeAvailability availability,
    ILogger logger
)
{
    /// <summary>After this time, a node no longer waits for a database with slow writes, which it might never catch up with.</summary>
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(5);

    private Task? _catchUp;
    private volatile Target? _target;
    private volatile bool _hasTokens;
    private volatile bool _hasCaughtUp;

    /// <summary>Whether this node knows all tokens that were created before its start.</summary>
    public bool HasTokens => _hasTokens;

    /// <summary>Whether this node has applied everything that was acknowledged when it started. Databases with slow writes are the
    /// exception, and their reads wait instead.</summary>
    public bool HasCaughtUp => _hasCaughtUp;

    /// <summary>Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        // A single node keeps waiting for all databases, because its clients have no other node to use in the meantime.
        if (
            !_hasCaughtUp
            && _target is { Patience.HasPassed: true } target
            && directory.Peers.Count > 0
            && scheduler.TryRequire(target.Index)
        )
        {
            _hasCaughtUp = true;
        }

        if (
            !_hasCaughtUp
            && availability.IsMember
            && raft.Leadership.Leader is not null
            && health.CanServe(DatabaseName.Cluster)
            && _catchUp is null or { IsCompleted: true }
        )
        {
            _catchUp = CatchUpAsync().LogFailureAsync(logger, "Catching up after the start");
        }
    }

    private async Task CatchUpAsync()
    {
        // The tokens must not wait for a long write.
        _hasTokens = _hasTokens || await ReachAsync(DatabaseName.Cluster);
        if (_hasTokens)
        {
            // The cluster's lane has reached an index that a majority has confirmed, so the commit index is at least that.
            _target ??= new(raft.CommitIndex, timeouts.Time.DeadlineAfter(_patience));
            if (await ReachAsync(lane: null))
            {
                _hasCaughtUp = true;
            }
        }

        async Task<bool> ReachAsync(string? lane) =>
            await barrier.CatchUpAsync(lane, timeouts.NewDeadline(), CancellationToken.None) is null;
    }

    /// <param name="Index">An entry that covers all writes from before the start.</param>
    /// <param name="Patience">Until when the node waits for all databases.</param>
    private sealed record Target(LogIndex Index, Deadline Patience);
}
