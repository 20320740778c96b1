namespace DistDb.Node.Api.Pipeline;

/// <summary>
/// A temporary error, which a browser's <c>EventSource</c> gets as an event stream that ends at once. It reconnects after the end of a
/// stream, but gives up for good after any status other than 200 (HTML standard, "Server-sent events"). Other clients get the problem.
/// </summary>
internal sealed class EventStreamRefusal(IResult problem, string code, string detail) : IResult
{
    /// <summary>The media type of server-sent events.</summary>
    public const string ContentType = "text/event-stream";

    /// <summary>The metadata of the routes that send events.</summary>
    public static object Route { get; } = new EventRoute();

    public Task ExecuteAsync(HttpContext httpContext)
    {
        if (httpContext.GetEndpoint()?.Metadata.GetMetadata<EventRoute>() is null || httpContext.Request.Headers.Accept != ContentType)
        {
            return problem.ExecuteAsync(httpContext);
        }

        var response = httpContext.Response;
        response.ContentType = ContentType;
        response.Headers.CacheControl = "no-store";

        // There is no empty line, because that would end an event without an id, and the client could forget its Last-Event-ID.
        return response.WriteAsync($"retry: 1000\n: {code}: {detail.ReplaceLineEndings(" ")}\n");
    }

    private sealed class EventRoute;
}
