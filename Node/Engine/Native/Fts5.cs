using System.Collections.Concurrent;
using System.Runtime.InteropServices;
using DistDb.Data.Core;

namespace DistDb.Node.Engine.Native;

/// <summary>The state of FTS5 in one connection. Valid while the connection has that module.</summary>
internal sealed unsafe class Fts5
{
    // Positions in struct sqlite3_module, which has 25 members. A watched copy of it ends with the original xFilter and the library.
    private const int FilterAt = 8;
    private const int ModuleLength = 25;

    // The watched copy of each library's module. They are never released.
    private static readonly ConcurrentDictionary<nint, nint> _watchedModules = [];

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

    /// <summary>Whether a watched table was asked for <c>'*reads'</c> on this thread. The caller resets it.</summary>
    [field: ThreadStatic]
    public static bool HasShownReadCount { get; set; }

    /// <summary>Finds the FTS5 state of a connection that has not used a full-text table yet; null if the library lacks FTS5.</summary>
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
    /// Restarts the cursor ids at 1; no statement may be running. The hidden column named after the table returns the cursor id, so
    /// <c>INSERT INTO t SELECT notes FROM notes</c> would store how many searches this connection has seen. The authorizer cannot refuse
    /// that column, because <c>MATCH</c> and <c>bm25()</c> read it too.
    /// </summary>
    public void RestartCursorIds() => *_lastCursorId = 0;

    /// <summary>
    /// Makes a table set <see cref="HasShownReadCount"/> until it is closed. The query <c>'*reads'</c> returns how many pages this
    /// connection has read from the index. Its text can be computed, so only the table's method xFilter can recognize it.
    /// </summary>
    /// <returns>False if the table cannot be opened.</returns>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public bool Watch(Connection connection, string table)
    {
        // This other diagnostic query opens a cursor without reading anything. If it fails, so will any use of the table.
        var sql = $"SELECT 1 FROM main.{SqlName.Quote(table)}('*id')";
        if (connection.FindQueryError(sql) is not null)
        {
            return false;
        }

        using var query = connection.CreateInternal(sql);
        _ = query.Step();

        // In struct Fts5Global, three lists follow the counter, and then the newest cursor. A cursor begins with a pointer to its table,
        // and a table with a pointer to its module.
        var module = *(nint**)((nint*)(_lastCursorId + 1))[3];
        if (((nint*)*module)[FilterAt] != (nint)(delegate* unmanaged<nint***, int, byte*, int, nint*, int>)&Filter)
        {
            *module = _watchedModules.GetOrAdd(*module, CreateWatchedModule, connection.Library.Context);
        }

        return true;
    }

    private static nint CreateWatchedModule(nint original, nint library)
    {
        var copy = (nint*)NativeMemory.Alloc(ModuleLength + 2, (nuint)sizeof(nint));
        new Span<nint>((nint*)original, ModuleLength).CopyTo(new(copy, ModuleLength));
        (copy[ModuleLength], copy[FilterAt]) = (copy[FilterAt], (nint)(delegate* unmanaged<nint***, int, byte*, int, nint*, int>)&Filter);
        copy[ModuleLength + 1] = library;
        return (nint)copy;
    }

    /// <param name="plan">Has a character for each argument, which is <c>M</c> for a query, and may be followed by digits.</param>
    [UnmanagedCallersOnly]
    private static int Filter(nint*** cursor, int flags, byte* plan, int count, nint* arguments)
    {
        var (sqlite, position) = (((SqliteLibrary)GCHandle.FromIntPtr((**cursor)[ModuleLength + 1]).Target!).Api, 0);
        foreach (var kind in MemoryMarshal.CreateReadOnlySpanFromNullTerminated(plan))
        {
            if (kind == 'M' && position < count)
            {
                var text = MemoryMarshal.CreateReadOnlySpanFromNullTerminated(sqlite.sqlite3_value_text(arguments[position]));
                HasShownReadCount |= text is [(byte)'*', .. var name] && name.TrimStart((byte)' ') is [(byte)'r' or (byte)'R', ..];
            }

            position += char.IsAsciiDigit((char)kind) ? 0 : 1;
        }

        var original = (delegate* unmanaged<nint***, int, byte*, int, nint*, int>)(**cursor)[ModuleLength];
        return original(cursor, flags, plan, count, arguments);
    }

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
