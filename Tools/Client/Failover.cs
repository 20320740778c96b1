using DistDb.Data.Core;

namespace DistDb.Tools.Client;

/// <summary>
/// Sends an HTTP request to one node after another until one succeeds; the provider does that itself for statements. Use it only for
/// requests that are safe to repeat: reads, idempotent requests, and writes with an idempotency key.
/// </summary>
internal static class Failover
{
    /// <summary>Tries each node once without delay, then continues in rounds with pauses until the time is over.</summary>
    /// <param name="nodes">At least one node.</param>
    /// <param name="first">Index of the node to try first, modulo the number of nodes.</param>
    /// <param name="timeout">How long to retry after the first round; zero for no retries.</param>
    /// <returns>The node that responded, and its response.</returns>
    /// <exception cref="NodeException">The first permanent failure; otherwise the last node's error response, or the first node's
    /// connection error.</exception>
    public static async Task<(Uri Node, T Answer)> SendAsync<T>(
        IReadOnlyList<Uri> nodes,
        int first,
        TimeSpan timeout,
        Func<Uri, Task<T>> send,
        CancellationToken cancellation
    )
    {
        var start = TimeProvider.System.GetTimestamp();
        NodeException? reported = null;
        for (var attempt = 0; ; attempt++)
        {
            var node = nodes[(first + attempt) % nodes.Count];
            NodeException failure;
            try
            {
                return (node, await send(node));
            }
            catch (NodeException e) when (e.IsTransient)
            {
                failure = e;
                reported = reported is null || e is NodeProblemException ? e : reported;
            }

            if (attempt + 1 < nodes.Count)
            {
                continue;
            }

            var pause = Backoff.Delay(attempt / nodes.Count, (failure as NodeProblemException)?.RetryAfter ?? TimeSpan.Zero);
            if (TimeProvider.System.GetElapsedTime(start) + pause > timeout)
            {
                throw reported;
            }

            await Task.Delay(pause, cancellation);
        }
    }
}
