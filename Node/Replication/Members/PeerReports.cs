using System.Collections.Concurrent;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Members;

/// <summary>The latest status reports of the peers. Thread safe.</summary>
internal sealed class PeerReports(IPeerTransport transport)
{
    private readonly ConcurrentDictionary<NodeId, NodeReport> _reports = new();

    /// <summary>Stores a peer's report.</summary>
    public void Receive(NodeId from, NodeReport report) => _reports[from] = report;

    /// <summary>A peer's response of <c>GET /status</c> as UTF-8 JSON; null if there is none yet.</summary>
    public ReadOnlyMemory<byte>? StatusOf(NodeId peer) =>
        _reports.TryGetValue(peer, out var report) ? report.Status : default(ReadOnlyMemory<byte>?);

    /// <summary>Whether a peer is connected and reports that its content is verified.</summary>
    public bool IsVerified(NodeId peer) =>
        transport.StateOf(peer) is { IsConnected: true } link
        && (_reports.TryGetValue(peer, out var report) ? report.IsVerified : link.Identity is { IsVerified: true });
}
