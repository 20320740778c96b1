using System.Net.Sockets;
using DistDb.Tools;
using DistDb.Tools.Bench;

namespace DistDb.Bench.Compare;

/// <summary>The HTTP load generator for all systems with an HTTP interface.</summary>
internal static class HttpLoad
{
    private static readonly TimeSpan _attemptTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(5);

    /// <summary>Runs a load on one node.</summary>
    /// <param name="node">The node.</param>
    /// <param name="clients">Number of concurrent clients.</param>
    /// <param name="load">The duration.</param>
    /// <param name="requestsOf">Returns a client's requests, which it repeats in turn.</param>
    /// <param name="cancellation">Cancels the load.</param>
    public static async Task<Sample> RunAsync(
        Uri node,
        int clients,
        LoadTime load,
        Func<int, byte[][]> requestsOf,
        CancellationToken cancellation
    )
    {
        var result = await new LoadGenerator([node], [], clients, 1, SourceOf)
            .RunAsync(load.WarmUp, load.Measured, cancellation)
            .ConfigureAwait(false);
        return new(
            result.PerSecond,
            result.All.Percentile(0.50).TotalMilliseconds,
            result.All.Percentile(0.99).TotalMilliseconds,
            result.Failed
        );

        Func<LoadRequest> SourceOf(int client)
        {
            var requests = requestsOf(client);
            var next = -1;
            return () => new(0, requests[next = (next + 1) % requests.Length]);
        }
    }

    /// <summary>Sends a request to all given nodes until one of them accepts it.</summary>
    /// <exception cref="ToolException">No node accepted it within a minute.</exception>
    public static async Task UntilTakenAsync(IEnumerable<Uri> nodes, byte[] request, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(TimeSpan.FromMinutes(1));
        var attempts = nodes.Select(node => TryAgainAsync(node, request, limit.Token)).ToList();
        var first = await Task.WhenAny(attempts).ConfigureAwait(false);
        await limit.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(attempts).ConfigureAwait(false);
        cancellation.ThrowIfCancellationRequested();
        if (!await first.ConfigureAwait(false))
        {
            throw new ToolException("No node accepted the request within a minute.", ExitCode.Failure);
        }
    }

    /// <returns>False if cancelled before the request succeeded.</returns>
    private static async Task<bool> TryAgainAsync(Uri node, byte[] request, CancellationToken cancellation)
    {
        while (!cancellation.IsCancellationRequested)
        {
            using var attempt = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
            attempt.CancelAfter(_attemptTimeout);
            try
            {
                using var connection = new LoadConnection(node);
                await connection.ConnectAsync(attempt.Token).ConfigureAwait(false);
                if (await connection.SendAsync(request, attempt.Token).ConfigureAwait(false) == 200)
                {
                    return true;
                }
            }
            catch (Exception e) when (e is SocketException or IOException or OperationCanceledException)
            {
                // Not ready yet; retry.
            }

            await Task.WhenAny(Task.Delay(_pause, cancellation)).ConfigureAwait(false);
        }

        return false;
    }
}
