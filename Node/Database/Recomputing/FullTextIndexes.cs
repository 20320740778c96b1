using DistDb.Node.Commands;
using DistDb.Node.Database.Statements;

namespace DistDb.Node.Database.Recomputing;

/// <summary>
/// Rebuilds FTS3, FTS4 and FTS5 indexes whose text depends on the version of SQLite. To delete a row, these modules split its text into
/// words again. If the words have changed, the old ones stay in the index.
/// </summary>
internal static class FullTextIndexes
{
    private const string FindGeneratedColumns = """
        SELECT c.name FROM pragma_table_xinfo(?1) AS c JOIN pragma_table_info(?2) AS f ON f.name = c.name COLLATE NOCASE
        WHERE c.hidden IN (2, 3)
        """;

    /// <summary>Rebuilds the indexes that contain real numbers or generated columns, in the open transaction.</summary>
    /// <returns>A warning for each index that may need this, but was left unchanged.</returns>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public static List<string> Rebuild(Connection connection, List<SchemaObject> schema)
    {
        List<string> warnings = [];
        foreach (var table in schema.Where(o => o.IsVirtual))
        {
            // A contentless table does not have the text.
            if (!IsFullText(table, out var content) || content == "")
            {
                continue;
            }

            string? obstacle = null;
            var name = SqlName.Quote(table.Name);
            if ((connection.Attempt(() => obstacle = Rebuild(connection, table.Name, content)) ?? obstacle) is { } reason)
            {
                warnings.Add(
                    $"The full-text index {name} was not rebuilt ({reason}). If another version of SQLite has added real numbers or "
                        + $"computed text to it, fill it again, for example with INSERT INTO {name}({name}) VALUES ('rebuild')."
                );
            }
        }

        return warnings;
    }

    /// <summary>Rebuilds an index if it needs that. Returns why it must stay as it is, or null.</summary>
    private static string? Rebuild(Connection connection, string table, string? content)
    {
        // A view can take any time, and return other rows on each replica.
        if (content is not null && !Exists("SELECT 1 FROM main.sqlite_master WHERE name = ?1 COLLATE NOCASE AND rootpage <> 0", content))
        {
            return $"its content {SqlName.Quote(content)} is not an ordinary table";
        }

        var name = SqlName.Quote(table);
        var types = string.Join(", ", new SchemaCompiler(connection).ColumnsOf(table).Select(c => $"typeof({c})"));
        if (
            !Exists($"SELECT 1 FROM main.{name} WHERE 'real' IN ({types})")
            && (content is null || !Exists(FindGeneratedColumns, content, table))
        )
        {
            return null;
        }

        // Applications may index only some rows of an external table. A rebuild would add the others.
        var sizes = SqlName.Quote(table + "_docsize");
        if (content is not null && Exists($"SELECT 1 FROM main.{name} WHERE rowid NOT IN (SELECT rowid FROM main.{sizes})"))
        {
            return $"it contains only some rows of {SqlName.Quote(content)}";
        }

        connection.RunInternal($"INSERT INTO main.{name}({name}) VALUES ('rebuild')");
        return null;

        bool Exists(string query, params ReadOnlySpan<string> parameters) => connection.ReadTexts($"{query} LIMIT 1", parameters).Count > 0;
    }

    /// <param name="table">A virtual table.</param>
    /// <param name="content">Its option <c>content</c>; null if the table stores the text itself.</param>
    private static bool IsFullText(SchemaObject table, out string? content)
    {
        content = null;
        var tokens = new SqlTokens(table.Sql);
        tokens.SkipPast("USING");
        var module = tokens.Take().Text.ToLowerInvariant();
        if (module is not ("fts4" or "fts5"))
        {
            return module == "fts3";
        }

        foreach (var argument in tokens.TakeList().Select(a => new SqlTokens(a)))
        {
            // FTS5 accepts abbreviated names of options.
            if ("content".StartsWith(argument.Take().Text, StringComparison.OrdinalIgnoreCase) && argument.TakeSymbol('='))
            {
                content = argument.Current.Kind is SqlTokenKind.Text or SqlTokenKind.Name ? argument.Current.Text : argument.TakeRest();
            }
        }

        return true;
    }
}
