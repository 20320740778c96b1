namespace DistDb.Data.Core;

/// <summary>Exponential backoff with jitter, so that clients do not all retry at the same time.</summary>
internal static class Backoff
{
    private static readonly TimeSpan _min = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan _max = TimeSpan.FromSeconds(1);

    /// <summary>The delay before the next attempt.</summary>
    /// <param name="round">The number of doublings, from 0.</param>
    /// <param name="retryAfter">The delay that the node requested; zero for none.</param>
    /// <param name="random">The source of the jitter; null for the shared one.</param>
    public static TimeSpan Delay(int round, TimeSpan retryAfter, Random? random = null)
    {
        var doubled = _min * Math.Pow(2, Math.Min(round, 10));
        var chosen = doubled < _max ? doubled : _max;
        return (retryAfter > chosen ? retryAfter : chosen) * (0.75 + ((random ?? Random.Shared).NextDouble() / 2));
    }
}
