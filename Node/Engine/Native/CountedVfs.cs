using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Engine.Native;

/// <summary>
/// A copy of SQLite's default virtual file system (VFS) that takes every byte from a <see cref="DiskAccount"/> before it is written, in the
/// calling thread's <see cref="DiskScope"/>. If the account refuses, SQLite sees a full disk. Temporary files are in the account's
/// directory, so that one account covers them too. The account's <see cref="DiskWatch"/> sees every read, write and sync.
/// <para>It also stores and checks the <see cref="PageChecksum"/> of each page, in databases that have them and in their write-ahead logs.
/// </para>
/// </summary>
internal static unsafe class CountedVfs
{
    /// <summary>
    /// The most that a writer writes to a file between two syncs. Otherwise SQLite would sync gigabytes at once, and the syncs of the Raft
    /// log, which all databases need, would wait for the disk meanwhile. PostgreSQL's <c>checkpoint_flush_after</c> does the same.
    /// </summary>
    public const int UnsyncedBytesMax = 24 << 20;

    /// <summary>SQLITE_IOERR_DATA, the result of a read whose page has a wrong checksum.</summary>
    public const int WrongChecksum = 10 | (32 << 8);

    public const int ShortRead = 10 | (2 << 8);
    private const int Full = 13;
    private const int WriteError = 10 | (3 << 8);
    private const int CannotOpen = 14;
    private const int CannotOpenIndex = 10 | (18 << 8);
    private const int CannotEnlargeIndex = 10 | (19 << 8);
    private const int OpenMainDatabase = 0x100;
    private const int OpenStatementJournal = 0x2000;
    private const int OpenWal = 0x80000;
    private const int NormalSync = 2;
    private const int FileHeaderBytes = 100;
    private const int FrameHeaderBytes = 24;

    /// <summary>SQLite expects zero bytes around a file name, as in the names that it creates itself.</summary>
    private const int NamePaddingBytes = 8;

    // Never freed, because SQLite may use a VFS after its connection was disposed. Each start of a node adds a few.
    private static readonly ConcurrentDictionary<(Sqlite3, DiskAccount, bool, bool, bool), Lazy<string>> _names = [];
    private static int _count;

    /// <summary>The name of the VFS to open a file with.</summary>
    /// <param name="forWrites">Whether the connection executes log entries. Then it has the <see cref="EntryTimeVfs"/>'s clock.</param>
    /// <param name="syncsEarly">Whether database files are synced while they grow, so that they never delay a sync of the Raft log.</param>
    /// <param name="isReadOnly">Whether the database's file is opened read-only, although SQLite takes it for writable.</param>
    public static string NameOf(
        Sqlite3 sqlite,
        DiskAccount disk,
        bool forWrites = false,
        bool syncsEarly = true,
        bool isReadOnly = false
    ) =>
        _names
            .GetOrAdd((sqlite, disk, forWrites, syncsEarly, isReadOnly), _ =>
                new(() => Register(sqlite, disk, forWrites, syncsEarly, isReadOnly))
            )
            .Value;

    /// <summary>Why the calling thread's last SQLite call ran out of disk space; null if it failed for another reason.</summary>
    /// <param name="code">The extended result code of that call.</param>
    public static DiskFullException? TakeRefusal(int code) =>
        code is Full or CannotOpen or CannotOpenIndex or CannotEnlargeIndex ? DiskScope.TakeRefusal() : null;

    /// <summary>
    /// The sqlite3_file of a connection's database, which is valid until the connection is closed. The other members of this class accept
    /// it only if the connection uses one of this class's VFSs.
    /// </summary>
    public static nint FileOf(Sqlite3 sqlite, nint connection)
    {
        const int FilePointer = 7;
        nint file;
        _ = sqlite.sqlite3_file_control(connection, null, FilePointer, &file);
        return file;
    }

    public static WalMeter MeterOf(nint file) => (*(FileState**)file)->Meter ?? new(DiskAccount.None);

    public static bool HasChecksums(nint file) => (*(FileState**)file)->HasChecksums;

    /// <summary>
    /// Whether a page of a file from <see cref="FileOf"/> has had a wrong checksum since the last call. The result code of a statement does
    /// not always tell: SQLite ignores errors while it loads statistics, and virtual tables can return other codes.
    /// </summary>
    public static bool TakeWrongChecksum(nint file) =>
        (*(FileState**)file)->HadWrongChecksum && Interlocked.Exchange(ref (*(FileState**)file)->HadWrongChecksum, false);

