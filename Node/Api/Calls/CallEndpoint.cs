using System.Globalization;
using System.Net.WebSockets;
using DistDb.Data.Calls;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Requests;
using DistDb.Node.Requests.Readiness;

namespace DistDb.Node.Api.Calls;

/// <summary>
/// <c>GET /calls</c> opens a WebSocket for the calls of the .NET provider (docs/design/protocol.md). It is an ordinary request until then,
/// so TLS, tokens and the limits of connections apply.
/// </summary>
internal sealed class CallEndpoint(
    ClusterTopology topology,
    LocalDatabases local,
    NodeReadiness readiness,
    Authority authority,
    TokenDirectory directory,
    CallService calls,
    CallAdmission admission,
    AccessControl accessControl,
    ClientConnections connections,
    ILogger<CallEndpoint> logger
)
{
    /// <summary>Pings end a connection whose client has vanished or does not read, and keep proxies from closing an idle one.</summary>
    private static readonly TimeSpan _pingInterval = TimeSpan.FromSeconds(20);

    private static readonly TimeSpan _pongTimeout = TimeSpan.FromSeconds(60);

    public CallService Calls => calls;

    public CallAdmission Admission => admission;

    /// <inheritdoc cref="NodeReadiness.IsReady"/>
    public bool IsNodeReady => readiness.IsReady;

    public ILogger Logger => logger;

    public static void Map(WebApplication app)
    {
        app.UseWhen(context => context.Request.Path == Frame.Path, branch => branch.UseWebSockets());

        // Not now, because it opens the node's files.
        var endpoint = new Lazy<CallEndpoint>(app.Services.GetRequiredService<CallEndpoint>);
        app.MapGet(Frame.Path, context => endpoint.Value.AcceptAsync(context)).Needs(TokenRole.Read);
    }

    private async Task AcceptAsync(HttpContext context)
    {
        // From now on, each call is checked by itself. Otherwise the end of the token would also cut off the result of a committed write.
        var access = ClientAccess.Of(context);
        _ = access.BeginChange();
        if (!context.WebSockets.IsWebSocketRequest || !context.WebSockets.WebSocketRequestedProtocols.Contains(Frame.Protocol))
        {
            throw StrictJson.Bad(
                $"{Frame.Path} accepts only WebSockets with the subprotocol {Frame.Protocol}, but this is a different kind of request. "
                    + "Nothing was done. If you use a proxy, configure it to forward the headers Upgrade and Connection."
            );
        }

        context.Response.Headers[AnswerHeaders.Node] = topology.Self.Value.ToString(CultureInfo.InvariantCulture);
        context.Response.Headers[Frame.SqliteHeader] = local.SqliteVersion;
        context.Response.Headers[Frame.ResumesHeader] = "true";
        if (topology.IsReadReplica(topology.Self))
        {
            context.Response.Headers[Frame.ReadReplicaHeader] = "true";
        }

        var options = new WebSocketAcceptContext
        {
            SubProtocol = Frame.Protocol,
            KeepAliveInterval = _pingInterval,
            KeepAliveTimeout = _pongTimeout,
        };
        using var socket = await context.WebSockets.AcceptWebSocketAsync(options);
        var client = new ConnectedClient(authority, directory, accessControl, access, BearerToken.Of(context.Request));
        var calls = new CallSocket(socket, this, client);
        await calls.RunAsync(connections.Closing);
        if (socket.State == WebSocketState.Aborted && !calls.Writer.IsIdle)
        {
            // Kestrel would keep the connection until the client has read everything.
            context.Abort();
        }
    }
}
