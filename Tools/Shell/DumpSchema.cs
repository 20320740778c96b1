using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Tools.Shell;

/// <summary>A user-defined schema object.</summary>
/// <param name="Type"><c>table</c>, <c>index</c>, <c>view</c> or <c>trigger</c>.</param>
/// <param name="Table">The table that it belongs to.</param>
/// <param name="IsVirtual">Whether it is a virtual table.</param>
/// <param name="MayBeShadow">Whether its table has the name of a virtual table's shadow table.</param>
internal sealed record DumpObject(string Type, string Name, string Table, string Sql, bool IsVirtual, bool MayBeShadow);

/// <summary>A table whose rows are dumped.</summary>
/// <param name="Columns">Columns to read and insert, as SQL: all columns that are not generated, and the rowid if no column contains
/// it.</param>
internal sealed record DumpTable(string Name, IReadOnlyList<string> Columns)
{
    /// <summary>For some of <see cref="Columns"/>, the function whose result must be inserted instead of the plain value.</summary>
    public IReadOnlyDictionary<string, string> Converters { get; init; } = new Dictionary<string, string>();
}

/// <summary>The schema of a database, in an order in which the objects can be created.</summary>
internal sealed class DumpSchema
{
    /// <summary>
    /// Lists the schema objects. It is also part of the query for the rows, to check that both belong to the same commit.
    /// </summary>
    public const string ObjectsSql = $"""
        SELECT m.type, m.name, m.tbl_name, m.sql, m.rootpage = 0, m.tbl_name IN ({Node.Engine.Statements.StoredTables.Shadows})
        FROM sqlite_master AS m
        WHERE m.sql IS NOT NULL AND m.name NOT LIKE 'sqlite\_%' ESCAPE '\' AND substr(m.tbl_name, 1, 8) <> '_distdb_' COLLATE NOCASE
        """;

    /// <summary>The columns of <see cref="ObjectsSql"/>.</summary>
    public const int ObjectColumnCount = 6;

    private const string ColumnsSql = """
        SELECT list.name, info.name, info.pk, upper(info.type), info.hidden, list.wr,
            EXISTS (SELECT 1 FROM pragma_index_list(list.name) WHERE origin = 'pk')
        FROM pragma_table_list AS list, pragma_table_xinfo(list.name) AS info
        WHERE list.schema = 'main' AND list.type <> 'view' AND substr(list.name, 1, 8) <> '_distdb_' COLLATE NOCASE
        ORDER BY list.name, info.cid
        """;

    private readonly Dictionary<string, SqlValue[][]> _columns;

    private DumpSchema(
        IReadOnlyList<DumpObject> objects,
        Dictionary<string, SqlValue[][]> columns,
        IReadOnlyList<string> own,
        HashSet<string>? names
    )
    {
        _columns = columns;
        Objects = objects;
        HasSequences = own.Contains("sqlite_sequence");
        HasStatistics = own.Contains("sqlite_stat1");
        Chosen = [.. objects.Where(o => names?.Contains(o.Name) != false)];
        DumpObject[] virtualTables = [.. objects.Where(o => o.IsVirtual)];
        VirtualTables = [.. Chosen.Where(o => o.IsVirtual)];
        StoredTables = [.. Chosen.Where(o => o is { Type: "table", IsVirtual: false } && !virtualTables.Any(v => Owns(v, o)))];
    }

    public IReadOnlyList<DumpObject> Objects { get; }

    /// <summary>The objects to dump, to which <see cref="StoredTables"/> and <see cref="VirtualTables"/> are limited too.</summary>
    public IReadOnlyList<DumpObject> Chosen { get; }

    public IReadOnlyList<DumpObject> StoredTables { get; }

    public IReadOnlyList<DumpObject> VirtualTables { get; }

    /// <summary>Whether there are AUTOINCREMENT counters.</summary>
    public bool HasSequences { get; }

    /// <summary>Whether the database has ANALYZE statistics.</summary>
    public bool HasStatistics { get; }

