using DistDb.Node.Raft;
using DistDb.Node.Replication.Snapshots;

namespace DistDb.Node.Replication.Writes;

/// <summary>What the write loop does next. <see cref="WriteScheduler"/> decides.</summary>
internal abstract record WriteStep
{
    /// <summary>As the leader, execute waiting writes and transactions. This may open and propose an entry.</summary>
    public sealed record Execute(Term Term) : WriteStep;

    /// <summary>As the leader, open and propose an entry with a configuration.</summary>
    public sealed record Configure(Term Term, ProposedMembership Proposal) : WriteStep;

    /// <summary>Open the next entries of the log, at most up to a committed one.</summary>
    public sealed record Replay(LogIndex Committed) : WriteStep;

    /// <summary>Open the next entry, which is not committed yet, if that is possible.</summary>
    public sealed record Prepare(Entry Entry) : WriteStep;

    /// <summary>Commit the open entry to the files, and call <see cref="WriteScheduler.Applied"/>.</summary>
    public sealed record Commit(OpenEntry Entry) : WriteStep;

    /// <summary>Roll back the transactions of an entry that is no longer open.</summary>
    public sealed record RollBack(OpenEntry Entry) : WriteStep;

    /// <summary>Apply the divergent entry with the effect that it has on this node.</summary>
    public sealed record Overrule : WriteStep;

    /// <summary>Call <see cref="WriteScheduler.Discard"/>, and move bad databases away.</summary>
    public sealed record Repair(RepairRequest Request) : WriteStep;

    /// <summary>Install a snapshot, if it is still needed.</summary>
    public sealed record Install(ReceivedSnapshot Snapshot) : WriteStep;

    /// <summary>Commit the waiting rows of the query history.</summary>
    public sealed record FlushHistory : WriteStep;

    /// <summary>Return free pages for a moment, and call <see cref="WriteScheduler.Compacted"/>.</summary>
    public sealed record Compact : WriteStep;

    /// <summary>Begin or continue to sync the databases, and call <see cref="WriteScheduler.Checkpointed"/>.</summary>
    public sealed record Checkpoint : WriteStep;

    /// <summary>Wait until the scheduler wakes the loop, or for a time, which may be infinite.</summary>
    public sealed record Sleep(TimeSpan Duration) : WriteStep;

    /// <summary>End the loop. The files contain all writes that this node has acknowledged, unless they are bad.</summary>
    public sealed record Stop : WriteStep;
}
