using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;

namespace DistDb.Node.Lanes;

/// <summary>The stage of an <see cref="OpenEntry"/>.</summary>
internal enum EntryStage
{
    /// <summary>The entry's changes are in an open SQLite transaction. Raft has not committed or discarded it yet.</summary>
    Executed,

    /// <summary>Raft has committed the entry.</summary>
    Committed,

    /// <summary>The entry is committed, and clients may already know its results, so reads wait for it.</summary>
    Acknowledged,

    /// <summary>The entry's changes are committed to the files.</summary>
    Applied,

    /// <summary>The entry's changes were undone. If Raft commits the entry, it is executed again.</summary>
    RolledBack,
}

/// <summary>
/// A log entry that has been executed, but whose SQLite transaction is not committed yet. It is either the leader's proposal or a
/// follower's replay. If several replayed entries share one SQLite commit, the last of them represents all. Only the
/// <see cref="WriteScheduler"/> changes the stage of an open entry.
/// </summary>
/// <param name="index">The entry's log index; zero for a proposal.</param>
/// <param name="term">The entry's term. If the committed log has another term at that index, it contains a different entry.</param>
/// <param name="own">The results of the entry's writes that clients of this node are waiting for, in order.</param>
internal sealed class OpenEntry(
    EntryScope scope,
    LogIndex index,
    Term term,
    IReadOnlyList<(WriteId Id, IReadOnlyList<StatementResult> Results)> own
)
{
    // Held while clients are answered, so that the lane cannot report later entries to PendingWrites before this entry.
    private readonly Lock _answering = new();
    private bool _isAnswered;

    public EntryScope Scope { get; } = scope;

    /// <summary>The entry's log index; zero until a proposal is appended.</summary>
    public LogIndex Index { get; private set; } = index;

    public Term Term { get; } = term;

    public EntryStage Stage { get; private set; }

    /// <summary>The writes that this node has executed as the leader; null if the entry is from another node or from the log.</summary>
    public ExecutedBatch? Batch { get; init; }

    /// <summary>The SQLite transaction; null if the file already contains the entry, or if the leader only made a trial run.</summary>
    public EntryTransaction? Transaction { get; init; }

    /// <summary>For metrics: the entries that were executed as recorded.</summary>
    public IReadOnlyList<(int WriteCount, TimeSpan Duration)> Replayed { get; init; } = [];

    /// <summary>Whether Raft had committed the entry before it was executed.</summary>
    public bool IsFromLog { get; init; }

    /// <summary>Whether clients may be answered before the SQLite commit, because that cannot change their results.</summary>
    public bool IsFinal { get; init; }

    /// <summary>Whether the proposal was rejected, so that no log contains it.</summary>
    public bool IsRefused { get; private set; }

    /// <summary>
    /// After a rollback, the leader's writes that can be executed again at once, because they are certainly not in the log. An unlogged
    /// detached write must still wait until the entry's outcome is known, or it could run after a later write of this entry.
    /// </summary>
    public IEnumerable<QueuedWrite> Unsent =>
        Batch is null ? []
        : IsRefused ? Batch.Writes
        : Batch.Unlogged.Select(u => u.Write).Where(write => !write.IsDetached);

    /// <summary>Records the index at which the proposal was appended to the log; null if the proposal was rejected.</summary>
    public void Place(LogIndex? position) => (Index, IsRefused) = (position ?? LogIndex.Zero, position is null);

    public void Commit() => Move(Stage == EntryStage.Executed && !IsRefused, EntryStage.Committed, "only a proposed entry is committed");

    public void Acknowledge() => Move(Stage == EntryStage.Committed && IsFinal, EntryStage.Acknowledged, "only final results are sent");

    public void Apply() =>
        Move(Stage is EntryStage.Committed or EntryStage.Acknowledged, EntryStage.Applied, "only a committed entry is applied");

    public void RollBack() =>
        Move(Stage == EntryStage.Executed, EntryStage.RolledBack, "a committed entry is rolled back only because of its files");

    /// <summary>Marks the entry as rolled back, even if Raft has committed it, because a file is bad or has rejected it.</summary>
    public void Discard() => Move(Stage < EntryStage.Applied, EntryStage.RolledBack, "only an open entry is discarded");

    /// <summary>Answers the clients exactly once. If another thread is answering them, waits for that thread. Thread safe.</summary>
    public void Answer(PendingWrites pending)
    {
        lock (_answering)
        {
            if (_isAnswered)
            {
                return;
            }

            _isAnswered = true;
            foreach (var (id, results) in own)
            {
                pending.Applied(id, Index, results);
            }
        }
    }

    private void Move(bool isAllowed, EntryStage next, string rule)
    {
        Invariant.Check(isAllowed, rule);
        Stage = next;
    }
}
