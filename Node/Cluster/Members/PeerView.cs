using DistDb.Node.Transport;

namespace DistDb.Node.Cluster.Members;

/// <summary>A peer's state as this node sees it.</summary>
/// <param name="Report">Its last response of <c>GET /status</c> as UTF-8 JSON; null if there is none yet.</param>
internal sealed record PeerView(LinkState Link, ReadOnlyMemory<byte>? Report);
