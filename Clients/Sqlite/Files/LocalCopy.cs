using DistDb.Data;
using DistDb.Data.Core;
using static SQLitePCL.raw;

namespace DistDb.Sqlite.Files;

/// <summary>
/// A temporary file with a database's current content. The application's own SQLite makes its backup from this, so the target follows
/// SQLite's rules: it can be in memory, and <c>VACUUM INTO</c> overwrites no file.
/// </summary>
internal sealed class LocalCopy : IDisposable
{
    private DirectoryInfo? _folder;

    private LocalCopy() { }

    public LocalDatabase Database { get; private set; } = null!;

    /// <summary>Downloads a copy with all acknowledged writes, and without DistDb's own objects.</summary>
    /// <exception cref="DistDbException">No node has sent it, or it cannot be stored.</exception>
    public static LocalCopy Download(DistDbDataSource source)
    {
        var copy = new LocalCopy();
        try
        {
            using var database = RemoteDatabase.Open(source);
            copy._folder = Directory.CreateTempSubdirectory("distdb-copy-");
            var path = Path.Combine(copy._folder.FullName, "copy.db");
            database.Download(path);
            copy.Database = LocalDatabase.Open(path);
            copy.Database.Run("PRAGMA synchronous = OFF; DROP TABLE _distdb_backup; DROP TABLE IF EXISTS _distdb_requests");
            copy.Database.Run($"DROP VIEW IF EXISTS {ImportRecord.View}");
            return copy;
        }
        catch (Exception e) when (e is DistDbException or IOException or UnauthorizedAccessException)
        {
            copy.Dispose();
            throw ResultCodes.SqlError($"No copy of the database was made: {e.Message}", SQLITE_IOERR);
        }
    }

    public void Dispose()
    {
        Database?.Dispose();
        _folder?.Delete(recursive: true);
    }
}
