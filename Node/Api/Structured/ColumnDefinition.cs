namespace DistDb.Node.Api.Structured;

/// <summary>A column of a new table. Everything except the names was checked against a grammar.</summary>
internal sealed record ColumnDefinition
{
    public required string Name { get; init; }

    /// <summary>Words and up to two numbers, such as <c>VARCHAR(20)</c>.</summary>
    public required string Type { get; init; }

    public bool IsPrimaryKey { get; init; }

    /// <summary>For a primary key: <c>ASC</c>, <c>DESC</c> or null.</summary>
    public string? Direction { get; init; }

    public bool IsAutoincrement { get; init; }

    public bool IsNotNull { get; init; }

    public bool IsUnique { get; init; }

    /// <summary>The default as SQL: a literal or <c>CURRENT_...</c>; null if there is none.</summary>
    public string? Default { get; init; }

    /// <summary>One of SQLite's collations, or null.</summary>
    public string? Collation { get; init; }

    public ForeignKey? References { get; init; }
}

/// <summary>A foreign key.</summary>
/// <param name="Column">The referenced column; null for the primary key.</param>
/// <param name="OnDelete">The action when the referenced row is deleted, such as <c>CASCADE</c>; null if not specified.</param>
/// <param name="OnUpdate">The action when the referenced key changes; null if not specified.</param>
internal sealed record ForeignKey(string Table, string? Column, string? OnDelete, string? OnUpdate);
