using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Engine.Recomputing;

/// <summary>
/// An FTS3, FTS4 or FTS5 table, whose text can depend on the version of SQLite. To delete a row, these modules split its text into words
/// again. If the words have changed, the old ones stay in the index.
/// </summary>
internal sealed class FullTextIndex
{
    private readonly Connection _connection;
    private readonly string _table;
    private readonly string _module;
    private readonly List<string> _unindexed;

    // The external table with the text; null if the index stores it.
    private readonly string? _content;

    private FullTextIndex(Connection connection, string table, VirtualTableDefinition definition)
    {
        (_connection, _table, _module, _content) = (connection, table, definition.Module, definition.Content);
        var unindexed =
            _module == "fts5" ? definition.Arguments.Select(UnindexedColumn).OfType<string>() : definition.Options("notindexed");
        _unindexed = [.. unindexed.Select(SqlName.Quote)];
    }

    private string Name => SqlName.Quote(_table);

    /// <summary>Returns null if the object is not a full-text index, or if its text is not stored.</summary>
    public static FullTextIndex? Find(Connection connection, SchemaObject table) =>
        table.IsVirtual && VirtualTableDefinition.Parse(table.Sql) is { IsFullText: true, Content: not "" } definition
            ? new(connection, table.Name, definition)
            : null;

    /// <summary>Rebuilds the index in the open transaction, if it may be outdated.</summary>
    /// <returns>A warning, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public string? Refresh()
    {
        string? warning = null;
        var error = _connection.Attempt(() =>
        {
            if (_content is not null)
            {
                warning = RefreshExternal(_content);
            }
            else if (DependsOnVersion())
            {
                Run("rebuild");
            }
        });
        return error is null ? warning : NotRebuilt(error);
    }

    /// <summary>The application maintains indexes with external content itself, so a rebuild is not always correct.</summary>
    private string? RefreshExternal(string content)
    {
        // A view can take arbitrarily long, and return different rows on each replica.
        if (!IsOrdinaryTable(content))
        {
            return NotRebuilt($"its content {SqlName.Quote(content)} is not an ordinary table");
        }

        if (!DependsOnVersion() || _connection.Attempt(() => Run("integrity-check")) is null)
        {
            return null;
        }

        var sizes = _table + "_docsize";
        if (!IsOrdinaryTable(sizes))
        {
            return NotRebuilt("it does not record which rows it contains");
        }

        var (stored, indexed) = ($"SELECT rowid FROM main.{Name}", $"SELECT rowid FROM main.{SqlName.Quote(sizes)}");
        if (Exists($"{stored} EXCEPT {indexed}") || Exists($"{indexed} EXCEPT {stored}"))
        {
            return NotRebuilt($"it does not have the same rows as {SqlName.Quote(content)}");
        }

        Run("rebuild");
        return $"The full-text index {Name} did not match {SqlName.Quote(content)}, and was rebuilt. If the application changes the text "
            + "before indexing it, repopulate the index.";
    }

    /// <summary>Whether an indexed column is generated, or holds a REAL whose text differs from SQLite's former 15-digit format.</summary>
    private bool DependsOnVersion()
    {
        var columns = new SchemaCompiler(_connection).ColumnsOf(_table).Except(_unindexed, StringComparer.OrdinalIgnoreCase).ToList();
        var generated = _connection.ReadTexts(ComputedContent.FindGeneratedColumns, _content ?? _table).Select(SqlName.Quote);
        var tests = columns.Select(c => $"typeof({c}) = 'real' AND {c} || '' <> printf('%!.15g', {c})");
        return columns.Intersect(generated, StringComparer.OrdinalIgnoreCase).Any()
            || Exists($"SELECT 1 FROM main.{Name} WHERE 1 IN ({string.Join(", ", tests)})");
    }

    /// <summary>The column that an argument of FTS5 declares as UNINDEXED, or null.</summary>
    private static string? UnindexedColumn(string argument)
    {
        var tokens = new SqlTokens(argument);
        var name = tokens.Take().Text;
        return tokens.IsKeyword("UNINDEXED") ? name : null;
    }

    /// <summary>Runs a command of the module. Only with rank 1 does the integrity check of FTS5 read external content.</summary>
    private void Run(string command) =>
        _connection.RunInternal(
            _module == "fts5"
                ? $"INSERT INTO main.{Name}({Name}, rank) VALUES ('{command}', 1)"
                : $"INSERT INTO main.{Name}({Name}) VALUES ('{command}')"
        );

    private string NotRebuilt(string reason) =>
        $"The full-text index {Name} was not rebuilt ({reason}). If another version of SQLite has added real numbers or computed text to "
        + "it, repopulate the index.";

    private bool IsOrdinaryTable(string name) =>
        Exists("SELECT 1 FROM main.sqlite_master WHERE name = ?1 COLLATE NOCASE AND type = 'table' AND rootpage <> 0", name);

    private bool Exists(string query, params ReadOnlySpan<string> parameters) =>
        _connection.ReadTexts($"{query} LIMIT 1", parameters).Count > 0;
}
