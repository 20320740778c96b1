using DistDb.Node.Cluster;

namespace DistDb.Node.Api.Status;

/// <summary>
/// Sends this node's status to all peers every 250 ms, so that any node can show the whole cluster and detect unreachable nodes. Also
/// takes a sample of the cluster every second.
/// </summary>
internal sealed class StatusReporter(RequestTimeouts timeouts, INodeMonitor monitor, StatusBuilder status, ClusterSamples samples)
    : BackgroundService
{
    private const int ReportsPerSample = 4;

    private static readonly TimeSpan _interval = TimeSpan.FromMilliseconds(250);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var timer = new PeriodicTimer(_interval);
        try
        {
            for (var count = 1L; await timer.WaitForNextTickAsync(stoppingToken); count++)
            {
                monitor.Report(status.WriteReport());
                if (count % ReportsPerSample == 0)
                {
                    samples.Add(status.Cluster(listsDatabases: false), timeouts.Time.GetUtcNow());
                }
            }
        }
        catch (OperationCanceledException)
        {
            // The node stops.
        }
    }
}
