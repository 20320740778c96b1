using System.Globalization;
using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Database.Statements;

namespace DistDb.Node.Database.Comparison;

/// <summary>How to read all rows of a table for a comparison: in the order of its own b-tree, regardless of indexes.</summary>
/// <param name="Columns">The expressions to select: first the key, then all stored columns.</param>
/// <param name="Source">The rest of the query, from <c>FROM</c> on.</param>
/// <param name="KeyColumnCount">The number of key columns: the rowid, or the primary key of a WITHOUT ROWID table.</param>
/// <param name="Labels">Names and positions of the columns that identify a row to people: the primary key if there is one.</param>
internal sealed record TableScan(
    string Name,
    IReadOnlyList<string> Columns,
    string Source,
    int KeyColumnCount,
    IReadOnlyList<(string Name, int Column)> Labels
)
{
    private const string StateTable = "_distdb_state";

    /// <summary>These belong to the log, and a node may learn of them at any time.</summary>
    private static readonly string[] _notContent = ["_distdb_membership", "_distdb_overruled"];

    /// <summary>The scans of all tables of a database, including those of virtual tables, SQLite and the cluster.</summary>
    public static List<TableScan> All(Connection connection)
    {
        List<TableScan> scans =
        [
            // The schema of internal tables may differ between versions.
            new(
                PinnedDatabase.SchemaName,
                ["type", "name", "tbl_name", "sql"],
                $"FROM main.sqlite_master WHERE {SchemaListing.IsOfUser("tbl_name")} ORDER BY type, name",
                2,
                [("type", 0), ("name", 1)]
            ),
        ];
        List<(string Name, bool HasRowid)> tables = [];
        using (var list = connection.CreateInternal($"{StoredTables.All} ORDER BY name"))
        {
            while (list.Step())
            {
                tables.Add((list.Text(0), list.Integer(1) == 0));
            }
        }

        tables.RemoveAll(t => _notContent.Contains(t.Name));
        scans.AddRange(tables.Select(t => t.Name == StateTable ? State() : Of(connection, t.Name, t.HasRowid)));
        return scans;
    }

    /// <summary>The scans of what is the same after a move to another cluster: no positions in the log, changes or receipts.</summary>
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
            .Append(new("_distdb_requests", ["key", "fingerprint", "time_ms", "results"], "FROM _distdb_requests", 1, [("key", 0)]));

    /// <summary>Starts reading the rows.</summary>
    public WideQuery Open(Connection connection) => new(connection, Columns, Source);

    /// <summary>The current row's key as an SQL condition.</summary>
    public string LabelOf(WideQuery row)
    {
        var label = new StringBuilder();
        foreach (var (name, position) in Labels)
        {
            var (statement, column) = row.Locate(position);
            label.Append(label.Length == 0 ? "" : ", ").Append(name).Append(" = ").Append(Literal(statement.Value(column)));
        }

        return label.ToString();
    }

    /// <summary>
    /// The scan of the internal state. It includes the values that users can store in the file header. It excludes what is not content: the
    /// position of the last write within its entry.
    /// </summary>
    private static TableScan State() =>
        new(
            StateTable,
            ["id", "applied_index", "time_ms", "user_version", "application_id"],
            $"FROM {StateTable}, temp.pragma_user_version, temp.pragma_application_id",
            1,
            [("id", 0)]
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
        (string, int)[] labels =
            primaryKey.Count > 0 ? [.. primaryKey.Values.Select(name => (name, key.Length + Array.IndexOf(stored, name)))]
            : hasRowid && rowid is not null ? [(rowid, 0)]
            : [.. stored.Select((name, i) => (name, i))];
        return new(
            table,
            [.. key.Concat(stored).Select(SqlName.Quote)],
            $"FROM main.{SqlName.Quote(table)} NOT INDEXED",
            key.Length,
            labels
        );
    }

    private static string Literal(SqlValue value)
    {
        const int LengthMax = 80;
        var text = value.Kind switch
        {
            SqlValueKind.Text => $"'{value.Text.Replace("'", "''", StringComparison.Ordinal)}'",
            SqlValueKind.Real => value.Real.ToString("R", CultureInfo.InvariantCulture),
            _ => value.ToString(),
        };
        return text.Length <= LengthMax ? text : $"{text[..LengthMax]}...";
    }
}
