using System.Collections.Concurrent;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Members;

/// <summary>The latest status reports of the peers. Thread safe.</summary>
internal sealed class PeerReports(IPeerTransport transport, TimeProvider time)
{
    /// <summary>Nodes report four times a second. One that is frozen or cut off stays connected, but is no part of a majority.</summary>
    private const long DiskReportAgeMaxMs = 2000;

    private readonly ConcurrentDictionary<NodeId, long> _receivedAtMs = new();
    private readonly ConcurrentDictionary<NodeId, NodeReport> _reports = new();

    /// <summary>Stores a peer's report.</summary>
    public void Receive(NodeId from, NodeReport report) => (_reports[from], _receivedAtMs[from]) = (report, time.GetTickMs());

    /// <summary>The room on a peer's disk; null if it is not connected, or has not reported recently.</summary>
    public DiskReport? DiskOf(NodeId peer) =>
        transport.StateOf(peer).IsConnected && _receivedAtMs.TryGetValue(peer, out var at) && time.GetTickMs() - at <= DiskReportAgeMaxMs
            ? _reports[peer].Disk
            : null;

    /// <summary>A peer's response of <c>GET /status</c> as UTF-8 JSON; null if there is none yet.</summary>
    public ReadOnlyMemory<byte>? StatusOf(NodeId peer) =>
        _reports.TryGetValue(peer, out var report) ? report.Status : default(ReadOnlyMemory<byte>?);

    /// <summary>Whether a peer's last report says that its content is in doubt.</summary>
    public bool IsDoubted(NodeId peer) => _reports.GetValueOrDefault(peer) is { IsTrusted: false };

    /// <summary>Whether a peer is connected and reports that its content is not in doubt.</summary>
    public bool IsTrusted(NodeId peer) =>
        transport.StateOf(peer) is { IsConnected: true } link
        && (_reports.TryGetValue(peer, out var report) ? report.IsTrusted : link.Identity is { IsTrusted: true });
}
