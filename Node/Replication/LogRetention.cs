using DistDb.Node.Database;
using DistDb.Node.Disk;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Maintenance;
using DistDb.Node.Replication.Members;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication;

/// <summary>Decides how much of the log is kept after the databases have stored its effects (ADR 44). Thread safe.</summary>
internal sealed partial class LogRetention(
    NodeId self,
    LogOptions options,
    RaftStorage log,
    RaftLoop raft,
    DatabaseSet databases,
    MemberDirectory directory,
    PeerReports reports,
    CopyRecords copies,
    CopyRequests requests,
    LogArchiving? archiver,
    TimeProvider time,
    ILogger logger
)
{
    /// <summary>How often the entries that were kept for someone are looked at again. Each truncation costs a sync.</summary>
    private const long RetryMs = 1000;

    private readonly Lock _lock = new();
    private long _dataBytes;
    private LogIndex _checkpoint;
    private long? _retryAtMs;
    private bool _hasWarned;

    /// <summary>The bytes of entries that are kept for nodes which are away.</summary>
    public long TailBytes =>
        options.TailBytesFor(Interlocked.Read(ref _dataBytes), log.Disk.Room.BytesFor(DiskUse.Temporary) + log.EntryBytes, log.Disk.Scale);

    /// <summary>What this node has.</summary>
    /// <remarks>A snapshot makes databases missing before it advances the log, so the indexes must be read first.</remarks>
    public Holdings Holdings =>
        new(raft.CommitIndex, log.LastIndex, databases.IsOpen ? databases.Missing.All.Count : int.MaxValue, copies.HasUnconfirmed);

    /// <summary>
    /// The last entry that may be deleted without risking data if a voter is lost. A voter that needs a deleted entry gives up its files of
    /// the databases that have changed. So a majority must have the entry and all databases, or every voter must have it. That includes
    /// a voter that seems too far behind to use this log, because it may have come further since its last report.
    /// </summary>
    /// <param name="voters">What each voter has at least; null if that is unknown.</param>
    /// <param name="trustsCopies">Whether unconfirmed copies count. A voter that gives up its file cannot expose a bad one.</param>
    public static LogIndex FindDispensable(IReadOnlyList<Holdings?> voters, bool trustsCopies = true)
    {
        bool IsComplete(Holdings? voter) => voter is { MissingCount: 0 } has && (trustsCopies || !has.HasUnconfirmed);
        var ofMajority = Quorum.Reached([.. voters.Select(voter => IsComplete(voter) ? voter!.Value.Committed.Value : 0)]);
        return new(Math.Max(ofMajority, voters.Min(voter => voter?.Committed.Value ?? 0)));
    }

    /// <summary>All files have an entry on disk.</summary>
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
            var dispensable = FindDispensable(trustsCopies: !hasGrace);
            LogIndex?[] limits =
            [
                _checkpoint,
                dispensable,
                archiver?.ArchivedIndex,
                requests.KeepLogAfter(log.EntryBytes, graceBytes, log.BaseIndex),
                hasGrace ? directory.Peers.Min(reports.CatchesUpFrom) : null,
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

    private LogIndex? FindDispensable(bool trustsCopies) =>
        directory.Membership is var members && members.IsVoter(self)
            ? FindDispensable([.. members.Voters.Select(voter => voter == self ? Holdings : reports.HoldingsOf(voter))], trustsCopies)
            : null;

    [LoggerMessage(
        EventId = 436,
        Level = LogLevel.Warning,
        Message = "The log has grown to {MiB} MiB. It keeps the entries that an absent voter lacks, because too few of the others have all "
            + "databases. Start that voter. If it is lost, remove it, or restore or drop the databases that only it had."
    )]
    private partial void LogGrows(long miB);
}
