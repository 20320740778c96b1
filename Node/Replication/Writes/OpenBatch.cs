using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;

namespace DistDb.Node.Replication.Writes;

/// <summary>
/// The writes that the leader has executed in its open SQLite transaction and proposed as a log entry. There is at most one; new writes
/// wait while a majority confirms it.
/// </summary>
internal sealed class OpenBatch(LogIndex index, Term term, long begunAt)
{
    private bool _isRefused;

    /// <summary>Its log index.</summary>
    public LogIndex Index { get; } = index;

    /// <summary>The leader's term.</summary>
    public Term Term { get; } = term;

    /// <summary>Writes that are part of the log entry.</summary>
    public List<(QueuedWrite Write, WriteOutcome.Succeeded Outcome)> Succeeded { get; } = [];

    /// <summary>When its execution began, as a timestamp.</summary>
    public long BegunAt { get; } = begunAt;

    /// <summary>When it was proposed, as a timestamp.</summary>
    public long ProposedAt { get; set; }

    /// <summary>Whether the clients of <see cref="Succeeded"/> have been answered.</summary>
    public bool IsAnswered { get; set; }

    /// <summary>The number of writes that waited for the next batch when this one was answered.</summary>
    public int WaitingCount { get; set; }

    /// <summary>Whether the proposal was rejected, so that the log does not contain it. Set by the Raft loop.</summary>
    public bool IsRefused
    {
        get => Volatile.Read(ref _isRefused);
        set => Volatile.Write(ref _isRefused, value);
    }

    /// <summary>The proposed writes; null if the entry is a configuration or the cluster's id.</summary>
    public WriteBatch? Content { get; set; }

    /// <summary>
    /// Writes that are answered but not part of the log entry. Their answers wait for the commit too, because they may depend on the
    /// batch's changes, which may never be committed.
    /// </summary>
    public List<(QueuedWrite Write, WriteOutcome Outcome)> Unlogged { get; } = [];

    /// <summary>All writes, those of each node in their order.</summary>
    public IEnumerable<QueuedWrite> Writes =>
        Succeeded.Select(s => s.Write).Concat(Unlogged.Select(u => u.Write)).OrderBy(write => write.Command.Id.Sequence);
}
