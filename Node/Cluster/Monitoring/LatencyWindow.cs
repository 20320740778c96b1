using DistDb.Node.Machine.Telemetry;

namespace DistDb.Node.Cluster.Monitoring;

/// <summary>The latencies of the last full second. Thread safe.</summary>
internal sealed class LatencyWindow(TimeProvider time)
{
    private readonly Lock _lock = new();
    private LatencyHistogram _current = new();
    private LatencyHistogram _last = new();
    private long _second;

    public void Add(TimeSpan latency)
    {
        lock (_lock)
        {
            Turn();
            _current.Add(latency);
        }
    }

    /// <summary>A quantile of the last full second in milliseconds; null if there were no requests.</summary>
    /// <param name="share">From 0 (exclusive) to 1, such as 0.99.</param>
    public double? QuantileMs(double share)
    {
        lock (_lock)
        {
            Turn();
            return _last.Count == 0 ? null : Math.Round(_last.Percentile(share).TotalMilliseconds, 3);
        }
    }

    private void Turn()
    {
        var second = time.GetTimestamp() / time.TimestampFrequency;
        if (second == _second)
        {
            return;
        }

        (_last, _current) = (_current, _last);
        _current.Clear();
        if (second != _second + 1)
        {
            _last.Clear();
        }

        _second = second;
    }
}
