namespace DistDb.Data;

/// <summary>
/// Shows a transaction's node each second that its client is alive, so that the transaction may last for minutes. It also stops if the
/// application loses its connection object without closing it, because that transaction would block all writers for its whole lifetime.
/// </summary>
internal sealed class KeepAlive : IDisposable
{
    /// <summary>A fifth of the time after which nodes take a client for dead by default.</summary>
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(1);

    private readonly Cluster _cluster;
    private readonly Uri _server;
    private readonly string _path;
    private readonly Timer _timer;
    private int _isSending;

    /// <param name="cluster">Sends the requests.</param>
    /// <param name="server">The transaction's node.</param>
    /// <param name="path">The transaction's path.</param>
    public KeepAlive(Cluster cluster, Uri server, string path)
    {
        (_cluster, _server, _path) = (cluster, server, path);

        // The runtime keeps a timer's state and execution context alive, and the context may refer to the connection.
        using var _ = ExecutionContext.SuppressFlow();
        _timer = new(Tick, new WeakReference<KeepAlive>(this), _interval, _interval);
    }

    public void Dispose() => _timer.Dispose();

    private static void Tick(object? state)
    {
        if (((WeakReference<KeepAlive>)state!).TryGetTarget(out var owner) && Interlocked.Exchange(ref owner._isSending, 1) == 0)
        {
            _ = owner.SendAsync();
        }
    }

    private async Task SendAsync()
    {
        var request = new ServerRequest(_path)
        {
            Body = _ => RequestJson.KeepAlive,
            MayWrite = false,
            Timeout = _interval,
        };
        try
        {
            await _cluster.TryAsync(_server, request, left: null, AnswerReader.ReadAllAsync, CancellationToken.None).ConfigureAwait(false);
        }
        catch (Exception e) when (e is ObjectDisposedException or OperationCanceledException or NodeFailure { IsRetryable: false })
        {
            // The HTTP client or the transaction is gone. The next statement reports why.
            Dispose();
        }
        catch (NodeFailure)
        {
            // The node may be reachable again before the transaction expires.
        }
        finally
        {
            Volatile.Write(ref _isSending, 0);
        }
    }
}
