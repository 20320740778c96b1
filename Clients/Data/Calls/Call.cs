using DistDb.Data.Core;

namespace DistDb.Data.Calls;

/// <summary>What a <see cref="Call"/> does. The numbers are part of the format.</summary>
internal enum CallKind : byte
{
    /// <summary>One statement that only reads.</summary>
    Query = 1,

    /// <summary>One statement of which the node finds out whether it writes.</summary>
    Run = 2,

    /// <summary>One statement that writes.</summary>
    Exec = 3,

    /// <summary>Several statements as one atomic write.</summary>
    Batch = 4,

    /// <summary>Begins an interactive transaction with its first statements.</summary>
    Begin = 5,

    /// <summary>Executes statements in a transaction. Without any, it only shows that the client is alive.</summary>
    Continue = 6,

    /// <summary>Commits a transaction.</summary>
    Commit = 7,

    /// <summary>Rolls a transaction back.</summary>
    Rollback = 8,
}

/// <summary>The switches of a <see cref="Call"/>. The numbers are part of the format.</summary>
[Flags]
internal enum CallOptions : byte
{
    None = 0,

    /// <summary>A read or a snapshot sees every write that was acknowledged before it.</summary>
    Strong = 1,

    /// <summary>A write may wait in the node's outbox, and a read sees the outbox unless it is strong.</summary>
    Offline = 2,

    /// <summary>Foreign keys are not enforced.</summary>
    WithoutForeignKeys = 4,

    /// <summary>The transaction must begin on the master.</summary>
    Schema = 8,

    /// <summary>A deferred transaction takes the write lock at its first write.</summary>
    LocksAtFirstWrite = 16,

    /// <summary>With <see cref="Strong"/>: the node may rely on its lease.</summary>
    Leased = 32,

    /// <summary>The responses in the transaction that it begins should have a <see cref="ResumePoint"/>.</summary>
    Resumable = 64,

    /// <summary>The client does not run in UTC, so a statement that converts between UTC and local time must fail.</summary>
    RefusesLocalTime = 128,
}

/// <summary>
/// A request of the provider to a node, whether that is in this process or not (docs/design/protocol.md). A node ignores the members that
/// its kind does not need.
/// </summary>
/// <param name="Kind">What it does.</param>
/// <param name="Statements">Its statements.</param>
internal sealed record Call(CallKind Kind, IReadOnlyList<CallStatement> Statements)
{
    /// <summary>The database; unused within a transaction.</summary>
    public string Database { get; init; } = "";

    public CallOptions Options { get; init; }

    /// <summary>The time limit in milliseconds, unless the node's maximum is shorter; 0 for the node's default.</summary>
    public int TimeoutMs { get; init; }

    /// <summary>The log entry that a read must see; 0 for any.</summary>
    public long MinIndex { get; init; }

    /// <summary>The idempotency key of a write or a commit, or null.</summary>
    public string? Id { get; init; }

    /// <summary>The counters of the client's connection, or null.</summary>
    public SessionCounters? Counters { get; init; }

    public TransactionMode Mode { get; init; }

    /// <summary>How long that transaction may last, in milliseconds; 0 for the node's limit.</summary>
    public int DurationMs { get; init; }

    /// <summary>
    /// The id of the transaction that it continues or ends, the ticket of the one that it resumes when it begins, or null.
    /// </summary>
    public string? Transaction { get; init; }

    /// <summary>The signed name of the node that has forwarded it to the transaction's node; null from a client.</summary>
    public string? Via { get; init; }

    /// <summary>The W3C <c>traceparent</c> of the caller's span, or null.</summary>
    public string? TraceParent { get; init; }

    /// <summary>The W3C <c>tracestate</c> of the caller's span, or null.</summary>
    public string? TraceState { get; init; }

    /// <summary>The number of its statements, references and values. Each needs more memory than its few bytes on the wire.</summary>
    public long ItemCount => Statements.Sum(statement => 1L + statement.Values.Count + (statement.References?.Count ?? 0));

    public bool Has(CallOptions option) => (Options & option) != 0;
}

/// <summary>A statement of a <see cref="Call"/>.</summary>
/// <param name="Sql">The text.</param>
/// <param name="Values">Values in the order of SQLite's parameter numbers.</param>
/// <param name="ExpectedRows">In a batch, the number of rows that it must return or, without columns, change; null for any.</param>
/// <param name="References">In a batch, the values that come from earlier results instead, by position; null for none.</param>
internal readonly record struct CallStatement(
    string Sql,
    IReadOnlyList<SqlValue> Values,
    long? ExpectedRows = null,
    IReadOnlyDictionary<int, ResultReference>? References = null
);
