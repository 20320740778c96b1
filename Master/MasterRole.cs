using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Commands;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Writes;

namespace DistDb.Master;

/// <summary>
/// Reports changes of the master. If all nodes accept schema changes (<see cref="SchemaPolicy.Forward"/>), the leader also takes the role
/// over from a master that does not respond. Otherwise an administrator decides about that.
/// </summary>
internal sealed partial class MasterRole(
    NodeId self,
    MaintenanceOptions options,
    RaftLoop raft,
    AppliedState applied,
    WriteService writer,
    ILogger logger
)
{
    private NodeId _master = applied.Rules.Master;
    private Task _takeover = Task.CompletedTask;

    /// <summary>Called every few dozen milliseconds.</summary>
    /// <param name="isReady">Whether this node serves clients.</param>
    public void Sweep(bool isReady)
    {
        var master = applied.Rules.Master;
        if (master != _master)
        {
            LogMasterChanged(master, _master);
            _master = master;
        }

        if (
            applied.Rules.SchemaPolicy == SchemaPolicy.Forward
            && master != self
            && isReady
            && raft.Leadership.IsLeader
            && _takeover.IsCompleted
            && raft.SilenceOf(master) >= options.MasterSilenceMax
        )
        {
            // If it fails, it is tried again.
            _takeover = writer
                .SubmitAsync(new PromoteOperation(self.Value), Caller.Node, CancellationToken.None)
                .LogFailureAsync(logger, "Taking over the master role");
        }
    }

    [LoggerMessage(
        EventId = 470,
        Level = LogLevel.Information,
        Message = "Node {Master} is now the master. It was node {Previous} before."
    )]
    private partial void LogMasterChanged(NodeId master, NodeId previous);
}
