using System.Net;
using System.Net.Sockets;
using DistDb.Data;
using DistDb.Data.Calls;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Machine.Tls;
using DistDb.Node.Raft;
using Microsoft.Net.Http.Headers;
using Answer = DistDb.Data.Calls.Answer;

namespace DistDb.Node.Api.Sessions;

/// <summary>
/// Forwards a request to the only node that can answer it: the owner of its stream or transaction, or the master for a restore. The
/// client's credentials are forwarded and checked there again. So clients can use any node, for example behind a load balancer.
/// </summary>
/// <param name="topology">Provides the members' addresses.</param>
/// <param name="tls">Provides the trusted certificates.</param>
internal sealed class NodeProxy(ClusterTopology topology, TlsStore tls) : IDisposable
{
    /// <summary>The header with the result of <see cref="TransactionService.ViaFor"/>.</summary>
    public const string ViaHeader = "X-DistDb-Via";

    /// <summary>
    /// The answer to a forwarded call arrives before its memory is reserved. Most are those of schema changes, without rows.
    /// </summary>
    private const int AnswerBytesMax = 1 << 20;

    /// <summary>Request headers to send to the owner.</summary>
    private static readonly string[] _forwarded =
    [
        HeaderNames.Authorization,
        ViaHeader,
        RequestNames.KeyHeader,
        RequestNames.NamespaceHeader,
        RequestNames.ZoneHeader,
    ];

    /// <summary>Response headers to return to the client.</summary>
    private static readonly string[] _passedOn = [AnswerHeaders.Index, AnswerHeaders.Node, HeaderNames.RetryAfter];

    private readonly NodeHttpClient _http = new(tls);

    /// <summary>Forwards the request to another node, and writes its response.</summary>
    /// <param name="context">The request; its body was already read.</param>
    /// <returns>Null, or why there is no response. Then nothing was written.</returns>
    /// <exception cref="ResponseAbortedException">Only a part of the response has arrived.</exception>
    public Task<Unanswered?> ForwardAsync(HttpContext context, NodeId owner, ReadOnlyMemory<byte> body) =>
        ForwardAsync(context, owner, "The stream's node", new ReadOnlyMemoryContent(body));

    /// <summary>Forwards a request to the master while its body arrives, whatever its size, and writes the response.</summary>
    /// <returns>Null, or why there is no response. Then nothing was written.</returns>
    /// <exception cref="ResponseAbortedException">Only a part of the response has arrived.</exception>
    public async Task<Unanswered?> ForwardToMasterAsync(HttpContext context)
    {
        var master = topology.Master;
        try
        {
            // The request has no time limit, so a frozen master would keep it for ever.
            using var limit = new CancellationTokenSource(ConnectionLimits.FailoverSilence);
            await HttpWith(token: null).SendAsync(new(topology.AddressOf(master)), HttpMethod.Get, "/health/live", limit.Token);
        }
        catch (Exception e) when (e is NodeFailure or UriFormatException || NodeHttp.IsLoss(e))
        {
            return new($"The master node {master} does not respond to node {topology.Self}.", MayHaveArrived: false);
        }

        var body = new StreamContent(context.Request.Body) { Headers = { ContentLength = context.Request.ContentLength } };
        return await ForwardAsync(context, master, "The master node", body);
    }

    /// <param name="role">How errors name the other node, before its id.</param>
    private async Task<Unanswered?> ForwardAsync(HttpContext context, NodeId owner, string role, HttpContent body)
    {
        if (topology.AddressOf(owner) is not { Length: > 0 } address)
        {
            return new($"{role} {owner} is no longer a member of the cluster.", MayHaveArrived: false);
        }

        using var request = new HttpRequestMessage(
            new(context.Request.Method),
            address + context.Request.Path + context.Request.QueryString
        )
        {
            Content = body,
            Version = HttpVersion.Version11,
        };

        // Lets the other node refuse a file before it is sent.
        request.Headers.ExpectContinue = body is StreamContent;
        request.Headers.Add(NodeHttp.ClusterHeader, topology.ClusterId.ToString());
        foreach (var name in _forwarded)
        {
            if (context.Request.Headers[name] is [{ } value])
            {
                request.Headers.TryAddWithoutValidation(name, value);
            }
        }

        // The owner checks the token, and only it knows whether a commit has succeeded.
        _ = ClientAccess.Of(context).BeginChange();
        HttpResponseMessage response;
        try
        {
            response = await _http.Current.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, context.RequestAborted);
        }
        catch (Exception e)
            when (e is HttpRequestException or SocketException or OperationCanceledException { InnerException: TimeoutException })
        {
            // A SocketException occurs if that node stops just after the connection was opened. Only connecting has a time limit.
            return new($"{role} {owner} cannot be reached ({e.Message}).", MayHaveArrived: !NodeHttp.IsUnsent(e));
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

            FinalNewline.Skip(context);
            try
            {
                await response.Content.CopyToAsync(context.Response.Body, context.RequestAborted);
            }
            catch (HttpRequestException)
            {
                // The client sees what it would have seen from that node, and cannot take the part for a whole response.
                context.Abort();
                throw new ResponseAbortedException($"{role} {owner} has failed, or has aborted its own response.");
            }
        }

        return null;
    }

    /// <summary>Forwards a call to another node. That is rare, and needs the client's token, so it has a connection of its own.</summary>
    /// <param name="token">The client's token as sent, or null.</param>
    /// <exception cref="NodeFailure">The node did not respond, responded with an error, or with more than 1 MiB. Only in the last case is
    /// the inner exception an <see cref="InvalidDataException"/>.</exception>
    public async Task<Answer> ForwardAsync(Call call, NodeId owner, string? token, CancellationToken cancellation)
    {
        if (topology.AddressOf(owner) is not { Length: > 0 } address)
        {
            throw new NodeFailure(
                new(topology.AddressOf(topology.Self)),
                DistDbException.Unreachable,
                "that is no longer a member of the cluster."
            );
        }

        var network = new NetworkTransport(HttpWith(token), new(ConnectionLimits.FailoverSilence, AnswerBytesMax));
        try
        {
            return await network.CallAsync(new(address), call, cancellation);
        }
        finally
        {
            network.Close();
        }
    }

    public void Dispose() => _http.Dispose();

    private NodeHttp HttpWith(string? token) => new(_http.Current, token, given: [], topology.ClusterId.ToString());

    /// <summary>A forwarded request without a response.</summary>
    /// <param name="Why">A sentence for the client.</param>
    /// <param name="MayHaveArrived">Whether the other node may have executed it.</param>
    public sealed record Unanswered(string Why, bool MayHaveArrived);
}
