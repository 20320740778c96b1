using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;
using Microsoft.Win32.SafeHandles;

namespace DistDb.Node.Storage;

/// <summary>An open file. Errors are <see cref="IOException"/>s. Tests override the methods to simulate faults.</summary>
internal class DiskFile(string path) : IDisposable
{
    private readonly SafeFileHandle _handle = File.OpenHandle(
        path,
        FileMode.Open,
        FileAccess.ReadWrite,
        FileShare.ReadWrite | FileShare.Delete
    );

    private readonly string _path = path;

    public DiskAccount Disk { get; } = DiskAccount.Of(path);

    /// <summary>Fills the buffer; false if the file ends first.</summary>
    public virtual bool TryRead(long offset, Span<byte> buffer)
    {
        using var watched = Disk.Watch.BeginTransfer();
        while (!buffer.IsEmpty && RandomAccess.Read(_handle, buffer, offset) is > 0 and var count)
        {
            offset += count;
            buffer = buffer[count..];
        }

        return buffer.IsEmpty;
    }

    /// <summary>Writes the bytes. Until <see cref="Sync"/> returns, a power failure can undo this for any of their sectors.</summary>
    public virtual void Write(long offset, ReadOnlySpan<byte> bytes)
    {
        try
        {
            using var watched = Disk.Watch.BeginTransfer();
            RandomAccess.Write(_handle, bytes, offset);
        }
        catch (IOException e) when (HostSystem.Current.IsDiskFull(e))
        {
            // A file system that copies on write, such as ZFS, needs room even to overwrite. The thread's scope decides whether to wait.
            var copy = bytes.ToArray();
            CountedFile.Write(Disk, newBytes: 0, () => RandomAccess.Write(_handle, copy, offset));
        }
        catch (ArgumentOutOfRangeException e)
        {
            // This is how .NET reports EFBIG.
            throw new IOException("The file has reached its maximum size.", e);
        }
    }

    /// <summary>Waits until all writes are on disk.</summary>
    public virtual void Sync() => Disk.Sync(_path, () => HostSystem.Current.SyncFile(_handle, _path, onlyData: true));

    public void Dispose() => _handle.Dispose();
}