    /// <summary>
    /// Whether the path of a file from <see cref="FileOf"/> now refers to a different file. Unlike <c>sqlite3_file_control</c>, this does
    /// not use the connection, so any thread may call it.
    /// </summary>
    public static bool HasMoved(nint file)
    {
        const int HasMovedOperation = 20;
        var hasMoved = 0;
        _ = (*(FileState**)file)->Own.FileControl((FileState**)file, HasMovedOperation, &hasMoved);
        return hasMoved != 0;
    }

    /// <summary>Shortens a connection's write-ahead log. It must hold the write lock, and no committed page may be cut off.</summary>
    /// <returns>SQLite's result code.</returns>
    public static int TruncateWal(Sqlite3 sqlite, nint connection, long bytes)
    {
        const int JournalPointer = 28;
        FileState** file;
        _ = sqlite.sqlite3_file_control(connection, null, JournalPointer, &file);
        return (*file)->Own.Truncate(file, bytes);
    }

    private static string Register(Sqlite3 sqlite, DiskAccount disk, bool forWrites, bool syncsEarly, bool isReadOnly)
    {
        var name = $"{NodeFiles.VfsPrefix}{Interlocked.Increment(ref _count)}";
        var original = sqlite.sqlite3_vfs_find(null);
        var vfs = (Vfs*)NativeMemory.Alloc((nuint)sizeof(Vfs));
        *vfs = new()
        {
            Own = *original,
            Original = original,
            StateOffset = (original->FileStructBytes + 7) & ~7,
            DiskHandle = GCHandle.ToIntPtr(GCHandle.Alloc(disk)),
            DatabaseOf = sqlite.sqlite3_database_file_object,
            IsForWrites = forWrites,
            IsReadOnly = isReadOnly,
            WritesPagesFirst = sqlite.sqlite3_libversion_number() >= 3_055_000,

            // Other connections write copies, such as backups. The connections of the tools do not share their disk with a log.
            UnsyncedBytesMax =
                forWrites ? UnsyncedBytesMax
                : syncsEarly && disk != DiskAccount.None ? TemporaryFile.UnsyncedBytesMax
                : long.MaxValue,
        };
        vfs->Own.Next = 0;
        vfs->Own.Name = (byte*)Marshal.StringToCoTaskMemUTF8(name);
        vfs->Own.FileStructBytes = vfs->StateOffset + sizeof(FileState);
        vfs->Own.Open = (nint)(delegate* unmanaged<Vfs*, byte*, FileState**, int, int*, int>)&Open;
        vfs->Own.Sleep = (nint)(delegate* unmanaged<Vfs*, int, int>)&Sleep;
        if (forWrites)
        {
            EntryTimeVfs.Install(&vfs->Own);
        }

        var code = sqlite.sqlite3_vfs_register(&vfs->Own, 0);
        return code == Sqlite3.Ok ? name : throw new InvalidOperationException($"SQLite did not register a file system (code {code}).");
    }

