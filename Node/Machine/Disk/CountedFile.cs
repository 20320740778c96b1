using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Machine.Disk;

/// <summary>
/// A file whose growth is taken from its <see cref="DiskAccount"/>. SQLite's files have a virtual file system for that; all other files
/// that a node writes use this class. Writes that do not fit throw a <see cref="DiskFullException"/>. Not buffered.
/// A node's temporary files are synced while they grow (see <see cref="TemporaryFile"/>).
/// </summary>
internal sealed class CountedFile : FileStream
{
    private readonly DiskAccount _disk;
    private readonly DiskUse _use;
    private long _unsyncedBytes;

    /// <summary>Opens a file for appending to it.</summary>
    /// <param name="mode">Whether it may or must exist.</param>
    /// <exception cref="IOException">It cannot be opened.</exception>
    public CountedFile(string path, FileMode mode = FileMode.Create, DiskUse use = DiskUse.Temporary)
        : base(path, mode, FileAccess.Write, FileShare.Read, bufferSize: 0) => (_disk, _use) = (DiskAccount.Of(path), use);

    /// <summary>Copies a file, if the copy fits. The target must not exist.</summary>
    /// <exception cref="IOException">It failed.</exception>
    public static void Copy(string source, string target)
    {
        using var from = File.OpenRead(source);
        DiskAccount.Of(target).Require(from.Length);
        using var to = new CountedFile(target, FileMode.CreateNew);
        from.CopyTo(to);
    }

    /// <summary>Performs a write in the calling thread's <see cref="DiskScope"/>, and repeats it if that waits for room.</summary>
    /// <param name="newBytes">The bytes by which the file grows at most.</param>
    /// <param name="write">Writes the same bytes at each call. It must not sync: a failed sync must never be repeated.</param>
    /// <exception cref="DiskFullException">It does not fit.</exception>
    public static void Write(DiskAccount disk, long newBytes, Action write)
    {
        var scope = DiskScope.Current;
        for (var mayWrite = scope.TrySpend(disk, newBytes, newBytes); mayWrite; mayWrite = scope.TryFindRoom(disk))
        {
            try
            {
                using var watched = disk.Watch.BeginTransfer();
                write();
                return;
            }
            catch (IOException e) when (HostSystem.Current.IsDiskFull(e))
            {
                // The scope decides what happens next.
            }
        }

        throw DiskScope.TakeRefusal()!;
    }

    // In a derived class, FileStream writes spans with this method too.
    public override void Write(byte[] buffer, int offset, int count)
    {
        using var scope = new DiskScope(_use);
        Write(_disk, count, () => base.Write(buffer, offset, count));
        if (_use == DiskUse.Temporary && _disk != DiskAccount.None && (_unsyncedBytes += count) >= TemporaryFile.UnsyncedBytesMax)
        {
            _unsyncedBytes = 0;
            FileSync.Sync(this);
        }
    }

    public override void WriteByte(byte value) => Write([value], 0, 1);

    /// <summary>Writes on the calling thread. A write to the page cache is faster than a switch to another thread.</summary>
    public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    /// <inheritdoc cref="WriteAsync(byte[], int, int, CancellationToken)"/>
    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        Write(buffer.Span);
        return ValueTask.CompletedTask;
    }
}
