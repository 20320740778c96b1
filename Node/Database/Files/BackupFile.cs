using DistDb.Node.Database.Statements;
using Microsoft.Data.Sqlite;

namespace DistDb.Node.Database.Files;

/// <summary>
/// A copy of a database for backups: a plain SQLite file without free pages and internal tables, except for one table that describes the
/// backup. <see cref="ImportedFile"/> restores it.
/// </summary>
internal static class BackupFile
{
    /// <summary>Creates the table, which has one row.</summary>
    private const string Create =
        $"CREATE TABLE {Table}(database TEXT NOT NULL, applied_index INTEGER NOT NULL, time_ms INTEGER NOT NULL, "
        + "cluster_id BLOB, foreign_keys INTEGER NOT NULL, sqlite_version TEXT)";

    private const string Table = InternalSchema.Prefix + "backup";

    /// <summary>Creates a backup from a page-by-page copy, which is deleted.</summary>
    /// <param name="copy">The result of <see cref="Comparison.PinnedDatabase.CopyTo"/>.</param>
    /// <param name="path">The file to create.</param>
    /// <param name="description">The description to store in it.</param>
    /// <param name="extensions">The extensions that the database may use; null for none.</param>
    /// <exception cref="StorageFailedException">A file could not be read or written.</exception>
    public static void Write(
        string copy,
        string path,
        BackupDescription description,
        SqliteExtensions? extensions = null,
        CancellationToken cancellation = default
    )
    {
        try
        {
            bool isCompacted;
            using (var connection = PlainSqlite.Open(copy, extensions: extensions))
            {
                PlainSqlite.Run(connection, "PRAGMA journal_mode = DELETE");
                PlainSqlite.Run(connection, "PRAGMA synchronous = OFF");
                PlainSqlite.Run(connection, "BEGIN");
                DatabaseFile.DropInternals(connection);

                PlainSqlite.Run(connection, Create);
                using (var insert = connection.CreateCommand())
                {
                    insert.CommandText = $"INSERT INTO {Table} VALUES ($database, $index, $time, $cluster, $foreignKeys, $sqlite)";
                    insert.Parameters.AddWithValue("$database", description.Database);
                    insert.Parameters.AddWithValue("$index", description.Index);
                    insert.Parameters.AddWithValue("$time", description.TimeMs);
                    insert.Parameters.AddWithValue("$cluster", description.ClusterId?.ToByteArray() ?? (object)DBNull.Value);
                    insert.Parameters.AddWithValue("$foreignKeys", description.ForeignKeys ? 1 : 0);
                    insert.Parameters.AddWithValue("$sqlite", description.SqliteVersion ?? (object)DBNull.Value);
                    insert.ExecuteNonQuery();
                }

                PlainSqlite.Run(connection, "COMMIT");
                isCompacted = CompactCopy.TryWrite(connection, path, mayKeepPages: true, cancellation);
            }

            if (!isCompacted)
            {
                DatabaseFile.Delete(path);
                File.Move(copy, path);
            }

            DatabaseFile.Delete(copy);
        }
        catch (SqliteException e)
        {
            throw new StorageFailedException(
                $"The backup of \"{description.Database}\" could not be written: {e.Message} The database is "
                    + "unchanged; check the free disk space.",
                e.SqliteExtendedErrorCode,
                e.Message
            );
        }
    }

    /// <summary>Marks a backup as that of a later entry, up to which its database has not changed.</summary>
    /// <exception cref="IOException">The file could not be written.</exception>
    /// <exception cref="InvalidDataException">SQLite cannot read it.</exception>
    public static void Advance(string path, long index, long timeMs)
    {
        try
        {
            using var connection = PlainSqlite.Open(path);
            PlainSqlite.Run(connection, "PRAGMA synchronous = OFF; PRAGMA journal_mode = OFF");
            PlainSqlite.Run(connection, FormattableString.Invariant($"UPDATE {Table} SET applied_index = {index}, time_ms = {timeMs}"));
        }
        catch (SqliteException e) when (e.SqliteErrorCode is SqliteErrors.Error or SqliteErrors.Corrupt or SqliteErrors.NotADatabase)
        {
            throw new InvalidDataException(e.Message, e);
        }
        catch (SqliteException e)
        {
            throw new IOException(e.Message, e);
        }
    }

    /// <summary>Reads the description of a backup; null if the file is not a backup by DistDb, or not a database.</summary>
    public static BackupDescription? Describe(string path)
    {
        try
        {
            using var connection = PlainSqlite.Open(path, SqliteOpenMode.ReadOnly);
            if (!DatabaseFile.InternalTables(connection, "main").Contains(Table))
            {
                return null;
            }

            using var command = connection.CreateCommand();

            // Earlier backups lack the last column.
            command.CommandText = $"SELECT *, NULL FROM {Table}";
            using var row = command.ExecuteReader();
            return row.Read()
                ? new(
                    row.GetString(0),
                    row.GetInt64(1),
                    row.GetInt64(2),
                    row.IsDBNull(3) ? null : new Guid((byte[])row[3]),
                    row.GetInt64(4) != 0,
                    row.IsDBNull(5) ? null : row.GetString(5)
                )
                : null;
        }
        catch (Exception e) when (e is SqliteException or InvalidCastException or ArgumentException or InvalidOperationException)
        {
            // The table may have been created by another program.
            return null;
        }
    }
}

/// <summary>Describes a backup.</summary>
/// <param name="Index">The last log entry that the copy includes.</param>
/// <param name="TimeMs">That entry's time, in milliseconds since 1970 UTC.</param>
/// <param name="ForeignKeys">Whether the database enforces foreign keys.</param>
/// <param name="SqliteVersion">The version of SQLite that executed its writes; null if unknown.</param>
internal sealed record BackupDescription(
    string Database,
    long Index,
    long TimeMs,
    Guid? ClusterId,
    bool ForeignKeys,
    string? SqliteVersion = null
);
