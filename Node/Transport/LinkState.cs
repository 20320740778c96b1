namespace DistDb.Node.Transport;

/// <summary>The state of the connections with a peer.</summary>
/// <param name="IsConnected">Whether this node can send messages to the peer.</param>
/// <param name="Problem">The reason if it cannot, if known.</param>
/// <param name="Silence">The time since the peer's last message; null if there was none.</param>
/// <param name="Identity">What the process at the peer's address reported about itself during the handshake; null if not connected. An
/// incoming connection with the peer's id may come from another process; this one is the member that the cluster has recorded.</param>
internal sealed record LinkState(bool IsConnected, string? Problem, TimeSpan? Silence, PeerIdentity? Identity)
{
    /// <summary>More than two missed status reports.</summary>
    private static readonly TimeSpan _silenceMax = TimeSpan.FromSeconds(1);

    /// <summary>Whether the last attempt to connect has reached a node of another cluster.</summary>
    public bool IsOtherCluster { get; init; }

    /// <summary>Whether the peer is connected and sends messages. A frozen process stays connected for a few seconds.</summary>
    public bool IsReachable => IsConnected && Silence < _silenceMax;

    /// <summary>Like <see cref="IsReachable"/>, but also for a peer that has connected a moment ago, and has sent no message yet.</summary>
    public bool MayBeReachable => IsConnected && !(Silence >= _silenceMax);
}
