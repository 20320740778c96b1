using System.Collections.Concurrent;
using DistDb.Data.Calls;

namespace DistDb.Data;

/// <summary>
/// Shows a transaction's node each second that its client is alive, so that the transaction may last for minutes. It also stops if the
/// application loses its connection object without closing it, because that transaction would block all writers for its whole lifetime.
/// </summary>
internal sealed class KeepAlive : IDisposable
{
    /// <summary>A fifth of the time after which nodes take a client for dead by default.</summary>
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan _tick = TimeSpan.FromMilliseconds(100);
    private static readonly ConcurrentDictionary<WeakReference<KeepAlive>, bool> _all = [];
    private static readonly AutoResetEvent _added = StartThread();

    private readonly Cluster _cluster;
    private readonly Uri _server;
    private readonly string _transaction;
    private readonly WeakReference<KeepAlive> _reference;
    private long _sentAt = TimeProvider.System.GetTimestamp();
    private Task _sending = Task.CompletedTask;

    /// <param name="cluster">Sends the requests.</param>
    /// <param name="server">The transaction's node.</param>
    /// <param name="transaction">The transaction's id.</param>
    public KeepAlive(Cluster cluster, Uri server, string transaction)
    {
        (_cluster, _server, _transaction, _reference) = (cluster, server, transaction, new(this));
        _all[_reference] = true;
        _added.Set();
    }

    public void Dispose() => _all.TryRemove(_reference, out _);

    /// <summary>One thread serves all transactions. A timer would not fire while the application blocks its thread pool.</summary>
    private static AutoResetEvent StartThread()
    {
        var added = new AutoResetEvent(initialState: false);
        var thread = new Thread(() =>
        {
            while (added.WaitOne())
            {
                do
                {
                    Thread.Sleep(_tick);
                } while (TickAll());
            }
        })
        {
            IsBackground = true,
            Name = "DistDb keep-alive",
        };

        // Without the caller's execution context, which may refer to its connection.
        thread.UnsafeStart();
        return added;
    }

    /// <returns>Whether any transaction is open.</returns>
    private static bool TickAll()
    {
        ThreadPoolGrowth.RestoreIfIdle();
        foreach (var (reference, _) in _all)
        {
            if (reference.TryGetTarget(out var owner))
            {
                owner.Tick();
            }
            else
            {
                _all.TryRemove(reference, out _);
            }
        }

        return !_all.IsEmpty;
    }

    private void Tick()
    {
        if (TimeProvider.System.GetElapsedTime(_sentAt) < _interval)
        {
            return;
        }

        if (_sending.IsCompleted)
        {
            (_sentAt, _sending) = (TimeProvider.System.GetTimestamp(), SendAsync());
        }
        else
        {
            ThreadPoolGrowth.GrowIfBlocked();
        }
    }

    private async Task SendAsync()
    {
        var call = new Call(CallKind.Continue, []) { Transaction = _transaction };
        try
        {
            await _cluster.TryAsync(_server, call, CancellationToken.None).ConfigureAwait(false);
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
    }
}
