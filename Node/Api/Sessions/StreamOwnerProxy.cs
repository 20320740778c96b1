using System.Net;
using System.Net.Sockets;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Raft;
using DistDb.Node.Replication;
using DistDb.Node.Tls;
using Microsoft.Net.Http.Headers;

namespace DistDb.Node.Api.Sessions;

/// <summary>
/// Forwards a request to the node that owns its stream or transaction. The client's credentials are forwarded and checked there again. So
/// clients can use any node, for example behind a load balancer.
/// </summary>
/// <param name="node">Provides the members' addresses.</param>
/// <param name="tls">Provides the trusted certificates.</param>
internal sealed class StreamOwnerProxy(ClusterNode node, TlsStore tls) : IDisposable
{
    /// <summary>Request headers to send to the owner.</summary>
    private static readonly string[] _forwarded = [HeaderNames.Authorization, TransactionEndpoints.ViaHeader];

    /// <summary>Response headers to return to the client.</summary>
    private static readonly string[] _passedOn = [AnswerHeaders.Index, AnswerHeaders.Node, HeaderNames.RetryAfter];

    private readonly NodeHttpClient _http = new(tls);

    /// <summary>Forwards the request if another node owns the stream. Returns whether it did.</summary>
    /// <param name="context">The request; its body was already read.</param>
    /// <param name="lost">Writes the error response if the owner cannot be reached.</param>
    public async Task<bool> TryForwardAsync(HttpContext context, NodeId owner, ReadOnlyMemory<byte> body, Func<string, Task> lost)
    {
        if (owner == node.Id)
        {
            return false;
        }

        if (node.AddressOf(owner) is not { Length: > 0 } address)
        {
            await lost($"The stream's node {owner} is no longer a member of the cluster.").ConfigureAwait(false);
            return true;
        }

        using var request = new HttpRequestMessage(
            new(context.Request.Method),
            address + context.Request.Path + context.Request.QueryString
        )
        {
            Content = new ReadOnlyMemoryContent(body),
            Version = HttpVersion.Version11,
        };
        foreach (var name in _forwarded)
        {
            if (context.Request.Headers[name] is [{ } value])
            {
                request.Headers.TryAddWithoutValidation(name, value);
            }
        }

        HttpResponseMessage response;
        try
        {
            response = await _http
                .Current.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, context.RequestAborted)
                .ConfigureAwait(false);
        }
        catch (Exception e) when (e is HttpRequestException or SocketException)
        {
            // The latter occurs if that node stops just after the connection was opened.
            await lost($"The stream's node {owner} cannot be reached ({e.Message}).").ConfigureAwait(false);
            return true;
        }

        using (response)
        {
            context.Response.StatusCode = (int)response.StatusCode;
            context.Response.ContentType = response.Content.Headers.ContentType?.ToString();
            foreach (var name in _passedOn)
            {
                if (response.Headers.TryGetValues(name, out var values))
                {
                    context.Response.Headers[name] = values.ToArray();
                }
            }

            await response.Content.CopyToAsync(context.Response.Body, context.RequestAborted).ConfigureAwait(false);
        }

        return true;
    }

    public void Dispose() => _http.Dispose();
}
