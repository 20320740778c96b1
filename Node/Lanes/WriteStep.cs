using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Raft;

namespace DistDb.Node.Lanes;

/// <summary>What a <see cref="Worker"/> does next. <see cref="WriteScheduler"/> decides.</summary>
/// <param name="Scope">The lanes that the worker holds exclusively during the step; null for none.</param>
internal abstract record WriteStep(EntryScope? Scope)
{
    /// <summary>As the leader, execute a lane's waiting writes, or one operation. This may open and propose an entry.</summary>
    public sealed record Execute(EntryScope Scope, Term Term, WriteId? Operation = null) : WriteStep(Scope)
    {
        /// <summary>
        /// Whether this is a trial run that proposes nothing. A successful operation is put back in the queue, and reported with
        /// <see cref="WriteScheduler.Approved"/>.
        /// </summary>
        public bool IsTrial { get; init; }
    }

    /// <summary>
    /// Execute the waiting statements of a database's interactive transactions, grant the write lock, or undo a transaction that has ended.
    /// </summary>
    /// <param name="MayGrant">Whether this node leads, and may execute writes in the lane.</param>
    public sealed record Transact(EntryScope Scope, bool MayGrant = false) : WriteStep(Scope);

    /// <summary>As the leader, open and propose one of the first entries of a new cluster.</summary>
    public sealed record Form(Term Term) : WriteStep(EntryScope.All);

    /// <summary>As the leader, open and propose an entry with a configuration.</summary>
    public sealed record Configure(Term Term, ProposedMembership Proposal) : WriteStep(EntryScope.Cluster);

    /// <summary>Open a lane's next committed entry, and as many of the following ones as can share its commit.</summary>
    public sealed record Replay(IReadOnlyList<LaneEntry> Entries) : WriteStep(Entries[0].Scope)
    {
        /// <summary>Whether the step's only entry had an unexpected result before (<see cref="WriteScheduler.Repeat"/>).</summary>
        public bool IsRepeated { get; init; }
    }

    /// <summary>Open an entry that is not committed yet, if it is the next one of its lane.</summary>
    public sealed record Prepare(EntryScope Scope, Entry Entry) : WriteStep(Scope);

    /// <summary>Commit an open entry to the files, and call <see cref="WriteScheduler.Applied"/>.</summary>
    public sealed record Commit(OpenEntry Entry) : WriteStep(Entry.Scope);

    /// <summary>Roll back the transaction of an entry that is no longer open.</summary>
    public sealed record RollBack(OpenEntry Entry) : WriteStep(new EntryScope(Entry.Scope.Lane));

    /// <summary>Call <see cref="WriteScheduler.DiscardAll"/>, and move all files aside, because the cluster's file is bad.</summary>
    public sealed record Repair(RepairRequest Request) : WriteStep(EntryScope.All);

    /// <summary>Call <see cref="WriteScheduler.Discard(Worker)"/>, and move the bad file of a database away.</summary>
    public sealed record SetAside(RepairRequest Request) : WriteStep(new EntryScope(Request.Database));

    /// <summary>Install the copy of a missing, stopped or damaged database, and apply the entries that its lane has skipped.</summary>
    public sealed record InstallOne(ReceivedSnapshot Snapshot) : WriteStep(new EntryScope(Snapshot.Database!));

    /// <summary>Install a snapshot if it fits, and call <see cref="WriteScheduler.Restart"/>.</summary>
    public sealed record Install(ReceivedSnapshot Snapshot) : WriteStep(EntryScope.All);

    /// <summary>Delete a snapshot that is no longer needed.</summary>
    public sealed record Reject(ReceivedSnapshot Snapshot) : WriteStep(Scope: null);

    /// <summary>Add some of these entries to the query history, and call <see cref="WriteScheduler.Recorded"/>.</summary>
    public sealed record Record(LogIndex First, LogIndex Last) : WriteStep(new EntryScope(DatabaseName.HistoryQuery.Value));

    /// <summary>Briefly release free pages of a database, and call <see cref="WriteScheduler.Compacted"/>.</summary>
    public sealed record Compact(EntryScope Scope) : WriteStep(Scope)
    {
        /// <summary>Whether the database has not been used for a while, and gives up its cache.</summary>
        public bool IsIdle { get; init; }
    }

    /// <summary>Sync a file for a checkpoint. If its lane is busy, the step runs without holding the lane.</summary>
    public sealed record Sync(string Name, bool HasLane) : WriteStep(HasLane ? new EntryScope(Name) : null);

    /// <summary>Record that all files contain the entries up to an index on disk, so that the log can be truncated.</summary>
    public sealed record Checkpoint(LogIndex Index) : WriteStep(Scope: null);

    /// <summary>Wait until the scheduler wakes the worker, or for a time, which may be infinite.</summary>
    public sealed record Sleep(TimeSpan Duration) : WriteStep(Scope: null);

    /// <summary>
    /// End the worker. Once the last worker has ended, the files contain all writes that this node has acknowledged, unless a file is bad.
    /// </summary>
    public sealed record Stop() : WriteStep(Scope: null);
}
