using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// The virtual tables of the writer's current schema. This class ensures that what full-text tables store depends only on the log, and that
/// they do their work during the client's statement, which has limits and can still fail.
/// </summary>
internal sealed class VirtualTables
{
    /// <summary>Selects a client's table or view that FTS3 would mistake for its own.</summary>
    private const string FindForeignStatistics = """
        SELECT name FROM sqlite_schema WHERE type IN ('table', 'view') AND name = ?1 || '_stat' COLLATE NOCASE AND sql NOT IN (
            printf('CREATE TABLE %Q(id INTEGER PRIMARY KEY, value BLOB)', ?1 || '_stat'),
            printf('CREATE TABLE "%w"(id INTEGER PRIMARY KEY, value BLOB)', ?1 || '_stat'))
        """;

    private readonly Connection _connection;
    private readonly Dictionary<string, string> _modules = new(StringComparer.Ordinal);
    private readonly HashSet<string> _contentless = new(StringComparer.Ordinal);
    private readonly HashSet<string> _prepared = new(StringComparer.Ordinal);

    /// <exception cref="StorageFailedException">The schema cannot be read.</exception>
    public VirtualTables(Connection connection)
    {
        _connection = connection;

        // Only virtual tables have no pages.
        using var find = connection.CreateInternal("SELECT name, sql FROM sqlite_schema WHERE type = 'table' AND rootpage = 0");
        while (find.Step())
        {
            var (name, sql) = (find.Text(0), find.Text(1));
            _modules[name] = VirtualTableDefinition.Parse(sql).Module;

            // FTS5 accepts any prefix of an option's name. A wrong match only costs time.
            if (_modules[name] == "fts5" && sql.Contains("contentl", StringComparison.OrdinalIgnoreCase))
            {
                _contentless.Add(name);
            }
        }
    }

    public bool IsEmpty => _modules.Count == 0;

    /// <summary>Whether opening these tables reads no definition but their own. FTS3, FTS4 and extensions may read others.</summary>
    public bool AreSelfContained => _modules.Values.All(module => module is "fts5" or "rtree");

    /// <summary>Whether a virtual table may have the option <c>contentless_delete</c> of FTS5.</summary>
    public bool HasContentlessDelete(string table) => _contentless.Contains(table);

    public IEnumerable<string> Fts5Tables => _modules.Where(table => table.Value == "fts5").Select(table => table.Key);

    /// <summary>The virtual tables whose rows a statement may change, except one that it drops.</summary>
    public string[] WrittenBy(PreparedStatement statement) =>
        IsEmpty
            ? []
            : Array.FindAll(statement.WrittenTables, table =>
                _modules.ContainsKey(table) && statement.Summary != new StatementSummary("DROP TABLE", table)
            );

    /// <summary>Notes that SQLite may have closed the tables, so that each one is prepared again for its next write.</summary>
    public void OnClosed() => _prepared.Clear();

    /// <summary>Must be called before a statement writes to a virtual table.</summary>
    /// <returns>Why it is rejected, or null.</returns>
    public Failure? BeginWrite(string table)
    {
        _connection.AutomergeWasSet = false;
        switch (_prepared.Contains(table) ? null : _modules[table])
        {
            case "fts5":
                // This query makes FTS5 read a counter that 'rebuild' stores. Its errors are ignored, so that 'rebuild' still works.
                _ = _connection.FindQueryError($"SELECT 1 FROM main.{SqlName.Quote(table)}('\"\"')");
                break;
            case "fts3" when _connection.ReadTexts(FindForeignStatistics, table) is [var foreign]:
                return new(
                    FailureCode.Forbidden,
                    $"FTS3 would store its statistics in \"{foreign}\". Nothing was changed; create the table \"{table}\" again with "
                        + "another name, or with fts5."
                );
            case "fts3" or "fts4" when HasStoredAutomerge(table) && TurnAutomergeOff(table) is { } failure:
                return failure;
        }

        _prepared.Add(table);
        return null;
    }

    /// <summary>
    /// Must be called after a statement has written to virtual tables. Makes them write their cached data now, so that savepoints and the
    /// commit have nothing left to do.
    /// </summary>
    /// <returns>Why the statement fails, or null.</returns>
    public Failure? EndWrite(string[] tables)
    {
        foreach (var table in _connection.AutomergeWasSet ? tables : [])
        {
            if (_modules[table] is "fts3" or "fts4" && TurnAutomergeOff(table) is { } failure)
            {
                return failure;
            }
        }

        return _connection.RunForClient("SAVEPOINT flush") ?? _connection.RunForClient("RELEASE flush");
    }

    /// <summary>Whether automerge is stored as on, as only in an imported file. FTS3 creates its statistics only when needed.</summary>
    private bool HasStoredAutomerge(string table) =>
        $"SELECT 1 FROM main.{SqlName.Quote(table + "_stat")} WHERE id = 2 AND value <> 0" is var find
        && _connection.FindCompileError(find) is null
        && _connection.ReadTexts(find).Count > 0;

    /// <summary>
    /// FTS3 and FTS4 would otherwise merge during the commit, when the entry is already in the log. Full index levels are still merged.
    /// </summary>
    private Failure? TurnAutomergeOff(string table) =>
        _connection.RunForClient($"INSERT INTO main.{SqlName.Quote(table)}({SqlName.Quote(table)}) VALUES ('automerge=0')");
}
