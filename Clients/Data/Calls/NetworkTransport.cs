using System.Collections.Concurrent;
using DistDb.Data.Threading;

namespace DistDb.Data.Calls;

/// <summary>Keeps one <see cref="CallConnection"/> to each node that is in use, and opens another after it has ended.</summary>
/// <param name="http">Opens the connections.</param>
/// <param name="limits">When a connection is given up.</param>
internal sealed class NetworkTransport(NodeHttp http, ConnectionLimits limits) : ICallTransport
{
    private readonly ConcurrentDictionary<Uri, Task<CallConnection>> _connections = [];
    private readonly object _lock = new();

    /// <summary>Raised with the address of a node when an open connection to it has ended. Handlers must not block.</summary>
    public event Action<Uri>? ConnectionLost;

    /// <inheritdoc/>
    public Task<Answer> CallAsync(Uri server, Call call, CancellationToken cancellation) =>
        (Find(server) is { IsCompletedSuccessfully: true } open ? open.Result.TryCallAsync(call, cancellation) : null)
        ?? ConnectAndCallAsync(server, call, cancellation);

    /// <summary>Returns the connection to a node. All callers share one attempt to open it.</summary>
    /// <exception cref="NodeFailure">The node did not respond, or has rejected the connection.</exception>
    public Task<CallConnection> ConnectAsync(Uri server, CancellationToken cancellation)
    {
        Task<CallConnection>? connection;
        lock (_lock)
        {
            if ((connection = Find(server)) is null)
            {
                // The connection outlives this caller, and must not keep its span or other objects of its execution context.
                using var flow = ExecutionContext.SuppressFlow();
                _connections[server] = connection = Blocking.RunInBackground(() =>
                    CallConnection.OpenAsync(http, server, limits, () => ConnectionLost?.Invoke(server))
                );
            }
        }

        return Blocking.Wait(connection, cancellation);
    }

    /// <summary>Whether the last connection to a server has reached a read replica.</summary>
    public bool IsReadReplica(Uri server) =>
        _connections.TryGetValue(server, out var connection) && connection is { IsCompletedSuccessfully: true, Result.IsReadReplica: true };

    /// <summary>Closes the connections after their current calls, also those that are being opened. A later call opens a new one.</summary>
    public void Close()
    {
        const TaskContinuationOptions IfOpened =
            TaskContinuationOptions.OnlyOnRanToCompletion | TaskContinuationOptions.ExecuteSynchronously;
        foreach (var (_, connection) in _connections)
        {
            _ = connection.ContinueWith(opened => opened.Result.Close(), CancellationToken.None, IfOpened, TaskScheduler.Default);
        }
    }

    /// <summary>The connection that is open or being opened; null if there is none.</summary>
    private Task<CallConnection>? Find(Uri server) =>
        _connections.TryGetValue(server, out var connection)
        && (
            !connection.IsCompleted
            || (
                connection is { IsCompletedSuccessfully: true, Result: { AcceptsCalls: true } open }
                && !http.IsOutdated(server, open.ClusterId)
            )
        )
            ? connection
            : null;

    private async Task<Answer> ConnectAndCallAsync(Uri server, Call call, CancellationToken cancellation)
    {
        var connection = await ConnectAsync(server, cancellation).ConfigureAwait(false);
        var answer = connection.TryCallAsync(call, cancellation)
            ?? throw NodeFailure.Unreachable(server, "it has closed the connection", mayBeDone: false);
        return await answer.ConfigureAwait(false);
    }
}
