using System.Runtime.InteropServices;
using DistDb.Node.Database.Native;

namespace DistDb.Node.Database.Changes;

/// <summary>How a library's preupdate hook, which captures changes, numbers columns.</summary>
internal static unsafe class PreupdateHook
{
    [ThreadStatic]
    private static Sqlite3? _probed;

    [ThreadStatic]
    private static bool _isFirstNull;

    /// <summary>
    /// Whether the hook numbers a table's columns like the schema. Older libraries skip virtual generated columns; for WITHOUT ROWID tables
    /// they do so only in the new values of updates.
    /// </summary>
    public static bool CountsAllColumns(Sqlite3 sqlite)
    {
        // Inserts a row whose first column is a virtual one, and checks which column the hook reports first.
        nint database = 0;
        _probed = sqlite;
        try
        {
            fixed (
                byte* create = "CREATE TABLE t(v AS (1) VIRTUAL, a)\0"u8,
                    insert = "INSERT INTO t(a) VALUES (NULL)\0"u8
            )
            {
                Check(sqlite.Open(":memory:", out database, Sqlite3.OpenReadWrite | Sqlite3.OpenCreate));
                Run(sqlite, database, create);
                _isFirstNull = false;
                _ = sqlite.sqlite3_preupdate_hook(database, &RowChanging, 0);
                Run(sqlite, database, insert);
            }

            return !_isFirstNull;
        }
        finally
        {
            _probed = null;
            _ = sqlite.sqlite3_close_v2(database);
        }
    }

    [UnmanagedCallersOnly]
    private static void RowChanging(nint context, nint database, int action, byte* schema, byte* table, long oldRowid, long newRowid)
    {
        var sqlite = _probed!;
        _isFirstNull =
            sqlite.PreupdateNew(database, 0, out var value) == Sqlite3.Ok
            && sqlite.PreupdateNew(database, 1, out _) != Sqlite3.Ok
            && sqlite.sqlite3_value_type(value) == Sqlite3.TypeNull;
    }

    private static void Run(Sqlite3 sqlite, nint database, byte* sql)
    {
        Check(sqlite.Prepare(database, sql, -1, 0, out var statement, out _));
        var code = sqlite.Step(statement);
        _ = sqlite.sqlite3_finalize(statement);
        Check(code == Sqlite3.Done ? Sqlite3.Ok : code);
    }

    private static void Check(int code)
    {
        if (code != Sqlite3.Ok)
        {
            throw new InvalidOperationException($"The behavior of SQLite's preupdate hook could not be determined (code {code}).");
        }
    }
}
