using DistDb.Node.Commands;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Everything that statements on the writer may depend on, apart from the file. <see cref="StatementExecutor.Open"/> applies all of it to
/// the connection at once, so that nothing remains from the previous client.
/// </summary>
/// <param name="Rights">The client's permissions, the memory for its results, and the token that interrupts the statements.</param>
/// <param name="Limit">The time limit of all statements together, or <see cref="Timeout.InfiniteTimeSpan"/>.</param>
internal sealed record ExecutionScope(ExecutionMode Mode, WriteRights Rights, TimeSpan Limit)
{
    /// <summary>The value of <c>'now'</c>, in milliseconds since 1970 UTC.</summary>
    public long TimeMs { get; private init; }

    /// <summary>The seed of <c>random()</c> and <c>randomblob()</c>.</summary>
    public ulong Seed { get; private init; }

    /// <summary>The write's position in its entry, which gives it other random numbers than the rest of the entry.</summary>
    public int Ordinal { get; private init; }

    /// <summary>
    /// The <see cref="ProtocolVersion"/> whose rules apply. Gates in the writer ask for this, never for the cluster's state.
    /// </summary>
    public int Protocol { get; private init; }

    /// <summary>Whether the statements form a transaction, in which reads and changes of settings are allowed.</summary>
    public bool IsTransaction { get; private init; }

    /// <summary>Whether they belong to an interactive transaction, where each one can fail alone, and has its own random numbers.</summary>
    public bool IsInteractive { get; private init; }

    /// <summary>Whether their rows are returned.</summary>
    public bool CollectsRows { get; private init; }

    /// <summary>The result bytes at which they fail.</summary>
    public long ResultBytesMax { get; private init; } = long.MaxValue;

    /// <summary>The scope in which the leader executes a write for the first time.</summary>
    /// <param name="ordinal">Its position in the entry, from 0.</param>
    public static ExecutionScope OfProposal(
        EntryContext entry,
        WriteCommand write,
        int ordinal,
        WriteRights rights,
        TimeSpan limit,
        long resultBytesMax
    )
    {
        // An offline write compares its generated keys with those that its client has seen.
        var needsRows = !rights.DiscardsRows || write.Offline?.TimeMs is not null;
        return OfWrite(new(ExecutionMode.Proposal, rights, limit) { ResultBytesMax = resultBytesMax }, entry, write, ordinal, needsRows);
    }

    /// <summary>The scope of a write from the log.</summary>
    /// <param name="ordinal">Its position in the entry, from 0.</param>
    /// <param name="needsRows">Whether a client waits for its rows.</param>
    public static ExecutionScope OfReplay(EntryContext entry, WriteCommand write, int ordinal, bool needsRows, CancellationToken stop) =>
        OfWrite(Unlimited(stop), entry, write, ordinal, needsRows);

    /// <summary>The scope of one statement of an open transaction, whose result its client gets or has got.</summary>
    public static ExecutionScope OfStep(TransactionJournal transaction, Statement statement, WriteRights rights, TimeSpan limit)
    {
        // Only the counters show which row a statement has inserted.
        rights = rights with { FindsKeys = transaction.HidesRowids && statement.Counters is not null };
        return OfTransaction(
            new(ExecutionMode.Step, rights, limit) { CollectsRows = true, ResultBytesMax = rights.ResultBytesMax },
            transaction.Context,
            transaction.Protocol
        );
    }

    /// <summary>The scope in which the effects of an open transaction are restored, on the content on which it has run before.</summary>
    public static ExecutionScope OfRepetition(TransactionJournal transaction, CancellationToken stop) =>
        OfTransaction(Unlimited(stop), transaction.Context, transaction.Protocol);

    private static ExecutionScope Unlimited(CancellationToken stop) =>
        new(ExecutionMode.Replay, new(MayChangeSchema: true) { Interruption = stop }, Timeout.InfiniteTimeSpan);

    /// <summary>The clients of interactive transactions and offline writes have seen results already, so these keep their time.</summary>
    private static ExecutionScope OfWrite(ExecutionScope scope, EntryContext entry, WriteCommand write, int ordinal, bool needsRows) =>
        write.Interactive is { } transaction
            ? OfTransaction(scope, transaction, entry.Protocol)
            : scope with
            {
                TimeMs = write.Offline?.TimeMs ?? entry.TimeMs,
                Seed = write.Offline?.Seed ?? entry.Seed,
                Ordinal = write.Offline is null ? ordinal : 0,
                Protocol = entry.Protocol,
                IsTransaction = write.IsTransaction,

                // The result that is stored for an idempotency key includes the rows.
                CollectsRows = needsRows || write.IdempotencyKey is not null,
            };

    private static ExecutionScope OfTransaction(ExecutionScope scope, TransactionContext transaction, int protocol) =>
        scope with
        {
            TimeMs = transaction.TimeMs,
            Seed = transaction.Seed,
            Protocol = protocol,
            IsTransaction = true,
            IsInteractive = true,
        };
}

/// <summary>Why the writer executes statements. The mode may decide whether a statement is refused, but never what it writes.</summary>
internal enum ExecutionMode
{
    /// <summary>The leader tries a write for the log. The write has limits, and must pass the checks that only the leader makes.</summary>
    Proposal,

    /// <summary>
    /// A statement of an open transaction runs for its client, or again to compare its result. It is checked like a proposal. But reads
    /// are not logged, so they may also describe the schema and the connection.
    /// </summary>
    Step,

    /// <summary>The statements have succeeded before. They have no limits, because they must succeed on every replica.</summary>
    Replay,
}
