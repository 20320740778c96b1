using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Net;
using Microsoft.AspNetCore.Connections;

namespace DistDb.Node.Api.Pipeline;

/// <summary>
/// Closes connections safely before the node stops. If a connection is closed while its client sends the next request, the client cannot
/// know whether the request was executed. So the node first refuses new connections, then continues to serve open ones with <c>Connection:
/// close</c>, until the active ones are closed. This wraps the transport, because ASP.NET Core closes listeners and connections only
/// together.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The source has no timer, and connections may use it late.")]
internal sealed class ClientConnections(IConnectionListenerFactory transport) : IConnectionListenerFactory
{
    /// <summary>A connection that was idle for this long will probably not be used at the moment when it is closed.</summary>
    private const long InUseMs = 1000;

    /// <summary>Load balancers check a node at least this often.</summary>
    private const long CheckIntervalMaxMs = 30_000;

    /// <summary>How long to wait. ASP.NET Core waits for longer requests.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(1);

    private readonly ConcurrentBag<IConnectionListener> _listeners = [];
    private readonly ConcurrentDictionary<string, long> _usedAtMs = [];
    private readonly CancellationTokenSource _closing = new();
    private volatile bool _isDraining;
    private long _checkedAtMs = long.MinValue / 2;

    /// <summary>Whether someone has recently asked whether this node is ready, as load balancers do.</summary>
    public bool IsChecked => Environment.TickCount64 - Interlocked.Read(ref _checkedAtMs) <= CheckIntervalMaxMs;

    /// <summary>Cancelled when new connections are refused. Then WebSockets must ask their clients to close them.</summary>
    public CancellationToken Closing => _closing.Token;

    public async ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        var listener = await transport.BindAsync(endpoint, cancellationToken);
        _listeners.Add(listener);
        return listener;
    }

    /// <summary>Connection middleware that tracks open connections.</summary>
    public async Task TrackAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        try
        {
            await next(connection);
        }
        finally
        {
            _usedAtMs.TryRemove(connection.ConnectionId, out _);
        }
    }

    /// <summary>Request middleware that tracks active connections.</summary>
    public async Task InvokeAsync(HttpContext context, RequestDelegate next)
    {
        if (context.Request.Path == "/health/ready")
        {
            Interlocked.Exchange(ref _checkedAtMs, Environment.TickCount64);
        }

        if (_isDraining)
        {
            context.Response.Headers.Connection = "close";
        }

        _usedAtMs[context.Connection.Id] = Environment.TickCount64;
        await next(context);
        _usedAtMs[context.Connection.Id] = Environment.TickCount64;
    }

    /// <summary>Closes each connection after its next response, so that a load balancer can choose another node for its client.</summary>
    public void BeginDrain() => _isDraining = true;

    /// <summary>Refuses new connections. Returns when no connection is active, or after a second.</summary>
    public async Task CloseAsync()
    {
        foreach (var listener in _listeners)
        {
            await listener.UnbindAsync();
        }

        BeginDrain();
        await _closing.CancelAsync();
        var beganAtMs = Environment.TickCount64;
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(10));
        while (_usedAtMs.Values.Any(at => at > beganAtMs - InUseMs) && Environment.TickCount64 - beganAtMs < _timeout.TotalMilliseconds)
        {
            await timer.WaitForNextTickAsync();
        }
    }
}
