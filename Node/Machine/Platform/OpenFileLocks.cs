using System.Collections.Concurrent;
using System.Runtime.InteropServices;

namespace DistDb.Node.Machine.Platform;

/// <summary>
/// Replaces the <c>fcntl</c> of one SQLite library on Linux, so that its locks belong to open files instead of the process (see "Open file
/// description locks" in fcntl(2)). A process loses all its POSIX locks on a file when it closes any handle of it, as <c>File.Copy</c>
/// does. Another program would then consider the database unused, and delete its write-ahead log. Both kinds of locks exclude each other.
/// </summary>
/// <remarks>
/// SQLite has one descriptor for a <c>-shm</c> file, but one for each connection to a database, and changes the process's lock through any
/// of them. So all calls for a database go to the descriptor that took the shared lock. SQLite closes none while the process has a lock,
/// and serializes the calls for a file.
/// </remarks>
internal static unsafe class OpenFileLocks
{
    private const int GetLock = 5;
    private const int SetLock = 6;
    private const int SetLockAndWait = 7;

    /// <summary>The distance of F_OFD_GETLK, F_OFD_SETLK and F_OFD_SETLKW from the commands for POSIX locks.</summary>
    private const int OpenFileOffset = 31;

    private const short Shared = 0;
    private const short Unlocked = 2;
    private const int BadDescriptor = 9;
    private const int InvalidArgument = 22;

    /// <summary>The locks of a database begin here. Those of a <c>-shm</c> file are in its header.</summary>
    private const long PendingByte = 0x4000_0000;

    private const long SharedFirstByte = PendingByte + 2;
    private const long SharedByteCount = 510;

    /// <summary>The descriptor that has the locks of each locked database.</summary>
    private static readonly ConcurrentDictionary<(ulong Device, ulong Inode), int> _holders = [];

    private static delegate* unmanaged<int, int, Range*, int> _control;
    private static delegate* unmanaged<int, Status*, int> _describe;

    /// <inheritdoc cref="HostSystem.WrapFileControl"/>
    public static nint Wrap(nint fcntl, nint fstat)
    {
        _control = (delegate* unmanaged<int, int, Range*, int>)fcntl;
        _describe = (delegate* unmanaged<int, Status*, int>)fstat;
        return (nint)(delegate* unmanaged<int, int, Range*, int>)&Control;
    }

    [UnmanagedCallersOnly]
    private static int Control(int file, int command, Range* range) =>
        command is < GetLock or > SetLockAndWait ? _control(file, command, range)
        : range->Start is > 0 and < PendingByte ? Lock(file, command, range)
        : LockDatabase(file, command, range);

    private static int LockDatabase(int file, int command, Range* range)
    {
        Status status;
        if (_describe(file, &status) != 0)
        {
            return -1;
        }

        var id = (status.Device, status.Inode);
        var holder = _holders.GetValueOrDefault(id, file);
        var result = Lock(holder, command, range);
        if (result != 0 && holder != file && Marshal.GetLastSystemError() == BadDescriptor && MoveSharedLock(holder, file))
        {
            // The holder is read-only, so it cannot take a write lock.
            _holders[id] = file;
            result = Lock(file, command, range);
        }

        var error = Marshal.GetLastSystemError();
        if (command != GetLock && *range is { Type: Unlocked, Start: 0, Length: 0 })
        {
            _holders.TryRemove(id, out _);
        }
        else if (command != GetLock && result == 0 && *range is { Type: not Unlocked, Start: SharedFirstByte })
        {
            _holders.TryAdd(id, file);
        }

        // SQLite reads it.
        Marshal.SetLastSystemError(error);
        return result;
    }

    /// <summary>Moves the shared lock, which is all that a read-only descriptor can have, without releasing it in between.</summary>
    private static bool MoveSharedLock(int from, int to)
    {
        var shared = new Range
        {
            Type = Shared,
            Start = SharedFirstByte,
            Length = SharedByteCount,
        };
        var all = new Range { Type = Unlocked };
        return Lock(to, SetLock, &shared) == 0 && Lock(from, SetLock, &all) == 0;
    }

    private static int Lock(int file, int command, Range* range)
    {
        range->Process = 0;
        var result = _control(file, command + OpenFileOffset, range);

        // Some sandboxes have only POSIX locks.
        return result != 0 && Marshal.GetLastSystemError() == InvalidArgument ? _control(file, command, range) : result;
    }

    /// <summary>struct flock.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct Range
    {
        public short Type;
        public short Origin;
        public long Start;
        public long Length;
        public int Process;
    }

    /// <summary>The start of struct stat, which is the same on x64 and Arm64, and room for the rest.</summary>
    [StructLayout(LayoutKind.Sequential, Size = 256)]
    private struct Status
    {
        public ulong Device;
        public ulong Inode;
    }
}
