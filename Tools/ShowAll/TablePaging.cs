using DistDb.Data;
using DistDb.Data.Calls;
using DistDb.Data.Core;

namespace DistDb.Tools.ShowAll;

/// <summary>
/// Reads a table of any size in pages, sorted by key; each page starts after the last key of the previous one. Pages limit the size of a
/// node's response and its memory use. Each row starts with its key columns.
/// </summary>
internal sealed class TablePaging
{
    /// <summary>Maximum number of columns in a SELECT, the same as in a table.</summary>
    private const int ColumnsMax = 2000;

    private readonly string _table;
    private readonly string _keys;
    private readonly string _parameters;

    private TablePaging(string table, IReadOnlyList<string> keyNames, IReadOnlyList<string> keys)
    {
        _table = table;
        KeyNames = keyNames;
        _keys = string.Join(", ", keys);
        _parameters = string.Join(", ", keys.Select(_ => "?"));
    }

    /// <summary>Names of the key columns; each row starts with their values.</summary>
    public IReadOnlyList<string> KeyNames { get; }

    /// <summary>Finds the key of a table.</summary>
    /// <returns>Null if the key cannot be selected together with the row: columns hide all names of the rowid, or the SELECT would have too
    /// many columns.</returns>
    /// <exception cref="DistDbException">The query failed.</exception>
    public static async Task<TablePaging?> CreateAsync(Func<CallStatement, Task<RowsAnswer>> query, string table)
    {
        // The primary key of a WITHOUT ROWID table is the table itself, so its index is not listed in sqlite_master.
        var keys = await query(
            new(
                """
                SELECT name,
                    EXISTS (SELECT 1 FROM pragma_index_list(?1) AS list WHERE list.origin = 'pk' AND NOT EXISTS (
                        SELECT 1 FROM sqlite_master WHERE type = 'index' AND sqlite_master.name = list.name)),
                    EXISTS (SELECT 1 FROM sqlite_master WHERE type = 'table' AND name = ?1 AND sql LIKE '%COLLATE%')
                FROM pragma_table_xinfo(?1) WHERE pk > 0 ORDER BY pk
                """,
                [SqlValue.From(table)]
            )
        );
        var columns = await query(new($"SELECT * FROM {SqlName.Quote(table)} LIMIT 0", []));
        if (keys.Rows.Count > 0 && keys.Rows[0][1].Integer == 1)
        {
            // A column's own collation may treat different keys as equal, and a page could then skip rows. BINARY does not. Add it only if
            // the table uses COLLATE, because an explicit collation prevents SQLite from using the key's index.
            var collation = keys.Rows[0][2].Integer == 1 ? " COLLATE BINARY" : "";
            var names = keys.Rows.Select(row => row[0].Text).ToArray();
            return columns.Columns.Count + names.Length > ColumnsMax
                ? null
                : new(table, names, Array.ConvertAll(names, name => SqlName.Quote(name) + collation));
        }

        var rowId = SqlName.FindRowid(columns.Columns);
        return rowId is null || columns.Columns.Count == ColumnsMax ? null : new(table, [rowId], [rowId]);
    }

    /// <summary>Creates a query for the next rows in key order.</summary>
    /// <param name="after">Key of the last row; null for the first page.</param>
    public CallStatement Page(IReadOnlyList<SqlValue>? after, int rowsMax)
    {
        var condition = after is null ? "" : $"WHERE ({_keys}) > ({_parameters})";
        return new(
            $"SELECT {_keys}, * FROM {SqlName.Quote(_table)} {condition} ORDER BY {_keys} LIMIT ?",
            [.. after ?? [], SqlValue.From(rowsMax)]
        );
    }

    public CallStatement Count() => new($"SELECT count(*) FROM {SqlName.Quote(_table)}", []);

    public SqlValue[] KeyOf(SqlValue[] row) => row[..KeyNames.Count];

    /// <summary>Formats a row's key, such as <c>rowid 17</c>.</summary>
    public string Show(SqlValue[] row) =>
        string.Join(", ", KeyNames.Zip(row, (name, value) => $"{name} {ToolConsole.Show(value, quoted: true)}"));
}
