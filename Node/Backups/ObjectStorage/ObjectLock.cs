using System.Text;

namespace DistDb.Node.Backups.ObjectStorage;

/// <summary>
/// A lock between nodes that share a directory in an object store. It avoids duplicate work, but a node that was paused may not know that
/// it has lost the lock. The lock is an object with its holder and a number that changes with each write.
/// </summary>
/// <param name="store">The store, which must support conditional writes.</param>
/// <param name="holder">The name of this node, without a space.</param>
internal sealed class ObjectLock(ObjectStore store, string name, string holder)
{
    private readonly ObjectStore _store = store;
    private readonly string _name = name;
    private readonly string _holder = holder;

    private const string Free = "-";

    private static readonly TimeSpan _renewalInterval = TimeSpan.FromSeconds(30);

    /// <summary>Short, because the node may be stopping.</summary>
    private static readonly TimeSpan _releaseTimeout = TimeSpan.FromSeconds(3);

    /// <summary>The lock of a node that has not renewed it for this time can be taken over.</summary>
    private static readonly TimeSpan _expiry = TimeSpan.FromMinutes(3);

    /// <summary>The newest lock of another node, and when this node first saw it. Clocks of different nodes are never compared.</summary>
    private (string ETag, long SeenAt)? _other;

    /// <summary>Acquires the lock until the result is disposed; null if another node has it.</summary>
    /// <exception cref="ObjectStoreException">The store failed.</exception>
    public async Task<IAsyncDisposable?> TryEnterAsync(CancellationToken cancellationToken)
    {
        var current = await _store.ReadAsync(_name, cancellationToken);
        if (current is { } existing && !IsAvailable(existing.Content, existing.ETag))
        {
            return null;
        }

        var eTag = await _store.TryWriteAsync(_name, Content(_holder), current?.ETag, cancellationToken);
        return eTag is null ? null : new Held(this, eTag);
    }

    private static byte[] Content(string holder) => Encoding.UTF8.GetBytes($"{holder} {Guid.NewGuid():n}\n");

    private bool IsAvailable(byte[] content, string eTag)
    {
        // After a crash, a node finds its own lock.
        var current = Encoding.UTF8.GetString(content).Split(' ')[0];
        if (current == Free || current == _holder)
        {
            return true;
        }

        if (_other?.ETag != eTag)
        {
            _other = (eTag, _store.Time.GetTimestamp());
        }

        return _store.Time.GetElapsedTime(_other.Value.SeenAt) >= _expiry;
    }

    /// <summary>The acquired lock. Renews it until it is disposed.</summary>
    private sealed class Held : IAsyncDisposable
    {
        private readonly ObjectLock _lock;
        private readonly CancellationTokenSource _end = new();

        // Cancels requests. A running renewal must complete if it can, because the release needs its ETag.
        private readonly CancellationTokenSource _deadline = new();
        private readonly Task _renewing;
        private string? _eTag;

        public Held(ObjectLock owner, string eTag)
        {
            (_lock, _eTag) = (owner, eTag);
            _renewing = RenewAsync();
        }

        public async ValueTask DisposeAsync()
        {
            using var deadline = _deadline;
            deadline.CancelAfter(_releaseTimeout);
            await _end.CancelAsync();
            await _renewing;
            _end.Dispose();
            if (_eTag is null)
            {
                return;
            }

            try
            {
                await _lock._store.TryWriteAsync(_lock._name, Content(Free), _eTag, deadline.Token);
            }
            catch (Exception e) when (e is ObjectStoreException or OperationCanceledException)
            {
                // The lock expires.
            }
        }

        private async Task RenewAsync()
        {
            try
            {
                while (_eTag is not null)
                {
                    await Task.Delay(_renewalInterval, _lock._store.Time, _end.Token);
                    try
                    {
                        _eTag = await _lock._store.TryWriteAsync(_lock._name, Content(_lock._holder), _eTag, _deadline.Token);
                    }
                    catch (ObjectStoreException)
                    {
                        // Try again. Other nodes take over the lock if this takes too long.
                    }
                }
            }
            catch (OperationCanceledException) when (_end.IsCancellationRequested)
            {
                // Disposed.
            }
        }
    }
}