    /// <param name="patterns">LIKE patterns for the names of the objects to dump; none for all.</param>
    /// <exception cref="ShellException">A pattern matches nothing.</exception>
    public static async Task<DumpSchema> ReadAsync(ShellSession session, string[] patterns, CancellationToken cancellation)
    {
        HashSet<string>? names = patterns is [] ? null : [];
        foreach (var pattern in patterns)
        {
            var found = await session.QueryAsync($@"{ObjectsSql} AND m.name LIKE ? ESCAPE '\'", cancellation, pattern);
            names!.UnionWith(
                found.Count > 0
                    ? found.Select(row => Read(row).Name)
                    : throw new ShellException(
                        $"Nothing matches {pattern}, so nothing was dumped. To dump to a file, run .once FILE first."
                    )
            );
        }

        var objects = await session.QueryAsync($"{ObjectsSql} ORDER BY m.rowid", cancellation);
        var columns = await session.QueryAsync(ColumnsSql, cancellation);
        var own = await session.QueryAsync(
            "SELECT name FROM sqlite_master WHERE name IN ('sqlite_sequence', 'sqlite_stat1')",
            cancellation
        );
        return new(
            [.. objects.Select(Read)],
            columns
                .GroupBy(row => row[0].Text)
                .ToDictionary(group => group.Key, group => group.ToArray(), StringComparer.OrdinalIgnoreCase),
            [.. own.Select(row => row[0].Text)],
            names
        );
    }

    /// <summary>Parses a row of <see cref="ObjectsSql"/>.</summary>
    public static DumpObject Read(SqlValue[] row) =>
        new(row[0].Text, row[1].Text, row[2].Text, row[3].Text, row[0].Text == "table" && row[4] == SqlValue.From(1), row[5].Integer != 0);

    /// <summary>The shadow tables of a full-text index. An underscore in the rest of a name means that it is of another index.</summary>
    public IEnumerable<string> ShadowsOf(DumpObject index) =>
        Objects.Where(o => o.Type == "table" && Owns(index, o) && o.Name.LastIndexOf('_') == index.Name.Length).Select(o => o.Name);

    /// <summary>Selects the columns of a table to dump.</summary>
    /// <param name="withRowId">Whether to preserve the rowid.</param>
    /// <param name="hidden">A hidden column to include, although SELECT * omits it, or null.</param>
    public DumpTable ColumnsOf(string table, bool withRowId, string? hidden = null)
    {
        var rows = _columns.GetValueOrDefault(table) ?? [];
        var names = rows.Where(row => row[4].Integer == 0 || row[1].Text.Equals(hidden, StringComparison.OrdinalIgnoreCase))
            .Select(row => SqlName.Quote(row[1].Text));
        var keys = rows.Where(row => row[2].Integer > 0).ToArray();
        var isRowId = keys is [var key] && key[3].Text == "INTEGER" && key[6].Integer == 0;
        var rowId =
            !withRowId || isRowId || rows is [var any, ..] && any[5].Integer != 0
                ? null
                : SqlName.FindRowid(rows.Select(row => row[1].Text));
        return new(table, rowId is null ? [.. names] : [rowId, .. names]);
    }

    /// <summary>Selects the columns of a table of sqlite-vec, which takes a plain blob for a vector of floats.</summary>
    public DumpTable ColumnsOfVectors(string table, VirtualTableDefinition definition)
    {
        Dictionary<string, string> converters = [];
        foreach (var tokens in definition.Arguments.Select(argument => new SqlTokens(argument)))
        {
            var (column, type) = (SqlName.Quote(tokens.Take().Text), tokens.Take().Text.ToLowerInvariant());
            if (type is "int8" or "i8" or "bit")
            {
                converters[column] = type == "bit" ? "vec_bit" : "vec_int8";
            }
        }

        // Its rowid is an ordinary column.
        return ColumnsOf(table, withRowId: false) with
        {
            Converters = converters,
        };
    }

    private static bool Owns(DumpObject virtualTable, DumpObject table) =>
        table.MayBeShadow && VirtualTableDefinition.Parse(virtualTable.Sql).MayOwn(virtualTable.Name, table.Name, table.Sql);
}
