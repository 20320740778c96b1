using DistDb.Node.Engine.Native;
using DistDb.Node.Engine.Statements;
using Microsoft.Data.Sqlite;

namespace DistDb.Node.Database.Files;

/// <summary>
/// Copies a database without its free pages, for backups and imports. Statements must have the same results in the copy, because a restore
/// executes the archived writes on it. <c>VACUUM INTO</c> alone does not ensure that: it may change rowids, lose <c>sqlite_sequence</c>,
/// and reorder the schema.
/// </summary>
internal static class CompactCopy
{
    /// <summary>Why <see cref="TryWrite"/> has returned false, as a sentence.</summary>
    public const string Uncopyable = "SQLite cannot recreate its schema, or needs too much time or memory to copy its rows.";

    private const string CopySequences = """
        CREATE TABLE copy.sqlite_sequence(name,seq);
        INSERT INTO copy.sqlite_sequence(rowid, name, seq) SELECT rowid, name, seq FROM main.sqlite_sequence
        """;

    /// <summary>Appends the copy's schema to itself in the original order, and deletes the first half.</summary>
    private const string RestoreOrder = """
        INSERT INTO copy.sqlite_master
        SELECT c.* FROM copy.sqlite_master AS c LEFT JOIN main.sqlite_master AS m ON m.type = c.type AND m.name = c.name COLLATE NOCASE
        GROUP BY c.rowid ORDER BY min(m.rowid) NULLS LAST, c.rowid;
        DELETE FROM copy.sqlite_master WHERE rowid IN
            (SELECT rowid FROM copy.sqlite_master ORDER BY rowid LIMIT (SELECT count(*) / 2 FROM copy.sqlite_master))
        """;

    /// <summary>Writes the copy. It is not synced, and cannot be used after an error.</summary>
    /// <param name="connection">A connection of <see cref="PlainSqlite"/>, with a rollback journal and without a transaction. It must
    /// accept URIs.</param>
    /// <param name="path">The file to create, or an empty one.</param>
    /// <param name="hasChecksums">Whether each page of the copy gets a <see cref="PageChecksum"/>. If not, it reserves no bytes.</param>
    /// <param name="mayKeepPages">
    /// Whether the file already has a database's page size and <c>auto_vacuum</c>. If SQLite cannot create its schema again, or not in
    /// time, it then only loses its free pages: a backup must succeed regardless of what a tenant has defined.
    /// </param>
    /// <returns>
    /// False if the schema or rows could not be copied. The caller then uses the original file, and deletes the incomplete copy.
    /// </returns>
    /// <exception cref="SqliteException">A file cannot be read or written.</exception>
    /// <exception cref="IOException">The same, or the disk is full.</exception>
    public static bool TryWrite(
        SqliteConnection connection,
        string path,
        bool hasChecksums,
        bool mayKeepPages,
        CancellationToken cancellation
    )
    {
        try
        {
            using var budget = new FileBudget(connection.DataSource, isLimited: mayKeepPages, cancellation);
            if (budget.TryRun(connection, () => Compact(connection, path, hasChecksums, cancellation)))
            {
                return true;
            }
        }
        catch (SqliteException e)
            when (mayKeepPages && e.SqliteErrorCode is SqliteErrors.Error or SqliteErrors.TooBig or SQLitePCL.raw.SQLITE_CONSTRAINT)
        {
            // This is neither damage nor a disk failure, so fall back to the original file.
        }

        DropFreePages(connection);
        return false;
    }

    /// <summary>Removes the free pages, which may contain deleted rows, from the file itself.</summary>
    public static void DropFreePages(SqliteConnection connection) =>
        // Each step frees one page, and SqliteCommand could stop after the first step.
        SqliteException.ThrowExceptionForRC(
            SQLitePCL.raw.sqlite3_exec(connection.Handle, "PRAGMA main.incremental_vacuum"),
            connection.Handle
        );

    private static void Compact(SqliteConnection connection, string path, bool hasChecksums, CancellationToken cancellation)
    {
        PlainSqlite.DeclareMissingFunctions(connection);

        // SQLite keeps the rowids only if the copy's indexes have the same order, and the legacy format ignores DESC.
        var header = FileHeader.Read(connection.DataSource);
        PlainSqlite.Configure(connection, SqliteConfig.LegacyFileFormat, header is { HasLegacyFormat: true } ? 1 : 0);
        PlainSqlite.Run(connection, "VACUUM INTO $file", $"{PlainSqlite.UriOf(path)}?reserve={(hasChecksums ? PageChecksum.Bytes : 0)}");
        if (hasChecksums)
        {
            // SQLite writes the header last, so the VFS could not know that the earlier pages need checksums.
            FileChecksums.Renew(path, cancellation);
        }

        PlainSqlite.Attach(connection, path, "copy");
        PlainSqlite.Run(connection, "PRAGMA copy.journal_mode = OFF; PRAGMA copy.synchronous = OFF");

        // sqlite_sequence outlives the last table with AUTOINCREMENT, but VACUUM creates it only if such a table exists.
        if (HasSequences(connection, "main") && !HasSequences(connection, "copy"))
        {
            PlainSqlite.Run(connection, CopySequences);
        }

        PlainSqlite.Run(connection, RestoreOrder);
        PlainSqlite.Run(connection, "DETACH copy; PRAGMA writable_schema = RESET");
    }

    private static bool HasSequences(SqliteConnection connection, string schema) =>
        PlainSqlite.Texts(connection, $"SELECT name FROM {schema}.sqlite_master WHERE type = 'table' AND name = 'sqlite_sequence'") is [_];
}
