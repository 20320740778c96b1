using System.Formats.Tar;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace DistDb.Node.Machine.Platform;

/// <summary>What Linux and macOS share: POSIX.</summary>
internal class Unix : HostSystem
{
    private const int NotFound = 2;
    private const int Interrupted = 4;
    private const int NoSpace = 28;

    /// <summary>Has an entry for each open file of the process that reads it.</summary>
    private const string DescriptorFolder = "/dev/fd";

    public override string LibraryExtension => ".so";

    public override bool CanRemoveOpenFiles => true;

    /// <summary>The library for Linux on Arm64 has no fused multiply-add instructions, unlike that for macOS.</summary>
    public override bool RoundsLikeX64 =>
        base.RoundsLikeX64 || (OperatingSystem.IsLinux() && RuntimeInformation.ProcessArchitecture == Architecture.Arm64);

    public override void SyncFile(SafeFileHandle file, string path, bool onlyData)
    {
        while (CallSync(file, onlyData) != 0)
        {
            if (Marshal.GetLastPInvokeError() is var error and not Interrupted)
            {
                throw SyncFailed(path, error);
            }
        }
    }

    public override void SyncFolder(string folder)
    {
        using var handle = OpenFolder(folder);
        SyncFile(handle, folder, onlyData: false);
    }

    /// <summary>.NET does not open directories.</summary>
    private static SafeFileHandle OpenFolder(string path)
    {
        const int ReadOnly = 0;
        var descriptor = LibC.Open(path, ReadOnly);
        if (descriptor >= 0)
        {
            return new(descriptor, ownsHandle: true);
        }

        var error = Marshal.GetLastPInvokeError();
        var message = $"{path} could not be synced: {Marshal.GetPInvokeErrorMessage(error)}.";
        throw error == NotFound ? new DirectoryNotFoundException(message) : new IOException(message);
    }

    public override bool IsDiskFull(IOException error) => error.HResult == NoSpace || IsOverQuota(error.HResult);

    /// <summary>EDQUOT.</summary>
    public override bool IsOverQuota(int error) => error == (OperatingSystem.IsLinux() ? 122 : 69);

    public override void Publish(string draft, string path)
    {
        // File.Move could replace another process's file, even without "overwrite". So it is only for file systems without hard links.
        if (LibC.CreateHardLink(draft, path) != 0 && !File.Exists(path))
        {
            File.Move(draft, path);
        }
    }

    public override bool IsControlledByOthers(string path)
    {
        var target = File.ResolveLinkTarget(path, returnFinalTarget: true)?.FullName ?? path;
        var mode = new FileInfo(target).UnixFileMode;

        // In a directory with the sticky bit, such as /tmp, users can replace only their own files.
        var isWritable = mode.HasFlag(UnixFileMode.OtherWrite) && !(mode.HasFlag(UnixFileMode.StickyBit) && Directory.Exists(target));
        return isWritable || IsForeign(OwnerOf(path)) || IsForeign(OwnerOf(target));

        static bool IsForeign(uint owner) =>
            owner != 0 && owner != LibC.GetEffectiveUser() && $"{owner}" != Environment.GetEnvironmentVariable("SUDO_UID");
    }

    public override bool TrySplitLocalTime(nint time, nint parts) => LibC.SplitLocalTime(time, parts) != 0;

    public override void RestrictNewFiles()
    {
        const uint GroupAndOthers = 0b000_111_111;
        _ = LibC.SetFileModeMask(GroupAndOthers);
    }

    public override TextReader OpenTerminal()
    {
        // By default, the system suspends a background job that reads. Console.In would also change the settings of the terminal.
        const int TerminalInputSignal = 21;
        const nint Ignore = 1;
        _ = LibC.SetSignalHandler(TerminalInputSignal, Ignore);
        return new StreamReader(new FileStream(new SafeFileHandle(0, ownsHandle: false), FileAccess.Read, bufferSize: 0));
    }

    public override long? CountOpenFiles() =>
        Directory.Exists(DescriptorFolder) ? Directory.EnumerateFileSystemEntries(DescriptorFolder).LongCount() : null;

    public override long? FindOpenFilesMax()
    {
        // RLIMIT_NOFILE
        var resource = OperatingSystem.IsLinux() ? 7 : 8;
        Span<ulong> limits = [0, 0];
        return LibC.GetLimit(resource, limits) == 0 ? (long)Math.Min(limits[0], long.MaxValue) : null;
    }

    /// <summary>Makes the system call that syncs a file. Returns 0, or sets the last error.</summary>
    protected virtual int CallSync(SafeFileHandle file, bool onlyData) => LibC.Sync(file);

    /// <summary>
    /// The user id of a small file, or of a link itself. .NET reveals it only in a tar entry, and the layout of <c>struct stat</c> differs
    /// for each system and processor.
    /// </summary>
    private static uint OwnerOf(string path)
    {
        using var archive = new MemoryStream();
        using (var writer = new TarWriter(archive, leaveOpen: true))
        {
            writer.WriteEntry(path, "file");
        }

        archive.Position = 0;
        using var reader = new TarReader(archive);
        return (uint)reader.GetNextEntry()!.Uid;
    }
}
