using DistDb.Data.Calls;
using DistDb.Data.Threading;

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
    private readonly string _transaction;
    private readonly ITimer _timer;

    /// <param name="cluster">Sends the requests.</param>
    /// <param name="server">The transaction's node.</param>
    /// <param name="transaction">The transaction's id.</param>
    public KeepAlive(Cluster cluster, Uri server, string transaction)
    {
        (_cluster, _server, _transaction) = (cluster, server, transaction);
        _timer = OwnTimers.Instance.CreateTimer(Tick, new WeakReference<KeepAlive>(this), _interval, Timeout.InfiniteTimeSpan);
    }

    public void Dispose() => _timer.Dispose();

    /// <summary>Sends a blocking call, because the application may have blocked its thread pool.</summary>
    private static void Tick(object? reference)
    {
        if (((WeakReference<KeepAlive>)reference!).TryGetTarget(out var owner))
        {
            _ = Blocking.RunInBackground(owner.SendAsync);
        }
    }

    /// <returns>Whether another sign of life will follow.</returns>
    private async Task<bool> SendAsync()
    {
        var sentAt = TimeProvider.System.GetTimestamp();
        var call = new Call(CallKind.Continue, []) { Transaction = _transaction };
        try
        {
            await _cluster.TryAsync(_server, call, CancellationToken.None).ConfigureAwait(false);
        }
        catch (Exception e) when (e is ObjectDisposedException or OperationCanceledException or NodeFailure { IsRetryable: false })
        {
            // The HTTP client or the transaction is gone. The next statement reports why.
            return false;
        }
        catch (NodeFailure)
        {
            // The node may be reachable again before the transaction expires.
        }

        var left = _interval - TimeProvider.System.GetElapsedTime(sentAt);
        return _timer.Change(left > TimeSpan.Zero ? left : TimeSpan.Zero, Timeout.InfiniteTimeSpan);
    }
}
