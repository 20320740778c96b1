using System.Collections.Concurrent;
using System.Text.Json;
using DistDb.Node.Machine;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Cluster.Members;

/// <summary>The latest status reports of the peers. Thread safe.</summary>
internal sealed class PeerReports(IPeerTransport transport, TimeProvider time)
{
    /// <summary>
    /// Nodes report four times a second. A node that is frozen or cut off stays connected, but does not count towards a majority.
    /// </summary>
    private const long DiskReportAgeMaxMs = 2000;

    /// <summary>A peer that gets no entry or chunk for this long is not catching up.</summary>
    private const long ProgressAgeMaxMs = 5000;

    private readonly ConcurrentDictionary<NodeId, long> _progressAtMs = new();
    private readonly ConcurrentDictionary<NodeId, long> _receivedAtMs = new();
    private readonly ConcurrentDictionary<NodeId, NodeReport> _reports = new();

    public void Receive(NodeId from, NodeReport report)
    {
        if (report.IsCopying || report.Holdings.Last != HoldingsOf(from)?.Last)
        {
            NoteProgress(from);
        }

        (_reports[from], _receivedAtMs[from]) = (report, time.GetTickMs());
    }

    /// <summary>A peer has received more of the log, or is fetching a snapshot.</summary>
    public void NoteProgress(NodeId peer) => _progressAtMs[peer] = time.GetTickMs();

    /// <summary>What a peer had at its last report, however long ago; null if there was none since this node's start.</summary>
    public Holdings? HoldingsOf(NodeId peer) => _reports.GetValueOrDefault(peer)?.Holdings;

    /// <summary>The entry after which a peer needs the log; null unless it is connected and makes progress.</summary>
    public LogIndex? CatchesUpFrom(NodeId peer) =>
        transport.StateOf(peer).IsConnected && _progressAtMs.TryGetValue(peer, out var at) && time.GetTickMs() - at <= ProgressAgeMaxMs
            ? HoldingsOf(peer)?.Committed ?? LogIndex.Zero
            : null;

    /// <summary>The room on a peer's disk; null if it is not connected, or has not reported recently.</summary>
    public DiskReport? DiskOf(NodeId peer) =>
        transport.StateOf(peer).IsConnected && _receivedAtMs.TryGetValue(peer, out var at) && time.GetTickMs() - at <= DiskReportAgeMaxMs
            ? _reports[peer].Disk
            : null;

    /// <summary>Whether a peer has a backlog of committed entries, or has not reported recently.</summary>
    public bool IsBehind(NodeId peer) => DiskOf(peer) is null || _reports[peer].IsBehind;

    /// <summary>The marks that a peer has reported recently.</summary>
    public IReadOnlyList<MarkReport> MarksOf(NodeId peer) => DiskOf(peer) is null ? [] : _reports[peer].Marks;

    /// <summary>A peer's response of <c>GET /status</c> as UTF-8 JSON; null if there is none yet.</summary>
    public ReadOnlyMemory<byte>? StatusOf(NodeId peer) =>
        _reports.TryGetValue(peer, out var report) ? report.Status : default(ReadOnlyMemory<byte>?);

    /// <summary>Whether a peer's outbox had writes at its last report, however long ago.</summary>
    public bool HasOfflineWrites(NodeId peer)
    {
        if (StatusOf(peer) is not { IsEmpty: false } json)
        {
            return false;
        }

        using var status = JsonDocument.Parse(json);
        return status.RootElement.TryGetProperty("outbox", out var outbox) && outbox.ValueKind != JsonValueKind.Null;
    }

    /// <summary>Whether a peer's last report says that its cluster's file is suspect, so that it executes no writes at all.</summary>
    public bool IsSuspect(NodeId peer) => _reports.GetValueOrDefault(peer) is { Trouble: int.MaxValue };

    /// <summary>A peer's <see cref="NodeReport.Trouble"/>; the worst if it is not connected, or has stopped reporting.</summary>
    public int TroubleOf(NodeId peer) =>
        transport.StateOf(peer) is not { IsConnected: true } link ? int.MaxValue
        : _reports.TryGetValue(peer, out var report) ? (DiskOf(peer) is null ? int.MaxValue : report.Trouble)
        : link.Identity is { IsTrusted: true } ? 0
        : int.MaxValue;

    /// <summary>Whether a peer is connected and reports, and is not known to lack or suspect a file.</summary>
    public bool IsTrusted(NodeId peer, string name) =>
        TroubleOf(peer) < int.MaxValue && _reports.GetValueOrDefault(peer)?.Suspects.Contains(name) != true;

    /// <summary>Whether a peer has just reported that it lacks or suspects a file, or too many files to list them.</summary>
    public bool ReportsLossOf(NodeId peer, string name) =>
        DiskOf(peer) is not null && (!IsTrusted(peer, name) || _reports[peer].Suspects.Count >= NodeReport.SuspectsMax);
}