    // An sqlite3_file begins with a pointer to its methods. Here it points to our FileState, which follows the original VFS's fields.
    [UnmanagedCallersOnly]
    private static int Open(Vfs* vfs, byte* name, FileState** file, int flags, int* outFlags)
    {
        var open = (delegate* unmanaged<Sqlite3.Vfs*, byte*, FileState**, int, int*, int>)vfs->Original->Open;
        var temporaryName = name == null ? NameTemporaryFile(vfs->Disk) : null;
        var hidesReadOnly = vfs->IsReadOnly && name != null && (flags & OpenMainDatabase) != 0;
        flags = hidesReadOnly ? (flags & ~Sqlite3.OpenReadWrite) | Sqlite3.OpenReadOnly : flags;
        var hadRoom = false;
        int code;
        do
        {
            code = open(vfs->Original, temporaryName == null ? name : temporaryName + NamePaddingBytes, file, flags, outFlags);
        } while (code != Sqlite3.Ok && TryFindRoomToOpen(vfs->Disk, ref hadRoom));

        if (code != Sqlite3.Ok)
        {
            NativeMemory.Free(temporaryName);
            return code;
        }

        if (hidesReadOnly && outFlags != null)
        {
            *outFlags = (*outFlags & ~Sqlite3.OpenReadOnly) | Sqlite3.OpenReadWrite;
        }

        var meter =
            (flags & OpenWal) != 0 ? (*(FileState**)vfs->DatabaseOf(name))->Meter
            : name != null && (flags & OpenMainDatabase) != 0 && (flags & Sqlite3.OpenReadWrite) != 0 ? new WalMeter(vfs->Disk)
            : null;
        var original = (IoMethods*)*file;
        var state = (FileState*)((byte*)file + vfs->StateOffset);
        *state = new()
        {
            Own = *original,
            Original = original,
            Vfs = vfs,
            IsWal = (flags & OpenWal) != 0,
            IsForSorting = name == null && (flags & OpenStatementJournal) == 0,
            IsOfStatement = name == null && DiskScope.Current.RoomWait is null,
            MeterHandle = meter is null ? 0 : GCHandle.ToIntPtr(GCHandle.Alloc(meter)),
            Name = name,
            TemporaryName = temporaryName,
            Database =
                (flags & OpenWal) != 0 ? *(FileState**)vfs->DatabaseOf(name)
                : name != null && (flags & OpenMainDatabase) != 0 ? state
                : null,
        };

        // Version 3 would let SQLite map the file into memory, where its pages are not checked.
        state->Own.Version = Math.Min(original->Version, 2);
        state->Own.DeviceCharacteristics = &DeviceCharacteristics;
        state->Own.Close = &Close;
        state->Own.Read = &Read;
        state->Own.Write = state->IsWal && vfs->WritesPagesFirst ? &WritePageFirst : &Write;
        state->Own.Truncate = &Truncate;
        state->Own.Sync = &Sync;
        state->Own.MapShared = original->Version > 1 && original->MapShared != null ? &MapShared : null;
        *file = state;
        if (meter is not null && original->FileSize(file, &state->Length) == Sqlite3.Ok)
        {
            meter.SetLength(state->IsWal, state->Length);
        }

        return code;
    }

    /// <summary>Called while SQLite waits for another connection's lock. The runtime can only sleep for whole milliseconds.</summary>
    [UnmanagedCallersOnly]
    private static int Sleep(Vfs* vfs, int microseconds)
    {
        if (microseconds < 1000)
        {
            return ((delegate* unmanaged<Sqlite3.Vfs*, int, int>)vfs->Original->Sleep)(vfs->Original, microseconds);
        }

        vfs->Disk.Runtime.Sleep(TimeSpan.FromMicroseconds(microseconds));
        return microseconds;
    }

    /// <summary>A new path in the account's directory; null to let SQLite choose one. SQLite deletes the file, on Unix at once.</summary>
    private static byte* NameTemporaryFile(DiskAccount disk)
    {
        if (!Directory.Exists(disk.Folder))
        {
            return null;
        }

        var path = Encoding.UTF8.GetBytes($"{disk.Folder}temporary-{disk.Runtime.NewGuid():n}");
        var name = (byte*)NativeMemory.AllocZeroed((nuint)(path.Length + (2 * NamePaddingBytes)));
        path.CopyTo(new Span<byte>(name + NamePaddingBytes, path.Length));
        return name;
    }

    /// <summary>Even a read needs a little disk space to open a closed database, so any caller may release ballast for that.</summary>
    /// <param name="hadRoom">Whether it had room after the previous attempt. If not, the room may have come just after this one.</param>
    /// <returns>Whether to repeat the call.</returns>
    private static bool TryFindRoomToOpen(DiskAccount disk, ref bool hadRoom)
    {
        (var isRepeated, hadRoom) = (hadRoom, !disk.RefusesNewFiles());
        return hadRoom ? !isRepeated : disk.TryShedBallast(isEssential: false) || DiskScope.Current.TryFindRoom(disk);
    }

    [UnmanagedCallersOnly]
    private static int MapShared(FileState** file, int region, int regionBytes, int extends, void** memory)
    {
        var hadRoom = false;
        int code;
        do
        {
            code = (*file)->Original->MapShared(file, region, regionBytes, extends, memory);
        } while (code is CannotEnlargeIndex or CannotOpenIndex && TryFindRoomToOpen((*file)->Vfs->Disk, ref hadRoom));

        return code;
    }

