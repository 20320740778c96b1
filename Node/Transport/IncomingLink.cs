using DistDb.Node.Raft;

namespace DistDb.Node.Transport;

/// <summary>An incoming connection from an authenticated node.</summary>
/// <param name="lifetime">Cancelled to close the connection. May be disposed after <see cref="Dispose"/>.</param>
internal sealed class IncomingLink(PeerIdentity identity, CancellationTokenSource lifetime) : IDisposable
{
    private readonly Lock _lock = new();
    private bool _hasEnded;

    public PeerIdentity Identity => identity;

    public NodeId Peer { get; } = new(identity.Node);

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

    /// <summary>Records that the connection is closed.</summary>
    public void Dispose()
    {
        lock (_lock)
        {
            _hasEnded = true;
        }
    }
}
