using DistDb.Node.Commands;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Telemetry;

namespace DistDb.Node.Replication;

/// <summary>Finds out when this node has applied everything that was acknowledged before its start. Thread safe.</summary>
internal sealed class StartupCatchUp(
    RequestTimeouts timeouts,
    ReadBarrier barrier,
    RaftLoop raft,
    HealthMonitor health,
    NodeAvailability availability,
    ILogger logger
)
{
    private Task? _catchUp;
    private volatile bool _hasTokens;
    private volatile bool _hasCaughtUp;

    /// <summary>Whether this node knows all tokens that were created before its start.</summary>
    public bool HasTokens => _hasTokens;

    /// <summary>Whether this node has applied everything that was acknowledged when it started.</summary>
    public bool HasCaughtUp => _hasCaughtUp;

    /// <summary>Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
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

        _hasCaughtUp = _hasTokens && await ReachAsync(lane: null);

        async Task<bool> ReachAsync(string? lane) =>
            await barrier.CatchUpAsync(lane, timeouts.NewDeadline(), CancellationToken.None) is null;
    }
}
