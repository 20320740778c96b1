using DistDb.Data;
using SQLitePCL;
using static SQLitePCL.raw;

namespace DistDb.Sqlite.Files;

/// <summary>
/// A connection of this package to an ordinary file, with the application's SQLite. Each method throws SQLite's errors as a
/// <see cref="DistDbException"/>.
/// </summary>
internal sealed class LocalDatabase : IDisposable
{
    /// <summary>A flag for <c>sqlite3_open_v2</c> that SQLite does not use. The file is then never taken for a replicated one.</summary>
    public const int Unrouted = 1 << 30;

    private LocalDatabase(sqlite3 handle) => Handle = handle;

    public sqlite3 Handle { get; }

    /// <summary>Opens an existing file, or <c>:memory:</c>.</summary>
    public static LocalDatabase Open(string path)
    {
        var code = sqlite3_open_v2(path, out var handle, SQLITE_OPEN_READWRITE | SQLITE_OPEN_URI | Unrouted, vfs: (string?)null);
        var database = new LocalDatabase(handle);
        using var failed = code == SQLITE_OK ? null : database;
        database.Check(code);
        return database;
    }

    public void Run(string sql) => Check(sqlite3_exec(Handle, sql));

    /// <summary>Returns the first column of a query.</summary>
    public List<string> Query(string sql)
    {
        Check(sqlite3_prepare_v2(Handle, sql, out var statement));
        using (statement)
        {
            List<string> values = [];
            while (sqlite3_step(statement) == SQLITE_ROW)
            {
                values.Add(sqlite3_column_text(statement, 0).utf8_to_string());
            }

            Check(sqlite3_reset(statement));
            return values;
        }
    }

    /// <summary>Copies its pages into a new file that other users cannot read.</summary>
    public void CopyTo(string path)
    {
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        File.Open(path, options).Dispose();
        using var copy = Open(path);
        using var backup = sqlite3_backup_init(copy.Handle, "main", Handle, "main");
        copy.Check(sqlite3_errcode(copy.Handle));
        if (sqlite3_backup_step(backup, -1) is not SQLITE_DONE and var code)
        {
            throw ResultCodes.SqlError(sqlite3_errstr(code).utf8_to_string(), code);
        }
    }

    public void Dispose() => Handle.Dispose();

    private void Check(int code)
    {
        if (code != SQLITE_OK)
        {
            throw ResultCodes.SqlError(sqlite3_errmsg(Handle).utf8_to_string(), code);
        }
    }
}