    [UnmanagedCallersOnly]
    private static int Read(FileState** file, void* buffer, int count, long offset)
    {
        var state = *file;
        using var watched = state->Vfs->Disk.Watch.BeginTransfer();
        var code = state->Original->Read(file, buffer, count, offset);
        Span<byte> bytes = new(buffer, count);
        if (state->Database == null || code is not (Sqlite3.Ok or ShortRead))
        {
            return code;
        }

        if (!state->IsWal && !state->HasChecksums && offset == 0 && code == Sqlite3.Ok)
        {
            state->HasChecksums = PageChecksum.IsDeclaredBy(bytes) || HasLostDeclaration(file);
        }

        if (!state->Database->HasChecksums || count <= FileHeaderBytes)
        {
            return code;
        }

        if (state->IsWal && count == FrameHeaderBytes + PageChecksum.PageBytes)
        {
            EndLogAtDamage(bytes);
            return code;
        }

        // A writer may read a page that it added and then moved, so that it was never written at this offset.
        var isUnwritten = code == ShortRead && !state->IsWal && offset >= state->Meter?.CommittedBytes;
        return isUnwritten || PageChecksum.IsValid(bytes, state->IsWal ? null : PageChecksum.NumberAt(offset))
            ? code
            : ReportWrongChecksum(state->Database);
    }

    /// <summary>
    /// Whether page 1 has a checksum although the header declares none. Otherwise one damaged header byte would disable all checks.
    /// </summary>
    private static bool HasLostDeclaration(FileState** file)
    {
        var end = stackalloc byte[PageChecksum.Bytes];
        return (*file)->Original->Read(file, end, PageChecksum.Bytes, PageChecksum.PageBytes - PageChecksum.Bytes) == Sqlite3.Ok
            && PageChecksum.IsPresentIn(new(end, PageChecksum.Bytes));
    }

    /// <summary>
    /// Makes a frame with a wrong checksum look like the end of the WAL to SQLite's recovery, which reads whole frames. A power failure can
    /// lose just the page's checksum, which SQLite's own checksum does not cover. That is an incomplete write, not damage.
    /// </summary>
    private static void EndLogAtDamage(Span<byte> frame)
    {
        // SQLite treats a frame for page 0 as invalid.
        if (!PageChecksum.IsValid(frame[FrameHeaderBytes..], BinaryPrimitives.ReadUInt32BigEndian(frame)))
        {
            frame[..sizeof(uint)].Clear();
        }
    }

    private static int ReportWrongChecksum(FileState* database)
    {
        // A snapshot may still be reading a file that has been replaced, which says nothing about the new one.
        if (!HasMoved((nint)((byte*)database - database->Vfs->StateOffset)))
        {
            database->Vfs->Disk.NoteDamage(Sqlite3.Text(database->Name));
        }

        database->HadWrongChecksum = true;
        return WrongChecksum;
    }

    /// <summary>
    /// Withholds SQLITE_IOCAP_SUBPAGE_READ. With it, SQLite reads parts of pages for large values, which cannot be checked.
    /// </summary>
    [UnmanagedCallersOnly]
    private static int DeviceCharacteristics(FileState** file)
    {
        const int SubpageRead = 0x8000;
        var withheld = (*file)->Database != null && (*file)->Database->HasChecksums ? SubpageRead : 0;
        return (*file)->Original->DeviceCharacteristics(file) & ~withheld;
    }

    /// <summary>Stores the checksum of a page that is about to be written. Like SQLite's cksumvfs, it changes the buffer.</summary>
    /// <param name="bytes">Any part of a database or of its write-ahead log.</param>
    /// <returns>SQLite's result code.</returns>
    private static int StoreChecksum(FileState** file, Span<byte> bytes, long offset)
    {
        var state = *file;
        if (state->IsWal && bytes.Length == FrameHeaderBytes)
        {
            state->LastFrame = (BinaryPrimitives.ReadUInt32BigEndian(bytes), offset + FrameHeaderBytes);
        }

        state->HasChecksums |= !state->IsWal && offset == 0 && PageChecksum.IsDeclaredBy(bytes);
        if (!state->Database->HasChecksums || bytes.Length != PageChecksum.PageBytes)
        {
            return Sqlite3.Ok;
        }

        if (state->IsWal && state->LastFrame.Offset != offset)
        {
            // A transaction overwrites a page that it has written before, and leaves the header of that frame in place. If there is no
            // header yet, it follows, and the page is then written again.
            var stored = stackalloc byte[sizeof(uint)];
            if (state->Original->Read(file, stored, sizeof(uint), offset - FrameHeaderBytes) is var code and not (Sqlite3.Ok or ShortRead))
            {
                return code;
            }

            state->LastFrame = (BinaryPrimitives.ReadUInt32BigEndian(new(stored, sizeof(uint))), offset);
        }

        PageChecksum.Store(bytes, state->IsWal ? state->LastFrame.Page : PageChecksum.NumberAt(offset));
        return Sqlite3.Ok;
    }

