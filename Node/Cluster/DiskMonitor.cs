using DistDb.Node.Cluster.Members;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Cluster;

/// <summary>
/// Monitors the free space on this node's disk and on the disks of the other voters (docs/design/resources.md). It tells the leader how
/// much a majority can still apply, and tells the operator when this disk is full. Thread safe, except for <see cref="Sweep"/>.
/// </summary>
internal sealed partial class DiskMonitor(
    NodeId self,
    DiskAccount disk,
    MemberDirectory directory,
    PeerReports reports,
    TimeProvider time,
    ILogger logger
)
{
    /// <summary>With a sample for each sweep, these cover a follower that is a minute behind.</summary>
    private const int SamplesMax = 1200;

    /// <summary>A large write fills the disk only until it is refused. A state that lasts this long is worth a log message.</summary>
    private const long SettledMs = 1000;

    /// <summary>How often the unused space of the log and the open databases is released while the disk is nearly full.</summary>
    private const long ReleaseIntervalMs = 5000;

    // How much this node's databases had grown when its log ended at an entry, oldest first.
    private readonly List<(LogIndex Index, long GrowthBytes)> _samples = [];
    private volatile Estimate? _follower;
    private State _logged;
    private long _loggedWasTrueAtMs = time.GetTickMs();
    private long _releaseAtMs;

    private enum State
    {
        Roomy,
        Full,
        Stalled,
    }

    /// <inheritdoc cref="DiskAccount.Room"/>
    public DiskRoom Room => disk.Room;

    /// <inheritdoc cref="DiskWatch.IsHanging"/>
    public bool IsHanging => disk.Watch.IsHanging;

    /// <summary>
    /// On the leader, the free space of the fullest follower among those that are needed for a majority. Null if this node is a majority by
    /// itself, or has too little information about the other nodes.
    /// </summary>
    public DiskRoom? FollowerRoom => _follower?.At(disk.GrowthBytes);

    /// <summary>The history rows that fit into an eighth of the disk. They are limited because no client can delete them.</summary>
    public int HistoryRowsMax => (int)Math.Clamp(disk.CapacityBytes / 8 / QueryHistory.QueryLengthMax, 1, int.MaxValue);

    /// <summary>The limit for each database's idempotency keys, which no client can delete.</summary>
    public long KeyBytesMax => disk.CapacityBytes / 16;

    /// <summary>The limit for the results of those keys on a small disk; otherwise null.</summary>
    public long? RememberedBytesMax => KeyBytesMax is var bytes and < DatabaseOptions.RememberedTotalBytesMax ? bytes : null;

    /// <inheritdoc cref="DiskAccount.Scale"/>
    public long Scale(long bytes) => disk.Scale(bytes);

    /// <summary>On the leader, the free space of a node whose full disk keeps a majority from adding data; otherwise null.</summary>
    public DiskRoom? FindFull() =>
        Room is { IsFull: true } own ? own
        : FollowerRoom is { IsFull: true } follower ? follower
        : null;

    /// <summary>What this node tells its peers.</summary>
    /// <param name="applied">The last entry that all lanes have applied.</param>
    public DiskReport Report(LogIndex applied)
    {
        // The leader subtracts the entries after the last applied one, so entries that are being applied must not be counted here as well.
        var room = disk.Room;
        return new(room.FreeBytes + disk.UncommittedBytes, room.ReserveBytes, room.IsStalled, applied, room.KeptBytes);
    }

    /// <summary>Why this node cannot take a client's write, or null. The write might be committed, but this node could not tell.</summary>
    public Failure? RefusalOf(WriteCommand write) =>
        write.IsPlain && disk.Room is { IsStalled: true } room ? SqliteErrors.DiskFull(room.Refuse(DiskUse.Replay, 0)) : null;

    /// <summary>Why the leader has no room for any write, not even a <c>DELETE</c>; or null.</summary>
    public Failure? RefusalOfAll() =>
        Room is var room && room.BytesFor(DiskUse.Cleanup) <= 0 ? SqliteErrors.DiskFull(room.Refuse(DiskUse.Replay, 0)) : null;

    /// <summary>Called every few dozen milliseconds.</summary>
    /// <returns>Whether the databases and the log should release their unused space now.</returns>
    public bool Sweep(Func<LogIndex> lastIndex)
    {
        var (room, now) = (disk.Sweep(), time.GetTickMs());
        Log(room, now);

        // Read them in this order, so that the growth does not come from a later entry.
        var (growth, index) = (disk.GrowthBytes, lastIndex());
        if (_samples.Count == 0 || _samples[^1].GrowthBytes != growth)
        {
            _samples.Add((index, growth));
            _samples.RemoveRange(0, Math.Max(0, _samples.Count - SamplesMax));
        }

        NodeId[] voters = [.. directory.Membership.Voters];
        var needed = Quorum.Size(Math.Max(1, voters.Length)) - 1;
        _follower = voters
            .Where(voter => voter != self)
            .Select(EstimateOf)
            .OfType<Estimate>()
            .OrderByDescending(estimate => estimate.At(growth).BytesFor(DiskUse.Cleanup))
            .ElementAtOrDefault(needed - 1);

        // A large entry can stall a disk that is far from full, and may fit once the write-ahead logs are truncated.
        var releases = (room.IsStalled || room.IsNearlyFull) && now >= _releaseAtMs;
        _releaseAtMs = releases ? now + ReleaseIntervalMs : _releaseAtMs;
        return releases;
    }

    private Estimate? EstimateOf(NodeId peer) =>
        reports.DiskOf(peer) is { } report
            ? new(report.ToRoom(peer), _samples[Math.Max(0, _samples.FindLastIndex(s => s.Index <= report.Applied))].GrowthBytes)
            : null;

    private void Log(DiskRoom room, long now)
    {
        var state =
            room.IsStalled ? State.Stalled
            : room.IsFull ? State.Full
            : State.Roomy;
        if (state == _logged)
        {
            _loggedWasTrueAtMs = now;
        }

        if (now - _loggedWasTrueAtMs < SettledMs)
        {
            return;
        }

        (_logged, _loggedWasTrueAtMs) = (state, now);
        var (free, reserve) = (DiskRoom.Format(room.FreeBytes), DiskRoom.Format(room.ReserveBytes + room.KeptBytes));
        switch (state)
        {
            case State.Stalled:
                LogStalled(disk.Folder, free);
                break;
            case State.Full:
                LogFull(disk.Folder, free, reserve);
                break;
            default:
                LogRoomy(disk.Folder, free);
                break;
        }
    }

    [LoggerMessage(
        EventId = 456,
        Level = LogLevel.Warning,
        Message = "The disk of {Folder} is full: it has {Free} free, and {Reserve} are reserved. Writes that add data need a majority of "
            + "other nodes. Delete rows, drop tables or databases, or add disk space."
    )]
    private partial void LogFull(string folder, string free, string reserve);

    [LoggerMessage(
        EventId = 457,
        Level = LogLevel.Error,
        Message = "The disk of {Folder} has {Free} free, which is too little for the next log entry. This node serves reads "
            + "from stale data, and resumes automatically when space is available. Add disk space."
    )]
    private partial void LogStalled(string folder, string free);

    [LoggerMessage(EventId = 458, Level = LogLevel.Information, Message = "The disk of {Folder} has enough space again: {Free} free.")]
    private partial void LogRoomy(string folder, string free);

    /// <summary>
    /// An estimate of a follower's free space. It is based on a report that is up to a quarter of a second old, and that is effectively
    /// even older if the follower lags.
    /// </summary>
    /// <param name="Reported">The room in the report.</param>
    /// <param name="GrowthBytes">This node's <see cref="DiskAccount.GrowthBytes"/> at the last entry that the follower had applied.</param>
    private sealed record Estimate(DiskRoom Reported, long GrowthBytes)
    {
        /// <summary>The follower's free space after it has applied the same entries as this node.</summary>
        public DiskRoom At(long growthBytes) => Reported with { FreeBytes = Reported.FreeBytes - (growthBytes - GrowthBytes) };
    }
}
