using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using Microsoft.AspNetCore.Http.HttpResults;

namespace DistDb.Node.Api.Status;

/// <summary><c>GET /status</c> returns the status of this node, and <c>GET /cluster</c> that of all nodes.</summary>
internal static class StatusEndpoints
{
    public static void Map(IEndpointRouteBuilder routes)
    {
        routes.MapGet("/status", Status).Needs(TokenRole.Read);
        routes.MapGet("/cluster", Cluster).Needs(TokenRole.Read);
    }

    private static FileContentHttpResult Status(HttpContext context, StatusBuilder status) =>
        TypedResults.Bytes(status.WriteNode(ClientAccess.Of(context)), "application/json; charset=utf-8");

    private static JsonHttpResult<ClusterStatus> Cluster(HttpContext context, StatusBuilder status) =>
        TypedResults.Json(status.Cluster().For(ClientAccess.Of(context)), ApiJsonContext.Default.ClusterStatus);
}
