using System.Collections.Concurrent;
using System.Runtime.InteropServices;

namespace DistDb.Node.Engine.Native;

/// <summary>Consecutive bytes of a file.</summary>
/// <param name="Offset">The position of the first one.</param>
internal readonly record struct FilePiece(long Offset, ReadOnlyMemory<byte> Bytes);

/// <summary>
/// A database "file" that collects what SQLite writes to it, and uses no disk. SQLite's backup API is the only way to get the pages that a
/// read transaction sees, and it needs a database to write them to. Not thread safe.
/// </summary>
internal sealed unsafe class PageSink
{
    private const int NotFound = 12;
    private const string VfsName = "distdb-sink";

    // Never freed, like the libraries.
    private static readonly ConcurrentDictionary<Sqlite3, Lazy<int>> _registered = [];
    private static readonly IoMethods* _methods = CreateMethods();

    private readonly List<(long Offset, MemoryStream Bytes)> _written = [];
    private long _length;

    /// <summary>Opens a connection to this sink. It must use no journal, and must never read a page that it has written.</summary>
    /// <param name="connection">The connection, which the caller must close even after an error.</param>
    /// <returns>SQLite's result code.</returns>
    public int Open(Sqlite3 sqlite, out nint connection)
    {
        _ = _registered.GetOrAdd(sqlite, library => new(() => Register(library))).Value;
        var code = sqlite.Open(VfsName, out connection, Sqlite3.OpenReadWrite | Sqlite3.OpenCreate, VfsName);
        if (code == Sqlite3.Ok)
        {
            var file = (SinkFile*)CountedVfs.FileOf(sqlite, connection);
            file->Sink = GCHandle.ToIntPtr(GCHandle.Alloc(this));
        }

        return code;
    }

    /// <summary>What was written since the last call, in that order.</summary>
    public FilePiece[] Take()
    {
        FilePiece[] pieces = [.. _written.Select(w => new FilePiece(w.Offset, w.Bytes.GetBuffer().AsMemory(0, (int)w.Bytes.Length)))];
        _written.Clear();
        return pieces;
    }

    private static int Register(Sqlite3 sqlite)
    {
        var vfs = (Sqlite3.Vfs*)NativeMemory.Alloc((nuint)sizeof(Sqlite3.Vfs));
        *vfs = *sqlite.sqlite3_vfs_find(null);
        vfs->Next = 0;
        vfs->Name = (byte*)Marshal.StringToCoTaskMemUTF8(VfsName);
        vfs->FileStructBytes = sizeof(SinkFile);
        vfs->Open = (nint)(delegate* unmanaged<nint, byte*, SinkFile*, int, int*, int>)&OpenFile;
        vfs->Delete = (nint)(delegate* unmanaged<nint, byte*, int, int>)&DeleteFile;
        vfs->Access = (nint)(delegate* unmanaged<nint, byte*, int, int*, int>)&Access;
        vfs->FullPathname = (nint)(delegate* unmanaged<nint, byte*, int, byte*, int>)&FullPathname;
        return sqlite.sqlite3_vfs_register(vfs, 0);
    }

    private static IoMethods* CreateMethods()
    {
        var methods = (IoMethods*)NativeMemory.Alloc((nuint)sizeof(IoMethods));
        *methods = new();
        return methods;
    }

    [UnmanagedCallersOnly]
    private static int OpenFile(nint vfs, byte* name, SinkFile* file, int flags, int* outFlags)
    {
        *file = new() { Methods = _methods };
        if (outFlags != null)
        {
            *outFlags = flags;
        }

        return Sqlite3.Ok;
    }

    [UnmanagedCallersOnly]
    private static int DeleteFile(nint vfs, byte* name, int syncsFolder) => Sqlite3.Ok;

    [UnmanagedCallersOnly]
    private static int Access(nint vfs, byte* name, int flags, int* exists) => *exists = 0;

    [UnmanagedCallersOnly]
    private static int FullPathname(nint vfs, byte* name, int count, byte* path)
    {
        var text = MemoryMarshal.CreateReadOnlySpanFromNullTerminated(name);
        text.CopyTo(new(path, count));
        path[text.Length] = 0;
        return Sqlite3.Ok;
    }

