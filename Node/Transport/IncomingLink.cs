using DistDb.Node.Raft;

namespace DistDb.Node.Transport;

/// <summary>An incoming connection from an authenticated node.</summary>
/// <param name="lifetime">Cancelled to close the connection. May be disposed after <see cref="Dispose"/>.</param>
internal sealed class IncomingLink(PeerIdentity identity, CancellationTokenSource lifetime) : IDisposable
{
    private readonly Lock _lock = new();
    private IncomingLink? _bulk;
    private bool _hasEnded;

    public PeerIdentity Identity => identity;

    public NodeId Peer { get; } = new(identity.Node);

    /// <summary>Registers the same process's bulk connection, and closes its previous one. Call before <see cref="Dispose"/>.</summary>
    public void Attach(IncomingLink bulk) => Interlocked.Exchange(ref _bulk, bulk)?.End();

    /// <summary>Closes the connection, unless it is already closed.</summary>
    public void End()
    {
        lock (_lock)
        {
            if (!_hasEnded)
            {
                // Cancel on another thread, because continuations may run synchronously.
                lifetime.CancelAfter(TimeSpan.Zero);
            }
        }
    }

    /// <summary>Records that the connection is closed, and closes its bulk connection.</summary>
    public void Dispose()
    {
        lock (_lock)
        {
            _hasEnded = true;
        }

        Volatile.Read(ref _bulk)?.End();
    }
}
