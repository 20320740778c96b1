using System.Collections.Concurrent;
using System.Text.Json.Nodes;

namespace DistDb.Tests.Support;

/// <summary>Records the requests of a client, and can delay or replace their responses.</summary>
internal sealed class RecordingHandler() : DelegatingHandler(new SocketsHttpHandler { UseProxy = false })
{
    private readonly ConcurrentQueue<RecordedRequest> _requests = [];

    /// <summary>Receives each response, and returns the one for the client.</summary>
    public Func<HttpResponseMessage, Task<HttpResponseMessage>> OnResponse { get; set; } = Task.FromResult;

    /// <summary>Receives requests instead of their address, if set.</summary>
    public Uri? Target { get; set; }

    /// <summary>Returns the requests since the last call, without health checks.</summary>
    public List<RecordedRequest> Take()
    {
        List<RecordedRequest> taken = [];
        while (_requests.TryDequeue(out var request))
        {
            taken.Add(request);
        }

        return taken;
    }

    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        var path = request.RequestUri!.AbsolutePath;
        if (path != "/health/live")
        {
            var body = request.Content is { } content ? JsonNode.Parse(await content.ReadAsStringAsync(cancellationToken)) : null;
            _requests.Enqueue(new(path, body, request.RequestUri));
        }

        request.RequestUri = Target is null ? request.RequestUri : new(Target, path);
        return await OnResponse(await base.SendAsync(request, cancellationToken));
    }
}

/// <summary>A request, with its JSON body if it has one, and its address.</summary>
internal sealed record RecordedRequest(string Path, JsonNode? Body, Uri Address);
