using System.Numerics;

namespace DistDb.Node.Machine.Telemetry;

/// <summary>
/// A latency histogram whose buckets are at most 1/64 of their value wide, so memory use does not grow with the run time. One task adds
/// values; other tasks may read concurrently and see an almost consistent state. HdrHistogram can throw in such reads.
/// </summary>
internal sealed class LatencyHistogram
{
    private const int BucketsOfPower = 64;

    /// <summary>Latencies are in ticks of 100 ns. The last bucket contains everything above about a day.</summary>
    private const int PowerMax = 40;

    private readonly long[] _counts = new long[BucketsOfPower * (PowerMax - 4)];

    public long Count { get; private set; }

    public TimeSpan Max { get; private set; }

    public void Add(TimeSpan latency)
    {
        _counts[BucketOf(latency.Ticks)]++;
        Count++;
        Max = latency > Max ? latency : Max;
    }

    public void Add(LatencyHistogram other)
    {
        for (var i = 0; i < _counts.Length; i++)
        {
            _counts[i] += other._counts[i];
        }

        Count += other.Count;
        Max = other.Max > Max ? other.Max : Max;
    }

    public void Clear()
    {
        Array.Clear(_counts);
        (Count, Max) = (0, TimeSpan.Zero);
    }

    /// <summary>The nearest-rank percentile, as the upper limit of its bucket; zero if the histogram is empty.</summary>
    public TimeSpan Percentile(double fraction)
    {
        var rank = Math.Max(1, (long)Math.Ceiling(_counts.Sum() * fraction));
        long seen = 0;
        for (var i = 0; i < _counts.Length; i++)
        {
            seen += _counts[i];
            if (seen >= rank)
            {
                return TimeSpan.FromTicks(Math.Min(UpperEnd(i), Max.Ticks));
            }
        }

        return TimeSpan.Zero;
    }

    /// <summary>Number of latencies greater than <paramref name="above"/> and at most <paramref name="upTo"/>.</summary>
    public long CountBetween(TimeSpan above, TimeSpan upTo)
    {
        long count = 0;
        for (var i = 0; i < _counts.Length; i++)
        {
            count += UpperEnd(i) > above.Ticks && UpperEnd(i) <= upTo.Ticks ? _counts[i] : 0;
        }

        return count;
    }

    private static int BucketOf(long ticks)
    {
        ticks = Math.Clamp(ticks, 0, (1L << PowerMax) - 1);
        var shift = Math.Max(0, BitOperations.Log2((ulong)ticks | 1) - 6);
        return (BucketsOfPower * shift) + (int)(ticks >> shift);
    }

    private static long UpperEnd(int bucket)
    {
        var shift = Math.Max(0, (bucket / BucketsOfPower) - 1);
        return ((bucket - ((long)BucketsOfPower * shift) + 1) << shift) - 1;
    }
}
