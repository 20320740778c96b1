using System.Globalization;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using Microsoft.AspNetCore.Http.HttpResults;

namespace DistDb.Node.Api.Status;

/// <summary>
/// <c>GET /status</c> returns the status of this node, <c>GET /cluster</c> that of all nodes, and <c>GET /cluster/samples</c> their load in
/// the last hour.
/// </summary>
internal static class StatusEndpoints
{
    public static void Map(IEndpointRouteBuilder routes)
    {
        routes.MapGet("/status", Status).Needs(TokenRole.Read);
        routes.MapGet("/cluster", Cluster).Needs(TokenRole.Read);
        routes.MapGet("/cluster/samples", Samples).Accepts("after_ms").Needs(TokenRole.Read);
    }

    private static JsonHttpResult<SamplesAnswer> Samples(HttpContext context, ClusterSamples samples, ClusterTopology topology)
    {
        var (text, afterMs) = (context.Request.Query["after_ms"].ToString(), 0L);
        return text.Length == 0 || long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out afterMs)
            ? TypedResults.Json(new SamplesAnswer(topology.Self.Value, samples.After(afterMs)), ApiJsonContext.Default.SamplesAnswer)
            : throw StrictJson.Bad($"\"after_ms\" must be a sample's time_ms, not \"{text}\".");
    }

    // Not as a file, which would break the connection instead of returning 401 if the token has just ended.
    private static Utf8ContentHttpResult Status(HttpContext context, StatusBuilder status) =>
        TypedResults.Text((byte[])[.. status.WriteNode(ClientAccess.Of(context)), (byte)'\n'], "application/json; charset=utf-8");

    private static JsonHttpResult<ClusterStatus> Cluster(HttpContext context, StatusBuilder status) =>
        TypedResults.Json(status.Cluster().For(ClientAccess.Of(context)), ApiJsonContext.Default.ClusterStatus);
}
