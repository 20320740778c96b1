using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Disk;
using Microsoft.Data.Sqlite;

namespace DistDb.Node.Requests.Offline;

/// <summary>
/// The outbox in a SQLite file, which is created for the first offline write. Each change is atomic, and synced when its method returns.
/// Methods throw a <see cref="StorageFailedException"/> if the disk fails. Not thread safe.
/// <code>
/// outbox  id, first number of the last reservation
/// writes  position, id, command (LogCommandCodec), results (ResultCodec), entry, timeout in ms, token id or hash, id of the database,
///         and for a conflict: its time in ms, FailureCode, detail, SQLite's code, statement
/// </code>
/// </summary>
/// <param name="createFolder">Creates the file's directory, in case it was deleted.</param>
internal sealed class OutboxFile(string path, Action createFolder) : IDisposable
{
    /// <summary>The file's <c>user_version</c>.</summary>
    private const int Version = 1;

    /// <summary>Enough for years at the highest rate of writes, and for millions of starts.</summary>
    private const long ReservedCount = 1L << 40;

    /// <summary>Restoring is retried, because the program that deleted the file may still be running, and delete it again.</summary>
    private const int RestoreAttemptsMax = 50;

    private const string Create = """
        CREATE TABLE outbox(id BLOB NOT NULL, first_number INTEGER NOT NULL);
        CREATE TABLE writes(
            position INTEGER PRIMARY KEY, id TEXT NOT NULL, command BLOB NOT NULL, results BLOB NOT NULL, entry INTEGER NOT NULL,
            timeout_ms INTEGER NOT NULL, token_hash BLOB NOT NULL, database_id TEXT NOT NULL,
            conflict_ms INTEGER, code INTEGER, detail TEXT, sqlite_code INTEGER, statement INTEGER);
        """;

    private SqliteConnection? _connection;

    // The open file. If the path is a symbolic link, this is its target, next to which SQLite keeps the write-ahead log.
    private volatile string? _openPath;
    private bool _isDisposed;

    // The row of the table "outbox"; null until the file is opened.
    private (Guid Id, long First)? _reserved;

    /// <summary>Whether the open file, or its write-ahead log, was deleted. Changes then succeed, but are lost. Thread safe.</summary>
    public bool IsDeleted => _openPath is { } open && !(File.Exists(open) && File.Exists(open + "-wal"));

    /// <summary>Reads all writes, by position.</summary>
    public IReadOnlyList<OfflineWrite> Load() =>
        File.Exists(path)
            ? Use(connection => PlainSqlite.Read(connection, "SELECT * FROM writes ORDER BY position", ToWrite).ToList())
            : [];

    /// <summary>Reserves more numbers than a process can use.</summary>
    /// <param name="above">A lower bound for the new numbers, which also exceed all earlier reservations.</param>
    /// <returns>The id of the outbox, and the first number.</returns>
    public (Guid Id, long First) Reserve(long above) =>
        Use(connection =>
        {
            // The random gap keeps numbers unique even if the file is replaced by an older copy.
            var gap = ReservedCount + (DiskAccount.RuntimeOf(path).NextRandom(int.MaxValue) << 8);
            Run(connection, "UPDATE outbox SET first_number = max(first_number, $0) + $1", above, gap);
            return (_reserved = ReadReserved(connection)).Value;
        });

    /// <summary>Adds or replaces some writes, and deletes others.</summary>
    public void Save(IReadOnlyList<OfflineWrite> saved, IReadOnlyList<OfflineWrite> deleted) =>
        Use(connection =>
        {
            Run(connection, "BEGIN IMMEDIATE");
            foreach (var write in deleted)
            {
                Run(connection, "DELETE FROM writes WHERE position = $0", write.Position);
            }

            SaveAndCommit(connection, saved);
            return true;
        });

    /// <summary>Writes the file again after <see cref="IsDeleted"/>, with the same id and numbers.</summary>
    public void Restore(IReadOnlyList<OfflineWrite> writes) =>
        Use(_ =>
        {
            var (id, first) = _reserved!.Value;
            for (var attempt = 1; attempt <= RestoreAttemptsMax; attempt++)
            {
                try
                {
                    Close();
                    var connection = Open();
                    Run(
                        connection,
                        "BEGIN IMMEDIATE; DELETE FROM writes; UPDATE outbox SET id = $0, first_number = $1",
                        id.ToByteArray(),
                        first
                    );
                    SaveAndCommit(connection, writes);
                    if (!IsDeleted)
                    {
                        return _reserved = (id, first);
                    }
                }
                catch (Exception e) when (e is SqliteException or IOException && attempt < RestoreAttemptsMax)
                {
                    // The writes exist only in memory now, so stopping would lose them. The next attempt writes all of them again.
                }
            }

            throw new IOException("It keeps being deleted.");
        });

    public void Dispose()
    {
        _isDisposed = true;
        Close();
    }

