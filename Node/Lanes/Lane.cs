using DistDb.Node.Commands;
using DistDb.Node.Raft;

namespace DistDb.Node.Lanes;

/// <summary>A committed entry that waits in its lanes. Its data stays in the log.</summary>
internal readonly record struct LaneEntry(LogIndex Index, Term Term, EntryScope Scope);

/// <summary>The committed entries that a lane has not applied and answered yet.</summary>
/// <param name="IsSlow">Whether the first of them takes so long that the lane's clients would time out.</param>
internal readonly record struct LaneBacklog(LogIndex First, LogIndex Last, bool IsSlow);

/// <summary>
/// The write state of one database, or of the cluster's file. It exists only while it has work. Part of the <see cref="WriteScheduler"/>;
/// not thread safe.
/// </summary>
internal sealed class Lane(string name, TimeProvider time)
{
    /// <summary>A single commit rarely has room for more entries than this.</summary>
    public const int SharedMax = 128;

    /// <summary>The time at which an entry counts as slow. A typical entry takes less than a hundredth of this.</summary>
    private static readonly TimeSpan _costlyEntry = TimeSpan.FromMilliseconds(10);

    public string Name { get; } = name;

    /// <summary>The scope of the entries that need only this lane.</summary>
    public EntryScope Scope { get; } = new(name);

    /// <summary>The committed entries that are not applied yet, in log order. If one of them is open, it is the first.</summary>
    public Queue<LaneEntry> Backlog { get; } = new();

    /// <summary>The last entry that was added to the backlog.</summary>
    public LogIndex Last { get; set; }

    /// <summary>
    /// On a follower, the deferral of the first entries in the backlog, if they are waiting or have waited for more entries; otherwise
    /// null.
    /// </summary>
    public Deferral? Deferral { get; set; }

    /// <summary>When a client last needed this lane's entries, as a timestamp, or null. Another client is likely to follow.</summary>
    public long? NeededAt { get; set; }

    /// <summary>The worker that holds the lane for a step, or null.</summary>
    public Worker? Worker { get; set; }

    /// <summary>The entry that has been executed but is not committed to the file yet, or null.</summary>
    public OpenEntry? Open { get; set; }

    /// <summary>On a follower, an entry that clients may wait for, and that is not committed yet.</summary>
    public Entry? Received { get; set; }

    /// <summary>Why the lane's file must be set aside before any other step, or null.</summary>
    public RepairRequest? Repair { get; set; }

    /// <summary>
    /// When the next entry was last postponed because the disk had no room to apply it ahead of earlier entries of other lanes, as a
    /// timestamp; or null.
    /// </summary>
    public long? PostponedAt { get; set; }

    /// <summary>Entries up to this index are committed one at a time, because the entry at this index had an unexpected effect.</summary>
    public LogIndex AloneUpTo { get; set; }

    /// <summary>Whether an interactive transaction on this database has a pending request, or has ended.</summary>
    public bool HasTransactionWork { get; set; }

    /// <summary>Whether transaction statements have run since the lane's last batch. If so, queued writes run next.</summary>
    public bool HasTransacted { get; set; }

    /// <summary>Whether the lane may still have to answer clients for entries from before the last committed term.</summary>
    public bool OwesTerm { get; set; }

    public CompactionTimer Compaction { get; } = new(time);

    public BatchPacer Pacer { get; } = new(time);

    /// <summary>For the pacer: the number of writes that waited when the open entry was committed.</summary>
    public int WaitingCount { get; set; }

    /// <summary>The lane's node in the list of lanes that may have a step to run, or null.</summary>
    public LinkedListNode<Lane>? CandidateNode { get; set; }

    /// <summary>Whether a step may begin an entry in this lane, or sync its file.</summary>
    public bool IsFree => Worker is null && Open is null && Repair is null;

    /// <summary>Whether the lane is free and has applied all its committed entries.</summary>
    public bool IsDrained => IsFree && Backlog.Count == 0;

    /// <summary>Whether the lane holds no state apart from its pacer, so that it can be removed and created again.</summary>
    public bool IsIdle => IsDrained && CandidateNode is null && !Compaction.IsSet && !OwesTerm;

    /// <summary>Whether the lane's recent entries were so slow to apply that it might never catch up with a busy tenant.</summary>
    public bool IsCostly { get; private set; }

    /// <summary>
    /// Updates <see cref="IsCostly"/> after a replay step. The step may have executed only the first of the given entries.
    /// </summary>
    public void NoteReplay(IReadOnlyList<LaneEntry> entries, TimeSpan duration) =>
        IsCostly =
            duration >= _costlyEntry
            && duration
                >= _costlyEntry * entries.Count(e => e.Index <= Open?.Index || !Backlog.TryPeek(out var next) || e.Index < next.Index);

    /// <summary>The next entry of the backlog, and those that may share its commit.</summary>
    public List<LaneEntry> NextEntries() =>
        Backlog.Peek() is var first && (first.Index <= AloneUpTo || Name == DatabaseName.Cluster)
            ? [first]
            : [.. Backlog.Take(SharedMax).TakeWhile(entry => entry.Scope.Lane == Name)];
}
