using DistDb.Data.Core;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Native;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;
using Microsoft.Data.Sqlite;

namespace DistDb.Node.Database.Files;

/// <summary>Operations on closed database files and their directories: copy, inspect and replace.</summary>
internal static class DatabaseFile
{
    public const string Extension = ".db";

    private const string ListName = "databases";

    private static readonly string[] _suffixes = ["", "-wal", "-shm"];

    /// <summary>Reports the path of each file that <see cref="FlushLog"/> has synced, so that a simulated power failure keeps it.</summary>
    internal static event Action<string>? LogFlushed;

    public static string PathIn(string folder, string name) => Path.Combine(folder, name + Extension);

    /// <summary>Whether a file starts like a SQLite database.</summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static bool HasSignature(string path) => StartsWith(path, "SQLite format 3\0"u8);

    /// <inheritdoc cref="HasSignature" path="/exception"/>
    public static bool StartsWith(string path, ReadOnlySpan<byte> signature)
    {
        Span<byte> start = stackalloc byte[signature.Length];
        using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
        return start[..file.ReadAtLeast(start, start.Length, throwOnEndOfStream: false)].SequenceEqual(signature);
    }

    /// <summary>Whether a SQLite file is in WAL mode, so that its newest rows may be in another file.</summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static bool IsInWalMode(string path)
    {
        const int ReadVersionAt = 19;
        const int Wal = 2;
        using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
        file.Position = ReadVersionAt;
        return file.ReadByte() == Wal;
    }

    /// <summary>
    /// The last log entry that a closed file includes, its time in milliseconds since 1970 UTC, and whether it has a mark.
    /// </summary>
    /// <exception cref="StorageFailedException">The file is not a DistDb database.</exception>
    public static (long Index, long TimeMs, bool IsMarked) ReadPosition(string path) =>
        ReadRow(path, ReplicaState.Query) is [long index, long timeMs, var mark] ? (index, timeMs, mark is not DBNull) : default;

    /// <summary>The members in the log's format, from the cluster's closed file; null if they never changed.</summary>
    /// <exception cref="StorageFailedException">It is not the cluster's file.</exception>
    public static byte[]? ReadMembership(string path) =>
        ReadRow(path, "SELECT members FROM _distdb_membership") is [byte[] members] ? members : null;

    /// <summary>The error for a file that must be replaced.</summary>
    /// <param name="reason">Why, as a clause.</param>
    public static StorageFailedException Damaged(string path, string reason) =>
        new($"The database {path} cannot be used: {reason}.", SqliteErrors.Corrupt, reason) { Path = path };

    /// <summary>The error for a file that lacks an entry which it once had on disk.</summary>
    public static StorageFailedException TooOld(string path, long index) =>
        Damaged(path, $"it does not contain entry {index}, so another program has truncated it or replaced it with an older copy");

    /// <summary>Whether a database's file exists, or one of SQLite's files next to it.</summary>
    public static bool HasAnyPart(string path) => _suffixes.Any(suffix => File.Exists(path + suffix));

    /// <summary>Deletes a closed database and SQLite's files next to it. The deletion is on disk when this returns.</summary>
    /// <exception cref="IOException">A file cannot be deleted.</exception>
    public static void Delete(string path)
    {
        foreach (var suffix in _suffixes)
        {
            FileRemoval.Delete(path + suffix);
        }

        DiskAccount.Of(path).ForgetDamage(path);
        FolderSync.Flush(Path.GetDirectoryName(path)!);
    }

    /// <summary>
    /// Prepares a directory for <see cref="ReplaceFolder"/> by storing a checkpoint and a list of its files. Both are on disk when this
    /// returns.
    /// </summary>
    /// <param name="index">The last entry that its databases include.</param>
    /// <param name="positions">
    /// The last entries of the databases. Databases that are not in this directory keep their files in the directory that is being
    /// replaced.
    /// </param>
    /// <exception cref="IOException">They cannot be written.</exception>
    public static void SealFolder(string folder, long index, IReadOnlyDictionary<string, long> positions)
    {
        new CheckpointFile(index, TimeMs: 0, positions).Write(folder);
        var kept = positions
            .Keys.Where(name => !File.Exists(PathIn(folder, name)))
            .SelectMany(name => (string[])[name + Extension, name + Extension + "-wal"]);
        var files = Directory.GetFiles(folder, PathIn("", "*")).Select(Path.GetFileName);
        DurableFile.Write(Path.Combine(folder, ListName), string.Join('\n', files.Concat(kept).Append(CheckpointFile.Name)));
    }

