using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Data.Threading;

namespace DistDb.Data.Calls;

/// <summary>
/// Sends the HTTP requests of the provider and the tools, once each. Thread safe.
/// <para>
/// An address that a node reports, such as the master's, may lead elsewhere from here: behind a tunnel, <c>127.0.0.1:8080</c> is the user's
/// own cluster. So a request to such a *learned* address names the cluster of the given addresses, and any other cluster refuses it.
/// </para>
/// </summary>
/// <param name="http">Sends the requests, without a timeout of its own.</param>
/// <param name="token">The bearer token, or null.</param>
/// <param name="given">The addresses that the user has chosen. A new cluster may replace the one there.</param>
/// <param name="clusterId">The cluster's id, if it is known without them.</param>
internal sealed class NodeHttp(HttpClient http, string? token, IReadOnlyList<Uri> given, string? clusterId = null)
{
    /// <summary>In a response, the id of the node's cluster. In a request, the id of the only cluster that may execute it.</summary>
    public const string ClusterHeader = "X-DistDb-Cluster";

    private static readonly string _unformed = Guid.Empty.ToString();

    private readonly AuthenticationHeaderValue? _authorization = token is null ? null : new("Bearer", token);

    // The last id from a given address, and the last of them that has responded.
    private volatile string? _clusterId = clusterId;
    private volatile Uri? _responder;

    /// <summary>The cluster that a response comes from; null if it names none.</summary>
    public static string? ClusterIdOf(HttpResponseMessage response) =>
        response.Headers.TryGetValues(ClusterHeader, out var values) ? values.First() : null;

    /// <summary>Creates the sender for the nodes of another cluster, with the same token and sockets.</summary>
    public NodeHttp For(IReadOnlyList<Uri> others) => new(http, token, others);

    /// <summary>Whether an open connection leads to a learned node of a cluster that is no longer at the given addresses.</summary>
    /// <param name="server">Its address.</param>
    /// <param name="clusterId">The id in its handshake, or null.</param>
    public bool IsOutdated(Uri server, string? clusterId) =>
        clusterId != _clusterId && clusterId is not null && _clusterId is not null && !given.Contains(server);

    /// <summary>Sends a request without a body, and returns the body of its response.</summary>
    /// <exception cref="NodeFailure">The node did not respond, or responded with an error.</exception>
    public async Task<byte[]> SendAsync(Uri server, HttpMethod method, string path, CancellationToken cancellation)
    {
        using var request = new HttpRequestMessage(method, new Uri(server, path));
        return await SendAsync(server, request, response => response.Content.ReadAsByteArrayAsync(cancellation), cancellation)
            .ConfigureAwait(false);
    }

    /// <summary>Sends a request, and reads its response as it arrives.</summary>
    /// <param name="server">The base address of the request.</param>
    /// <param name="request">The request, which the caller owns.</param>
    /// <param name="read">Reads a response that is no error.</param>
    /// <param name="cancellation">Cancels the request; its outcome is then unknown.</param>
    /// <param name="accepted">An error status whose body is a regular response; null for none.</param>
    /// <exception cref="NodeFailure">The node did not respond completely, or responded with an error.</exception>
    public async Task<T> SendAsync<T>(
        Uri server,
        HttpRequestMessage request,
        Func<HttpResponseMessage, Task<T>> read,
        CancellationToken cancellation,
        HttpStatusCode? accepted = null
    )
    {
        try
        {
            using var response = await BeginAsync(server, request, cancellation).ConfigureAwait(false);
            if (response.IsSuccessStatusCode || response.StatusCode == accepted)
            {
                return await read(response).ConfigureAwait(false);
            }

            var body = await response.Content.ReadAsByteArrayAsync(cancellation).ConfigureAwait(false);
            throw NodeFailure.Problem(server, response, body, mayBeDone: true);
        }
        catch (Exception e) when (IsLoss(e) && !cancellation.IsCancellationRequested)
        {
            throw NodeFailure.Unreachable(server, Reason(e), mayBeDone: !IsUnsent(e), e);
        }
    }

