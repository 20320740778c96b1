using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Statements;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// The virtual tables of the writer's current schema. Makes what full-text tables store depend only on the log, and keeps their work
/// within the client's statement, which has limits and can still fail.
/// </summary>
internal sealed class VirtualTables
{
    /// <summary>Selects a client's table or view that FTS3 would take for its own.</summary>
    private const string FindForeignStatistics = """
        SELECT name FROM sqlite_schema WHERE type IN ('table', 'view') AND name = ?1 || '_stat' COLLATE NOCASE AND sql NOT IN (
            'CREATE TABLE ' || quote(name) || '(id INTEGER PRIMARY KEY, value BLOB)',
            printf('CREATE TABLE "%w"(id INTEGER PRIMARY KEY, value BLOB)', name))
        """;

    private readonly Connection _connection;
    private readonly Dictionary<string, string> _modules = new(StringComparer.Ordinal);
    private readonly HashSet<string> _prepared = new(StringComparer.Ordinal);

    /// <exception cref="StorageFailedException">The schema cannot be read.</exception>
    public VirtualTables(Connection connection)
    {
        _connection = connection;

        // Only they have no pages.
        using var find = connection.CreateInternal("SELECT name, sql FROM sqlite_schema WHERE type = 'table' AND rootpage = 0");
        while (find.Step())
        {
            _modules[find.Text(0)] = VirtualTableDefinition.Parse(find.Text(1)).Module;
        }
    }

    public bool IsEmpty => _modules.Count == 0;

    /// <summary>The virtual tables whose rows a statement may change, except one that it drops.</summary>
    public string[] WrittenBy(PreparedStatement statement) =>
        IsEmpty
            ? []
            : Array.FindAll(statement.WrittenTables, table =>
                _modules.ContainsKey(table) && statement.Summary != new StatementSummary("DROP TABLE", table)
            );

    /// <summary>Must be called before a statement writes to a virtual table.</summary>
    /// <returns>Why it is rejected, or null.</returns>
    public Failure? BeginWrite(string table)
    {
        switch (_prepared.Contains(table) ? null : _modules[table])
        {
            case "fts5":
                // Otherwise 'rebuild' would store a counter that FTS5 has not read yet. It must also work if this query fails.
                _ = _connection.FindQueryError($"SELECT 1 FROM main.{SqlName.Quote(table)}('\"\"')");
                break;
            case "fts3" when _connection.ReadTexts(FindForeignStatistics, table) is [var foreign]:
                return new(
                    FailureCode.Forbidden,
                    $"FTS3 would store its statistics in \"{foreign}\". Nothing was changed; create the table \"{table}\" again with "
                        + "another name, or with fts5."
                );
        }

        _prepared.Add(table);
        return null;
    }

    /// <summary>
    /// Must be called after a statement has written to a virtual table. Turns off <c>automerge</c> of FTS3 and FTS4, which would run in the
    /// commit, when the entry is already in the log. They still merge when a level of the index is full.
    /// </summary>
    public void EndWrite(string table)
    {
        if (_modules[table] is not ("fts3" or "fts4"))
        {
            return;
        }

        // FTS3 creates its statistics only when it needs them.
        var (name, findSetting) = (
            SqlName.Quote(table),
            $"SELECT 1 FROM main.{SqlName.Quote(table + "_stat")} WHERE id = 2 AND value <> 0"
        );
        if (_connection.FindCompileError(findSetting) is null && _connection.ReadTexts(findSetting).Count > 0)
        {
            var lastInsertId = _connection.LastInsertId;
            _connection.RunInternal($"INSERT INTO main.{name}({name}) VALUES ('automerge=0')");
            _connection.LastInsertId = lastInsertId;
        }
    }
}
