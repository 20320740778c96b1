using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;

namespace DistDb.Node.Replication.Writes;

/// <summary>How far an <see cref="OpenEntry"/> has come.</summary>
internal enum EntryStage
{
    /// <summary>Its effects are in open SQLite transactions. The log has not decided about it.</summary>
    Executed,

    /// <summary>The log has committed it.</summary>
    Committed,

    /// <summary>It is committed, and clients may already know its results, so reads wait for it.</summary>
    Acknowledged,

    /// <summary>It is in the files.</summary>
    Applied,

    /// <summary>Its effects were undone. If the log has it, it is executed again.</summary>
    RolledBack,
}

/// <summary>
/// A log entry that has been executed, but whose SQLite transaction is not committed yet. It is either the leader's proposal or a
/// follower's replay. If several replayed entries share one SQLite commit, the last of them represents all. Only the
/// <see cref="WriteScheduler"/> changes the stage of an open entry.
/// </summary>
/// <param name="scope">Its lanes.</param>
/// <param name="index">Its position in the log; zero for a proposal.</param>
/// <param name="term">Its term. If the committed log has a different term at that position, it contains a different entry.</param>
/// <param name="own">The results of the writes in it that clients of this node wait for, in order.</param>
internal sealed class OpenEntry(
    EntryScope scope,
    LogIndex index,
    Term term,
    IReadOnlyList<(WriteId Id, IReadOnlyList<StatementResult> Results)> own
)
{
    // Held during the answers: its lane must not report later entries to PendingWrites while another thread reports this one.
    private readonly Lock _answering = new();
    private bool _isAnswered;

    public EntryScope Scope { get; } = scope;

    /// <summary>Its position in the log; zero until a proposal is appended.</summary>
    public LogIndex Index { get; private set; } = index;

    public Term Term { get; } = term;

    public EntryStage Stage { get; private set; }

    /// <summary>The writes that this node has executed as the leader; null if the entry is from another node or from the log.</summary>
    public ExecutedBatch? Batch { get; init; }

    /// <summary>Its effects; null if its file already has them, or if the leader has only tried it.</summary>
    public EntryTransaction? Transaction { get; init; }

    /// <summary>For metrics: the entries that were executed as recorded.</summary>
    public IReadOnlyList<(int WriteCount, TimeSpan Duration)> Replayed { get; init; } = [];

    /// <summary>Whether it was committed before its execution.</summary>
    public bool IsFromLog { get; init; }

    /// <summary>Whether clients may be answered before the SQLite commit, because that cannot change their results.</summary>
    public bool IsFinal { get; init; }

    /// <summary>Whether the proposal was rejected, so that no log contains it.</summary>
    public bool IsRefused { get; private set; }

    /// <summary>
    /// After a rollback, the leader's writes that can be executed again at once, because they are certainly not in the log. A detached
    /// write must wait for the log's decision even so, or it could follow a later write of this entry.
    /// </summary>
    public IEnumerable<QueuedWrite> Unsent =>
        Batch is null ? []
        : IsRefused ? Batch.Writes
        : Batch.Unlogged.Select(u => u.Write).Where(write => !write.IsDetached);

    /// <summary>Notes where the log has appended the proposal; null if it has rejected it.</summary>
    public void Place(LogIndex? position) => (Index, IsRefused) = (position ?? LogIndex.Zero, position is null);

    public void Commit() => Move(Stage == EntryStage.Executed && !IsRefused, EntryStage.Committed, "only a proposed entry is committed");

    public void Acknowledge() => Move(Stage == EntryStage.Committed && IsFinal, EntryStage.Acknowledged, "only final results are sent");

    public void Apply() =>
        Move(Stage is EntryStage.Committed or EntryStage.Acknowledged, EntryStage.Applied, "only a committed entry is applied");

    public void RollBack() =>
        Move(Stage == EntryStage.Executed, EntryStage.RolledBack, "a committed entry is rolled back only because of its files");

    /// <summary>Rolls it back in any stage, because the files are bad or have rejected it.</summary>
    public void Discard() => Move(Stage < EntryStage.Applied, EntryStage.RolledBack, "only an open entry is discarded");

    /// <summary>Answers the clients, once. If another thread is doing so, waits for it. Thread safe.</summary>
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
