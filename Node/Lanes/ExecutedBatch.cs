using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;

namespace DistDb.Node.Lanes;

/// <summary>The writes that the leader executes for one log entry, and their outcomes.</summary>
/// <param name="term">The leader's term.</param>
/// <param name="begunAt">When the execution began, as a timestamp.</param>
internal sealed class ExecutedBatch(EntryScope scope, Term term, long begunAt)
{
    public EntryScope Scope { get; } = scope;

    public Term Term { get; } = term;

    /// <summary>When the execution began, as a timestamp.</summary>
    public long BegunAt { get; } = begunAt;

    /// <summary>When the batch was proposed, as a timestamp; 0 until then.</summary>
    public long ProposedAt { get; set; }

    /// <summary>Writes that are part of the log entry.</summary>
    public List<(QueuedWrite Write, WriteOutcome.Succeeded Outcome)> Succeeded { get; } = [];

    /// <summary>
    /// Writes that are answered but not part of the log entry. Their answers wait for the commit too, because they may depend on the
    /// batch's changes, which may never be committed.
    /// </summary>
    public List<(QueuedWrite Write, WriteOutcome Outcome)> Unlogged { get; } = [];

    /// <summary>The transaction with the effects of the writes; null if the database cannot be written, or after a rollback.</summary>
    public EntryTransaction? Transaction { get; set; }

    /// <summary>Why the database cannot be written at all, or null.</summary>
    public Failure? Refusal { get; set; }

    /// <summary>All writes of the batch. The writes from each node are in the order in which that node submitted them.</summary>
    public IEnumerable<QueuedWrite> Writes =>
        Succeeded.Select(s => s.Write).Concat(Unlogged.Select(u => u.Write)).OrderBy(write => write.Command.Id.Sequence);

    /// <summary>The entry to propose.</summary>
    /// <param name="self">This node. Other nodes answer their own clients when they execute the entry.</param>
    /// <param name="mayRejectCommit">Whether SQLite may reject the commit because of the data.</param>
    public OpenEntry ToEntry(NodeId self, bool mayRejectCommit) =>
        new(
            Scope,
            LogIndex.Zero,
            Term,
            [.. Succeeded.Where(s => s.Write.Command.Id.Node == self.Value).Select(s => (s.Write.Command.Id, s.Outcome.Results))]
        )
        {
            Batch = this,
            Transaction = Transaction,
            IsFinal = Succeeded.Count > 0 && !mayRejectCommit && Succeeded.TrueForAll(s => s.Write.Command.IsPlain),
        };
}
