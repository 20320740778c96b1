using DistDb.Data;
using DistDb.Tools.Client;

namespace DistDb.Tools.Migrate;

/// <summary>
/// What a database with tables, but without our records, says about its past. It needs a baseline, because the files that have created
/// those tables would otherwise run a second time.
/// </summary>
/// <param name="Table">The table of a known tool, or null.</param>
/// <param name="Applied">The numbers of the directory's files that this tool has applied; null if that is unknown.</param>
internal sealed record ForeignHistory(string? Table, IReadOnlyList<long>? Applied)
{
    /// <summary>
    /// The known tables with a column that identifies their tool, and whether that has applied the file with the number <c>f.value</c> at
    /// the position <c>f.key</c>, which Drizzle has generated at <c>f.time</c>. The first match counts.
    /// </summary>
    private static readonly (string Table, string Column, string Condition)[] _tools =
    [
        ("d1_migrations", "name", "max(CAST(name AS INTEGER) = f.value)"),
        ("__drizzle_migrations", "created_at", "iif(f.time IS NULL, count(*) > f.key, max(created_at = f.time))"),
        ("_prisma_migrations", "finished_at", "max(CAST(migration_name AS INTEGER) = f.value AND finished_at IS NOT NULL)"),
        ("_sqlx_migrations", "success", "max(version = f.value AND success)"),
        ("goose_db_version", "is_applied", "sum(iif(is_applied, 1, -1) * (version_id = f.value)) > 0"),
        // golang-migrate, and then dbmate.
        ("schema_migrations", "dirty", "max(version >= f.value)"),
        ("schema_migrations", "version", "max(CAST(version AS INTEGER) = f.value)"),
    ];

    private const string EfCoreTable = "__EFMigrationsHistory";

    private const string TablesSql = """
        SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE 'sqlite\_%' ESCAPE '\'
        """;

    /// <summary>Why the database is not migrated, and what to do.</summary>
    public string Refusal =>
        (
            Table is null
                ? "This database has tables, but no record of its migrations, so files could run a second time."
                : $"Another tool has migrated this database; see its table {Table}."
        )
        + " To continue, run this command once with --baseline "
        + (
            Applied is not null
                ? FormattableString.Invariant($"{(Applied is [.., var last] ? last : 0)}.")
                : "and the number of the last file that it contains, or 0 if there is none."
        )
        + " Omit --check and --status for that run, which only records the files.";

    /// <summary>Reads the history of a database; null if it has our table, or no table at all.</summary>
    /// <exception cref="DistDbException">A query failed.</exception>
    /// <exception cref="InvalidDataException">The other tool does not know whether its last file was applied.</exception>
    public static async Task<ForeignHistory?> ReadAsync(DistDbConnection connection, MigrationFolder folder, CancellationToken cancellation)
    {
        var tables = (await connection.QueryAsync(TablesSql, cancellation)).Rows.ConvertAll(row => row[0].Text);
        if (tables.Count == 0 || tables.Contains(MigrationTable.Name))
        {
            return null;
        }

        foreach (var (table, column, condition) in _tools.Where(tool => tables.Contains(tool.Table)))
        {
            if (!await HasRowAsync("pragma_table_info(?) WHERE name = ?", table, column) || !await HasRowAsync(table))
            {
                continue;
            }

            if (column == "dirty" && await HasRowAsync($"{table} WHERE dirty"))
            {
                throw new InvalidDataException(
                    $"The table {table} marks its last migration as dirty, so that migration may be partly applied. Complete or undo "
                        + "it, correct the table, and then use --baseline."
                );
            }

            var numbers = $"[{string.Join(',', folder.Files.Select(file => file.Record.Number))}]";
            var times = $"[{string.Join(',', folder.JournalTimes)}]";
            var sql =
                "SELECT f.value FROM (SELECT key, value, ? ->> key AS time FROM json_each(?)) AS f "
                + $"WHERE (SELECT {condition} FROM {table}) ORDER BY f.key";
            return new(table, (await connection.QueryAsync(sql, cancellation, times, numbers)).Rows.ConvertAll(row => row[0].Integer));
        }

        return tables.Contains(EfCoreTable) ? new(EfCoreTable, await ReadEfCoreAsync(connection, folder, cancellation))
            : _tools.FirstOrDefault(tool => tables.Contains(tool.Table)).Table is { } empty && !await HasRowAsync(empty) ? new(empty, [])
            : new(Table: null, Applied: null);

        async Task<bool> HasRowAsync(string source, params string[] values) =>
            (await connection.QueryAsync($"SELECT 1 FROM {source} LIMIT 1", cancellation, values)).Rows.Count > 0;
    }

    /// <summary>The numbers of the directory's scripts that EF Core has recorded; null if a file is no such script.</summary>
    private static async Task<List<long>?> ReadEfCoreAsync(
        DistDbConnection connection,
        MigrationFolder folder,
        CancellationToken cancellation
    )
    {
        List<long> applied = [];
        foreach (var file in folder.Files)
        {
            if (file.Statements.LastOrDefault(statement => statement.FilledTable == EfCoreTable) is not { Statement.Sql: var insert })
            {
                return null;
            }

            if (
                (
                    await connection.QueryAsync(
                        $"SELECT 1 FROM {EfCoreTable} WHERE instr(?, quote(MigrationId)) LIMIT 1",
                        cancellation,
                        insert
                    )
                ).Rows
                is [_]
            )
            {
                applied.Add(file.Record.Number);
            }
        }

        return applied;
    }
}