    private static void SaveAndCommit(SqliteConnection connection, IReadOnlyList<OfflineWrite> writes)
    {
        foreach (var write in writes)
        {
            Run(connection, "REPLACE INTO writes VALUES ($0, $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12)", ToRow(write));
        }

        Run(connection, "COMMIT");
    }

    private static (Guid Id, long First) ReadReserved(SqliteConnection connection) =>
        PlainSqlite.Read(connection, "SELECT * FROM outbox", row => (new Guid((byte[])row[0]), row.GetInt64(1))).Single();

    private static object?[] ToRow(OfflineWrite write)
    {
        var command = new WireWriter();
        LogCommandCodec.WriteCommand(command, write.Command);
        var failure = write.Conflict?.Failure;
        return
        [
            write.Position,
            write.Id,
            command.ToArray(),
            ResultCodec.Encode(write.Results).ToArray(),
            write.Index.Value,
            (long)write.Timeout.TotalMilliseconds,
            Convert.FromHexString(write.Command.TokenId ?? ""),
            write.DatabaseId,
            write.Conflict?.Time.ToUnixTimeMilliseconds(),
            (int?)failure?.ToCompatibleCode(),
            failure?.Detail,
            failure?.SqliteCode,
            failure?.StatementIndex,
        ];
    }

    private static OfflineWrite ToWrite(SqliteDataReader row)
    {
        var command = new WireReader((byte[])row[2]);
        var tokenId = (byte[])row[6] is [_, ..] hash ? StoredToken.IdOf(hash) : null;
        return new(
            row.GetString(1),
            LogCommandCodec.ReadCommand(ref command) with
            {
                TokenId = tokenId,
            },
            ResultCodec.Decode((byte[])row[3])
        )
        {
            Position = row.GetInt64(0),
            Index = new(row.GetInt64(4)),
            Timeout = TimeSpan.FromMilliseconds(row.GetInt64(5)),

            DatabaseId = row.GetString(7),
            Conflict = row.IsDBNull(8)
                ? null
                : new(
                    new((FailureCode)row.GetInt32(9), row.GetString(10), (int?)(row[11] as long?), (int?)(row[12] as long?)),
                    DateTimeOffset.FromUnixTimeMilliseconds(row.GetInt64(8))
                ),
        };
    }

    private static void Run(SqliteConnection connection, string sql, params object?[] values)
    {
        using var command = connection.CreateCommand();
        command.CommandText = sql;
        foreach (var (i, value) in values.Index())
        {
            command.Parameters.AddWithValue($"${i}", value ?? DBNull.Value);
        }

        command.ExecuteNonQuery();
    }

    private SqliteConnection Open()
    {
        createFolder();
        Initialize(_connection = PlainSqlite.Open(path));
        (_reserved, _openPath) = (ReadReserved(_connection), _connection.DataSource);
        return _connection;
    }

    private void Close()
    {
        _openPath = null;
        _connection?.Dispose();
        _connection = null;
    }

    private T Use<T>(Func<SqliteConnection, T> action)
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);

        // Disk space for a new write was already checked when it ran on its tentative copy. All other changes must succeed.
        using var scope = new DiskScope(DiskUse.Essential) { Waits = true };
        try
        {
            return action(_connection ?? Open());
        }
        catch (Exception e)
            when (e is SqliteException or IOException or UnauthorizedAccessException or InvalidDataException or InvalidCastException)
        {
            Dispose();
            throw new StorageFailedException(
                $"The outbox {path} cannot be used: {e.Message} It contains offline writes that exist nowhere else. Check the disk (space, "
                    + "permissions), then start the node again. If the file is damaged, move it aside to start without these writes.",
                SqliteErrors.CannotOpen
            );
        }
    }

    private void Initialize(SqliteConnection connection)
    {
        var disk = DiskAccount.Of(path);
        Run(connection, "PRAGMA auto_vacuum = FULL; PRAGMA journal_mode = WAL");
        Run(connection, $"PRAGMA journal_size_limit = {disk.Scale(8 << 20)}; PRAGMA wal_autocheckpoint = {disk.Scale(1000)}");
        Run(connection, "PRAGMA synchronous = FULL; PRAGMA fullfsync = ON; PRAGMA secure_delete = ON");
        var version = PlainSqlite.Read(connection, "PRAGMA user_version", row => row.GetInt32(0)).Single();
        if (version == 0)
        {
            var sql = $"BEGIN; {Create} INSERT INTO outbox VALUES ($0, 0); PRAGMA user_version = {Version}; COMMIT";
            Run(connection, sql, disk.Runtime.NewGuid().ToByteArray());
        }
        else if (version != Version)
        {
            throw new InvalidDataException($"It has the format {version}, which may be from a newer version of DistDb.");
        }

        // Sync the directory here, because the write-ahead log may be new, and SQLite ignores a failed directory sync.
        FolderSync.Flush(Path.GetDirectoryName(path)!);
    }
}
