using System.Text.Json.Serialization;

namespace DistDb.Node.Api.Admin;

/// <summary>The response of <c>GET /databases</c>.</summary>
/// <param name="Databases">A page of the selected databases, by name.</param>
/// <param name="Total">The number of selected databases on all pages.</param>
/// <param name="Next">The value of <c>after</c> for the next page; null on the last one.</param>
/// <param name="Index">The log index that the response reflects at least.</param>
/// <param name="Node">The node that responds.</param>
internal sealed record DatabasesAnswer(IReadOnlyList<DatabaseAnswer> Databases, int Total, string? Next, long Index, int Node)
{
    /// <summary>On the last page, the selected databases that have moved to another cluster, by name; null if there are none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyList<string>? Moved { get; init; }
}

/// <summary>A database and its schema.</summary>
/// <param name="Name">Its name, in lower case.</param>
/// <param name="Bytes">Its size on the node that responds, with details including changes in SQLite's write-ahead log.</param>
/// <param name="Problem">Why clients can only read it, or why its tables cannot be listed; otherwise null.</param>
/// <param name="Tables">Tables, views and virtual tables, by name; without internal and shadow tables. Empty without details.</param>
internal sealed record DatabaseAnswer(string Name, long Bytes, bool ForeignKeys, string? Problem, IReadOnlyList<TableAnswer> Tables);

/// <summary>A table, view or virtual table.</summary>
/// <param name="Name">Its name, as defined.</param>
/// <param name="Kind"><c>table</c>, <c>view</c> or <c>virtual</c>.</param>
/// <param name="Columns">Its columns in order; empty if SQLite cannot use it.</param>
/// <param name="Problem">Why SQLite cannot use it, such as a missing table in a view; otherwise null.</param>
internal sealed record TableAnswer(string Name, string Kind, IReadOnlyList<ColumnAnswer> Columns, string? Problem);

/// <summary>A column.</summary>
/// <param name="Name">Its name, as defined.</param>
/// <param name="Type">The declared type in upper case; empty if there is none.</param>
/// <param name="NotNull">Whether it is declared <c>NOT NULL</c>.</param>
/// <param name="Default">The default as SQL, such as <c>'new'</c> or <c>CURRENT_TIMESTAMP</c>; null if there is none.</param>
/// <param name="Generated">Whether it is a generated column, which cannot be written.</param>
internal sealed record ColumnAnswer(string Name, string Type, bool NotNull, bool PrimaryKey, string? Default, bool Generated);
