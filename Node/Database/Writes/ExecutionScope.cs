using DistDb.Node.Commands;
using DistDb.Node.Engine;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Everything that a statement on the writer may depend on, other than the database file. <see cref="StatementExecutor.Open"/> applies the
/// whole scope to the connection at once, so that no state is left over from the previous client. After creating a scope, complete it with
/// one of the methods whose names begin with <c>For</c>.
/// </summary>
/// <param name="Rights">The client's permissions, the memory for its results, and the token that interrupts the statements.</param>
/// <param name="Limit">The time limit of all statements together, or <see cref="Timeout.InfiniteTimeSpan"/>.</param>
internal sealed record ExecutionScope(ExecutionMode Mode, WriteRights Rights, TimeSpan Limit)
{
    /// <summary>The value of <c>'now'</c>, in milliseconds since 1970 UTC.</summary>
    public long TimeMs { get; private init; }

    /// <summary>The seed of <c>random()</c> and <c>randomblob()</c>.</summary>
    public ulong Seed { get; private init; }

    /// <summary>The write's position in its entry, which gives it different random numbers from the rest of the entry.</summary>
    public int Ordinal { get; private init; }

    /// <summary>The rules of the entry, or those that a transaction expects its entry to have.</summary>
    public EntryRules Rules { get; private init; }

    /// <summary>Whether the statements form a transaction, in which reads and changes of settings are allowed.</summary>
    public bool IsTransaction { get; private init; }

    /// <summary>Whether the statements belong to an interactive transaction, where each fails and is seeded separately.</summary>
    public bool IsInteractive { get; private init; }

    /// <summary>Whether the statements run for a client, not from the log, so their temporary files must leave room for backups.</summary>
    public bool IsOfClient { get; init; } = Mode != ExecutionMode.Replay;

    public bool CollectsRows { get; private init; }

    /// <summary>The scope of a write in an entry. The leader and all replicas get the same time and random numbers from it.</summary>
    /// <param name="ordinal">The write's position in the entry, from 0.</param>
    public ExecutionScope For(EntryContext entry, WriteCommand write, int ordinal) =>
        write.Interactive is { } transaction
            ? For(transaction, entry.Protocol)
            : this with
            {
                // The client of an offline write has seen a result already, so the write keeps its time and seed.
                TimeMs = write.Offline?.TimeMs ?? entry.TimeMs,
                Seed = write.Offline?.Seed ?? entry.Seed,
                Ordinal = write.Offline is null ? ordinal : 0,
                Rules = entry.Rules,
                IsTransaction = write.IsTransaction,

                // Rows are also needed for storing with an idempotency key, and for the leader's check of an offline write.
                CollectsRows =
                    !Rights.DiscardsRows
                    || write.IdempotencyKey is not null
                    || (Mode == ExecutionMode.Proposal && write.Offline?.TimeMs is not null),
            };

    /// <summary>The scope of statements of an interactive transaction. Only a step returns rows.</summary>
    public ExecutionScope For(TransactionContext transaction, int protocol) =>
        this with
        {
            TimeMs = transaction.TimeMs,
            Seed = transaction.Seed,
            Rules = new(protocol),
            IsTransaction = true,
            IsInteractive = true,
            CollectsRows = Mode == ExecutionMode.Step,
        };

    /// <summary>Creates a scope for statements that have succeeded before. Only the cancellation token can stop them.</summary>
    public static ExecutionScope Replay(bool needsRows, CancellationToken stop) =>
        new(ExecutionMode.Replay, new(MayChangeSchema: true) { Interruption = stop, DiscardsRows = !needsRows }, Timeout.InfiniteTimeSpan);
}

/// <summary>Why the writer executes statements. The mode may decide whether a statement is refused, but never what it writes.</summary>
internal enum ExecutionMode
{
    /// <summary>The leader tries a write for the log. The write has limits, and must pass the checks that only the leader makes.</summary>
    Proposal,

    /// <summary>
    /// A statement of an open transaction runs for its client, or runs again so that its result can be compared. It is checked like a
    /// proposal, except that reads, which are not logged, may also inspect the schema and the connection.
    /// </summary>
    Step,

    /// <summary>The statements have succeeded before. They have no limits, because they must succeed on every replica.</summary>
    Replay,
}
