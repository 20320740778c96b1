using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Files;
using DistDb.Node.Disk;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Storage;
using DistDb.Node.Telemetry;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Snapshots;

/// <summary>
/// Provides snapshots for peers that repair a database, or need entries which the log no longer contains. It makes a consistent copy of one
/// database, or of all that the peer lacks, while they are in use, and sends the chunks that the peer requests. Peers share a copy. It is
/// deleted after a minute without requests, or if it forces this node to keep too much of its log. Thread safe.
/// </summary>
/// <param name="folder">The folder for the copies.</param>
/// <param name="position">How far the databases have applied the log.</param>
/// <param name="pin">Takes a read snapshot of a database, or of all files for null; returns null if that is not possible now.</param>
/// <param name="originOf">Returns the <see cref="SnapshotPart.Origin"/> of a file; null if it must not be copied.</param>
/// <param name="onDamage">Called with a database that cannot be opened, and the reason. Later snapshots omit it.</param>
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
    ReplicaPosition position,
    Func<string?, Task<ContentSnapshot?>> pin,
    Func<string, ulong?> originOf,
    Action<string, string> onDamage,
    Func<LogIndex, Term> termAt,
    Func<Term> currentTerm,
    Action<NodeId, PeerMessage> send,
    Action<string> problem,
    long keptLogBytes,
    NodeRuntime runtime,
    NodeInstruments? instruments = null
) : IDisposable
{
    /// <summary>
    /// Bytes in one message. Large enough for a gigabyte in a few thousand messages, small enough not to delay others on the connection.
    /// </summary>
    public const int ChunkBytes = 256 << 10;

    private static readonly TimeSpan _keptUnused = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly List<Snapshot> _current = [];

    // Deleted by the next sweep, because thousands of files take too long for other threads.
    private readonly List<Snapshot> _discarded = [];

    // The databases that are being copied, with null for all of them.
    private readonly HashSet<string?> _making = [];
    private LogIndex? _makingFrom;
    private int _generation;

    // A peer repeats its request every second.
    private readonly LogThrottle _throttle = new(runtime.Time);

    /// <summary>
    /// The log must keep all entries after this one while a peer may need them; null if there is no such peer. A snapshot that would keep
    /// too much of the log is discarded, and its receiver requests a new one.
    /// </summary>
    /// <param name="logBytes">Current size of the log.</param>
    public LogIndex? KeepLogAfter(long logBytes)
    {
        lock (_lock)
        {
            Discard(s => s.Database is null && logBytes > Math.Max(keptLogBytes, s.ByteCount));

            // A copy in progress fails if the log is truncated after its index, and is started again.
            var making = _makingFrom is not null && logBytes > keptLogBytes && logBytes > databases.TotalByteCount ? null : _makingFrom;
            return _current.Find(s => s.Database is null) is { Index: var kept } && (making is not { } from || kept < from) ? kept : making;
        }
    }

    /// <summary>Deletes leftovers of an earlier process.</summary>
    public void Clear()
    {
        foreach (var left in Directory.EnumerateDirectories(folder, "outgoing-*"))
        {
            FileRemoval.DeleteFolder(left);
        }
    }

    /// <summary>Discards the copies of a file, because it is bad; all copies for the cluster's.</summary>
    public void Discard(string name)
    {
        lock (_lock)
        {
            _generation++;
            Discard(s => name == DatabaseName.Cluster || s.Parts.Any(part => part.Name == name));
        }
    }

    /// <summary>Offers a snapshot to a peer. Makes a new one if the current one does not fit, unless that is in progress.</summary>
    /// <param name="to">The peer, which repeats its request.</param>
    /// <param name="request">What it needs. It gets no answer if this node has no good copy of that.</param>
    public async Task OfferAsync(NodeId to, SnapshotRequest request)
    {
        var database = request.Database;
        if (originOf(database ?? DatabaseName.Cluster) is null || (database is not null && !databases.Names.Contains(database)))
        {
            return;
        }

        var snapshot = Find(s => s.Database == database && s.Index >= request.MinIndex && s.After <= request.After);
        lock (_lock)
        {
            if (snapshot is null && !_making.Add(database))
            {
                return;
            }
        }

        try
        {
            snapshot ??= await runtime.Run(() => MakeAsync(request));
            send(
                to,
                new SnapshotOffer(snapshot.Id, snapshot.Index, snapshot.Term, snapshot.CreatedIn, snapshot.Parts, snapshot.Sha256)
                {
                    Database = database,
                    Omitted = snapshot.Omitted,
                }
            );
        }
        catch (Exception e) when (DiskFullException.Find(e) is { } refusal)
        {
            if (_throttle.IsDue(to.ToString()))
            {
                problem($"Node {to} needs a snapshot, but this node has no room for the copy. {refusal.Message} Add disk space.");
            }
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
            var path = e is StorageFailedException { IsDamage: true } failed ? failed.Path : (e as DatabaseTamperedException)?.Path;
            if (databases.NameOf(path) is { } damaged)
            {
                // A comparison could not confirm this: it needs a majority, which may need this snapshot.
                onDamage(damaged, e.Message);
            }
        }
    }

    /// <summary>Sends a chunk, or an empty one if the snapshot no longer exists.</summary>
    public async Task SendChunkAsync(NodeId to, SnapshotChunkRequest request)
    {
        var bytes = ReadOnlyMemory<byte>.Empty;
        var isLast = false;
        try
        {
            (bytes, isLast) = await runtime.Run(() => ReadChunk(request));
        }
        catch (IOException) when (Find(s => s.Id == request.Id) is null)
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

    private (ReadOnlyMemory<byte> Bytes, bool IsLast) ReadChunk(SnapshotChunkRequest request)
    {
        if (Find(s => s.Id == request.Id) is { } snapshot && request.Offset >= 0 && request.Offset < snapshot.ByteCount)
        {
            var buffer = new byte[Math.Min(ChunkBytes, snapshot.ByteCount - request.Offset)];
            for (var count = 0; count < buffer.Length; )
            {
                var (part, offset) = snapshot.Locate(request.Offset + count);
                var wanted = buffer.AsMemory(count, (int)Math.Min(buffer.Length - count, snapshot.Parts[part].ByteCount - offset));
                using var file = File.OpenHandle(
                    DatabaseFile.PathIn(snapshot.Folder, snapshot.Parts[part].Name),
                    share: FileShare.Read | FileShare.Delete
                );
                var read = RandomAccess.Read(file, wanted.Span, offset);
                count += read > 0 ? read : throw new EndOfStreamException($"{snapshot.Folder} was truncated.");
            }

            return (buffer, request.Offset + buffer.Length == snapshot.ByteCount);
        }

        return default;
    }

    /// <summary>Deletes the snapshots that no peer needs any longer. Called regularly.</summary>
    public void Sweep()
    {
        List<Snapshot> discarded;
        lock (_lock)
        {
            Discard(s => runtime.Time.GetTickMs() - s.UsedAtMs > _keptUnused.TotalMilliseconds);
            discarded = [.. _discarded];
            _discarded.Clear();
        }

        discarded.ForEach(snapshot => Delete(snapshot.Folder));
    }

    public void Dispose()
    {
        Discard(DatabaseName.Cluster);
        Sweep();
    }

    private static void Delete(string path)
    {
        if (Directory.Exists(path))
        {
            FileRemoval.DeleteFolder(path);
        }
    }

    /// <summary>The caller holds the lock.</summary>
    private void Discard(Predicate<Snapshot> isOver)
    {
        var over = _current.FindAll(isOver);
        _current.RemoveAll(over.Contains);
        _discarded.AddRange(over);
    }

    private Snapshot? Find(Predicate<Snapshot> isIt)
    {
        lock (_lock)
        {
            var snapshot = _current.Find(isIt);
            snapshot?.UsedAtMs = runtime.Time.GetTickMs();
            return snapshot;
        }
    }

    private async Task<Snapshot> MakeAsync(SnapshotRequest request)
    {
        var database = request.Database;
        lock (_lock)
        {
            _makingFrom = database is null ? position.Applied : _makingFrom;
        }

        var started = runtime.Time.GetTimestamp();
        var id = runtime.NextRandom();
        var path = Path.Combine(folder, $"outgoing-{id:x16}");
        try
        {
            var generation = Volatile.Read(ref _generation);
            using var content = await pin(database);
            var snapshot = Copy(content, id, path, request);
            lock (_lock)
            {
                if (generation != _generation)
                {
                    throw new InvalidOperationException("The databases were found to be damaged while they were copied for another node.");
                }

                Discard(s => s.Database == database);
                snapshot.UsedAtMs = runtime.Time.GetTickMs();
                _current.Add(snapshot);
            }

            instruments?.SnapshotMade(runtime.Time.GetElapsedTime(started));
            return snapshot;
        }
        catch
        {
            // Especially if the disk is full. The next attempt starts from the beginning.
            Delete(path);
            throw;
        }
        finally
        {
            lock (_lock)
            {
                _making.Remove(database);
                _makingFrom = database is null ? null : _makingFrom;
            }
        }
    }

    private Snapshot Copy(ContentSnapshot? content, ulong id, string path, SnapshotRequest request)
    {
        // Only now, because a file may have been found bad while the lanes reached the snapshot's entry.
        var origins = (content?.Names ?? []).ToDictionary(name => name, originOf);
        if (content is null || origins.GetValueOrDefault(request.Database ?? DatabaseName.Cluster) is null)
        {
            throw new InvalidOperationException("This node cannot send a snapshot now: it is replaying its log, or lacks the database.");
        }

        var omitted = content.Omit(
            (name, changedAt) =>
                name != DatabaseName.Cluster
                && (origins[name] is null || (request.After > LogIndex.Zero && changedAt <= request.After.Value))
        );
        DiskAccount.Of(folder).Require(content.Names.Sum(databases.ByteCount));
        Directory.CreateDirectory(path);

        // The log may be truncated beyond a single database's copy, so the term is needed now.
        var (index, term) = (new LogIndex(content.Index), termAt(new(content.Index)));
        content.CopyTo(name => DatabaseFile.PathIn(path, name));
        string[] files = [.. content.Names.Select(name => DatabaseFile.PathIn(path, name))];
        SnapshotPart[] parts =
        [
            .. content.Names.Zip(files, (name, file) =>
                new SnapshotPart(name, new FileInfo(file).Length, origins[name]!.Value, content.PositionOf(name))
            ),
        ];

        // Read after the copy was made: everything in the copy was committed in this term or earlier.
        return new(id, index, request.Database is null ? termAt(index) : term, currentTerm(), parts, Hash(files), path, request.Database)
        {
            After = request.After,
            Omitted = omitted,
        };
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
        string? Database
    )
    {
        // The offset after each part. No file is empty.
        private readonly long[] _ends = FindEnds(Parts);

        public long ByteCount => _ends[^1];

        public LogIndex After { get; init; }

        public required IReadOnlyDictionary<string, long> Omitted { get; init; }

        public long UsedAtMs { get; set; }

        /// <summary>Returns the file and the position in it for an offset in the snapshot.</summary>
        public (int Part, long Offset) Locate(long offset)
        {
            var found = Array.BinarySearch(_ends, offset);
            var part = found >= 0 ? found + 1 : ~found;
            return (part, offset - (_ends[part] - Parts[part].ByteCount));
        }

        private static long[] FindEnds(IReadOnlyList<SnapshotPart> parts)
        {
            long end = 0;
            return [.. parts.Select(part => end += part.ByteCount)];
        }
    }
}
