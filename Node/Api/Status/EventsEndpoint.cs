using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Status;

/// <summary><c>GET /events</c> streams the cluster's status as server-sent events.</summary>
internal static class EventsEndpoint
{
    private static readonly byte[] _before = "event: cluster\ndata: "u8.ToArray();
    private static readonly byte[] _after = "\n\n"u8.ToArray();

    public static void Map(IEndpointRouteBuilder routes) =>
        routes.MapGet("/events", ListenAsync).WithMetadata(EventStreamRefusal.Route).Needs(TokenRole.Read);

    private static async Task ListenAsync(HttpContext context, ClusterFeed feed, IHostApplicationLifetime lifetime)
    {
        var response = context.Response;
        response.ContentType = EventStreamRefusal.ContentType;
        response.Headers.CacheControl = "no-store";

        // Streams do not end on their own, and a stopping node waits for open requests.
        using var end = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, lifetime.ApplicationStopping);
        try
        {
            await foreach (var picture in feed.ListenAsync(end.Token))
            {
                await response.Body.WriteAsync(_before, end.Token);
                await response.Body.WriteAsync(picture.WriteFor(ClientAccess.Of(context)), end.Token);
                await response.Body.WriteAsync(_after, end.Token);
                await response.Body.FlushAsync(end.Token);
            }
        }
        catch (OperationCanceledException) when (end.IsCancellationRequested)
        {
            // The client has disconnected, its token has ended, or the node stops.
        }
    }
}
