using DistDb.Node.Machine.Telemetry;

namespace DistDb.Node.Cluster.Monitoring;

/// <summary>Counts client requests and measures their duration. Thread safe.</summary>
/// <param name="instruments">Metrics to update as well.</param>
internal sealed class RequestMeter(NodeInstruments instruments, TimeProvider time)
{
    private readonly LatencyWindow _readLatency = new(time);
    private readonly LatencyWindow _writeLatency = new(time);
    private long _reads;

    /// <summary>Queries answered since the start.</summary>
    public long Reads => Interlocked.Read(ref _reads);

    /// <summary>99th percentile of the time to the first rows in the last second, in milliseconds; null if there were no queries.</summary>
    public double? ReadP99Ms => _readLatency.QuantileMs(0.99);

    /// <summary>99th percentile of the duration of writes in the last second, in milliseconds; null if there were none.</summary>
    public double? WriteP99Ms => _writeLatency.QuantileMs(0.99);

    /// <summary>Counts a query when its first rows are available.</summary>
    /// <param name="started">When it arrived, as a timestamp.</param>
    public void CountRead(long started)
    {
        Interlocked.Increment(ref _reads);
        var latency = time.GetElapsedTime(started);
        _readLatency.Add(latency);
        instruments.ReadDone(latency);
    }

    /// <summary>Counts a completed write.</summary>
    /// <param name="started">When it arrived, as a timestamp.</param>
    public void CountWrite(long started)
    {
        var latency = time.GetElapsedTime(started);
        _writeLatency.Add(latency);
        instruments.WriteDone(latency);
    }
}
