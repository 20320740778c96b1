using System.Collections.Concurrent;
using System.Runtime.InteropServices;

namespace DistDb.Node.Database.Native;

/// <summary>
/// Loads extensions into the bundled SQLite, and gives them allocation functions that <see cref="StatementLimits"/> never refuses. Unlike
/// SQLite, extensions do not always survive a failed allocation. Their memory still counts, so the statement fails soon afterwards.
/// </summary>
internal static unsafe class ExtensionLoader
{
    /// <summary>More than struct sqlite3_api_routines has, in which SQLite passes its functions to an extension.</summary>
    private const int FunctionCountMax = 320;

    private const int LoadedPermanently = 256;

    private static readonly ConcurrentDictionary<string, nint> _entryPoints = [];
    private static readonly Lazy<nint> _functions = new(CopyFunctions);
    private static nint* _original;

    private static Sqlite3 Sqlite => SqliteLibrary.Bundled.Api;

    /// <summary>Loads an extension into a connection. Its library stays in the process.</summary>
    /// <param name="database">A connection of the bundled SQLite.</param>
    /// <param name="file">A file that SQLite itself can load.</param>
    /// <returns>SQLite's result code.</returns>
    public static int Load(nint database, string file)
    {
        var initialize = (delegate* unmanaged<nint, nint*, nint, int>)_entryPoints.GetOrAdd(file, FindEntryPoint);
        nint error = 0;
        var code = initialize(database, &error, _functions.Value);
        Sqlite.sqlite3_free(error);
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

    private static nint CopyFunctions()
    {
        // SQLite shows its functions only to an extension.
        _ = Sqlite.sqlite3_auto_extension(&Receive);
        _ = Sqlite.Open(":memory:", out var database, Sqlite3.OpenReadWrite);
        _ = Sqlite.sqlite3_close_v2(database);
        _ = Sqlite.sqlite3_cancel_auto_extension(&Receive);

        var copy = (nint*)NativeMemory.Alloc(FunctionCountMax, (nuint)sizeof(nint));
        new Span<nint>(_original, FunctionCountMax).CopyTo(new(copy, FunctionCountMax));

        // The positions in sqlite3ext.h, which never change.
        copy[68] = (nint)(delegate* unmanaged<int, nint>)&Allocate;
        copy[76] = (nint)(delegate* unmanaged<nint, int, nint>)&Reallocate;
        copy[197] = (nint)(delegate* unmanaged<ulong, nint>)&Allocate64;
        copy[199] = (nint)(delegate* unmanaged<nint, ulong, nint>)&Reallocate64;
        return (nint)copy;
    }

    [UnmanagedCallersOnly]
    private static int Receive(nint database, nint* error, nint* functions)
    {
        _original = functions;
        return Sqlite3.Ok;
    }

    [UnmanagedCallersOnly]
    private static nint Allocate(int bytes) => Grant(0, (ulong)Math.Max(0, bytes));

    [UnmanagedCallersOnly]
    private static nint Allocate64(ulong bytes) => Grant(0, bytes);

    [UnmanagedCallersOnly]
    private static nint Reallocate(nint block, int bytes) => Grant(block, (ulong)Math.Max(0, bytes));

    [UnmanagedCallersOnly]
    private static nint Reallocate64(nint block, ulong bytes) => Grant(block, bytes);

    private static nint Grant(nint block, ulong bytes)
    {
        var limits = StatementLimits.Current;
        limits?.GrantsAll = true;
        var granted = Sqlite.sqlite3_realloc64(block, bytes);
        limits?.GrantsAll = false;
        return granted;
    }
}
