using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Tools.Client;

namespace DistDb.Tools.Migrate;

/// <summary>
/// The table in which a database records its migrations. It is an ordinary table, so that backups, copies and dumps have the records that
/// belong to their schema.
/// </summary>
internal static class MigrationTable
{
    public const string Name = "distdb_migrations";

    private const int RecordsMax = 10_000;

    /// <summary>A tenant can put anything into the table, or replace it with a view. So this limits the rows and their values.</summary>
    private static readonly string _recordsSql =
        "SELECT * FROM (SELECT iif(typeof(number) = 'integer', number, ''), substr(name, 1, 300), substr(checksum, 1, 100) "
        + $"FROM {Name} LIMIT {RecordsMax + 1})";

    /// <summary>SQLite's own tables are left out, because <c>ANALYZE</c> creates some of them only in large databases.</summary>
    private const string SchemaSql = $"""
        SELECT NULL, type || ' ' || name, sql FROM sqlite_master
        WHERE sql IS NOT NULL AND name NOT LIKE 'sqlite\_%' ESCAPE '\' AND name <> '{Name}'
        """;

    private static readonly BoundStatement _create = new(
        $"CREATE TABLE IF NOT EXISTS {Name} (number INTEGER PRIMARY KEY, name TEXT NOT NULL, checksum TEXT NOT NULL, "
            + "applied_at TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP)",
        []
    );

    /// <summary>The checksum is NULL, which fails, unless the table has as many rows as expected, and the previous file's.</summary>
    private static readonly BoundStatement _insert = new(
        $"INSERT INTO {Name} (number, name, checksum) SELECT ?1, ?2, CASE WHEN count(*) = ?4 AND (?4 = 0 OR max(checksum = ?5)) "
            + $"THEN ?3 END FROM {Name}",
        []
    );

    /// <summary>
    /// Returns the statements that record a file, and begin its transaction. They fail unless the file is the database's next one at that
    /// moment. So a file is not applied twice by two runs, and not too early to a database that was restored or created again meanwhile.
    /// </summary>
    /// <param name="position">The file's position among them, from 0.</param>
    public static IEnumerable<BoundStatement> Add(MigrationFolder folder, int position)
    {
        if (position == 0)
        {
            yield return _create;
        }

        var (number, name, checksum) = folder.Files[position].Record;
        var previous = position == 0 ? SqlValue.Null : SqlValue.From(folder.Files[position - 1].Record.Checksum);
        yield return _insert with
        {
            Values = [SqlValue.From(number), SqlValue.From(name), SqlValue.From(checksum), SqlValue.From(position), previous],
        };
    }

    /// <summary>Replaces the records up to a number, inclusive, in the connection's transaction.</summary>
    /// <exception cref="DistDbException">A statement failed.</exception>
    public static async Task ReplaceAsync(
        DistDbConnection connection,
        long last,
        IEnumerable<MigrationRecord> records,
        CancellationToken cancellation
    )
    {
        BoundStatement[] statements =
        [
            _create,
            new($"DELETE FROM {Name} WHERE number <= ?", [SqlValue.From(last)]),
            .. records.Select(record => new BoundStatement(
                $"INSERT INTO {Name} (number, name, checksum) VALUES (?, ?, ?)",
                [SqlValue.From(record.Number), SqlValue.From(record.Name), SqlValue.From(record.Checksum)]
            )),
        ];
        await Execution.Begin(connection, connection.Transaction, [.. statements], connection.DefaultTimeout).NextAsync(cancellation);
    }

    /// <summary>Reads a database's records, by number.</summary>
    /// <param name="withSchema">Whether to read its schema too, from the same commit. Otherwise the result's schema is empty.</param>
    /// <exception cref="DistDbException">The query failed.</exception>
    /// <exception cref="InvalidDataException">The table has other content than records.</exception>
    public static async Task<(List<MigrationRecord> Applied, DatabaseSchema Schema)> ReadAsync(
        DistDbConnection connection,
        bool withSchema,
        CancellationToken cancellation
    )
    {
        List<SqlValue[]> rows;
        try
        {
            rows = await QueryAsync(connection, withSchema ? $"{_recordsSql} UNION ALL {SchemaSql}" : _recordsSql, cancellation);
        }
        catch (DistDbException e)
            when (e.Code == ErrorCodes.SqlError && e.Message.StartsWith($"no such table: {Name}", StringComparison.Ordinal))
        {
            rows = withSchema ? await QueryAsync(connection, SchemaSql, cancellation) : [];
        }

        if (!rows.TrueForAll(IsValid) || rows.Count(row => row[0].Kind == SqlValueKind.Integer) > RecordsMax)
        {
            throw new InvalidDataException($"The table {Name} contains rows that are not migration records. Remove them.");
        }

        var isRecord = rows.ToLookup(row => row[0].Kind == SqlValueKind.Integer);
        return (
            [.. isRecord[true].Select(row => new MigrationRecord(row[0].Integer, row[1].Text, row[2].Text)).OrderBy(r => r.Number)],
            new(isRecord[false].Select(row => (row[1].Text, row[2].Text)))
        );
    }

    private static bool IsValid(SqlValue[] row) =>
        row is [{ Kind: SqlValueKind.Integer or SqlValueKind.Null }, { Kind: SqlValueKind.Text }, { Kind: SqlValueKind.Text }];

    private static async Task<List<SqlValue[]>> QueryAsync(DistDbConnection connection, string sql, CancellationToken cancellation) =>
        (await connection.QueryAsync(sql, cancellation)).Rows;
}
