using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Changes;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Executes <c>VACUUM</c>: fills the pages of the user's tables and indexes, so that fewer are needed. The rows of each table are copied
/// aside, deleted, and inserted again with their rowids. SQLite's own <c>VACUUM</c> cannot be part of a transaction, and changes rowids and
/// the order of the schema. This one is an ordinary write, so it has a time limit, is atomic, and does not affect readers.
/// </summary>
internal sealed class TableRepacker(Connection connection)
{
    /// <summary>
    /// Repacks the tables, except internal and virtual ones and those with generated columns. The caller reloads the schema.
    /// </summary>
    /// <returns>Why it failed, or null. After a failure, the caller must roll it back.</returns>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public Failure? Run()
    {
        var (capture, foreignKeys, automerge) = (connection.Capture, connection.EnforcesForeignKeys, connection.AutomergeWasSet);

        // The rows stay the same, so nothing may react to them.
        (connection.Capture, connection.EnforcesForeignKeys) = (null, false);
        connection.EnableTriggers(false);
        connection.RunInternal("PRAGMA ignore_check_constraints = ON");
        try
        {
            foreach (var (table, sql) in Plan())
            {
                connection.Limit.BeginStatement();
                if (connection.RunForClient(sql) is { } failure)
                {
                    return failure with { Detail = $"VACUUM failed at the table {SqlName.Quote(table)}: {failure.Detail}" };
                }
            }

            return null;
        }
        finally
        {
            (connection.Capture, connection.EnforcesForeignKeys, connection.AutomergeWasSet) = (capture, foreignKeys, automerge);
            connection.EnableTriggers(true);
            connection.RunInternal("PRAGMA ignore_check_constraints = OFF");
        }
    }

    /// <summary>The statements that copy a table's rows aside, and those that replace its rows with the copy.</summary>
    /// <param name="columns">The columns to copy, as SQL.</param>
    private static (string[] Save, string[] Restore) Copy(string table, List<string> columns, string copy)
    {
        var (names, copied) = (string.Join(", ", columns), string.Join(", ", columns.Select((_, i) => $"c{i}")));

        // The copy's columns have no types, so its values are not converted. ABORT overrides the conflict clauses of the table.
        return (
            [$"CREATE TABLE {copy} ({copied})", $"INSERT INTO {copy} SELECT {names} FROM {table} NOT INDEXED"],
            [$"DELETE FROM {table}", $"INSERT OR ABORT INTO {table} ({names}) SELECT * FROM {copy} ORDER BY rowid", $"DROP TABLE {copy}"]
        );
    }

    private List<(string Table, string Sql)> Plan()
    {
        var names = connection.ReadTexts("SELECT name FROM main.sqlite_master").ToHashSet(StringComparer.OrdinalIgnoreCase);
        var unused = Enumerable.Range(0, int.MaxValue).Select(i => $"vacuum_{i}").Where(name => !names.Contains(name)).Take(2).ToArray();

        // Inserts would raise counters of AUTOINCREMENT that a client has lowered.
        var (saveCounters, restoreCounters) = names.Contains("sqlite_sequence")
            ? Copy("main.sqlite_sequence", ["rowid", "name", "seq"], unused[0])
            : ([], []);
        List<(string, string)> plan = [.. saveCounters.Select(sql => ("sqlite_sequence", sql))];
        foreach (var table in ChangedTable.LoadAll(connection))
        {
            var name = $"main.{SqlName.Quote(table.Name)}";
            if (FindColumns(table, name) is { } columns)
            {
                var (save, restore) = Copy(name, columns, unused[1]);
                plan.AddRange(save.Concat(restore).Append($"REINDEX {name}").Select(sql => (table.Name, sql)));
            }
        }

        return [.. plan, .. restoreCounters.Select(sql => ("sqlite_sequence", sql))];
    }

    /// <summary>The columns from which a table's rows can be inserted again, as SQL; null if that is not possible.</summary>
    private List<string>? FindColumns(ChangedTable table, string name)
    {
        // An insert would compute generated columns again. That can fail, and JSON functions can have other results for stored values.
        if (connection.ReadTexts("SELECT name FROM temp.pragma_table_xinfo(?1) WHERE hidden <> 0", table.Name).Count > 0)
        {
            return null;
        }

        var columns = connection
            .ReadTexts("SELECT name FROM temp.pragma_table_xinfo(?1) WHERE hidden = 0", table.Name)
            .ConvertAll(SqlName.Quote);
        if (table.HasRowid && !table.Columns.Any(column => column.IsRowid))
        {
            if (SqlName.FindRowid(connection.ReadTexts("SELECT name FROM temp.pragma_table_xinfo(?1)", table.Name)) is not { } rowid)
            {
                return null;
            }

            columns.Add(rowid);
        }

        // This fails if there are too many columns, or an imported table uses an unknown function or collation.
        var names = string.Join(", ", columns);
        return connection.FindCompileError($"INSERT INTO {name} ({names}) SELECT {names} FROM {name}") is null ? columns : null;
    }
}
