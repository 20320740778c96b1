using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using DistDb.Node.Machine.Telemetry;

namespace DistDb.Node.Api.Status;

/// <summary><c>GET /metrics</c> returns this node's metrics for Prometheus.</summary>
internal static class MetricsEndpoint
{
    private const string ContentType = "text/plain; version=0.0.4; charset=utf-8";

    public static void Map(IEndpointRouteBuilder routes) => routes.MapGet("/metrics", Write).Needs(TokenRole.Read);

    /// <param name="_">Created at the first request; from then on it provides the gauges.</param>
    private static IResult Write(HttpContext context, MetricStore store, NodeGauges _)
    {
        var access = ClientAccess.Of(context);
        return Results.Text(store.Write(access.MayUse, showsMachine: access.Databases.Count == 0), ContentType);
    }
}
