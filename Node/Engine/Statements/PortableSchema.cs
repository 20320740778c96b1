using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// Rejects definitions that use functions or collations which SQLite does not have. Other programs could not use such a database, and not
/// even check it. SQLite itself rejects these functions in indexes, constraints and generated columns, but views, triggers and defaults
/// only when they are used.
/// </summary>
internal static class PortableSchema
{
    private const string Collation = "EF_DECIMAL";
    private const string SqliteError = "unsafe use of ";

    /// <summary>Parts of the names of all these functions and collations. Definitions without them need no further check.</summary>
    private static readonly string[] _hints = ["ef_", "regexp"];

    /// <summary>Checks what a schema statement has created or changed.</summary>
    /// <param name="name">The name of the table, index, view or trigger; null if there is none.</param>
    /// <returns>Why the statement must be undone, or null.</returns>
    /// <exception cref="StorageFailedException">The schema cannot be read.</exception>
    public static Failure? Check(Connection connection, string sql, string? name)
    {
        if (name is null || !_hints.Any(hint => sql.Contains(hint, StringComparison.OrdinalIgnoreCase)))
        {
            return null;
        }

        using var find = connection.CreateInternal(
            "SELECT type, tbl_name, sql FROM main.sqlite_master WHERE name = ?1 COLLATE NOCASE AND sql IS NOT NULL"
        );
        var definitions = find.Bind(1, name).ReadAll(row => (Type: row.Text(0), Table: row.Text(1), Sql: row.Text(2)));
        return
            definitions.Select(d => Find(new(connection), d.Type, d.Table, d.Sql)).FirstOrDefault(reason => reason is not null) is { } found
            ? new(FailureCode.Forbidden, found)
            : null;
    }

    /// <summary>Explains SQLite's error for such a function; null for other errors.</summary>
    public static string? Explain(string message) =>
        message.Split(SqliteError) is [_, var function] ? Describe(function.ToLowerInvariant()) : null;

    private static string? Find(SchemaCompiler compiler, string type, string table, string sql)
    {
        var tokens = new SqlTokens(sql);
        while (!tokens.AtEnd)
        {
            if (tokens.TakeKeyword("COLLATE") && tokens.Current.Text.Equals(Collation, StringComparison.OrdinalIgnoreCase))
            {
                return Describe($"The collation {Collation}");
            }

            tokens.Take();
        }

        var error = type switch
        {
            "view" => compiler.FindReadError(table),
            "trigger" => compiler.FindWriteError(table, SchemaCompiler.EventOf(sql)),
            "table" => compiler.FindWriteError(table, "INSERT"),
            _ => null,
        };
        return error is null ? null : Explain(error);
    }

    private static string Describe(string feature) =>
        $"{feature} can only be used in statements. In views, triggers, indexes, defaults, constraints and generated columns, it would "
        + "make the database unusable for other SQLite programs.";
}