    [UnmanagedCallersOnly]
    private static int Close(SinkFile* file)
    {
        if (file->Sink != 0)
        {
            GCHandle.FromIntPtr(file->Sink).Free();
        }

        return Sqlite3.Ok;
    }

    /// <summary>
    /// The sink does not keep what was written. If SQLite reads such a page again, this fails, because zeros would damage the copy.
    /// </summary>
    [UnmanagedCallersOnly]
    private static int Read(SinkFile* file, void* buffer, int count, long offset)
    {
        NativeMemory.Clear(buffer, (nuint)count);
        return offset >= (file->Target?._length ?? 0) ? CountedVfs.ShortRead : NotFound;
    }

    [UnmanagedCallersOnly]
    private static int Write(SinkFile* file, void* buffer, int count, long offset)
    {
        if (file->Target is not { } sink)
        {
            return NotFound;
        }

        // A backup changes the header in page 1. All other pages keep the checksums with which they were read.
        if (offset == 0 && PageChecksum.IsDeclaredBy(new(buffer, count)))
        {
            PageChecksum.Store(new(buffer, count), number: 1);
        }

        if (sink._written is not [.., var last] || last.Offset + last.Bytes.Length != offset)
        {
            sink._written.Add((offset, new()));
        }

        sink._written[^1].Bytes.Write(new ReadOnlySpan<byte>(buffer, count));
        sink._length = Math.Max(sink._length, offset + count);
        return Sqlite3.Ok;
    }

    [UnmanagedCallersOnly]
    private static int Truncate(SinkFile* file, long bytes) => bytes == file->Target?._length ? Sqlite3.Ok : NotFound;

    [UnmanagedCallersOnly]
    private static int FileSize(SinkFile* file, long* bytes)
    {
        *bytes = file->Target?._length ?? 0;
        return Sqlite3.Ok;
    }

    [UnmanagedCallersOnly]
    private static int Ignore(SinkFile* file, int argument) => Sqlite3.Ok;

    [UnmanagedCallersOnly]
    private static int CheckReservedLock(SinkFile* file, int* isLocked) => *isLocked = 0;

    [UnmanagedCallersOnly]
    private static int FileControl(SinkFile* file, int operation, void* argument) => NotFound;

    [UnmanagedCallersOnly]
    private static int Zero(SinkFile* file) => 0;

    /// <summary>An sqlite3_file.</summary>
    private struct SinkFile
    {
        public IoMethods* Methods;
        public nint Sink;

        /// <summary>Null while the connection is being opened.</summary>
        public readonly PageSink? Target => Sink == 0 ? null : (PageSink)GCHandle.FromIntPtr(Sink).Target!;
    }

    /// <summary>Version 1 of sqlite3_io_methods.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct IoMethods()
    {
        public int Version = 1;
        public delegate* unmanaged<SinkFile*, int> Close = &PageSink.Close;
        public delegate* unmanaged<SinkFile*, void*, int, long, int> Read = &PageSink.Read;
        public delegate* unmanaged<SinkFile*, void*, int, long, int> Write = &PageSink.Write;
        public delegate* unmanaged<SinkFile*, long, int> Truncate = &PageSink.Truncate;
        public delegate* unmanaged<SinkFile*, int, int> Sync = &Ignore;
        public delegate* unmanaged<SinkFile*, long*, int> FileSize = &PageSink.FileSize;
        public delegate* unmanaged<SinkFile*, int, int> Lock = &Ignore;
        public delegate* unmanaged<SinkFile*, int, int> Unlock = &Ignore;
        public delegate* unmanaged<SinkFile*, int*, int> CheckReservedLock = &PageSink.CheckReservedLock;
        public delegate* unmanaged<SinkFile*, int, void*, int> FileControl = &PageSink.FileControl;
        public delegate* unmanaged<SinkFile*, int> SectorSize = &Zero;
        public delegate* unmanaged<SinkFile*, int> DeviceCharacteristics = &Zero;
    }
}
