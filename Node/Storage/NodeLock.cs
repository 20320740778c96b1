using System.Globalization;
using System.Text;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Storage;

/// <summary>
/// Prevents two processes from using the same data directory. Keeps <c>node.lock</c> open with an exclusive lock, which the operating
/// system releases when the process ends, even after a crash. The file contains the process id, for information.
/// </summary>
internal sealed class NodeLock : IDisposable
{
    internal const string FileName = "node.lock";

    // The error codes if another process has locked the file: EWOULDBLOCK on Linux and macOS, a sharing violation on Windows.
    private static readonly int[] _inUse = [11, 35, unchecked((int)0x80070020)];

    private readonly FileStream _file;

    private NodeLock(FileStream file) => _file = file;

    /// <summary>
    /// Whether the directory still contains the locked file. False if the file was deleted, even if another process has created it again.
    /// Compares the modification time of the open file with that of the file at the path; a process that takes the lock changes it.
    /// </summary>
    public bool IsInPlace =>
        !HostSystem.Current.CanRemoveOpenFiles || File.GetLastWriteTimeUtc(_file.SafeFileHandle) == File.GetLastWriteTimeUtc(_file.Name);

    /// <exception cref="NodeLockedException">Another process uses the directory.</exception>
    /// <exception cref="IOException">The file cannot be written, for example because the disk is read-only or full.</exception>
    /// <exception cref="UnauthorizedAccessException">The file cannot be opened.</exception>
    public static NodeLock Acquire(string folder)
    {
        var path = Path.Combine(folder, FileName);
        FileStream file;
        try
        {
            file = new(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (IOException e) when (_inUse.Contains(e.HResult))
        {
            throw new NodeLockedException(
                $"The data directory {folder} is in use by another distdb process. Nothing was changed; stop that process first, or "
                    + "choose another directory with --data.",
                e
            );
        }

        file.SetLength(0);
        file.Write(Encoding.ASCII.GetBytes(Environment.ProcessId.ToString(CultureInfo.InvariantCulture) + "\n"));
        file.Flush();
        return new(file);
    }

    /// <summary>Checks that no node is running in a directory. Writes nothing.</summary>
    /// <exception cref="IOException">A node is running, or has never run there.</exception>
    /// <exception cref="UnauthorizedAccessException">The file cannot be opened.</exception>
    public static void RequireFree(string folder) =>
        File.OpenHandle(Path.Combine(folder, FileName), FileMode.Open, FileAccess.ReadWrite, FileShare.None).Dispose();

    public void Dispose() => _file.Dispose();
}

/// <summary>A data directory is already in use.</summary>
internal sealed class NodeLockedException(string message, Exception inner) : Exception(message, inner);
