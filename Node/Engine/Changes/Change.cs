using DistDb.Data.Core;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Engine.Changes;

/// <summary>A committed change of a row or of the schema.</summary>
/// <param name="Write">The position of its write in the log entry, from 0.</param>
/// <param name="WriteId">The idempotency key of that write, or null.</param>
/// <param name="Operation">The kind of change.</param>
/// <param name="Table">The row's table; null for a schema change.</param>
internal sealed record Change(int Write, string? WriteId, string Operation, string? Table)
{
    public const string Insert = "insert";
    public const string Update = "update";
    public const string Delete = "delete";
    public const string Schema = "schema";

    /// <summary>The row's primary key, or its rowid if the table has no primary key. Empty for a schema change.</summary>
    public IReadOnlyList<(string Name, SqlValue Value)> Key { get; init; } = [];

    /// <summary>The previous key if an update changed it; otherwise null.</summary>
    public IReadOnlyList<(string Name, SqlValue Value)>? OldKey { get; init; }

    /// <summary>The row after the change; null if it was deleted.</summary>
    public IReadOnlyList<(string Name, SqlValue Value)>? Values { get; init; }

    /// <summary>For a schema change: the kind of statement, such as <c>ALTER TABLE</c>.</summary>
    public string? Statement { get; init; }

    /// <summary>For a schema change: the name of the changed object, if there is one.</summary>
    public string? Name { get; init; }

    /// <summary>For a schema change: the statement.</summary>
    public string? Sql { get; init; }

    /// <summary>For <c>ALTER TABLE ... RENAME TO</c>: the table's new name; otherwise null.</summary>
    public string? NewName => Statement == "ALTER TABLE" ? AlterTable.Parse(Sql!).NewName : null;
}
