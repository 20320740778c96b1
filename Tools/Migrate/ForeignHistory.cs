using DistDb.Data;
using DistDb.Tools.Client;

namespace DistDb.Tools.Migrate;

/// <summary>The records of another tool in a database. Without a baseline, the files that it has applied would run a second time.</summary>
/// <param name="Table">The tool's table.</param>
/// <param name="Applied">The numbers of the directory's files that it has applied; null if its records cannot be interpreted.</param>
/// <param name="IsEmpty">Whether the table has no rows, as after a first migration that has failed.</param>
internal sealed record ForeignHistory(string Table, IReadOnlyList<long>? Applied, bool IsEmpty = false)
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

    /// <summary>In these patterns, an underscore is any character, so they also find EF Core's table.</summary>
    private const string TablesSql = """
        SELECT m.name, c.name FROM sqlite_master AS m, pragma_table_info(m.name) AS c
        WHERE m.type = 'table' AND m.rootpage > 0 AND (
            m.name LIKE '%migration' OR m.name LIKE '%migrations' OR m.name LIKE '%migration_history' OR m.name LIKE '%schema_history'
            OR m.name LIKE '%schema_revisions' OR m.name LIKE 'schema%version%' OR m.name LIKE '%db_version'
            OR m.name LIKE 'databasechangelog')
        """;

    /// <summary>Why the database is not migrated, and what to do; null if no file can run twice.</summary>
    public string? Refusal =>
        IsEmpty
            ? null
            : $"Another tool has migrated this database; see its table {Table}. To continue, run this command once with --baseline "
                + (
                    Applied is [.., var last]
                        ? FormattableString.Invariant($"{last}.")
                        : "and the number of the last file that it has applied, or 0 if there is none."
                )
                + " Omit --check and --status for that run, which only records the files.";

    /// <summary>Reads the history of a database that has no table of ours; null if it has none.</summary>
    /// <exception cref="DistDbException">A query failed.</exception>
    /// <exception cref="InvalidDataException">The other tool does not know whether its last file was applied.</exception>
    public static async Task<ForeignHistory?> ReadAsync(DistDbConnection connection, MigrationFolder folder, CancellationToken cancellation)
    {
        var columns = (await connection.QueryAsync(TablesSql, cancellation)).Rows.ToLookup(row => row[0].Text, row => row[1].Text);
        if (columns.Contains(MigrationTable.Name))
        {
            return null;
        }

        var numbers = $"[{string.Join(',', folder.Files.Select(file => file.Record.Number))}]";
        var tables = columns.Select(table =>
            (table.Key, Array.Find(_tools, tool => tool.Table == table.Key && table.Contains(tool.Column)).Condition)
        );
        foreach (var (table, condition) in tables.OrderBy(table => table.Condition is null))
        {
            var quoted = Data.Core.SqlName.Quote(table);
            if ((await connection.QueryAsync($"SELECT 1 FROM {quoted} LIMIT 1", cancellation)).Rows.Count > 0)
            {
                if (
                    columns[table].Contains("dirty")
                    && (await connection.QueryAsync($"SELECT 1 FROM {quoted} WHERE dirty LIMIT 1", cancellation)).Rows is [_]
                )
                {
                    throw new InvalidDataException(
                        $"The table {table} marks its last migration as dirty, so that migration may be partly applied. Complete or undo "
                            + "it, correct the table, and then use --baseline."
                    );
                }

                var times = $"[{string.Join(',', folder.JournalTimes)}]";
                var sql =
                    "SELECT f.value FROM (SELECT key, value, ? ->> key AS time FROM json_each(?)) AS f "
                    + $"WHERE (SELECT {condition} FROM {quoted}) ORDER BY f.key";
                return new(
                    table,
                    table == EfCoreTable ? await ReadEfCoreAsync(connection, folder, cancellation)
                        : condition is null ? null
                        : (await connection.QueryAsync(sql, cancellation, times, numbers)).Rows.ConvertAll(row => row[0].Integer)
                );
            }
        }

        return tables.FirstOrDefault(table => table.Condition is not null).Key is { } empty ? new(empty, [], IsEmpty: true) : null;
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
