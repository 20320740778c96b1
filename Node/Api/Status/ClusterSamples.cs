namespace DistDb.Node.Api.Status;

/// <summary>The cluster's load and lag in the last hour, for the console's charts. Kept only in memory. Thread safe.</summary>
internal sealed class ClusterSamples
{
    /// <summary>An hour with one sample per second.</summary>
    public const int CountMax = 3600;

    /// <summary>Rates are averages over this many samples, because the peers' reports arrive at other moments.</summary>
    private const int RateSamples = 2;

    private readonly Lock _lock = new();
    private readonly List<ClusterSample> _samples = [];
    private readonly Queue<Dictionary<int, NodeStatus>> _recent = new();

    public void Add(ClusterStatus cluster, DateTimeOffset now)
    {
        var nodes = cluster.Nodes.Where(n => n is { Reachable: true, Status: not null }).ToDictionary(n => n.Id, n => n.Status!);
        var timeMs = now.ToUnixTimeMilliseconds();
        lock (_lock)
        {
            var before = (_recent.Count == RateSamples ? _recent.Dequeue() : _recent.FirstOrDefault()) ?? [];
            _recent.Enqueue(nodes);
            var (writes, reads) = (Rates(before, nodes, c => c.Writes), Rates(before, nodes, c => c.Reads));

            // Times must ascend, even if the clock was set back.
            _samples.RemoveAll(s => s.TimeMs >= timeMs);
            _samples.RemoveRange(0, Math.Max(0, _samples.Count + 1 - CountMax));
            _samples.Add(
                new(
                    timeMs,
                    // Every node applies every write, and one that catches up applies more, so this is the median.
                    writes.Length == 0
                        ? null
                        : Math.Round(writes[(writes.Length - 1) / 2], 1),
                    reads.Length == 0 ? null : Math.Round(reads.Sum(), 1),
                    nodes.Values.Max(n => n.Counters.WriteP99Ms),
                    nodes.Values.Max(n => n.Counters.ReadP99Ms),
                    nodes.Select(n => new NodeLag(n.Key, cluster.LagOf(n.Value))).ToArray()
                )
            );
        }
    }

    /// <summary>The samples after a time in milliseconds since 1970, oldest first.</summary>
    public IReadOnlyList<ClusterSample> After(long timeMs)
    {
        lock (_lock)
        {
            return _samples.FindAll(s => s.TimeMs > timeMs);
        }
    }

    /// <summary>The increase of a counter per second, in ascending order, on each node that has not restarted in between.</summary>
    private static double[] Rates(Dictionary<int, NodeStatus> before, Dictionary<int, NodeStatus> now, Func<CounterStatus, long> counter) =>
        [
            .. now
                .Values.Where(n => n.UptimeS > before.GetValueOrDefault(n.Id)?.UptimeS)
                .Select(n => Math.Max(0, counter(n.Counters) - counter(before[n.Id].Counters)) / (n.UptimeS - before[n.Id].UptimeS))
                .Order(),
        ];
}

/// <summary>The response of <c>GET /cluster/samples</c>.</summary>
/// <param name="Node">The node that responds.</param>
/// <param name="Samples">Oldest first.</param>
internal sealed record SamplesAnswer(int Node, IReadOnlyList<ClusterSample> Samples);

/// <summary>The cluster's load at one time. Unknown values are null.</summary>
/// <param name="TimeMs">Milliseconds since 1970 UTC.</param>
/// <param name="ReadsPerS">The sum of all nodes.</param>
/// <param name="WriteP99Ms">The highest value of all nodes.</param>
/// <param name="ReadP99Ms">The highest value of all nodes.</param>
/// <param name="Lags">The lag of each reachable node.</param>
internal sealed record ClusterSample(
    long TimeMs,
    double? WritesPerS,
    double? ReadsPerS,
    double? WriteP99Ms,
    double? ReadP99Ms,
    IReadOnlyList<NodeLag> Lags
);

/// <summary>The number of committed entries that a node has yet to apply.</summary>
internal readonly record struct NodeLag(int Node, long Entries);
