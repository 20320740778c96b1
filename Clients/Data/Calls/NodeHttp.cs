using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Text;

namespace DistDb.Data.Calls;

/// <summary>Sends a client's HTTP requests to nodes: those that open connections for calls, and those about the outbox.</summary>
/// <param name="http">Sends the requests, without a timeout of its own.</param>
/// <param name="token">The bearer token; null for none, or that of the HTTP client.</param>
internal sealed class NodeHttp(HttpClient http, string? token)
{
    private readonly AuthenticationHeaderValue? _authorization = token is null ? null : new("Bearer", token);

    /// <summary>Sends a request without a body, and returns the body of its response.</summary>
    /// <exception cref="NodeFailure">The node did not respond, or responded with an error.</exception>
    public async Task<byte[]> SendAsync(Uri server, HttpMethod method, string path, CancellationToken cancellation)
    {
        using var request = new HttpRequestMessage(method, new Uri(server, path)) { Headers = { Authorization = _authorization } };
        try
        {
            using var response = await http.SendAsync(request, cancellation).ConfigureAwait(false);
            var body = await response.Content.ReadAsByteArrayAsync(cancellation).ConfigureAwait(false);
            return response.IsSuccessStatusCode ? body : throw NodeFailure.Problem(server, response, body, mayBeDone: true);
        }
        catch (Exception e) when (IsLoss(e) && !cancellation.IsCancellationRequested)
        {
            var isUnsent =
                e
                is OperationCanceledException
                    or HttpRequestException
                    {
                        HttpRequestError: HttpRequestError.ConnectionError
                            or HttpRequestError.NameResolutionError
                            or HttpRequestError.SecureConnectionError
                    };
            throw NodeFailure.Unreachable(server, Reason(e), mayBeDone: !isUnsent, e);
        }
    }

    /// <summary>
    /// Opens a WebSocket (RFC 6455, section 4.1). <see cref="ClientWebSocket"/> would discard the body of a refusal, which says for
    /// example that the token has expired.
    /// </summary>
    /// <returns>The socket, and the response with the node's headers.</returns>
    /// <exception cref="NodeFailure">The node did not respond in time, or has rejected the connection.</exception>
    public async Task<(WebSocket Socket, HttpResponseMessage Response)> OpenWebSocketAsync(Uri server, TimeSpan timeout)
    {
        var key = Convert.ToBase64String(RandomNumberGenerator.GetBytes(16));
        using var request = new HttpRequestMessage(HttpMethod.Get, new Uri(server, Frame.Path));
        request.Headers.Authorization = _authorization;
        request.Headers.Add("Connection", "Upgrade");
        request.Headers.Add("Upgrade", "websocket");
        request.Headers.Add("Sec-WebSocket-Version", "13");
        request.Headers.Add("Sec-WebSocket-Key", key);
        request.Headers.Add("Sec-WebSocket-Protocol", Frame.Protocol);
        using var limit = new CancellationTokenSource(timeout);
        try
        {
            var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, limit.Token).ConfigureAwait(false);
            if (response.StatusCode == HttpStatusCode.SwitchingProtocols && HasAccepted(response, key))
            {
                var stream = await response.Content.ReadAsStreamAsync(CancellationToken.None).ConfigureAwait(false);
                return (WebSocket.CreateFromStream(stream, new() { KeepAliveInterval = TimeSpan.Zero }), response);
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

    [SuppressMessage("Security", "CA5350", Justification = "The protocol prescribes it, and it protects nothing.")]
    private static bool HasAccepted(HttpResponseMessage response, string key) =>
        response.Headers.TryGetValues("Sec-WebSocket-Accept", out var values)
        && values.First() == Convert.ToBase64String(SHA1.HashData(Encoding.ASCII.GetBytes($"{key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11")));

    /// <summary>
    /// HttpClient throws a bare <see cref="SocketException"/> if the server closes a connection right after accepting it.
    /// </summary>
    private static bool IsLoss(Exception e) => e is HttpRequestException or IOException or SocketException or OperationCanceledException;

    private static string Reason(Exception e) =>
        e switch
        {
            OperationCanceledException => "it does not respond",
            HttpRequestException { InnerException: AuthenticationException { InnerException: { } inner } } => $"TLS: {inner.Message}",
            HttpRequestException { InnerException: { } inner } => inner.Message,
            _ => e.Message,
        };
}
