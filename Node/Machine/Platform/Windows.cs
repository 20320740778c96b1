using System.Diagnostics;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using System.Security.AccessControl;
using System.Security.Principal;
using System.Text;
using Microsoft.Win32.SafeHandles;

namespace DistDb.Node.Machine.Platform;

/// <summary>Windows.</summary>
[SupportedOSPlatform("windows")]
internal sealed partial class Windows : HostSystem
{
    private const int InvalidFunction = 1;
    private const int AccessDenied = 5;
    private const int SharingViolation = 32;
    private const int FolderNotEmpty = 145;

    /// <summary>Virus scanners and indexers open new files for a moment.</summary>
    private static readonly TimeSpan _inUseMax = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _inUsePause = TimeSpan.FromMilliseconds(20);

    public override string LibraryExtension => ".dll";

    public override bool CanRemoveOpenFiles => false;

    public override bool IsControlledByOthers(string path)
    {
        using var user = WindowsIdentity.GetCurrent();
        return new FileInfo(path).GetAccessControl(AccessControlSections.Owner).GetOwner(typeof(SecurityIdentifier))
                is SecurityIdentifier owner
            && owner != user.User
            && owner != user.Owner
            && !owner.IsWellKnown(WellKnownSidType.BuiltinAdministratorsSid)
            && !owner.IsWellKnown(WellKnownSidType.LocalSystemSid);
    }

    public override void SyncFile(SafeFileHandle file, string path, bool onlyData)
    {
        if (!FlushFileBuffers(file))
        {
            throw SyncFailed(path, Marshal.GetLastPInvokeError());
        }
    }

    /// <summary>ERROR_HANDLE_DISK_FULL, ERROR_DISK_FULL and ERROR_DISK_QUOTA_EXCEEDED.</summary>
    public override bool IsDiskFull(IOException error) => (uint)error.HResult is 0x8007_0027 or 0x8007_0070 or 0x8007_050F;

    /// <summary>ERROR_DISK_QUOTA_EXCEEDED.</summary>
    public override bool IsOverQuota(int error) => error == 0x50F;

    public override void SyncFolder(string folder)
    {
        // FILE_FLAG_BACKUP_SEMANTICS opens a directory.
        const FileOptions AsFolder = (FileOptions)0x0200_0000;
        using var handle = Directory.Exists(folder)
            ? File.OpenHandle(folder, FileMode.Open, FileAccess.Write, FileShare.ReadWrite | FileShare.Delete, AsFolder)
            : throw new DirectoryNotFoundException($"The directory {folder} could not be synced, because it does not exist.");

        // Network shares have no such function; their server syncs names.
        if (!FlushFileBuffers(handle) && Marshal.GetLastPInvokeError() is var error and not InvalidFunction)
        {
            throw SyncFailed(folder, error);
        }
    }

    public override void Publish(string draft, string path)
    {
        try
        {
            File.Move(draft, path);
        }
        catch (IOException) when (File.Exists(path))
        {
            // Another process was faster.
        }
    }

    public override bool TrySplitLocalTime(nint time, nint parts) => SplitLocalTime(parts, time) == 0;

    /// <summary>Waits while another thread or program has the files open, as SQLite does.</summary>
    public override void Remove(Action remove)
    {
        for (var started = Stopwatch.GetTimestamp(); ; Thread.Sleep(_inUsePause))
        {
            try
            {
                remove();
                return;
            }
            catch (Exception e)
                when (e is IOException or UnauthorizedAccessException
                    && (e.HResult & 0xffff) is AccessDenied or SharingViolation or FolderNotEmpty
                    && Stopwatch.GetElapsedTime(started) < _inUseMax
                )
            {
                // Try again after the pause.
            }
        }
    }

    /// <summary>The default code pages would replace most characters of the data.</summary>
    public override void UseUtf8Console() => Console.InputEncoding = Console.OutputEncoding = new UTF8Encoding(false);

    /// <summary>Unlike the portable options, this works in all versions.</summary>
    public override void KeepAlive(Socket socket, TimeSpan interval)
    {
        // struct tcp_keepalive: whether it is on, the idle time, and the time between probes.
        ReadOnlySpan<int> values = [1, (int)interval.TotalMilliseconds, (int)interval.TotalMilliseconds];
        socket.IOControl(IOControlCode.KeepAliveValues, MemoryMarshal.AsBytes(values).ToArray(), null);
    }

    /// <summary>.NET's own method ignores some of its errors.</summary>
    [LibraryImport("kernel32", SetLastError = true)]
    [return: MarshalAs(UnmanagedType.Bool)]
    private static partial bool FlushFileBuffers(SafeFileHandle file);

    [LibraryImport("ucrtbase", EntryPoint = "_localtime64_s")]
    private static partial int SplitLocalTime(nint parts, nint time);
}
