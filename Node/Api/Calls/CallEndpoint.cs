using System.Globalization;
using DistDb.Data.Calls;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Replication;

namespace DistDb.Node.Api.Calls;

/// <summary>
/// <c>GET /calls</c> opens a WebSocket for the calls of the .NET provider (docs/clients/protocol.md). It is an ordinary request until then,
/// so TLS, tokens and the limits of connections apply.
/// </summary>
internal sealed class CallEndpoint(
    ClusterNode node,
    CallService calls,
    AccessControl accessControl,
    Gates gates,
    MemoryBudget budget,
    HttpLimits limits,
    ClientConnections connections,
    ILogger<CallEndpoint> logger
)
{
    /// <summary>Pings end a connection whose client has vanished or does not read, and keep proxies from closing an idle one.</summary>
    private static readonly TimeSpan _pingInterval = TimeSpan.FromSeconds(20);

    private static readonly TimeSpan _pongTimeout = TimeSpan.FromSeconds(60);

    public CallService Calls => calls;

    /// <summary>The time in which a long call must arrive.</summary>
    public TimeSpan UploadTimeout => node.RequestTimeout;

    public ILogger Logger => logger;

    public static void Map(WebApplication app)
    {
        app.UseWhen(context => context.Request.Path == Frame.Path, branch => branch.UseWebSockets());

        // Not now, because it opens the node's files.
        var endpoint = new Lazy<CallEndpoint>(app.Services.GetRequiredService<CallEndpoint>);
        app.MapGet(Frame.Path, context => endpoint.Value.AcceptAsync(context)).Needs(TokenRole.Read);
    }

    /// <summary>Admits a call within the node's limits of requests and memory.</summary>
    /// <param name="shownToken">The client's token as sent, or null.</param>
    /// <param name="bytes">The size of the call.</param>
    /// <exception cref="RequestRejectedException">It exceeds a limit.</exception>
    public RunningCall Admit(ClientAccess access, string? shownToken, long bytes)
    {
        if (bytes > limits.BodyBytesMax && !access.IsApplication)
        {
            throw new RequestRejectedException(Problem.BodyTooLarge(RequestErrors.BodyLimit));
        }

        var running = new RunningCall(access, shownToken, gates, budget, node.Authority);
        if (!running.Memory.TryResize(bytes))
        {
            running.Dispose();
            throw new RequestRejectedException(MemoryBudget.Exhausted);
        }

        return running;
    }

    private async Task AcceptAsync(HttpContext context)
    {
        // From now on, each call is checked by itself. Otherwise the end of the token would also cut off the result of a committed write.
        var access = ClientAccess.Of(context);
        _ = access.BeginChange();
        if (!context.WebSockets.IsWebSocketRequest || !context.WebSockets.WebSocketRequestedProtocols.Contains(Frame.Protocol))
        {
            throw new RequestRejectedException(
                FailureCode.BadRequest,
                $"{Frame.Path} accepts only WebSockets with the subprotocol {Frame.Protocol}, and this request is none. Nothing was done. "
                    + "If it has passed a proxy, let the proxy forward the headers Upgrade and Connection."
            );
        }

        context.Response.Headers[AnswerHeaders.Node] = node.Id.Value.ToString(CultureInfo.InvariantCulture);
        context.Response.Headers[Frame.SqliteHeader] = node.SqliteVersion;
        var options = new WebSocketAcceptContext
        {
            SubProtocol = Frame.Protocol,
            KeepAliveInterval = _pingInterval,
            KeepAliveTimeout = _pongTimeout,
        };
        using var socket = await context.WebSockets.AcceptWebSocketAsync(options).ConfigureAwait(false);
        var client = new ConnectedClient(node, accessControl, access, BearerToken.Of(context.Request));
        await new CallSocket(socket, this, client).RunAsync(connections.Closing).ConfigureAwait(false);
    }
}
