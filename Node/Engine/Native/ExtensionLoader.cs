using System.Collections.Concurrent;
using System.IO.Hashing;
using System.Runtime.InteropServices;

namespace DistDb.Node.Engine.Native;

/// <summary>
/// Loads extensions, and replaces some of the functions that SQLite gives them. They get allocation functions that
/// <see cref="StatementLimits"/> never refuses. Unlike SQLite, extensions do not always survive a failed allocation. Their memory still
/// counts, so the statement fails soon afterwards.
/// </summary>
internal static unsafe class ExtensionLoader
{
    /// <summary>
    /// More than the number of functions in struct sqlite3_api_routines, through which SQLite passes its functions to an extension.
    /// </summary>
    private const int FunctionCountMax = 320;

    private const int LoadedPermanently = 256;

    private static readonly ConcurrentDictionary<string, nint> _entryPoints = [];

    // The function table of each library. The delegates are kept alive, because the table points to them.
    private static readonly ConcurrentDictionary<Sqlite3, Lazy<(nint Table, Delegate[] Replacements)>> _functions = [];

    [ThreadStatic]
    private static nint* _original;

    private delegate int BlobWrite(nint blob, byte* bytes, int count, int offset);
    private delegate nint Allocate(int bytes);
    private delegate nint Allocate64(ulong bytes);
    private delegate nint Reallocate(nint block, int bytes);
    private delegate nint Reallocate64(nint block, ulong bytes);

    /// <summary>
    /// While an extension calls <c>sqlite3_blob_write</c> on this thread, a hash of the bytes and their offset; otherwise 0. SQLite's hook
    /// does not report the bytes, and reading the row afterwards would take milliseconds: sqlite-vec keeps 1,024 vectors per row.
    /// </summary>
    [field: ThreadStatic]
    public static ulong BlobWriteHash { get; private set; }

    /// <summary>Loads an extension into a connection. Its library stays in the process.</summary>
    /// <param name="database">A connection of that SQLite.</param>
    /// <param name="file">A file that SQLite itself can load.</param>
    /// <returns>SQLite's result code.</returns>
    public static int Load(Sqlite3 sqlite, nint database, string file)
    {
        var initialize = (delegate* unmanaged<nint, nint*, nint, int>)_entryPoints.GetOrAdd(file, FindEntryPoint);
        nint error = 0;
        var code = initialize(database, &error, _functions.GetOrAdd(sqlite, static key => new(() => CopyFunctions(key))).Value.Table);
        sqlite.sqlite3_free(error);
        return code == LoadedPermanently ? Sqlite3.Ok : code;
    }

    /// <summary>Tries the names of https://sqlite.org/c3ref/load_extension.html.</summary>
    private static nint FindEntryPoint(string file)
    {
        var library = NativeLibrary.Load(file);
        var name = Path.GetFileName(file).Split('.')[0].ToLowerInvariant();
        name = name.StartsWith("lib", StringComparison.Ordinal) ? name[3..] : name;
        return
            NativeLibrary.TryGetExport(library, "sqlite3_extension_init", out var entry)
            || NativeLibrary.TryGetExport(library, $"sqlite3_{string.Concat(name.Where(char.IsAsciiLetter))}_init", out entry)
            ? entry
            : NativeLibrary.GetExport(library, $"sqlite3_{string.Concat(name.Where(char.IsAsciiLetterOrDigit))}_init");
    }

    private static (nint Table, Delegate[] Replacements) CopyFunctions(Sqlite3 sqlite)
    {
        // SQLite passes its function table only to extensions, so register a dummy extension to receive it.
        _ = sqlite.sqlite3_auto_extension(&Receive);
        _ = sqlite.Open(":memory:", out var database, Sqlite3.OpenReadWrite);
        _ = sqlite.sqlite3_close_v2(database);
        _ = sqlite.sqlite3_cancel_auto_extension(&Receive);

        var copy = (nint*)NativeMemory.Alloc(FunctionCountMax, (nuint)sizeof(nint));
        new Span<nint>(_original, FunctionCountMax).CopyTo(new(copy, FunctionCountMax));

        // The positions in sqlite3ext.h, which never change.
        var writeBlob = copy[125];
        BlobWrite write = (blob, bytes, count, offset) =>
        {
            BlobWriteHash = XxHash3.HashToUInt64(new(bytes, Math.Max(0, count)), offset);
            var code = ((delegate* unmanaged<nint, byte*, int, int, int>)writeBlob)(blob, bytes, count, offset);
            BlobWriteHash = 0;
            return code;
        };
        Delegate[] replacements =
        [
            Replace(125, write),
            Replace<Allocate>(68, bytes => Grant(sqlite, 0, (ulong)Math.Max(0, bytes))),
            Replace<Reallocate>(76, (block, bytes) => Grant(sqlite, block, (ulong)Math.Max(0, bytes))),
            Replace<Allocate64>(197, bytes => Grant(sqlite, 0, bytes)),
            Replace<Reallocate64>(199, (block, bytes) => Grant(sqlite, block, bytes)),
        ];
        return ((nint)copy, replacements);

        T Replace<T>(int position, T function)
            where T : Delegate
        {
            copy[position] = Marshal.GetFunctionPointerForDelegate(function);
            return function;
        }
    }

    [UnmanagedCallersOnly]
    private static int Receive(nint database, nint* error, nint* functions)
    {
        _original = functions;
        return Sqlite3.Ok;
    }

    private static nint Grant(Sqlite3 sqlite, nint block, ulong bytes)
    {
        var limits = StatementLimits.Current;
        limits?.GrantsAll = true;
        var granted = sqlite.sqlite3_realloc64(block, bytes);
        limits?.GrantsAll = false;
        return granted;
    }
}
