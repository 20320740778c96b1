using DistDb.Data.Calls;
using DistDb.Data.Threading;

namespace DistDb.Data;

/// <summary>
/// Shows a transaction's node each second that its client is alive, so that the transaction may last for minutes. It does so at once when a
/// connection breaks: if the node has failed, the write lock must be resumed before the application sends its next statement.
/// <para>It also stops if the application loses its connection object without closing it, because that transaction would block all writers
/// for its whole lifetime.</para>
/// </summary>
internal sealed class KeepAlive : IDisposable
{
    /// <summary>A fifth of the time after which nodes take a client for dead by default.</summary>
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(1);

    private readonly WeakReference<TransactionChannel> _channel;
    private readonly NetworkTransport _network;
    private readonly ITimer _timer;

    public KeepAlive(TransactionChannel channel)
    {
        (_channel, _network) = (new(channel), channel.Cluster.Network);
        _timer = OwnTimers.Instance.CreateTimer(Tick, this, _interval, Timeout.InfiniteTimeSpan);
        _network.ConnectionLost += OnConnectionLost;
    }

    public void Dispose()
    {
        _network.ConnectionLost -= OnConnectionLost;
        _timer.Dispose();
    }

    /// <summary>Sends a blocking call, because the application may have blocked its thread pool.</summary>
    private static void Tick(object? owner) => _ = Blocking.RunInBackground(((KeepAlive)owner!).RepeatAsync);

    /// <returns>False if the transaction is gone. Its next statement reports why.</returns>
    private static async Task<bool> SendAsync(TransactionChannel channel)
    {
        var place = channel.Place;
        try
        {
            try
            {
                var call = new Call(CallKind.Continue, []) { Transaction = place.Id };
                await channel.Cluster.TryAsync(place.Server, call, CancellationToken.None).ConfigureAwait(false);
                return true;
            }
            catch (NodeFailure e)
            {
                // Even without another node, this one may be reachable again before the transaction expires.
                var hasMoved =
                    TransactionChannel.IsLossOfNode(e) && await channel.TryLeaveAsync(place, CancellationToken.None).ConfigureAwait(false);
                return hasMoved || e.IsRetryable || channel.Place != place;
            }
        }
        catch (Exception e) when (e is ObjectDisposedException or OperationCanceledException)
        {
            // The HTTP client is gone.
            return false;
        }
    }

    private void OnConnectionLost(Uri server)
    {
        if (_channel.TryGetTarget(out var channel) && channel.Place.Server == server)
        {
            _timer.Change(TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        }
    }

    /// <returns>Whether another sign of life will follow.</returns>
    private async Task<bool> RepeatAsync()
    {
        var sentAt = TimeProvider.System.GetTimestamp();
        if (!_channel.TryGetTarget(out var channel) || !await SendAsync(channel).ConfigureAwait(false))
        {
            Dispose();
            return false;
        }

        var left = _interval - TimeProvider.System.GetElapsedTime(sentAt);
        return _timer.Change(left > TimeSpan.Zero ? left : TimeSpan.Zero, Timeout.InfiniteTimeSpan);
    }
}
