using System.Text.Json.Serialization;
using DistDb.Node.Commands;

namespace DistDb.Node.Cluster.Monitoring;

/// <summary>The totals of a normalized statement, as an element of <c>GET /statements</c>.</summary>
/// <param name="Sql">See <see cref="SqlNormalizer"/>.</param>
/// <param name="TotalMs">The time of all calls, including their waiting.</param>
/// <param name="Rows">The rows that they have returned or changed.</param>
/// <param name="ScannedRows">The rows that they have scanned without an index.</param>
/// <param name="Conflicts">The failed calls whose error was <c>busy</c>.</param>
internal sealed record StatementTotals(
    string Database,
    string Sql,
    long Calls,
    double TotalMs,
    long Rows,
    long ScannedRows,
    long Errors,
    long Conflicts
)
{
    /// <summary>The last bucket has everything above an hour.</summary>
    public const int BucketCount = 128;

    /// <summary>Bucket n has the times up to 2^(n/4) microseconds, so a percentile is at most 19 % too high.</summary>
    private const double BucketsPerDoubling = 4;

    /// <summary>The 99th percentile of a call's time.</summary>
    public double P99Ms { get; init; }

    /// <summary>The time of the slowest call.</summary>
    public double MaxMs { get; init; }

    /// <summary>The number of calls in each bucket, used to merge the percentiles of several nodes; null after merging.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyList<long>? Histogram { get; init; }

    public static int BucketOf(TimeSpan time) =>
        Math.Min((int)Math.Ceiling(BucketsPerDoubling * Math.Log2(Math.Max(1, time.TotalMicroseconds))), BucketCount - 1);

    /// <summary>The upper end of the bucket that has the 99th percentile, in milliseconds.</summary>
    /// <param name="maxMs">The time of the slowest call, which the result never exceeds.</param>
    public static double P99MsOf(IReadOnlyList<long> histogram, double maxMs)
    {
        var (bucket, above) = (histogram.Count - 1, histogram.Sum() / 100);
        while (bucket > 0 && (above -= histogram[bucket]) >= 0)
        {
            bucket--;
        }

        return Math.Round(Math.Min(Math.Pow(2, bucket / BucketsPerDoubling) / 1000, maxMs), 3);
    }

    /// <summary>Adds up the totals of several nodes, and sorts them by their time, the highest first.</summary>
    public static IEnumerable<StatementTotals> Merge(IEnumerable<StatementTotals> totals) =>
        totals
            .GroupBy(one => (one.Database, one.Sql))
            .Select(same => new StatementTotals(
                same.Key.Database,
                same.Key.Sql,
                same.Sum(one => one.Calls),
                Math.Round(same.Sum(one => one.TotalMs), 3),
                same.Sum(one => one.Rows),
                same.Sum(one => one.ScannedRows),
                same.Sum(one => one.Errors),
                same.Sum(one => one.Conflicts)
            )
            {
                P99Ms = P99MsOf(
                    [.. Enumerable.Range(0, BucketCount).Select(i => same.Sum(one => one.Histogram?.ElementAtOrDefault(i) ?? 0))],
                    same.Max(one => one.MaxMs)
                ),
                MaxMs = same.Max(one => one.MaxMs),
            })
            .OrderByDescending(one => one.TotalMs);
}
