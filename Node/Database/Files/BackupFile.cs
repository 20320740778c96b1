using System.Text.Json;
using System.Text.Json.Serialization;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Disk;
using Microsoft.Data.Sqlite;

namespace DistDb.Node.Database.Files;

/// <summary>
/// A copy of a database for backups: a plain SQLite file without free pages and internal tables, except for one table that describes the
/// backup, and one with its idempotency keys. <see cref="ImportedFile"/> restores it.
/// </summary>
internal static class BackupFile
{
    /// <summary>Creates the table, which has one row. Its column <c>cluster_id</c> contains the id of the timeline.</summary>
    private const string Create =
        $"CREATE TABLE {Table}(database TEXT NOT NULL, applied_index INTEGER NOT NULL, time_ms INTEGER NOT NULL, "
        + "cluster_id BLOB, foreign_keys INTEGER NOT NULL, sqlite_version TEXT, branch TEXT, origin TEXT, last_write INTEGER)";

    private const string Table = InternalSchema.Prefix + "backup";

    /// <summary>Creates a backup from a page-by-page copy, which is deleted.</summary>
    /// <param name="copy">The result of <see cref="Comparison.PinnedDatabase.CopyTo"/>.</param>
    /// <param name="path">The file to create.</param>
    /// <param name="extensions">The extensions that the database may use; null for none.</param>
    /// <param name="compacts">False if the backup is imported at once, which compacts it anyway.</param>
    /// <exception cref="StorageFailedException">A file could not be read or written.</exception>
    public static void Write(
        string copy,
        string path,
        BackupDescription description,
        SqliteExtensions? extensions = null,
        bool compacts = true,
        CancellationToken cancellation = default
    )
    {
        try
        {
            var isCompacted = false;
            using (var connection = PlainSqlite.Open(copy, extensions: extensions, acceptsUris: true))
            {
                PlainSqlite.Run(connection, "PRAGMA journal_mode = DELETE");
                PlainSqlite.Run(connection, "PRAGMA synchronous = OFF");

                // The change feed can be large, and its pages are left out of the backup anyway.
                PlainSqlite.Run(connection, "PRAGMA secure_delete = FAST");
                PlainSqlite.Run(connection, "BEGIN");
                DatabaseFile.DropInternals(connection, isBackup: true);
                Store(connection, description);
                PlainSqlite.Run(connection, "COMMIT");
                if (compacts)
                {
                    isCompacted = CompactCopy.TryWrite(connection, path, hasChecksums: false, mayKeepPages: true, cancellation);
                }
                else
                {
                    CompactCopy.DropFreePages(connection);
                }
            }

            if (!isCompacted)
            {
                DatabaseFile.Delete(path);
                File.Move(copy, path);
            }

            TemporaryFile.Delete(copy);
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

    /// <summary>Updates a backup's description to a later entry, up to which its database has not changed.</summary>
    /// <exception cref="IOException">The file could not be written.</exception>
    /// <exception cref="InvalidDataException">SQLite cannot read it.</exception>
    public static void Advance(string path, BackupDescription description)
    {
        try
        {
            using var connection = PlainSqlite.Open(path);
            PlainSqlite.Run(connection, $"PRAGMA synchronous = OFF; PRAGMA journal_mode = OFF; DROP TABLE {Table}");
            Store(connection, description);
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
            using var connection = PlainSqlite.Open(path, SqliteOpenMode.ReadOnly, isForeign: true);
            if (!DatabaseFile.InternalTables(connection, "main").Contains(Table))
            {
                return null;
            }

            using var command = connection.CreateCommand();

            // Earlier backups lack the last columns.
            command.CommandText = $"SELECT *, NULL, NULL, NULL, NULL FROM {Table}";
            using var row = command.ExecuteReader();
            return row.Read()
                ? new(
                    row.GetString(0),
                    row.GetInt64(1),
                    row.GetInt64(2),
                    row.IsDBNull(3) ? null : new Guid((byte[])row[3]),
                    row.GetInt64(4) != 0,
                    TextAt(5)
                )
                {
                    Branch = Branch.Parse(TextAt(6)),
                    Origin = DatabaseOrigin.Parse(TextAt(7)),
                    LastWrite = row.IsDBNull(8) ? null : row.GetInt64(8),
                }
                : null;

            string? TextAt(int column) => row.IsDBNull(column) ? null : row.GetString(column);
        }
        catch (Exception e)
            when (e is SqliteException or InvalidCastException or ArgumentException or InvalidOperationException or InvalidDataException)
        {
            // The table may have been created by another program.
            return null;
        }
    }

    private static void Store(SqliteConnection connection, BackupDescription description)
    {
        PlainSqlite.Run(connection, Create);
        PlainSqlite.Insert(
            connection,
            Table,
            description.Database,
            description.Index,
            description.TimeMs,
            description.TimelineId?.ToByteArray(),
            description.ForeignKeys ? 1 : 0,
            description.SqliteVersion,
            description.Branch?.ToString(),
            description.Origin?.ToString(),
            description.LastWrite
        );
    }
}

/// <summary>Describes a backup.</summary>
/// <param name="Index">The last log entry that the copy includes.</param>
/// <param name="TimeMs">That entry's time, in milliseconds since 1970 UTC.</param>
/// <param name="SqliteVersion">The version of SQLite that executed its writes; null if unknown.</param>
internal sealed record BackupDescription(
    string Database,
    long Index,
    long TimeMs,
    [property: JsonPropertyName("cluster_id")] Guid? TimelineId,
    bool ForeignKeys,
    string? SqliteVersion = null
)
{
    /// <inheritdoc cref="Timeline.Branch"/>
    [JsonConverter(typeof(BranchConverter))]
    public Branch? Branch { get; init; }

    /// <summary>The database's lasting identity; null if it is unknown, as in early backups.</summary>
    public DatabaseOrigin? Origin { get; init; }

    /// <summary>The checksum of the last write in the log up to <see cref="Index"/>, which identifies that log; null if unknown.</summary>
    public long? LastWrite { get; init; }

    /// <summary>The timeline of <see cref="Index"/>; null if the backup does not record one.</summary>
    [JsonIgnore]
    public Timeline? Timeline => TimelineId is { } id ? new(id, Branch) : null;

    /// <summary>The same backup on a timeline.</summary>
    public BackupDescription On(Timeline? timeline) => this with { TimelineId = timeline?.Id, Branch = timeline?.Branch };

    /// <summary>Stores a branch as its text. Nested objects would exceed the depth that JSON readers accept.</summary>
    internal sealed class BranchConverter : JsonConverter<Branch>
    {
        public override Branch? Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            Branch.Parse(reader.GetString());

        public override void Write(Utf8JsonWriter writer, Branch value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.ToString());
    }
}
