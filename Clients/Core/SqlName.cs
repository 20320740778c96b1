namespace DistDb.Data.Core;

/// <summary>Names in SQL.</summary>
internal static class SqlName
{
    private static readonly string[] _rowidNames = ["rowid", "_rowid_", "oid"];

    /// <summary>The name by which SQL can access a table's rowid; null if its columns hide all three.</summary>
    public static string? FindRowid(IEnumerable<string> columns) =>
        _rowidNames.Except(columns, StringComparer.OrdinalIgnoreCase).FirstOrDefault();

    /// <summary>The name in double quotes, so that SQLite always reads it as a name.</summary>
    /// <param name="name">Any text without NUL, which would end the statement for SQLite.</param>
    public static string Quote(string name) => $"\"{name.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";

    /// <summary>The text in single quotes, so that SQLite reads it as a string. The text must not contain NUL either.</summary>
    public static string Literal(string text) => $"'{text.Replace("'", "''", StringComparison.Ordinal)}'";
}
