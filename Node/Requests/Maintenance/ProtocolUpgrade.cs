using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Commands;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Requests.Writes;

namespace DistDb.Node.Requests.Maintenance;

/// <summary>
/// Raises the cluster's <see cref="ProtocolVersion"/> once all members support this node's version, and none postpones the upgrade.
/// Afterwards it marks this node's log, so that the previous release refuses the directory (docs/design/upgrades.md).
/// </summary>
internal sealed partial class ProtocolUpgrade(
    RaftLoop raft,
    AppliedState applied,
    WriteService writer,
    MemberDirectory directory,
    TimeProvider time,
    ILogger logger
)
{
    /// <summary>A cause such as a full disk lasts for a while, and each failure is logged.</summary>
    private const long TriedAgainMs = 10_000;

    private Task _change = Task.CompletedTask;
    private long? _triedAtMs;
    private string? _loggedObstacle;
    private bool _hasSeenOlder;
    private bool _isComplete;

    /// <summary>Called every few dozen milliseconds.</summary>
    /// <param name="isReady">Whether this node serves clients.</param>
    public void Sweep(bool isReady)
    {
        var rules = applied.Rules;
        if (_isComplete || rules.Phase == ClusterPhase.Unformed)
        {
            return;
        }

        if (rules.Protocol == ProtocolVersion.Current)
        {
            _isComplete = true;
            raft.RaiseLogFormat();
            if (_hasSeenOlder)
            {
                LogChanged(rules.Protocol);
            }

            return;
        }

        _hasSeenOlder = true;
        if (!isReady || !raft.Leadership.IsLeader || !_change.IsCompleted || time.GetTickMs() - _triedAtMs < TriedAgainMs)
        {
            return;
        }

        if (directory.FindUpgradeObstacle(ProtocolVersion.Current) is not { } obstacle)
        {
            _triedAtMs = time.GetTickMs();
            _change = ChangeAsync().LogFailureAsync(logger, "Changing the protocol version");
        }
        else if (obstacle != _loggedObstacle)
        {
            _loggedObstacle = obstacle;
            LogWaiting(rules.Protocol, obstacle);
        }
    }

    private async Task ChangeAsync()
    {
        var result = await writer.SubmitAsync(new UseProtocolOperation(ProtocolVersion.Current), Caller.Node, CancellationToken.None);
        if (result is WriteResult.NotDone { Failure: var failure })
        {
            LogNotChanged(ProtocolVersion.Current, failure.Detail);
        }
    }

    [LoggerMessage(
        EventId = 465,
        Level = LogLevel.Information,
        Message = "The upgrade is complete: the cluster now uses protocol version {Version}. Its nodes can no longer be downgraded."
    )]
    private partial void LogChanged(int version);

    [LoggerMessage(
        EventId = 466,
        Level = LogLevel.Information,
        Message = "The cluster stays on protocol version {Version} of the previous release, because {Reason} to complete the upgrade."
    )]
    private partial void LogWaiting(int version, string reason);

    [LoggerMessage(
        EventId = 467,
        Level = LogLevel.Warning,
        Message = "The change to protocol version {Version} was not confirmed, and the leader will retry it if necessary: {Reason}"
    )]
    private partial void LogNotChanged(int version, string reason);
}