    /// <summary>
    /// Replaces the files in a directory with those of a sealed directory, possibly on another disk. All must be closed. Can be repeated
    /// after a crash: files that are missing in the sealed directory have already been moved. The result is on disk when this returns.
    /// </summary>
    /// <exception cref="IOException">A file cannot be moved.</exception>
    public static void ReplaceFolder(string folder, string sealedFolder)
    {
        var list = Path.Combine(sealedFolder, ListName);
        if (File.Exists(list))
        {
            // SQLite would apply the old files' write-ahead logs to the new files, so they must be deleted durably first.
            SortedSet<string> names = new(File.ReadAllText(list).Split('\n'), StringComparer.Ordinal);
            Directory.CreateDirectory(folder);
            foreach (var file in Directory.GetFiles(folder).Where(f => !names.Contains(Path.GetFileName(f))))
            {
                FileRemoval.Delete(file);
            }

            FolderSync.Flush(folder);
            foreach (var name in names.Where(n => File.Exists(Path.Combine(sealedFolder, n))))
            {
                Move(Path.Combine(sealedFolder, name), Path.Combine(folder, name));
            }

            FolderSync.Flush(folder);
            File.Delete(list);
        }

        if (Directory.Exists(sealedFolder))
        {
            FileRemoval.DeleteFolder(sealedFolder);
            FolderSync.Flush(Path.GetDirectoryName(sealedFolder)!);
        }
    }

    /// <summary>
    /// Moves all closed files of a directory to another one. Can be repeated after a crash. The result is on disk when this returns.
    /// </summary>
    /// <exception cref="IOException">A file cannot be moved.</exception>
    public static void MoveFolderAside(string folder, string target)
    {
        Directory.CreateDirectory(folder);
        MoveAll(Directory.GetFiles(folder).Order(StringComparer.Ordinal), folder, target);
    }

    /// <summary>
    /// Moves a closed database, or whichever of its files exist, to another directory. Can be repeated after a crash. The result is on disk
    /// when this returns.
    /// </summary>
    /// <exception cref="IOException">A file cannot be moved.</exception>
    public static void MoveTo(string path, string folder) =>
        MoveAll(_suffixes.Select(suffix => path + suffix).Where(File.Exists), Path.GetDirectoryName(path)!, folder);

    /// <summary>Syncs SQLite's write-ahead log of a database to disk, if there is one. The database may be in use.</summary>
    /// <exception cref="IOException">It failed.</exception>
    internal static void FlushLog(string path)
    {
        try
        {
            // SQLite holds no locks on this file that closing it would release.
            using var log = File.OpenHandle(path + "-wal", FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete);
            FileSync.Sync(log, path + "-wal");
            LogFlushed?.Invoke(path + "-wal");
        }
        catch (IOException e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            // The database was closed, replaced or dropped, which is already durable. Its lane notices if another program deleted it.
        }
    }

    /// <summary>
    /// Copies what a connection's open transaction sees page by page, so that the copy returns the rows of every query in the same order.
    /// It need not be on disk afterwards, because no copy is used after a restart.
    /// </summary>
    /// <param name="copy">The file to create.</param>
    /// <param name="syncsEarly">Whether it is synced while it grows (see <see cref="TemporaryFile"/>).</param>
    /// <param name="cancellationToken">Cancels within a moment.</param>
    /// <returns>False if it was cancelled; then the copy cannot be used.</returns>
    /// <exception cref="StorageFailedException">Reading or writing failed; the copy cannot be used.</exception>
    internal static bool TryCopy(Connection source, string copy, bool syncsEarly, CancellationToken cancellationToken)
    {
        foreach (var suffix in _suffixes)
        {
            File.Delete(copy + suffix);
        }

        Backup(source, copy, syncsEarly, cancellationToken);
        return !cancellationToken.IsCancellationRequested;
    }

