using DistDb.Data.Calls;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Pipeline;

/// <summary>Middleware that names this node's cluster, and refuses requests for another one; see <see cref="NodeHttp"/>.</summary>
internal static class ClusterGuard
{
    /// <param name="own">The id of this node's cluster; empty if it has none yet.</param>
    public static Task InvokeAsync(Guid own, HttpContext context, RequestDelegate next)
    {
        context.Response.Headers[NodeHttp.ClusterHeader] = own.ToString();
        return context.Request.Headers.TryGetValue(NodeHttp.ClusterHeader, out var named) && FindRefusal(own, named) is { } refusal
            ? Problem.AnswerAsync(context, refusal)
            : next(context);
    }

    private static Failure? FindRefusal(Guid own, string? named) =>
        !Guid.TryParse(named, out var wanted)
            ? new(FailureCode.BadRequest, $"{NodeHttp.ClusterHeader} must be the \"cluster_id\" of GET /status. Nothing was done.")
        : own == Guid.Empty || wanted == Guid.Empty
            ? new(
                FailureCode.NotReady,
                "This node, or the node that referred the client to it, is not part of a cluster yet. Nothing was done; try again."
            )
        : own != wanted
            ? new(FailureCode.WrongCluster, $"This node is in the cluster {own}, not in {wanted}. Nothing was done; check the address.")
        : null;
}
