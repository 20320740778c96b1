using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Raft;

namespace DistDb.Node.Requests.Offline;

/// <summary>A write in the outbox. Immutable.</summary>
/// <param name="Id">The write's idempotency key, or a random id. Unique among the outbox's writes to the same database.</param>
/// <param name="Command">The write, with its number, time and seed, and the generated keys that were returned to its client.</param>
internal sealed record OfflineWrite(string Id, WriteCommand Command, IReadOnlyList<StatementResult> Results)
{
    /// <summary>The memory of a write without its statements and results.</summary>
    private const int OverheadBytes = 600;

    /// <summary>The memory of a <see cref="UsedTable"/> without its name.</summary>
    private const long TableBytes = 64;

    /// <summary>The <see cref="DatabaseId"/> of an orphan begins with this.</summary>
    private const string OrphanPrefix = "orphan/";

    /// <summary>The write's position in the outbox. Writes are submitted in the order in which they were tentatively executed.</summary>
    public long Position { get; init; }

    /// <summary>The last log entry that was visible to the write's tentative execution.</summary>
    public LogIndex Index { get; init; }

    public TimeSpan Timeout { get; init; }

    /// <inheritdoc cref="OfflineService.IdOf"/>
    public string DatabaseId { get; init; } = "";

    /// <inheritdoc cref="ReceiptStore.RequestOf"/>
    public long Request { get; } = ReceiptStore.RequestOf(Command);

    /// <summary>Why the cluster has rejected the write; null while the write is waiting.</summary>
    public OfflineConflict? Conflict { get; init; }

    public string Database => Command.Database;

    /// <summary>
    /// Whether the write's database no longer exists. Such a write is kept as a conflict, separate from the writes to any later database
    /// with the same name.
    /// </summary>
    public bool IsOrphan => DatabaseId.StartsWith(OrphanPrefix, StringComparison.Ordinal);

    /// <summary>The name of its queue in the outbox.</summary>
    public string Queue => IsOrphan ? $"{Database}/{DatabaseId}" : Database;

    /// <inheritdoc cref="OfflineContext.Number"/>
    public long Number => Command.Offline!.Number;

    /// <summary>When the write was accepted, by this node's clock.</summary>
    public DateTimeOffset Time => DateTimeOffset.FromUnixTimeMilliseconds(Command.Offline!.TimeMs!.Value);

    /// <summary>Its approximate size in memory.</summary>
    public long Bytes =>
        OverheadBytes
        + WriteSize.Of(Command.Statements)
        + Results.Sum(WriteSize.Of)
        + Command.Offline!.Tables.Sum(table => TableBytes + table.Name.Length);

    /// <summary>Whether generated keys or other values were returned to the client, which the real execution must reproduce.</summary>
    public bool HasKeys => Command.Statements.Any(statement => statement.ExpectedKeys is not null);

    /// <summary>Whether a first attempt with the same <see cref="Request"/> was recent enough for its idempotency key to count.</summary>
    public bool Repeats(Receipt attempt) =>
        Command.Offline!.TimeMs - attempt.TimeMs < (long)DatabaseOptions.RequestRetention.TotalMilliseconds;

    public OfflineWrite ToOrphan(OfflineConflict conflict) => this with { DatabaseId = OrphanPrefix + DatabaseId, Conflict = conflict };

    public OfflineWrite With(Func<OfflineContext, OfflineContext> change) =>
        this with
        {
            Command = Command with { Offline = change(Command.Offline!) },
        };
}

/// <summary>The rejection of a write from the outbox.</summary>
/// <param name="Failure">The error that the write's client would have received.</param>
/// <param name="Time">When the conflict was detected, by this node's clock.</param>
internal sealed record OfflineConflict(Failure Failure, DateTimeOffset Time);
