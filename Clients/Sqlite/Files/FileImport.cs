using System.Security.Cryptography;
using DistDb.Data;
using DistDb.Data.Core;

namespace DistDb.Sqlite.Files;

/// <summary>
/// Moves an application's file into its empty database (docs/design/dotnet.md). The database gets the file's digest in the same log entry
/// as its rows, and the file is replaced only afterwards. So after a kill at any step, the next start finds an empty database, or
/// recognizes the file. So do another instance with the same file, and a container that brings it at each start.
/// </summary>
internal static class FileImport
{
    /// <summary>The wait for a program that is just ending.</summary>
    private const int BusyTimeoutMs = 3000;

    private const string FindContent = """
        SELECT 1 FROM pragma_user_version, pragma_application_id
        WHERE user_version OR application_id OR EXISTS (SELECT 1 FROM sqlite_master)
        """;

    /// <summary>
    /// Imports a file unless the database was made from it, keeps a copy, and overwrites the file with its marker. The caller excludes
    /// other imports of it.
    /// </summary>
    /// <exception cref="DistDbException">It was not imported, and still has its name and its data.</exception>
    /// <exception cref="IOException">A file cannot be written or renamed.</exception>
    public static void Run(string path, RemoteDatabase database, Marker marker)
    {
        try
        {
            // The lock lasts until the file is closed. Taking it recovers a write-ahead log or a hot journal.
            using var file = LocalDatabase.Open(path);
            file.Run($"PRAGMA busy_timeout = {BusyTimeoutMs}; PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE; COMMIT");
            var isImported = file.Query(FindContent).Count > 0 && Load(file, path, database);
            database.Require(creates: true);

            // SQLite would apply a write-ahead log to the marker.
            file.Run("PRAGMA journal_mode = DELETE");
            var kept = Enumerable
                .Range(1, int.MaxValue)
                .Select(n => $"{path}.before-distdb{(n == 1 ? "" : $"-{n}")}")
                .First(name => !Path.Exists(name));
            File.Move(Copy(file, path), kept);

            // An idle connection of another program holds no lock. After a rename, it would continue to read the old rows.
            using (var original = Marker.Open(path, FileAccess.ReadWrite, FileOptions.WriteThrough))
            {
                marker.Write(original);
                original.SetLength(original.Position);
            }

            Notices.Print(
                isImported
                    ? $"Imported {path} into the database \"{database.Name}\". A copy of the file is {kept}."
                    : $"{path} is empty or was imported before, so the database \"{database.Name}\" is unchanged. Its copy is {kept}."
            );
        }
        catch (DistDbException e)
        {
            // Never SQLITE_CANTOPEN or SQLITE_NOTADB: applications react to those by deleting or recreating their file.
            var advice = e switch
            {
                { Code: ErrorCodes.Forbidden } => " Start the program once with a token that has the role admin.",
                { Code: ErrorCodes.SqlError, SqliteErrorCode: SQLitePCL.raw.SQLITE_BUSY } => " Stop the other program that uses it.",
                _ => "",
            };
            throw ResultCodes.FileConflict($"{path} was not imported, and keeps its data: {e.Message.TrimEnd('.')}.{advice}");
        }
    }

    /// <returns>False if the database was already made from this file.</returns>
    private static bool Load(LocalDatabase file, string path, RemoteDatabase database)
    {
        var copy = Copy(file, path);
        try
        {
            var digest = DigestOf(copy);
            if (database.ReadState() != DatabaseState.HasContent && TryUpload(copy, digest, database))
            {
                return true;
            }

            return database.ReadImportedDigest() == digest
                ? false
                : throw ResultCodes.SqlError(
                    $"the database \"{database.Name}\" already contains different data. To use the database, move the file away. To use "
                        + $"the file's data instead, run this command, and then move the file away: distdb import {database.Name} "
                        + $"\"{path}\" --replace"
                );
        }
        finally
        {
            Delete(copy);
        }
    }

    /// <summary>Returns the path of a new copy. Only SQLite may read the original: closing another handle would release the lock.</summary>
    private static string Copy(LocalDatabase file, string path)
    {
        var copy = $"{path}.distdb-copy";
        Delete(copy);
        try
        {
            file.CopyTo(copy);
            return copy;
        }
        catch (DistDbException)
        {
            Delete(copy);
            throw;
        }
    }

    /// <returns>False if the database has got content meanwhile: from another instance, or from an attempt without a response.</returns>
    private static bool TryUpload(string copy, string digest, RemoteDatabase database)
    {
        using (var marked = LocalDatabase.Open(copy))
        {
            marked.Run($"PRAGMA journal_mode = OFF; DROP VIEW IF EXISTS {ImportRecord.View}");
            marked.Run($"CREATE VIEW {ImportRecord.View} AS SELECT '{digest}' AS sha256");
        }

        try
        {
            database.Upload(copy);
            return true;
        }
        catch (DistDbException e) when (e.Code != DistDbException.Unreachable)
        {
            if (database.ReadState() != DatabaseState.HasContent && database.ReadImportedDigest() is null)
            {
                throw;
            }

            return false;
        }
    }

    /// <summary>
    /// Hashes the pages of a copy. Of the header, only <c>user_version</c> and <c>application_id</c> count, because the rest changes with
    /// the journal mode and the version of SQLite (https://sqlite.org/fileformat.html#the_database_header).
    /// </summary>
    private static string DigestOf(string copy)
    {
        using var file = File.OpenRead(copy);
        var header = new byte[100];
        file.ReadExactly(header);
        return Convert.ToHexString(SHA256.HashData([.. header[60..64], .. header[68..72], .. SHA256.HashData(file)]));
    }

    private static void Delete(string copy) => Array.ForEach(["-journal", "-wal", "-shm", ""], suffix => File.Delete(copy + suffix));
}
