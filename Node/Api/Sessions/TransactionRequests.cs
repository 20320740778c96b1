using DistDb.Data.Core;

namespace DistDb.Node.Api.Sessions;

/// <summary>The options in the body of <c>POST /transactions</c>.</summary>
internal sealed record BeginTransactionRequest
{
    private static readonly (string Name, TransactionMode Mode)[] _modes =
    [
        ("deferred", TransactionMode.Deferred),
        ("concurrent", TransactionMode.Concurrent),
        ("immediate", TransactionMode.Immediate),
        ("read_only", TransactionMode.ReadOnly),
    ];

    /// <summary>The database; null for <c>main</c>.</summary>
    public string? Database { get; init; }

    /// <summary>The name of its mode.</summary>
    public string ModeName { get; init; } = "deferred";

    /// <summary>Its mode; null if the name is unknown.</summary>
    public TransactionMode? Mode => _modes.Where(m => m.Name == ModeName).Select(m => (TransactionMode?)m.Mode).FirstOrDefault();

    /// <summary>How long it wants to last, in milliseconds; null for the node's limit.</summary>
    public long? DurationMs { get; init; }

    /// <summary>Whether its client will show that it is alive, and therefore wants the node's longer limit.</summary>
    public bool KeepsAlive { get; init; }

    /// <inheritdoc cref="Replication.Transactions.TransactionOptions.LocksAtFirstWrite"/>
    public bool LocksAtFirstWrite { get; init; }

    /// <inheritdoc cref="Replication.Transactions.TransactionOptions.IsStrong"/>
    public bool IsStrong { get; init; }

    /// <summary>Whether foreign keys are enforced.</summary>
    public bool ForeignKeys { get; init; } = true;

    /// <summary>Whether the transaction must begin on the master, because it will change the schema.</summary>
    public bool Schema { get; init; }

    /// <summary>Whether its results have <c>last_insert_id</c>.</summary>
    public bool LastInsertId { get; init; } = true;

    /// <summary>The minimum log index that its reads must see; zero for any.</summary>
    public long MinIndex { get; init; }

    /// <summary>The <see cref="ModeName"/> of a mode.</summary>
    public static string NameOf(TransactionMode mode) => Array.Find(_modes, m => m.Mode == mode).Name;
}
