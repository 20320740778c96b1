using System.Runtime.InteropServices;

namespace DistDb.Node.Database.Native;

/// <summary>The state of FTS5 in one connection. Valid while the connection has that module.</summary>
internal sealed unsafe class Fts5
{
    private readonly Api* _api;
    private readonly long* _lastCursorId;

    private Fts5(Api* api, Connection connection)
    {
        // SQLite has no function for the counter. Its struct Fts5Global begins with the public struct, the connection and the counter.
        var database = (nint*)api + (api->Version >= 3 ? 6 : 4);
        _api = api;
        _lastCursorId = (long*)(database + 1);
        if (*database != connection.Handle || *_lastCursorId != 0)
        {
            throw new InvalidOperationException($"FTS5 of SQLite {connection.Library} has an unknown layout.");
        }
    }

    /// <summary>Finds it in a connection that has not used a full-text table yet; null if its library lacks FTS5.</summary>
    /// <exception cref="StorageFailedException">SQLite has no memory.</exception>
    public static Fts5? Of(Connection connection)
    {
        if (!connection.Library.CompileOptions.Contains("ENABLE_FTS5"))
        {
            return null;
        }

        Api* api = null;
        using var find = connection.CreateInternal("SELECT fts5(?1)");
        fixed (byte* type = "fts5_api_ptr"u8)
        {
            _ = connection.Sqlite.sqlite3_bind_pointer(find.Handle, 1, &api, type, 0);
            find.Run();
        }

        return new(api, connection);
    }

    /// <summary>Adds or replaces an auxiliary function; see <c>xCreateFunction</c>.</summary>
    /// <returns>SQLite's result code.</returns>
    public int CreateFunction(byte* name, nint context, void* function) => _api->CreateFunction(_api, name, context, function, 0);

    /// <summary>
    /// Numbers the next cursors from 1; no statement may be running. The column that has the table's name returns this number, so
    /// <c>INSERT INTO t SELECT notes FROM notes</c> would store how many searches this connection has seen. The authorizer cannot refuse
    /// that column, because <c>MATCH</c> and <c>bm25()</c> read it too.
    /// </summary>
    public void RestartCursorIds() => *_lastCursorId = 0;

    /// <summary>The beginning of struct fts5_api. Version 3 has two more functions.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct Api
    {
        public int Version;
        public nint CreateTokenizer;
        public nint FindTokenizer;
        public delegate* unmanaged<Api*, byte*, nint, void*, nint, int> CreateFunction;
    }
}
