using DistDb.Tools;
using DistDb.Tools.Bench;

namespace DistDb.Bench.Compare;

/// <summary>The HTTP load generator for all systems with an HTTP interface.</summary>
internal static class HttpLoad
{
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
    public static Task UntilTakenAsync(IEnumerable<Uri> nodes, byte[] request, CancellationToken cancellation) =>
        Waiting.UntilAnySucceedsAsync([.. nodes], (node, limit) => TrySendAsync(node, request, limit), cancellation);

    /// <summary>Whether a node accepts a request on a new connection.</summary>
    public static async Task<bool> TrySendAsync(Uri node, byte[] request, CancellationToken cancellation)
    {
        using var connection = new LoadConnection(node);
        await connection.ConnectAsync(cancellation);
        return await connection.SendAsync(request, cancellation) == 200;
    }
}
