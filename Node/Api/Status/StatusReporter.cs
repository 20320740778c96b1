using DistDb.Node.Replication;

namespace DistDb.Node.Api.Status;

/// <summary>
/// Sends this node's status to all peers every 250 ms, so that any node can show the whole cluster and detect unreachable nodes.
/// </summary>
internal sealed class StatusReporter(ClusterNode node, StatusBuilder status) : BackgroundService
{
    private static readonly TimeSpan _interval = TimeSpan.FromMilliseconds(250);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var timer = new PeriodicTimer(_interval);
        try
        {
            while (await timer.WaitForNextTickAsync(stoppingToken).ConfigureAwait(false))
            {
                node.Report(status.WriteReport());
            }
        }
        catch (OperationCanceledException)
        {
            // The node stops.
        }
    }
}
