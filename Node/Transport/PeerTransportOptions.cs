using System.Net;
using System.Net.Security;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Tls;
using DistDb.Node.Raft;

namespace DistDb.Node.Transport;

/// <summary>Timeouts and limits for the connections between nodes. The peers are set by <see cref="IPeerTransport.SetPeers"/>.</summary>
internal sealed record PeerTransportOptions
{
    public required NodeId Self { get; init; }

    /// <summary>Provides the threads that receive and send messages on open connections.</summary>
    public NodeRuntime Runtime { get; init; } = NodeRuntime.Machine;

    /// <summary>
    /// Returns the cluster secrets that peers may prove. This node proves the first. They may change at any time; called for each frame.
    /// </summary>
    public required Func<IReadOnlyList<byte[]>> GetSecrets { get; init; }

    /// <summary>
    /// Base URLs, such as <c>http://127.0.0.1:8081</c>, at which a joining node looks for any members of the cluster. Used only while
    /// joining.
    /// </summary>
    public IReadOnlyList<Uri> Hosts { get; init; } = [];

    /// <summary>Where to look for nodes while joining or while a peer cannot be reached; see <see cref="SeedResolver"/>.</summary>
    public IReadOnlyList<Uri> Seeds { get; init; } = [];

    /// <summary>The DNS server for <see cref="Seeds"/>; null for the operating system's.</summary>
    public IPEndPoint? DnsServer { get; init; }

    /// <summary>
    /// Creates the TLS options for a peer whose URL begins with <c>https://</c>. Called for each connection. Default: trust the root
    /// certificates of the operating system.
    /// </summary>
    public Func<SslClientAuthenticationOptions> CreateTlsOptions { get; init; } = CertificateTrust.OfSystem.CreateClientOptions;

    /// <summary>
    /// Returns the TLS options for connections from peers; null if this node does not use TLS. Called for each connection.
    /// </summary>
    public Func<SslServerAuthenticationOptions?> GetServerTlsOptions { get; init; } = () => null;

    /// <summary>Delay before the first attempt to reconnect. Default 50 ms: a heartbeat.</summary>
    public TimeSpan ReconnectDelayMin { get; init; } = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// Maximum delay; the delay doubles after each failed attempt. Default 1 s, so that a node that returns is connected within that time.
    /// </summary>
    public TimeSpan ReconnectDelayMax { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>Timeout for connecting and the handshake. Default 3 s.</summary>
    public TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>
    /// A connection is replaced if the peer has sent messages since it was established, but then none for this long. Default 3 s: twelve
    /// missing status reports, and a fifth of the time after which an idle connection is considered dead.
    /// </summary>
    public TimeSpan SilenceMax { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>
    /// A bulk connection is replaced if messages are in transit, but the peer confirms nothing for this long. Default 10 s, because the
    /// peer does not read while it writes a snapshot to its disk.
    /// </summary>
    public TimeSpan BulkSilenceMax { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Maximum bytes of bulky messages in transit to each peer; a single one may exceed it. Further ones are dropped. Default 32 MiB: the
    /// largest write, and several times what snapshots and other writes need. Less if memory is scarce.
    /// </summary>
    public long BulkBytesMax { get; init; } = AvailableMemory.Part(24, 32 << 20);

    /// <summary>Maximum time to send the queued messages of a connection that is no longer needed. Default 1 s.</summary>
    public TimeSpan FarewellTimeout { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>Maximum number of connected nodes that are not peers, because they or this node are joining. Default 32.</summary>
    public int NonMembersMax { get; init; } = 32;

    /// <summary>
    /// Maximum number of incoming connections that are not authenticated yet. Default 64, more than any number of nodes that start
    /// together.
    /// </summary>
    public int HandshakesMax { get; init; } = 64;

    /// <summary>
    /// Maximum number of queued messages for each peer. Further messages are dropped, which all protocols on top of the transport tolerate.
    /// Default 8192.
    /// </summary>
    public int OutboundMessagesMax { get; init; } = 8192;

    /// <summary>Messages are combined into one frame up to this size, in bytes. Default 256 KiB.</summary>
    public int FrameBytesTarget { get; init; } = 256 << 10;
}
