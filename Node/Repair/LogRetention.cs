using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Database;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Storage;

namespace DistDb.Node.Repair;

/// <summary>
/// Decides how much of the log is kept after the databases have stored its effects (docs/design/integrity.md). Thread safe.
/// </summary>
/// <param name="archivedIndex">Returns the last entry that the log archive has copied; null without an archive.</param>
internal sealed partial class LogRetention(
    LogOptions options,
    RaftStorage log,
    RaftLoop raft,
    DatabaseSet databases,
    MemberHoldings holdings,
    CopyRequests requests,
    Func<LogIndex?> archivedIndex,
    TimeProvider time,
    ILogger logger
)
{
    /// <summary>How often truncation is retried for entries that had to be kept. Each truncation costs a sync.</summary>
    private const long RetryMs = 1000;

    private readonly Lock _lock = new();
    private long _dataBytes;
    private LogIndex _checkpoint;
    private long? _retryAtMs;
    private bool _hasWarned;

    /// <summary>The bytes of entries that are kept for nodes which are away.</summary>
    public long TailBytes =>
        options.TailBytesFor(Interlocked.Read(ref _dataBytes), log.Disk.Room.BytesFor(DiskUse.Temporary) + log.EntryBytes, log.Disk.Scale);

    /// <summary>Notes that all files contain this entry on disk.</summary>
    public void OnCheckpoint(LogIndex index)
    {
        Interlocked.Exchange(ref _dataBytes, databases.TotalByteCount);
        Truncate(index);
    }

    /// <summary>Called every few dozen milliseconds.</summary>
    public void Sweep() => Truncate(checkpoint: null);

    private void Truncate(LogIndex? checkpoint)
    {
        lock (_lock)
        {
            if (checkpoint is null && !(time.GetTickMs() >= _retryAtMs))
            {
                return;
            }

            _checkpoint = checkpoint ?? _checkpoint;
            var tailBytes = TailBytes;
            var graceBytes = LogOptions.KeptTails * tailBytes;
            var hasGrace = log.EntryBytes <= graceBytes;
            var dispensable = holdings.FindDispensable();
            LogIndex?[] limits =
            [
                _checkpoint,
                dispensable,
                archivedIndex(),
                requests.KeepLogAfter(log.EntryBytes, graceBytes, log.BaseIndex),
                hasGrace ? holdings.CatchUpFrom : null,
            ];
            var limit = limits.Min()!.Value;
            _retryAtMs = limit < _checkpoint ? time.GetTickMs() + RetryMs : null;
            raft.AllowTrim(limit, tailBytes);

            var isHeld = dispensable <= log.BaseIndex && log.EntryBytes > graceBytes + log.Disk.Scale(LogOptions.CheckpointBytes);
            if (isHeld && !_hasWarned)
            {
                LogGrows(log.EntryBytes >> 20);
            }

            _hasWarned = isHeld;
        }
    }

    [LoggerMessage(
        EventId = 436,
        Level = LogLevel.Warning,
        Message = "The log has grown to {MiB} MiB. It keeps the entries that an unavailable voter still needs, "
            + "because too few of the other voters have all databases. Start that voter. If it is lost, "
            + "remove it, or restore or drop the databases that only it had."
    )]
    private partial void LogGrows(long miB);
}