    /// <summary>
    /// Copies the cluster's internal tables, as of the last commit, from a database to a draft without them. The change feed,
    /// unfinished imports and the results of idempotency keys are left out, because they belong to the old content. The draft is not
    /// synced.
    /// </summary>
    /// <param name="source">The database; null to create the tables empty.</param>
    /// <param name="path">The draft.</param>
    /// <exception cref="StorageFailedException">Reading or writing failed.</exception>
    internal static void CopyInternals(string? source, string path)
    {
        try
        {
            using var connection = PlainSqlite.Open(path);
            PlainSqlite.Run(connection, "PRAGMA synchronous = OFF");
            foreach (var sql in InternalSchema.Create)
            {
                PlainSqlite.Run(connection, sql);
            }

            if (source is null)
            {
                return;
            }

            PlainSqlite.Attach(connection, source, "source");
            PlainSqlite.Run(connection, "BEGIN");
            foreach (
                var table in InternalTables(connection, "source")
                    .Where(table => table is not ("_distdb_changes" or InternalSchema.Requests or InternalSchema.Pieces))
            )
            {
                PlainSqlite.Run(connection, $"DELETE FROM main.{table}");
                PlainSqlite.Run(connection, $"INSERT INTO main.{table} SELECT * FROM source.{table}");
            }

            PlainSqlite.Run(connection, IdempotencyStore.CopyWithoutResults);
            PlainSqlite.Run(connection, "COMMIT");
        }
        catch (SqliteException e)
        {
            throw new StorageFailedException(
                $"The internal tables could not be copied from {source} to {path}: {e.Message} The database is "
                    + "unchanged; check the free disk space, then start the node again.",
                e.SqliteExtendedErrorCode,
                e.Message
            )
            {
                Path = source,
            };
        }
    }

    /// <summary>The names of the cluster's internal tables in one of a connection's databases.</summary>
    internal static IReadOnlyList<string> InternalTables(SqliteConnection connection, string schema) =>
        PlainSqlite.Texts(
            connection,
            $"SELECT name FROM {schema}.sqlite_master WHERE type = 'table' AND substr(name, 1, 8) = "
                + $"'{InternalSchema.Prefix}' COLLATE NOCASE"
        );

    /// <summary>Drops the cluster's internal tables.</summary>
    /// <param name="isBackup">Whether to keep what a backup needs, if there is any: the idempotency keys, and the pieces of unfinished
    /// imports, which a replay of the archive will insert.</param>
    internal static void DropInternals(SqliteConnection connection, bool isBackup = false)
    {
        var tables = InternalTables(connection, "main").ToList();
        const string Pieces = InternalSchema.Pieces;
        if (isBackup && tables.Contains(Pieces) && PlainSqlite.Texts(connection, $"SELECT '' FROM {Pieces} LIMIT 1").Count > 0)
        {
            tables.Remove(Pieces);
        }

        if (isBackup && HasKeys(connection))
        {
            tables.Remove(InternalSchema.Requests);
            PlainSqlite.Run(connection, IdempotencyStore.KeepForBackup);
        }

        foreach (var table in tables)
        {
            PlainSqlite.Run(connection, $"DROP TABLE {SqlName.Quote(table)}");
        }
    }

    internal static bool HasKeys(SqliteConnection connection) =>
        InternalTables(connection, "main").Contains(InternalSchema.Requests)
        && PlainSqlite.Texts(connection, $"SELECT '' FROM {InternalSchema.Requests} WHERE key <> '' LIMIT 1").Count > 0;