    private static int WriteWatched(DiskAccount disk, FileState** file, void* buffer, int count, long offset)
    {
        const int LastErrorOperation = 4;
        using var watched = disk.Watch.BeginTransfer();
        var code = (*file)->Original->Write(file, buffer, count, offset);

        // SQLite reports an exceeded quota as an I/O error, which would stop the node.
        var error = 0;
        var hasError = code == WriteError && (*file)->Original->FileControl(file, LastErrorOperation, &error) == Sqlite3.Ok;
        return hasError && HostSystem.Current.IsOverQuota(error) ? Full : code;
    }

    /// <summary>
    /// The checksum and the disk account both need the number of a page in the write-ahead log, which only the header of its frame
    /// contains. SQLite 3.55 writes that header directly after the page, so this method restores the order of earlier versions.
    /// </summary>
    [UnmanagedCallersOnly]
    private static int WritePageFirst(FileState** file, void* buffer, int count, long offset)
    {
        const int PageBytesMin = 512;
        var state = *file;
        var page = state->UnlabeledPage;
        state->UnlabeledPage = default;
        if (count >= PageBytesMin)
        {
            // Beyond the newest frame, a header always follows. Before it, SQLite may only be replacing the page of an existing frame.
            state->UnlabeledPage = ((nint)buffer, count, offset);
            return offset > state->NewestHeaderEnd ? Sqlite3.Ok : WriteNow(file, buffer, count, offset);
        }

        state->NewestHeaderEnd = offset + count;
        var code = WriteNow(file, buffer, count, offset);
        return code == Sqlite3.Ok && page.Offset == offset + count ? WriteNow(file, (void*)page.Buffer, page.Count, page.Offset) : code;
    }

    [UnmanagedCallersOnly]
    private static int Write(FileState** file, void* buffer, int count, long offset) => WriteNow(file, buffer, count, offset);

    private static int WriteNow(FileState** file, void* buffer, int count, long offset)
    {
        var state = *file;
        if (state->IsWal && state->Database->HadWrongChecksum)
        {
            // SQLite ignored a checksum error that rolled back its transaction, so this statement would now commit on its own.
            return WrongChecksum;
        }

        if (state->Database != null && StoreChecksum(file, new(buffer, count), offset) is var failure and not Sqlite3.Ok)
        {
            return failure;
        }

        var (disk, meter, scope) = (state->Vfs->Disk, state->Meter, DiskScope.Current);
        var newBytes = Math.Max(0, offset + count - state->Length);
        var mayWrite =
            state->IsForSorting
                ? StatementLimits.Current?.TryResizeTemporary(newBytes, offset + count) != false
                    && scope.TrySpendOnSorting(disk, newBytes, isOfClient: StatementLimits.OfClient is not null)
            : state->Name == null
                ? StatementLimits.Current?.TryGrowJournal(newBytes, offset + count, disk) != false
                    && scope.TrySpend(disk, newBytes, newBytes)
            : meter is null ? scope.TrySpend(disk, newBytes, newBytes)
            : state->IsWal ? meter.TryWriteWal(new(buffer, count), offset, newBytes, scope)
            : meter.TryExtendDatabase(newBytes, scope);
        var code = Full;
        while (mayWrite && (code = WriteWatched(disk, file, buffer, count, offset)) == Full)
        {
            mayWrite = scope.TryFindRoom(disk);
        }

        if (code != Sqlite3.Ok)
        {
            return code;
        }

        if (newBytes > 0)
        {
            SetLength(state, state->Length + newBytes);
        }

        state->UnsyncedBytes += count;
        return state->UnsyncedBytes >= state->Vfs->UnsyncedBytesMax && meter is not null ? SyncNow(file, NormalSync) : code;
    }

    [UnmanagedCallersOnly]
    private static int Truncate(FileState** file, long bytes)
    {
        var state = *file;
        using var watched = state->Vfs->Disk.Watch.BeginTransfer();
        var code = state->Original->Truncate(file, bytes);
        if (code == Sqlite3.Ok)
        {
            Shorten(state, bytes);
        }

        return code;
    }

    [UnmanagedCallersOnly]
    private static int Close(FileState** file)
    {
        var state = *file;
        var code = state->Original->Close(file);

        // Only now is the room of a temporary file free. Otherwise a waiting restore could find neither the room nor its holder.
        Shorten(state, 0);
        NativeMemory.Free(state->TemporaryName);
        if (state->Meter is { } meter)
        {
            meter.Close();
            GCHandle.FromIntPtr(state->MeterHandle).Free();
        }

        return code;
    }

