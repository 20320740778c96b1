using System.Net.Sockets;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Tls;
using DistDb.Node.Raft;

namespace DistDb.Node.Api.Monitoring;

/// <summary>A node whose part of an answer is missing.</summary>
/// <param name="Detail">Why, as a sentence.</param>
internal sealed record MissingNode(int Node, string Detail);

/// <summary>
/// Sends a request to all other members, so that an endpoint can combine their responses into a view of the whole cluster. It uses the
/// client's own credentials, so the client sees nothing that it could not have requested itself. Thread safe.
/// </summary>
internal sealed class ClusterPoll(ClusterTopology topology, RequestTimeouts timeouts, TlsStore tls) : IDisposable
{
    /// <summary>The parameter of the URL that asks for one node's part only.</summary>
    private const string Local = "local";

    /// <summary>An operator needs the answer most when a node is slow.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(2);

    private readonly NodeHttpClient _http = new(tls);

    /// <summary>Whether a request is for this node only.</summary>
    public static bool IsLocal(HttpContext context) => QueryFlag.Read(context.Request, Local) == true;

    /// <summary>Marks a request that is forwarded, so that it is not forwarded again.</summary>
    public static void MakeLocal(HttpContext context) => context.Request.QueryString = new($"?{Local}");

    /// <summary>Sends a GET request to all other members at once.</summary>
    public async Task<(List<(int Node, T Answer)> Answers, List<MissingNode> Missing)> GetAsync<T>(
        HttpContext context,
        string path,
        JsonTypeInfo<T> type
    )
        where T : class
    {
        var all = await Task.WhenAll(topology.Peers.Select(peer => GetAsync(context, peer, path, type)));
        return (
            [.. all.Where(one => one.Answer is not null).Select(one => (one.Node, one.Answer!))],
            [.. all.Where(one => one.Answer is null).Select(one => new MissingNode(one.Node, one.Problem)).OrderBy(one => one.Node)]
        );
    }

    public void Dispose() => _http.Dispose();

    private async Task<(int Node, T? Answer, string Problem)> GetAsync<T>(
        HttpContext context,
        NodeId peer,
        string path,
        JsonTypeInfo<T> type
    )
        where T : class
    {
        if (
            !topology.ViewOf(peer).Link.IsConnected
            || !Uri.TryCreate($"{topology.AddressOf(peer)}{path}{(path.Contains('?') ? '&' : '?')}{Local}", UriKind.Absolute, out var url)
        )
        {
            return (peer.Value, null, "It is not connected.");
        }

        using var limit = timeouts.Time.DeadlineAfter(_timeout).CancelAfter(context.RequestAborted);
        using var request = new HttpRequestMessage(HttpMethod.Get, url);
        request.Headers.Add(Data.Calls.NodeHttp.ClusterHeader, topology.ClusterId.ToString());
        if (context.Request.Headers.Authorization is [{ } authorization])
        {
            request.Headers.TryAddWithoutValidation("Authorization", authorization);
        }

        try
        {
            using var response = await _http.Current.SendAsync(request, limit.Token);
            var body = await response.Content.ReadAsByteArrayAsync(limit.Token);
            return response.IsSuccessStatusCode
                ? (peer.Value, JsonSerializer.Deserialize(body, type), "Its response is empty.")
                : (peer.Value, null, $"It has rejected the request with HTTP status {(int)response.StatusCode}.");
        }
        catch (OperationCanceledException) when (!context.RequestAborted.IsCancellationRequested)
        {
            return (peer.Value, null, $"It did not respond within {_timeout.TotalSeconds} s.");
        }
        catch (Exception e) when (e is HttpRequestException or SocketException or JsonException)
        {
            return (peer.Value, null, $"{e.Message.TrimEnd('.')}.");
        }
    }
}