    private static unsafe int CopyPages(Sqlite3 sqlite, nint source, nint target, CancellationToken cancellationToken)
    {
        // 16 MiB.
        const int PagesAtOnce = 4096;
        var code = sqlite.BeginBackup(source, target, "PRAGMA synchronous = OFF"u8, out var backup);
        if (code != Sqlite3.Ok)
        {
            return code;
        }

        while (sqlite.sqlite3_backup_step(backup, PagesAtOnce) == Sqlite3.Ok && !cancellationToken.IsCancellationRequested) { }

        return sqlite.sqlite3_backup_finish(backup);
    }

    private static unsafe void Backup(Connection source, string copy, bool syncsEarly, CancellationToken cancellationToken)
    {
        var sqlite = source.Sqlite;
        nint target = 0;

        // This scope applies even on a lane's thread, whose own writes would wait for room.
        using var scope = new DiskScope(DiskUse.Temporary);
        try
        {
            var code = sqlite.Open(
                copy,
                out target,
                Sqlite3.OpenReadWrite | Sqlite3.OpenCreate,
                CountedVfs.NameOf(sqlite, DiskAccount.Of(copy), syncsEarly: syncsEarly)
            );
            if (code == Sqlite3.Ok)
            {
                code = CopyPages(sqlite, source.Handle, target, cancellationToken);
            }

            source.Errors.ThrowIfChecksumWasWrong();
            if (CountedVfs.TakeRefusal(code) is { } refusal)
            {
                throw new StorageFailedException(refusal, $"The database {source.Path} could not be copied to {copy}.");
            }

            if (code != Sqlite3.Ok)
            {
                throw new StorageFailedException(
                    $"The database {source.Path} could not be copied to {copy}: "
                        + $"{Sqlite3.Text(sqlite.sqlite3_errmsg(target))} (code {code}). Nothing was changed; check the "
                        + "free disk space.",
                    code
                );
            }
        }
        finally
        {
            _ = sqlite.sqlite3_close_v2(target);
        }
    }

    private static object[]? ReadRow(string path, string query)
    {
        try
        {
            // Immutable: SQLite reads only this file, and creates none next to it.
            var vfs = CountedVfs.NameOf(SqliteLibrary.Bundled.Api, DiskAccount.Of(path));
            using var connection = new SqliteConnection(
                $"Data Source={PlainSqlite.UriOf(path)}?immutable=1;Mode=ReadOnly;Pooling=False;Vfs={vfs}"
            );
            connection.Open();
            using var command = connection.CreateCommand();

            // With this setting, SQLite skips definitions that it cannot parse. They may be valid in the version that the cluster uses.
            command.CommandText = $"PRAGMA writable_schema = ON; {query}";
            using var row = command.ExecuteReader();
            return row.Read() ? [.. Enumerable.Range(0, row.FieldCount).Select(row.GetValue)] : null;
        }
        catch (SqliteException e) when (e.SqliteExtendedErrorCode == CountedVfs.WrongChecksum)
        {
            throw StorageFailedException.WrongChecksum(path);
        }
        catch (SqliteException e)
        {
            throw new StorageFailedException(
                e.SqliteErrorCode == SqliteErrors.CannotOpen
                    ? $"The file {path} cannot be opened. Nothing was changed; check that it exists, and that the node's user may read "
                        + "and write it and its directory."
                    : $"The file {path} is not a DistDb database: {e.Message} Nothing was changed.",
                e.SqliteErrorCode == SqliteErrors.Error ? SqliteErrors.NotADatabase : e.SqliteExtendedErrorCode,
                e.Message
            )
            {
                Path = path,
            };
        }
    }

    private static void MoveAll(IEnumerable<string> files, string folder, string target)
    {
        Directory.CreateDirectory(target);
        foreach (var file in files)
        {
            Move(file, Path.Combine(target, Path.GetFileName(file)));
        }

        FolderSync.Flush(target);
        FolderSync.Flush(Path.GetDirectoryName(target)!);
        FolderSync.Flush(folder);
    }

    private static void Move(string file, string target)
    {
        // If the target is on another disk, this copies the file, and deletes it only after that.
        FileRemoval.Replace(file, target);
        DiskAccount.Of(file).ForgetDamage(file);
        DiskAccount.Of(target).ForgetDamage(target);
        DurableFile.Flush(target);
    }
}