    private static void Shorten(FileState* state, long bytes)
    {
        if (state->Meter is null)
        {
            DiskScope.Innermost?.Refund(Math.Max(0, state->Length - bytes));
            _ = state->IsForSorting ? StatementLimits.Current?.TryResizeTemporary(bytes - state->Length, bytes) : null;
        }

        SetLength(state, bytes);
    }

    private static void SetLength(FileState* state, long bytes)
    {
        state->Meter?.SetLength(state->IsWal, bytes);
        if (state->IsOfStatement)
        {
            state->Vfs->Disk.CountStatementFile(bytes - state->Length);
        }

        if (state->IsForSorting)
        {
            state->Vfs->Disk.CountSorting(bytes - state->Length);
        }
        else if (state->Name == null && StatementLimits.OfClient is { } limits)
        {
            limits.JournalPeakBytes = Math.Max(limits.JournalPeakBytes, bytes);
        }

        state->Length = bytes;
    }

    [UnmanagedCallersOnly]
    private static int Sync(FileState** file, int flags) => SyncNow(file, flags);

    private static int SyncNow(FileState** file, int flags)
    {
        (*file)->UnsyncedBytes = 0;
        var code = Sqlite3.Ok;
        var vfs = (*file)->Vfs;
        vfs->Disk.Sync(Sqlite3.Text((*file)->Name), () => code = (*file)->Original->Sync(file, flags), isBounded: vfs->IsForWrites);
        return code;
    }

    [StructLayout(LayoutKind.Sequential)]
    private struct Vfs
    {
        public Sqlite3.Vfs Own;
        public Sqlite3.Vfs* Original;
        public int StateOffset;
        public nint DiskHandle;
        public delegate* unmanaged<byte*, nint> DatabaseOf;
        public bool IsForWrites;
        public bool IsReadOnly;
        public bool WritesPagesFirst;
        public long UnsyncedBytesMax;

        public readonly DiskAccount Disk => (DiskAccount)GCHandle.FromIntPtr(DiskHandle).Target!;
    }

    [StructLayout(LayoutKind.Sequential)]
    private struct FileState
    {
        public IoMethods Own;
        public IoMethods* Original;
        public Vfs* Vfs;
        public byte* Name;
        public byte* TemporaryName;
        public nint MeterHandle;
        public long Length;
        public long UnsyncedBytes;
        public bool IsWal;
        public bool IsForSorting;

        /// <summary>Whether it is a temporary file for whose room a restore may wait. A restore must not wait for its own files.</summary>
        public bool IsOfStatement;

        /// <summary>In a database, this state itself; in a write-ahead log, the state of its database; in other files, null.</summary>
        public FileState* Database;

        /// <summary>In a database: whether it has checksums. In a new file, that is known only when page 1 is written.</summary>
        public bool HasChecksums;

        /// <summary>In a database: see <see cref="TakeWrongChecksum"/>.</summary>
        public bool HadWrongChecksum;

        /// <summary>In a write-ahead log: the number and position of the page in the frame that was written last.</summary>
        public (uint Page, long Offset) LastFrame;

        /// <summary>For <see cref="WritePageFirst"/>: the page of the previous call, and the end of the last header.</summary>
        public (nint Buffer, int Count, long Offset) UnlabeledPage;
        public long NewestHeaderEnd;

        /// <summary>Null unless it is a database that can be written, or the write-ahead log of one.</summary>
        public readonly WalMeter? Meter => MeterHandle == 0 ? null : (WalMeter?)GCHandle.FromIntPtr(MeterHandle).Target;
    }

    /// <summary>struct sqlite3_io_methods, version 3.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct IoMethods
    {
        public int Version;
        public delegate* unmanaged<FileState**, int> Close;
        public delegate* unmanaged<FileState**, void*, int, long, int> Read;
        public delegate* unmanaged<FileState**, void*, int, long, int> Write;
        public delegate* unmanaged<FileState**, long, int> Truncate;
        public delegate* unmanaged<FileState**, int, int> Sync;
        public delegate* unmanaged<FileState**, long*, int> FileSize;
        public InlineArray3<nint> LockToCheckReservedLock;
        public delegate* unmanaged<FileState**, int, void*, int> FileControl;
        public nint SectorSize;
        public delegate* unmanaged<FileState**, int> DeviceCharacteristics;
        public delegate* unmanaged<FileState**, int, int, int, void**, int> MapShared;
        public InlineArray5<nint> LockSharedToUnfetch;
    }
}
