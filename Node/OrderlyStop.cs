using DistDb.Node.Api.Pipeline;
using DistDb.Node.Replication;
using DistDb.Node.Transport;
using Microsoft.AspNetCore.Hosting.Server;

namespace DistDb.Node;

/// <summary>
/// Shuts the node down gracefully. Rejects new connections, and closes those of clients after their current response. Then transfers
/// leadership, and completes the pending requests. The connections between nodes are closed last, because pending writes need them.
/// </summary>
internal sealed partial class OrderlyStop(
    IServer server,
    ClientConnections connections,
    ClusterNode node,
    PeerTransport transport,
    ScaleDown scaleDown,
    ILogger<OrderlyStop> logger
) : IHostedLifecycleService
{
    /// <summary>When the node has been stopping for this long, the web server closes all connections.</summary>
    public static readonly TimeSpan ShutdownTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Requests that still wait for the cluster then fail, so that they get a response before the connections close.</summary>
    private static readonly TimeSpan _requestsShutdownTimeout = ShutdownTimeout - TimeSpan.FromSeconds(1.5);

    public async Task StoppingAsync(CancellationToken cancellationToken)
    {
        var isLeaving = await scaleDown.PrepareAsync();
        LogStopping(logger);
        using var closing = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        closing.CancelAfter(ShutdownTimeout);
        using var timeout = new CancellationTokenSource(_requestsShutdownTimeout);
        timeout.Token.Register(node.StopRequests);
        await connections.CloseAsync();

        // Completes after the last request.
        var stopped = server.StopAsync(closing.Token);
        await node.DrainAsync();
        await stopped;
        if (isLeaving)
        {
            await scaleDown.LeaveAsync();
        }

        transport.EndIncomingLinks();
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    [LoggerMessage(
        EventId = 102,
        Level = LogLevel.Information,
        Message = "The node is stopping: it rejects new requests, transfers leadership, and completes open requests."
    )]
    private static partial void LogStopping(ILogger logger);
}
