using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace DistDb.Node.Database.Native;

/// <summary>
/// Syncs a database or its write-ahead log while a large write fills it. Otherwise SQLite would sync gigabytes at once, and the syncs of
/// the Raft log, which all databases need, would wait for the disk meanwhile. PostgreSQL's <c>checkpoint_flush_after</c> does the same.
/// </summary>
internal static unsafe class IncrementalSync
{
    /// <summary>The most that is written to a file between two syncs. Small writes reach a checkpoint earlier.</summary>
    public const int BytesMax = 24 << 20;

    private const int MainDatabaseOrWal = 0x100 | 0x80000;
    private const int NormalSync = 2;

    /// <summary>Returns a copy of a VFS that does this. It is never freed, because SQLite uses it until the process ends.</summary>
    public static Sqlite3.Vfs* Wrap(Sqlite3.Vfs* original)
    {
        var vfs = (Vfs*)NativeMemory.Alloc((nuint)sizeof(Vfs));
        *vfs = new()
        {
            Own = *original,
            Original = original,
            StateOffset = (original->FileStructBytes + 7) & ~7,
        };
        vfs->Own.FileStructBytes = vfs->StateOffset + sizeof(FileState);
        vfs->Own.Open = (nint)(delegate* unmanaged<Vfs*, byte*, FileState**, int, int*, int>)&Open;
        return &vfs->Own;
    }

    // An sqlite3_file begins with the address of its methods. Here they are the start of its state, which follows the original's fields.
    [UnmanagedCallersOnly]
    private static int Open(Vfs* vfs, byte* name, FileState** file, int flags, int* outFlags)
    {
        var open = (delegate* unmanaged<Sqlite3.Vfs*, byte*, FileState**, int, int*, int>)vfs->Original->Open;
        var code = open(vfs->Original, name, file, flags, outFlags);
        if (code == Sqlite3.Ok && (flags & MainDatabaseOrWal) != 0)
        {
            var original = (IoMethods*)*file;
            var state = (FileState*)((byte*)file + vfs->StateOffset);
            *state = new() { Own = *original, Original = original };
            state->Own.Write = &Write;
            state->Own.Sync = &Sync;
            *file = state;
        }

        return code;
    }

    [UnmanagedCallersOnly]
    private static int Write(FileState** file, void* buffer, int count, long offset)
    {
        var state = *file;
        var code = state->Original->Write(file, buffer, count, offset);
        state->UnsyncedBytes += count;
        return code == Sqlite3.Ok && state->UnsyncedBytes >= BytesMax ? SyncNow(file, NormalSync) : code;
    }

    [UnmanagedCallersOnly]
    private static int Sync(FileState** file, int flags) => SyncNow(file, flags);

    private static int SyncNow(FileState** file, int flags)
    {
        (*file)->UnsyncedBytes = 0;
        return (*file)->Original->Sync(file, flags);
    }

    [StructLayout(LayoutKind.Sequential)]
    private struct Vfs
    {
        public Sqlite3.Vfs Own;
        public Sqlite3.Vfs* Original;
        public int StateOffset;
    }

    [StructLayout(LayoutKind.Sequential)]
    private struct FileState
    {
        public IoMethods Own;
        public IoMethods* Original;
        public int UnsyncedBytes;
    }

    /// <summary>struct sqlite3_io_methods, version 3.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct IoMethods
    {
        public int Version;
        public nint Close;
        public nint Read;
        public delegate* unmanaged<FileState**, void*, int, long, int> Write;
        public nint Truncate;
        public delegate* unmanaged<FileState**, int, int> Sync;
        public OtherMethods Others;
    }

    [InlineArray(13)]
    private struct OtherMethods
    {
        private nint _first;
    }
}
