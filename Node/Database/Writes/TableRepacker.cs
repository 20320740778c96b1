using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Changes;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Executes <c>VACUUM</c>: fills the pages of the user's tables and indexes, so that fewer are needed. The rows of each table are copied
/// to a temporary table, deleted, and inserted again with their rowids. SQLite's own <c>VACUUM</c> cannot be part of a transaction, and
/// changes rowids and the order of the schema. This one is an ordinary write, so it has a time limit, is atomic, and does not affect
/// readers.
/// </summary>
internal sealed class TableRepacker(Connection connection)
{
    private const string SavedIndexes = $"temp.{InternalSchema.Prefix}indexes";

    /// <summary>Excludes the indexes of constraints, which have no SQL, because SQLite cannot load their table without them.</summary>
    private const string DeclaredIndexes = "FROM main.sqlite_master WHERE type = 'index' AND sql IS NOT NULL";

    /// <summary>
    /// Repacks the tables, except internal and virtual ones and those with generated columns. This closes the virtual tables, which
    /// must have no cached data.
    /// </summary>
    /// <returns>Why it failed, or null. After a failure, the caller must roll it back.</returns>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public Failure? Run()
    {
        var (capture, foreignKeys, automerge) = (connection.Capture, connection.EnforcesForeignKeys, connection.AutomergeWasSet);

        // The rows stay the same, so change capture, foreign keys and triggers must not react to them.
        (connection.Capture, connection.EnforcesForeignKeys) = (null, false);
        connection.EnableTriggers(false);
        connection.HasUsedTemporaryTables = true;
        connection.RunInternal("PRAGMA ignore_check_constraints = ON");
        try
        {
            var tables = Plan();
            return WithoutIndexes(() => RunAll(tables.SelectMany(table => table.Statements.Select(sql => (table.Name, sql)))))
                ?? RunAll(tables.Select(table => (table.Name, $"REINDEX main.{SqlName.Quote(table.Name)}")));
        }
        finally
        {
            (connection.Capture, connection.EnforcesForeignKeys, connection.AutomergeWasSet) = (capture, foreignKeys, automerge);
            connection.EnableTriggers(true);
            connection.RunInternal("PRAGMA ignore_check_constraints = OFF");
        }
    }

    private Failure? RunAll(IEnumerable<(string Table, string Sql)> statements)
    {
        foreach (var (table, sql) in statements)
        {
            connection.Limit.BeginStatement();
            if (connection.RunForClient(sql) is { } failure)
            {
                return failure with { Detail = $"VACUUM failed at the table {SqlName.Quote(table)}: {failure.Detail}" };
            }
        }

        return null;
    }

    /// <summary>
    /// Takes the indexes out of the schema for a while; their pages stay as they are. Otherwise each insert would add an entry at a random
    /// place of each index, which takes longer than all the rest. DROP INDEX would change the order of the schema, and lose statistics.
    /// </summary>
    private Failure? WithoutIndexes(Func<Failure?> run)
    {
        const string Columns = "type, name, tbl_name, rootpage, sql";
        var lastInsertId = connection.LastInsertId;
        connection.RunInternal($"CREATE TABLE {SavedIndexes} AS SELECT rowid AS id, {Columns} {DeclaredIndexes}");
        connection.EditSchema($"DELETE {DeclaredIndexes}");
        connection.ForgetSchema();
        var failure = run();

        // Restore the indexes even after a failure. An interactive transaction continues, and its next write must not miss the indexes.
        if (connection.InTransaction)
        {
            connection.EditSchema($"INSERT INTO main.sqlite_master(rowid, {Columns}) SELECT * FROM {SavedIndexes}");
            connection.RunInternal($"DROP TABLE {SavedIndexes}");
        }

        connection.ForgetSchema();
        connection.LastInsertId = lastInsertId;
        return failure;
    }

    /// <summary>The statements that copy a table's rows aside, and those that replace its rows with the copy.</summary>
    private static (string[] Save, string[] Restore) Copy(string table, List<string> columns, string copy)
    {
        var (names, copied) = (string.Join(", ", columns), string.Join(", ", columns.Select((_, i) => $"c{i}")));

        // The copy's columns have no types, so its values are not converted. ABORT overrides the conflict clauses of the table.
        return (
            [$"CREATE TABLE {copy} ({copied})", $"INSERT INTO {copy} SELECT {names} FROM {table} NOT INDEXED"],
            [$"DELETE FROM {table}", $"INSERT OR ABORT INTO {table} ({names}) SELECT * FROM {copy} ORDER BY rowid", $"DROP TABLE {copy}"]
        );
    }

    private List<(string Name, string[] Statements)> Plan()
    {
        // The inserts would raise AUTOINCREMENT counters that a client has lowered, so save and restore the counters.
        var (saveCounters, restoreCounters) =
            connection.ReadTexts("SELECT name FROM main.sqlite_master WHERE name = 'sqlite_sequence'").Count > 0
                ? Copy("main.sqlite_sequence", ["rowid", "name", "seq"], $"temp.{InternalSchema.Prefix}counters")
                : ([], []);
        List<(string, string[])> plan = [];
        foreach (var table in ChangedTable.Load(connection, SchemaAddition.Everything))
        {
            var name = $"main.{SqlName.Quote(table.Name)}";
            if (FindColumns(table, name) is { } columns)
            {
                var (save, restore) = Copy(name, columns, $"temp.{InternalSchema.Prefix}rows");
                plan.Add((table.Name, [.. save, .. restore]));
            }
        }

        return saveCounters is [] ? plan : [("sqlite_sequence", saveCounters), .. plan, ("sqlite_sequence", restoreCounters)];
    }

    /// <summary>The columns from which a table's rows can be inserted again, as SQL; null if that is not possible.</summary>
    private List<string>? FindColumns(ChangedTable table, string name)
    {
        // An insert would compute generated columns again. That can fail, and JSON functions can return different results for stored
        // values.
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
