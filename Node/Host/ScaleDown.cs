using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Raft;

namespace DistDb.Node.Host;

/// <summary>
/// Removes a stopping node from its cluster if its StatefulSet no longer has its pod (docs/design/membership.md). Kubernetes sends the same
/// signal for a restart, so only the desired number of pods shows the difference. If that is unknown, the node stays a member.
/// </summary>
internal sealed partial class ScaleDown(NodeSettings settings, ClusterNode node, ILogger<ScaleDown> logger)
{
    private static readonly TimeSpan _stepTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The most time that this adds to a stop: for the request to Kubernetes, the master role, and the removal.</summary>
    public static TimeSpan DurationMax => 3 * _stepTimeout;

    /// <summary>Whether the node must leave. If so, transfers its master role. Call it while the node still accepts writes.</summary>
    public async Task<bool> PrepareAsync()
    {
        // The initial nodes always stay: with empty directories, a majority of them could form another cluster.
        if (settings.StatefulSet is not { } set || settings.Location.IsInitial || node.HasFailed)
        {
            return false;
        }

        try
        {
            // Zero pods only stop the cluster.
            var replicas = await set.GetReplicasAsync(_stepTimeout);
            if (replicas == 0 || replicas > node.Id.Value)
            {
                return false;
            }

            LogLeaving(set.Name, replicas);
        }
        catch (IOException e)
        {
            LogStaying($"the size of the StatefulSet \"{set.Name}\" cannot be read: {e.Message.TrimEnd('.')}.", node.Id);
            return false;
        }

        return node.Topology.Master != node.Id || await RunStepAsync(TransferMasterRoleAsync);
    }

    /// <summary>Removes the node, unless that would strand its offline writes. Call it after the last request of a client.</summary>
    public async Task LeaveAsync()
    {
        if (node.Monitor.View.Outbox.Bytes > 0)
        {
            LogStaying("its outbox has offline writes that are not committed. Add its pod again, so that it can submit them.", node.Id);
            return;
        }

        await RunStepAsync(node.Members.LeaveAsync);
    }

    private async Task<Failure?> TransferMasterRoleAsync(CancellationToken cancellationToken)
    {
        // The lowest id is the last one to leave.
        var successor = node
            .Topology.Membership.Voters.Where(id => id != node.Id && node.Topology.ViewOf(id).Link.IsReachable)
            .DefaultIfEmpty()
            .Min();
        var result = await node.Writes.SubmitAsync(new PromoteOperation(successor.Value), Caller.Node, cancellationToken);
        return (result as WriteResult.NotDone)?.Failure;
    }

    /// <summary>Repeats a step until it succeeds, because a new leader rejects it until it has heard from the other nodes.</summary>
    private async Task<bool> RunStepAsync(Func<CancellationToken, Task<Failure?>> step)
    {
        using var timeout = new CancellationTokenSource(_stepTimeout);
        var reason = "the cluster did not respond in time.";
        try
        {
            while (await step(timeout.Token) is { } failure)
            {
                reason = $"the cluster responded: {failure.Detail}";
                await Task.Delay(TimeSpan.FromMilliseconds(250), timeout.Token);
            }

            return true;
        }
        catch (OperationCanceledException)
        {
            LogStaying(reason, node.Id);
            return false;
        }
    }

    [LoggerMessage(
        EventId = 473,
        Level = LogLevel.Information,
        Message = "The StatefulSet \"{Name}\" was scaled down to {Replicas} pods, so this node leaves the cluster."
    )]
    private partial void LogLeaving(string name, int replicas);

    [LoggerMessage(
        EventId = 474,
        Level = LogLevel.Warning,
        Message = "This node may still be a member, because {Reason} If it does not return, run: distdb members remove {Node}"
    )]
    private partial void LogStaying(string reason, NodeId node);
}
