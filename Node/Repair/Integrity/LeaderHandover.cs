using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Machine;

namespace DistDb.Node.Repair.Integrity;

/// <summary>
/// Transfers leadership away from a node whose files, disk or backlog keep it from executing writes (docs/design/integrity.md).
/// </summary>
internal sealed partial class LeaderHandover(
    ReplicationOptions options,
    HealthMonitor health,
    RaftLoop raft,
    LeaderPreference preference,
    ILogger logger
)
{
    private const long TransferAgainMs = 1000;

    /// <summary>
    /// The interval between attempts if only some databases are waiting. An attempt pauses all databases, and fails if the successor is far
    /// behind.
    /// </summary>
    private const long TransferRarelyMs = 10_000;

    /// <summary>Small copies usually arrive at once. Only a longer wait is worth an election.</summary>
    private const long PatienceMs = 2000;

    /// <summary>Followers finish a long write at slightly different times, and report only four times a second.</summary>
    private const long BacklogPatienceMs = 750;

    private long _abreastAtMs = options.Runtime.Time.GetTickMs();
    private long _transferAtMs = long.MinValue / 2;
    private long _soundAtMs = options.Runtime.Time.GetTickMs();

    /// <summary>
    /// If this node is the leader, transfers leadership and waits briefly for that. A worker calls this before discarding all files.
    /// </summary>
    public void TransferNow()
    {
        if (raft.Leadership.IsLeader)
        {
            LogTransfers();
            _ = options.Runtime.TryWait(raft.TransferLeadershipAsync(), options.TransferTimeout);
        }
    }

    /// <summary>Transfers leadership if this leader cannot do its work, and another node can. Called regularly.</summary>
    public void Sweep()
    {
        var now = options.Runtime.Time.GetTickMs();
        _soundAtMs = health.FindFailing(null, file => file.CanRead) is null ? now : _soundAtMs;
        _abreastAtMs = preference.IsOutpaced ? _abreastAtMs : now;
        if (!raft.Leadership.IsLeader || now - _transferAtMs <= TransferAgainMs)
        {
            return;
        }

        // An election pauses the writes of all databases, so it is only worthwhile after a database has been blocked for a while.
        var hasWaited = (now - _soundAtMs >= PatienceMs && preference.HasMoreTrouble) || now - _abreastAtMs >= BacklogPatienceMs;
        if (
            health.IsReplacingAll
            || (hasWaited && now - _transferAtMs >= TransferRarelyMs)
            || preference.LacksRoom
            || preference.HasWorseDisk
        )
        {
            _transferAtMs = now;
            _ = raft.TransferLeadershipAsync();
        }
    }

    [LoggerMessage(EventId = 425, Level = LogLevel.Information, Message = "Repair: transferring leadership first.")]
    private partial void LogTransfers();
}
