using DistDb.Node.Machine;
using DistDb.Node.Raft;

namespace DistDb.Node.Repair.Integrity;

/// <summary>
/// Tracks whether this node has fallen behind the start of the leader's log, and decides whether it then fetches the changed databases
/// before it installs the cluster's file (docs/design/integrity.md). Not thread safe; <see cref="CopyRequests"/> owns it.
/// <para>
/// Only a read replica fetches the databases first, so that its local reads and offline writes continue if its link fails. A voter does
/// not, because a majority may be waiting for it.
/// </para>
/// </summary>
internal sealed class SnapshotDeferral(bool isReadReplica, TimeProvider time)
{
    /// <summary>If no copy makes progress for this long, something is wrong, or a database that is copied first was dropped.</summary>
    public const long PatienceMs = 10_000;

    /// <summary>How often the leader may truncate its log past a deferred snapshot before this node stops deferring snapshots.</summary>
    private const int OutrunCountMax = 3;

    // The leader's last message about entries that it no longer has.
    private (LogIndex BaseIndex, long AtMs)? _lacked;
    private long _progressAtMs;
    private int _outrunCount;

    /// <summary>Whether the leader no longer has the entries that this node needs next.</summary>
    public bool LacksEntries => time.GetTickMs() - _lacked?.AtMs < CopyTurns.TurnMs;

    /// <summary>Whether the cluster's file should wait for the databases.</summary>
    public bool Applies => isReadReplica && _outrunCount < OutrunCountMax && time.GetTickMs() - _progressAtMs < PatienceMs;

    /// <summary>The leader has reported that its log begins after an entry which this node lacks.</summary>
    public void OnLacksEntries(LogIndex baseIndex) => _lacked = (baseIndex, time.GetTickMs());

    /// <summary>Restarts the <see cref="PatienceMs"/> timeout, because a copy is arriving or there is nothing to wait for.</summary>
    public void OnProgress() => _progressAtMs = time.GetTickMs();

    /// <summary>The cluster's file was installed, so this node follows the log again.</summary>
    public void OnInstalled() => (_lacked, _outrunCount) = (null, 0);

    /// <summary>Returns whether the leader has truncated its log past a deferred snapshot, and counts each time that it has.</summary>
    public bool NoteIfOutrun(LogIndex deferred)
    {
        var isOutrun = deferred < _lacked?.BaseIndex;
        _outrunCount += isOutrun ? 1 : 0;
        return isOutrun;
    }
}
