using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Requests.Reads;

namespace DistDb.Node.Api.Pipeline;

/// <summary>The <c>consistency</c> of a list or a transaction. The default is <c>leased</c>.</summary>
internal static class ConsistencyParameter
{
    /// <summary>Reads it from the address of a request.</summary>
    /// <exception cref="RequestRejectedException">It is unknown.</exception>
    public static ReadConsistency Read(HttpRequest request) =>
        Parse(request.Query.TryGetValue("consistency", out var name) ? name.ToString() : null);

    /// <exception cref="RequestRejectedException">The name is unknown.</exception>
    public static ReadConsistency Parse(string? name) =>
        name switch
        {
            null or "leased" => ReadConsistency.Leased,
            "strong" => new(IsStrong: true),
            "local" => default,
            _ => throw StrictJson.Bad($"Unknown consistency \"{name}\"; use \"local\", \"leased\" or \"strong\". Nothing was done."),
        };

    /// <summary>Waits until this node's lists of databases, tokens, settings and saved queries are as current as a request asks.</summary>
    /// <exception cref="RequestRejectedException">That is not possible.</exception>
    public static async Task WaitForClusterAsync(HttpContext context)
    {
        if (Read(context.Request) is { IsStrong: true } consistency)
        {
            var services = context.RequestServices;
            var (barrier, timeouts) = (services.GetRequiredService<ReadBarrier>(), services.GetRequiredService<RequestTimeouts>());
            if (await barrier.WaitAsync(DatabaseName.Cluster, consistency, timeouts.NewDeadline(), context.RequestAborted) is { } failure)
            {
                throw new RequestRejectedException(failure);
            }
        }
    }
}
