using DistDb.Node.Database.Files;
using DistDb.Node.Engine.Native;
using DistDb.Node.Engine.Statements;
using Microsoft.Data.Sqlite;

namespace DistDb.Tools.Backup;

/// <summary>
/// Copies a user's SQLite database into one file. The main file alone may lack committed rows, which are in its write-ahead log, or have
/// uncommitted ones, which its journal undoes. Another process may be writing. No file of the database is changed or created.
/// </summary>
internal static class SqliteSource
{
    /// <summary>How long to wait for a process that has locked the database.</summary>
    private const int BusyTimeoutMs = 10_000;

    private static readonly string[] _suffixes = ["", "-wal", "-journal"];

    /// <summary>Copies all committed data.</summary>
    /// <param name="path">The database's main file.</param>
    /// <param name="copy">The file to create.</param>
    /// <returns>The copy.</returns>
    /// <exception cref="ToolException">The database cannot be read.</exception>
    public static string Copy(string path, string copy)
    {
        try
        {
            // SQLite keeps the other files next to the target of a link.
            var source = File.ResolveLinkTarget(Path.GetFullPath(path), returnFinalTarget: true)?.FullName ?? Path.GetFullPath(path);
            if (!TryCopyPages(source, copy))
            {
                CopyFiles(source, copy);
            }

            using (var connection = PlainSqlite.Open(copy, isForeign: true))
            {
                PlainSqlite.Run(connection, "PRAGMA journal_mode = DELETE");
            }

            KeepChecksumOfHeader(source, copy);
            return copy;
        }
        catch (Exception e) when (e is SqliteException or IOException or UnauthorizedAccessException)
        {
            var advice = e is SqliteException { SqliteErrorCode: SqliteErrors.Busy }
                ? "; stop the program that uses it, and try again"
                : "";
            throw new ToolException($"{path} cannot be read: {e.Message.TrimEnd('.')}. Nothing was changed{advice}.");
        }
    }

    /// <summary>SQLite has changed the copy's header. In the file of a node, the master would take that for damage.</summary>
    private static void KeepChecksumOfHeader(string source, string copy)
    {
        Span<byte> page = stackalloc byte[PageChecksum.PageBytes];
        using var from = File.OpenHandle(source, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
        if (RandomAccess.Read(from, page, 0) == page.Length && PageChecksum.IsValid(page, number: 1))
        {
            using var to = File.OpenHandle(copy, FileMode.Open, FileAccess.ReadWrite);
            _ = RandomAccess.Read(to, page, 0);
            PageChecksum.Store(page, number: 1);
            RandomAccess.Write(to, page, 0);
        }
    }

    /// <summary>Copies the database in a read transaction. False if SQLite would have to write next to it first.</summary>
    private static bool TryCopyPages(string source, string copy)
    {
        var hasLog = File.Exists(source + "-wal");
        if (hasLog ? !File.Exists(source + "-shm") : DatabaseFile.IsInWalMode(source))
        {
            return false;
        }

        try
        {
            using var from = PlainSqlite.Open($"{PlainSqlite.UriOf(source)}?readonly_shm=1", SqliteOpenMode.ReadOnly, isForeign: true);
            using var to = PlainSqlite.Open(copy, isForeign: true);
            PlainSqlite.Run(from, $"PRAGMA busy_timeout = {BusyTimeoutMs}");
            from.BackupDatabase(to);
            return true;
        }
        catch (SqliteException e) when ((e.SqliteErrorCode & 0xff) == SqliteErrors.ReadOnly)
        {
            // A crashed writer has left a journal.
            return false;
        }
    }

    /// <summary>Copies the files, so that SQLite recovers the copy instead of the original.</summary>
    private static void CopyFiles(string source, string copy)
    {
        var before = _suffixes.Select(suffix => FileStamp.Of(source + suffix)).ToList();
        foreach (var suffix in _suffixes.Where(suffix => File.Exists(source + suffix)))
        {
            // File.Copy would keep the permissions of a read-only file.
            using var from = new FileStream(source + suffix, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
            using var to = File.Create(copy + suffix);
            from.CopyTo(to);
        }

        if (!_suffixes.Select(suffix => FileStamp.Of(source + suffix)).SequenceEqual(before))
        {
            throw new IOException("another program changed it during the copy; stop that program first");
        }
    }
}
