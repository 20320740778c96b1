using DistDb.Node.Api.Pipeline;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Transport;
using Microsoft.AspNetCore.Hosting.Server;

namespace DistDb.Node.Host;

/// <summary>
/// Shuts the node down gracefully. It first reports that it is not ready, and gives load balancers time to notice. Then it lets open
/// transactions end, rejects new connections, and closes those of clients after their current response. Finally it transfers leadership,
/// completes the pending requests, and applies the committed entries. The connections between nodes are closed last, because pending writes
/// need them.
/// </summary>
/// <param name="shutdownDelay">See <see cref="HttpLimits.ShutdownDelay"/>.</param>
internal sealed partial class OrderlyStop(
    TimeSpan shutdownDelay,
    IServer server,
    ClientConnections connections,
    ClusterNode node,
    PeerTransport transport,
    ScaleDown scaleDown,
    ILogger<OrderlyStop> logger
) : IHostedLifecycleService
{
    /// <summary>This long after the last transaction, the web server closes all connections.</summary>
    private static readonly TimeSpan _closingTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Requests that still wait for the cluster then fail, so that they get a response before the connections close.</summary>
    private static readonly TimeSpan _requestsShutdownTimeout = _closingTimeout - TimeSpan.FromSeconds(1.5);

    /// <summary>The longest that the stop can take.</summary>
    public static TimeSpan DurationMaxOf(NodeSettings settings) =>
        settings.Http.ShutdownDelay
        + settings.Replication.Transactions.DrainTimeout
        + _closingTimeout
        + (settings.StatefulSet is null ? TimeSpan.Zero : ScaleDown.DurationMax);

    public async Task StoppingAsync(CancellationToken cancellationToken)
    {
        var isLeaving = await scaleDown.PrepareAsync();
        LogStopping(logger);
        await DrainAsync(cancellationToken);
        using var closing = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        closing.CancelAfter(_closingTimeout);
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

    private async Task DrainAsync(CancellationToken cancellationToken)
    {
        // A load balancer has already given up on a node that is not ready, and has no alternative to the only one.
        var mayBeChosen = node.Readiness.IsReady && node.Topology.Peers.Count > 0 && connections.IsChecked;
        node.BeginDrain();

        // Without a load balancer, a client whose connection is closed now would connect to this node again. The system resets a new
        // connection if the listener closes just then, and that client could not know whether its request was executed.
        if (mayBeChosen && shutdownDelay > TimeSpan.Zero)
        {
            connections.BeginDrain();
            await Task.Delay(shutdownDelay, cancellationToken).SuppressThrowing();
        }

        if (await node.Transactions.DrainAsync(cancellationToken) is > 0 and var count)
        {
            LogTransactionsEnd(logger, count);
        }
    }

    [LoggerMessage(
        EventId = 459,
        Level = LogLevel.Warning,
        Message = "The node is stopping, and rolls back {Count} transactions that were idle or did not finish within --drain-timeout."
    )]
    private static partial void LogTransactionsEnd(ILogger logger, int count);

    [LoggerMessage(
        EventId = 102,
        Level = LogLevel.Information,
        Message = "The node is stopping: it waits for open transactions to finish, transfers leadership, and completes open requests."
    )]
    private static partial void LogStopping(ILogger logger);
}
