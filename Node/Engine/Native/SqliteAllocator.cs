using System.Runtime.InteropServices;

namespace DistDb.Node.Engine.Native;

/// <summary>
/// Wraps SQLite's allocator, so that it fails if the calling thread's statement has exceeded its <see cref="StatementLimits"/>. SQLite
/// recovers from a failed allocation at any point.
/// </summary>
internal static unsafe class SqliteAllocator
{
    private const int ConfigSetAllocator = 4;
    private const int ConfigGetAllocator = 5;

    private static readonly Lock _lock = new();

    // The allocator of the first library serves all of them. It has no state, and only calls that of the C library.
    private static Methods _original;

    /// <summary>Installs the allocator in a library. Returns false if the library has been used already.</summary>
    public static bool Install(Sqlite3 sqlite)
    {
        Methods methods;
        if (sqlite.Configure(ConfigGetAllocator, (nint)(&methods)) != Sqlite3.Ok)
        {
            return false;
        }

        lock (_lock)
        {
            if (_original.Allocate == null)
            {
                _original = methods;
            }
        }

        methods = _original;
        methods.Allocate = &Allocate;
        methods.Free = &Free;
        methods.Reallocate = &Reallocate;
        return sqlite.Configure(ConfigSetAllocator, (nint)(&methods)) == Sqlite3.Ok;
    }

    [UnmanagedCallersOnly]
    private static void* Allocate(int bytes) => StatementLimits.Current?.TryAllocate(bytes) == false ? null : _original.Allocate(bytes);

    [UnmanagedCallersOnly]
    private static void Free(void* block)
    {
        StatementLimits.Current?.Release(_original.SizeOf(block));
        _original.Free(block);
    }

    [UnmanagedCallersOnly]
    private static void* Reallocate(void* block, int bytes) =>
        StatementLimits.Current?.TryAllocate((long)bytes - _original.SizeOf(block)) == false ? null : _original.Reallocate(block, bytes);

    /// <summary>struct sqlite3_mem_methods.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct Methods
    {
        public delegate* unmanaged<int, void*> Allocate;
        public delegate* unmanaged<void*, void> Free;
        public delegate* unmanaged<void*, int, void*> Reallocate;
        public delegate* unmanaged[SuppressGCTransition]<void*, int> SizeOf;
        public nint RoundUp;
        public nint Initialize;
        public nint Shutdown;
        public nint Context;
    }
}
