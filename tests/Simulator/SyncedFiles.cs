using Microsoft.Win32.SafeHandles;

namespace DistDb.Tests.Simulator;

/// <summary>
/// The content of files at their last sync. It follows a file through renames, by keeping it open. Names are taken to be durable at once,
/// so a missing sync of a folder is not found.
/// </summary>
/// <param name="folder">The folder that contains the files.</param>
internal sealed class SyncedFiles(string folder)
{
    private const int BlockBytes = 4096;

    private static readonly DateTime _mark = new(2001, 1, 1, 0, 0, 0, DateTimeKind.Utc);

    // The latest sync is last.
    private readonly List<(SafeFileHandle Handle, ArraySegment<byte> Content)> _files = [];
    private byte[] _buffer = [];
    private int _pruneAtCount;

    /// <summary>Reads a file that a node may have open.</summary>
    public static byte[] Read(string path)
    {
        using var handle = Open(path);
        return Read(handle, buffer: []).Array!;
    }

    /// <summary>What a power failure leaves of a file: either length, and either content of each block.</summary>
    public static byte[] Tear(byte[] synced, byte[] written, Random random)
    {
        var keptPercent = random.GetItems([0, 0, 50, 90, 100], 1)[0];
        var blocks = new Random(random.Next());
        var torn = new byte[blocks.Next(100) < keptPercent ? written.Length : synced.Length];
        for (var start = 0; start < torn.Length; start += BlockBytes)
        {
            var source = blocks.Next(100) < keptPercent && start < written.Length ? written : synced;
            var length = Math.Min(BlockBytes, Math.Min(torn.Length, source.Length) - start);
            if (length > 0)
            {
                source.AsSpan(start, length).CopyTo(torn.AsSpan(start));
            }
        }

        return torn;
    }

    /// <summary>Records the content of a file. Folders are ignored.</summary>
    /// <param name="path">The file.</param>
    /// <param name="content">The content; null for the one that it has now.</param>
    public void Add(string path, byte[]? content = null)
    {
        if (!File.Exists(path))
        {
            return;
        }

        var handle = Open(path);
        var previous = ArraySegment<byte>.Empty;
        if (IndexOf(handle) is >= 0 and var index)
        {
            (var replaced, previous) = _files[index];
            replaced.Dispose();
            _files.RemoveAt(index);
        }

        _files.Add((handle, content is null ? Read(handle, previous.Array!) : new(content)));
        if (_files.Count > _pruneAtCount)
        {
            Prune();
        }
    }

    /// <summary>The content of a file at its last sync; null if it was never synced.</summary>
    public byte[]? Find(string path)
    {
        using var handle = Open(path);
        return IndexOf(handle) is >= 0 and var index ? _files[index].Content.ToArray() : null;
    }

    /// <summary>Whether a power failure could change a byte of an existing file.</summary>
    public bool HasUnsyncedBytes(string path)
    {
        using var handle = Open(path);
        var content = Read(handle, _buffer);
        _buffer = content.Array!;
        return IndexOf(handle) is >= 0 and var index ? !_files[index].Content.AsSpan().StartsWith(content) : content.Count > 0;
    }

    /// <summary>Forgets and closes all files.</summary>
    public void Clear()
    {
        _files.ForEach(file => file.Handle.Dispose());
        _files.Clear();
    }

    /// <summary>Uses the buffer if it fits. Logs are synced thousands of times while they grow.</summary>
    private static ArraySegment<byte> Read(SafeFileHandle handle, byte[] buffer)
    {
        var length = checked((int)RandomAccess.GetLength(handle));
        var content = new ArraySegment<byte>(
            buffer.Length >= length ? buffer : GC.AllocateUninitializedArray<byte>(length + buffer.Length),
            0,
            length
        );
        return RandomAccess.Read(handle, content.AsSpan(), 0) == length ? content : throw new EndOfStreamException();
    }

    private static SafeFileHandle Open(string path) =>
        File.OpenHandle(path, access: FileAccess.ReadWrite, share: FileShare.ReadWrite | FileShare.Delete);

    /// <summary>Forgets the deleted files. A long run would otherwise use up the process's handles.</summary>
    private void Prune()
    {
        // As in IndexOf, but without opening the files, which the node may have locked.
        var times = _files.ConvertAll(file => File.GetLastWriteTimeUtc(file.Handle));
        foreach (var (index, file) in _files.Index())
        {
            File.SetLastWriteTimeUtc(file.Handle, _mark.AddDays(index));
        }

        var existing = Directory.EnumerateFiles(folder, "*", SearchOption.AllDirectories).Select(File.GetLastWriteTimeUtc).ToHashSet();
        for (var index = _files.Count - 1; index >= 0; index--)
        {
            File.SetLastWriteTimeUtc(_files[index].Handle, times[index]);
            if (!existing.Contains(_mark.AddDays(index)))
            {
                _files[index].Handle.Dispose();
                _files.RemoveAt(index);
            }
        }

        _pruneAtCount = _files.Count + 50;
    }

    /// <summary>.NET cannot tell whether two handles are the same file. But a change of its time is visible through both.</summary>
    private int IndexOf(SafeFileHandle handle)
    {
        var time = File.GetLastWriteTimeUtc(handle);
        File.SetLastWriteTimeUtc(handle, _mark);
        var index = _files.FindLastIndex(file => File.GetLastWriteTimeUtc(file.Handle) == _mark);
        File.SetLastWriteTimeUtc(handle, time);
        return index;
    }
}
