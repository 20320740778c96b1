using DistDb.Data.Core;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Database.Comparison;

/// <summary>How to read all rows of a table for a comparison: in the order of its own b-tree, regardless of indexes.</summary>
/// <param name="Columns">The expressions to select: first the key, then all stored columns.</param>
/// <param name="Source">The rest of the query, from <c>FROM</c> on.</param>
internal sealed record TableScan(string Name, IReadOnlyList<string> Columns, string Source)
{
    private const string StateTable = "_distdb_state";

    /// <summary>The membership belongs to the log, and a node may learn of it at any time.</summary>
    private const string MembershipTable = "_distdb_membership";

    /// <summary>The scans of all tables of a database, including those of virtual tables, SQLite and the cluster.</summary>
    public static List<TableScan> All(Connection connection)
    {
        List<TableScan> scans =
        [
            // The schema of internal tables may differ between versions.
            new(
                PinnedDatabase.SchemaName,
                ["type", "name", "tbl_name", "sql"],
                $"FROM main.sqlite_master WHERE {SchemaListing.IsOfUser("tbl_name")} ORDER BY type, name"
            ),
        ];
        using var list = connection.CreateInternal($"{StoredTables.All} ORDER BY name");
        var tables = list.ReadAll(row => (Name: row.Text(0), HasRowid: row.Integer(1) == 0));
        tables.RemoveAll(t => t.Name == MembershipTable);
        scans.AddRange(tables.Select(t => t.Name == StateTable ? State() : Of(connection, t.Name, t.HasRowid)));
        return scans;
    }

    /// <summary>
    /// The scans of the content that stays the same after a move to another cluster. They exclude positions in the log, changes and
    /// receipts.
    /// </summary>
    public static IEnumerable<TableScan> Moving(Connection connection) =>
        All(connection)
            .Where(scan => !scan.Name.StartsWith(InternalSchema.Prefix, StringComparison.Ordinal))
            // A restore changes the quotes in the definitions of renamed shadow tables.
            .Select(scan =>
                scan.Name == PinnedDatabase.SchemaName
                    ? scan with
                    {
                        Columns = ["type", "name", "tbl_name", "replace(sql, char(39), char(34))"],
                    }
                    : scan
            )
            .Append(State() with { Columns = ["id", "user_version", "application_id"] })
            .Append(new("_distdb_requests", ["key", "fingerprint", "time_ms", "results"], "FROM _distdb_requests"));

    /// <summary>Starts reading the rows.</summary>
    public WideQuery Open(Connection connection) => new(connection, Columns, Source);

    /// <summary>
    /// The scan of the internal state. It includes the values that users can store in the file header. It excludes the file's mark,
    /// which is not content.
    /// </summary>
    private static TableScan State() =>
        new(
            StateTable,
            ["id", "applied_index", "time_ms", "user_version", "application_id"],
            $"FROM {StateTable}, temp.pragma_user_version, temp.pragma_application_id"
        );

    private static TableScan Of(Connection connection, string table, bool hasRowid)
    {
        List<(string Name, bool IsStored)> columns = [];
        var primaryKey = new SortedDictionary<long, string>();
        using (var list = connection.CreateInternal("SELECT name, pk, hidden FROM temp.pragma_table_xinfo(?1)"))
        {
            list.Bind(1, table);
            while (list.Step())
            {
                // 2 is a virtual generated column, which is computed from others.
                columns.Add((list.Text(0), list.Integer(2) != 2));
                if (list.Integer(1) > 0)
                {
                    primaryKey.Add(list.Integer(1), list.Text(0));
                }
            }
        }

        // Columns can have the names of the rowid and hide it. If they hide all of its names, the whole row is the key.
        var rowid = SqlName.FindRowid(columns.Select(c => c.Name));
        string[] stored = [.. columns.Where(c => c.IsStored).Select(c => c.Name)];
        string[] key = hasRowid
            ? rowid is null
                ? stored
                : [rowid]
            : [.. primaryKey.Values];
        return new(table, [.. key.Concat(stored).Select(SqlName.Quote)], $"FROM main.{SqlName.Quote(table)} NOT INDEXED");
    }
}