    /// <summary>
    /// Opens a WebSocket (RFC 6455, section 4.1). <c>ClientWebSocket</c> would discard the body of a refusal, which says for
    /// example that the token has expired.
    /// </summary>
    /// <returns>The stream for the socket, and the response with the node's headers.</returns>
    /// <exception cref="NodeFailure">The node did not respond in time, or has rejected the connection.</exception>
    public async Task<(Stream Stream, HttpResponseMessage Response)> OpenWebSocketAsync(Uri server, TimeSpan timeout)
    {
        var key = Convert.ToBase64String(RandomNumberGenerator.GetBytes(16));
        using var request = new HttpRequestMessage(HttpMethod.Get, new Uri(server, Frame.Path));
        request.Headers.Add("Connection", "Upgrade");
        request.Headers.Add("Upgrade", "websocket");
        request.Headers.Add("Sec-WebSocket-Version", "13");
        request.Headers.Add("Sec-WebSocket-Key", key);
        request.Headers.Add("Sec-WebSocket-Protocol", Frame.Protocol);
        using var limit = new TimeLimit(timeout, CancellationToken.None);
        try
        {
            var response = await BeginAsync(server, request, limit.Token).ConfigureAwait(false);
            if (response.StatusCode == HttpStatusCode.SwitchingProtocols && HasAccepted(response, key))
            {
                return (await response.Content.ReadAsStreamAsync(CancellationToken.None).ConfigureAwait(false), response);
            }

            using (response)
            {
                var body = await response.Content.ReadAsByteArrayAsync(limit.Token).ConfigureAwait(false);
                throw NodeFailure.Problem(server, response, body, mayBeDone: false);
            }
        }
        catch (Exception e) when (IsLoss(e))
        {
            throw NodeFailure.Unreachable(server, Reason(e), mayBeDone: false, e);
        }
    }

    /// <summary>Sends a request with the token and the cluster's id, and waits for the headers of its response.</summary>
    private async Task<HttpResponseMessage> BeginAsync(Uri server, HttpRequestMessage request, CancellationToken cancellation)
    {
        var isGiven = given.Contains(server);
        request.Headers.Authorization = _authorization;
        if (!isGiven && await FindClusterIdAsync(cancellation).ConfigureAwait(false) is { } expected)
        {
            request.Headers.Add(ClusterHeader, expected);
        }

        var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellation).ConfigureAwait(false);
        if (isGiven)
        {
            (_clusterId, _responder) = (ClusterIdOf(response) ?? _clusterId, server);
        }

        return response;
    }

    /// <summary>
    /// Returns the id that requests to learned addresses name. It is requested if no response has contained it, for example because
    /// an application has started together with a new cluster.
    /// </summary>
    public async Task<string?> FindClusterIdAsync(CancellationToken cancellation)
    {
        foreach (var server in given.OrderBy(server => server != _responder).TakeWhile(_ => (_clusterId ?? _unformed) == _unformed))
        {
            try
            {
                using var status = JsonDocument.Parse(
                    await SendAsync(server, HttpMethod.Get, "/status", cancellation).ConfigureAwait(false)
                );
                if (status.RootElement.TryGetProperty("cluster_id", out var id) && Guid.TryParse($"{id}", out var parsed))
                {
                    _clusterId = parsed.ToString();
                }
            }
            catch (Exception e) when (e is NodeFailure or JsonException or InvalidOperationException)
            {
                // Another node may know it. Otherwise the request names the empty id, and is refused.
            }
        }

        return _clusterId ?? (given.Count > 0 ? _unformed : null);
    }

    [SuppressMessage("Security", "CA5350", Justification = "The protocol prescribes it, and it protects nothing.")]
    private static bool HasAccepted(HttpResponseMessage response, string key) =>
        response.Headers.TryGetValues("Sec-WebSocket-Accept", out var values)
        && values.First() == Convert.ToBase64String(SHA1.HashData(Encoding.ASCII.GetBytes($"{key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11")));

    /// <summary>
    /// Whether an exception means that there is no response. HttpClient throws a bare <see cref="SocketException"/> if the server closes a
    /// connection right after accepting it.
    /// </summary>
    public static bool IsLoss(Exception e) => e is HttpRequestException or IOException or SocketException or OperationCanceledException;

    /// <summary>Whether a request that was not cancelled has failed before it could be sent.</summary>
    public static bool IsUnsent(Exception e) =>
        e
            is OperationCanceledException
                or HttpRequestException
                {
                    HttpRequestError: HttpRequestError.ConnectionError
                        or HttpRequestError.NameResolutionError
                        or HttpRequestError.SecureConnectionError
                };

    private static string Reason(Exception e) =>
        (e, e.GetBaseException()) switch
        {
            (OperationCanceledException { InnerException: TimeoutException }, _) =>
                $"no TLS handshake within {ClientHandler.HandshakeTimeout.TotalSeconds:0} s",
            (OperationCanceledException, _) => "it does not respond",
            (_, SocketException socket) => socket.SocketErrorCode switch
            {
                SocketError.ConnectionRefused => "connection refused",
                SocketError.ConnectionReset => "connection closed by the server",
                SocketError.HostNotFound or SocketError.NoData or SocketError.TryAgain => "unknown host name",
                _ => socket.Message,
            },
            var (_, innermost) => TlsFailure.Describe(e) ?? innermost.Message,
        };
}
