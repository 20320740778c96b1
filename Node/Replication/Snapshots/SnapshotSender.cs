using System.Diagnostics;
using System.Security.Cryptography;
using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Raft;
using DistDb.Node.Storage;
using DistDb.Node.Telemetry;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Snapshots;

/// <summary>
/// Provides snapshots for peers that need entries which the log no longer contains. It makes a consistent copy of all databases while they
/// are in use, and sends the chunks that a peer requests. All peers share the copy. It is deleted after a minute without requests, or if it
/// forces this node to keep too much of its log. Thread safe.
/// </summary>
/// <param name="folder">The folder for the copies.</param>
/// <param name="termAt">Returns the term of an entry.</param>
/// <param name="currentTerm">Returns this node's term.</param>
/// <param name="send">Sends a message to a peer.</param>
/// <param name="problem">Called with problems that an operator should know about.</param>
/// <param name="keptLogBytes">Maximum bytes of log to keep for a peer that fetches a snapshot, or the snapshot's size if that is
/// more.</param>
/// <param name="instruments">Metrics, or null.</param>
internal sealed class SnapshotSender(
    string folder,
    DatabaseSet databases,
    Func<LogIndex, Term> termAt,
    Func<Term> currentTerm,
    Action<NodeId, PeerMessage> send,
    Action<string> problem,
    long keptLogBytes,
    NodeInstruments? instruments = null
) : IDisposable
{
    /// <summary>
    /// Bytes in one message. Large enough for a gigabyte in a few thousand messages, small enough not to delay others on the connection.
    /// </summary>
    public const int ChunkBytes = 256 << 10;

    private static readonly TimeSpan _keptUnused = TimeSpan.FromMinutes(1);

    private readonly SemaphoreSlim _turn = new(1);
    private readonly Lock _lock = new();
    private Snapshot? _current;
    private LogIndex? _makingFrom;
    private int _generation;

    /// <summary>
    /// The log must keep all entries after this one while a peer may need them; null if there is no such peer. A snapshot that would keep
    /// too much of the log is discarded, and its receiver requests a new one.
    /// </summary>
    /// <param name="logBytes">Current size of the log.</param>
    public LogIndex? KeepLogAfter(long logBytes)
    {
        lock (_lock)
        {
            if (_current is { } snapshot && logBytes > Math.Max(keptLogBytes, snapshot.ByteCount))
            {
                _current = null;
                snapshot.Delete();
            }

            // A copy in progress fails if the log is truncated after its index, and is started again.
            var making = _makingFrom is not null && logBytes > Math.Max(keptLogBytes, databases.TotalByteCount) ? null : _makingFrom;
            return _current is { Index: var kept } && (making is not { } from || kept < from) ? kept : making;
        }
    }

    /// <summary>Deletes leftovers of an earlier process.</summary>
    public void Clear()
    {
        foreach (var left in Directory.EnumerateDirectories(folder, "outgoing-*"))
        {
            Directory.Delete(left, recursive: true);
        }
    }

    /// <summary>Discards the copy, because the databases that it was made from are bad.</summary>
    public void Discard()
    {
        lock (_lock)
        {
            _generation++;
            _current?.Delete();
            _current = null;
        }
    }

    /// <summary>Offers a snapshot to a peer. Makes a new one if the current one is too old.</summary>
    public async Task OfferAsync(NodeId to, LogIndex minIndex)
    {
        await _turn.WaitAsync().ConfigureAwait(false);
        try
        {
            var snapshot = Find(s => s.Index >= minIndex) ?? await Task.Run(Make).ConfigureAwait(false);
            send(to, new SnapshotOffer(snapshot.Id, snapshot.Index, snapshot.Term, snapshot.CreatedIn, snapshot.Parts, snapshot.Sha256));
        }
        catch (Exception e)
            when (e
                    is StorageFailedException
                        or DatabaseTamperedException
                        or RaftStorageException
                        or IOException
                        or UnauthorizedAccessException
                        or ArgumentOutOfRangeException
                        or InvalidOperationException
            )
        {
            // The database was discarded at this moment, the disk failed, or this node itself installed a snapshot and its log begins after
            // the copy. This node continues without a copy; the peer retries, here or with another node.
            problem(e.Message);
        }
        finally
        {
            _turn.Release();
        }
    }

    /// <summary>Sends a chunk, or an empty one if the snapshot no longer exists.</summary>
    public async Task SendChunkAsync(NodeId to, SnapshotChunkRequest request)
    {
        var bytes = ReadOnlyMemory<byte>.Empty;
        var isLast = false;
        try
        {
            (bytes, isLast) = await ReadChunkAsync(request).ConfigureAwait(false);
        }
        catch (ObjectDisposedException)
        {
            // It was discarded at this moment.
        }
        catch (IOException e)
        {
            problem($"A snapshot could not be read back: {e.Message}");
        }

        send(to, new SnapshotChunk(request.Id, request.Offset, bytes));
        if (!bytes.IsEmpty)
        {
            instruments?.SnapshotPieceSent(bytes.Length, isLast);
        }
    }

    private async Task<(ReadOnlyMemory<byte> Bytes, bool IsLast)> ReadChunkAsync(SnapshotChunkRequest request)
    {
        if (Find(s => s.Id == request.Id) is { } snapshot && request.Offset >= 0 && request.Offset < snapshot.ByteCount)
        {
            var buffer = new byte[Math.Min(ChunkBytes, snapshot.ByteCount - request.Offset)];
            for (var count = 0; count < buffer.Length; )
            {
                var (part, offset) = snapshot.Locate(request.Offset + count);
                var wanted = buffer.AsMemory(count, (int)Math.Min(buffer.Length - count, snapshot.Parts[part].ByteCount - offset));
                var read = await RandomAccess.ReadAsync(snapshot.Files[part], wanted, offset).ConfigureAwait(false);
                count += read > 0 ? read : throw new EndOfStreamException($"{snapshot.Folder} was truncated.");
            }

            return (buffer, request.Offset + buffer.Length == snapshot.ByteCount);
        }

        return default;
    }

    /// <summary>Deletes the snapshot if no peer needs it any longer. Called regularly.</summary>
    public void Sweep()
    {
        lock (_lock)
        {
            if (_current is { } snapshot && Environment.TickCount64 - snapshot.UsedAtMs > _keptUnused.TotalMilliseconds)
            {
                _current = null;
                snapshot.Delete();
            }
        }
    }

    public void Dispose()
    {
        Discard();
        _turn.Dispose();
    }

    private Snapshot? Find(Func<Snapshot, bool> isIt)
    {
        lock (_lock)
        {
            if (_current is { } snapshot && isIt(snapshot))
            {
                snapshot.UsedAtMs = Environment.TickCount64;
                return snapshot;
            }

            return null;
        }
    }

    private Snapshot Make()
    {
        lock (_lock)
        {
            _makingFrom = new(databases.AppliedIndex);
        }

        var started = Stopwatch.GetTimestamp();
        try
        {
            var snapshot = MakeAndKeep();
            instruments?.SnapshotMade(started);
            return snapshot;
        }
        finally
        {
            lock (_lock)
            {
                _makingFrom = null;
            }
        }
    }

    private Snapshot MakeAndKeep()
    {
        var id = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(8));
        var path = Path.Combine(folder, $"outgoing-{id:x16}");
        Snapshot snapshot;
        var generation = Volatile.Read(ref _generation);
        try
        {
            Directory.CreateDirectory(path);
            LogIndex index;
            string[] files;
            using (
                var content = databases.Pin()
                    ?? throw new InvalidOperationException("This node is still replaying its log and cannot send a snapshot yet.")
            )
            {
                content.CopyTo(path);
                index = new(content.Index);
                files = [.. content.Databases.Select(d => DatabaseFile.PathIn(path, d.Name))];
            }

            // Read after the copy was made: everything in the copy was committed in this term or earlier.
            var createdIn = currentTerm();
            snapshot = new(
                id,
                index,
                termAt(index),
                createdIn,
                [.. files.Select(f => new SnapshotPart(Path.GetFileNameWithoutExtension(f), new FileInfo(f).Length))],
                Hash(files),
                path,
                [.. files.Select(f => File.OpenHandle(f, options: FileOptions.Asynchronous))]
            );
        }
        catch
        {
            // Especially if the disk is full. The next attempt starts from the beginning.
            if (Directory.Exists(path))
            {
                Directory.Delete(path, recursive: true);
            }

            throw;
        }

        lock (_lock)
        {
            if (generation != _generation)
            {
                snapshot.Delete();
                throw new InvalidOperationException("The databases were found to be damaged while they were copied for another node.");
            }

            _current?.Delete();
            _current = snapshot;
        }

        return snapshot;
    }

    private static byte[] Hash(string[] files)
    {
        using var hash = new SnapshotHash();
        foreach (var file in files)
        {
            using var content = File.OpenRead(file);
            hash.Add(content);
        }

        return hash.ToArray();
    }

    private sealed record Snapshot(
        ulong Id,
        LogIndex Index,
        Term Term,
        Term CreatedIn,
        IReadOnlyList<SnapshotPart> Parts,
        byte[] Sha256,
        string Folder,
        IReadOnlyList<Microsoft.Win32.SafeHandles.SafeFileHandle> Files
    )
    {
        public long ByteCount { get; } = Parts.Sum(p => p.ByteCount);

        public long UsedAtMs { get; set; } = Environment.TickCount64;

        /// <summary>Returns the file and the position in it for an offset in the snapshot.</summary>
        public (int Part, long Offset) Locate(long offset)
        {
            var part = 0;
            for (; offset >= Parts[part].ByteCount; part++)
            {
                offset -= Parts[part].ByteCount;
            }

            return (part, offset);
        }

        /// <summary>Deletes the files. Open handles can still read them.</summary>
        public void Delete()
        {
            if (Directory.Exists(Folder))
            {
                Directory.Delete(Folder, recursive: true);
            }

            foreach (var file in Files)
            {
                file.Dispose();
            }
        }
    }
}
