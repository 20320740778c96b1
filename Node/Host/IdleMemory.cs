using DistDb.Node.Cluster;

namespace DistDb.Node.Host;

/// <summary>
/// Releases unused memory of an idle node. The garbage collector runs only when memory is allocated, so an idle node would permanently keep
/// the garbage of its last large requests, which is more than ten times their size.
/// </summary>
internal sealed class IdleMemory(ClusterTopology topology) : BackgroundService
{
    // A node counts as idle if it allocates less than this between two checks, in bytes. Without clients, it allocates a tenth of it.
    private const long QuietBytesMax = 16 << 20;

    // Minimum amount of possible garbage, in bytes. For less, the pause is not worth it.
    private const long WorthwhileBytes = 128 << 20;

    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(10);

    // The collection pauses the process for 0.1 to 0.3 seconds, which is long enough for followers to start an election.
    private bool MayPause => topology.Leader != topology.Self || topology.Peers.Count == 0;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var timer = new PeriodicTimer(_interval);
        var (seen, collected) = (0L, 0L);
        try
        {
            while (await timer.WaitForNextTickAsync(stoppingToken))
            {
                var allocated = GC.GetTotalAllocatedBytes();
                if (
                    MayPause
                    && allocated - seen < QuietBytesMax
                    && allocated - collected > WorthwhileBytes
                    && GC.GetGCMemoryInfo().TotalCommittedBytes > WorthwhileBytes
                )
                {
                    GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
                    collected = allocated;
                }

                seen = allocated;
            }
        }
        catch (OperationCanceledException)
        {
            // The node is stopping.
        }
    }
}
