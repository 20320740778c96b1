using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Native;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Node.Repair.Snapshots;

/// <summary>
/// Gives peers snapshots of this node's files while they are in use (docs/design/log.md). It keeps a read transaction for each, and reads
/// the chunks when they are requested, so it needs no room for a copy. Thread safe.
/// </summary>
/// <param name="problem">Called with problems that an operator should know about.</param>
internal sealed class SnapshotSender(
    SnapshotSource source,
    Action<NodeId, PeerMessage> send,
    Func<NodeId, bool> isConnected,
    Action<string> problem,
    NodeRuntime runtime,
    NodeInstruments? instruments = null
) : IDisposable
{
    /// <summary>A receiver requests at most this many chunks, beginning with the first one that it lacks.</summary>
    public const int ChunksUnderWay = 4;

    /// <summary>Long enough for a slow link or a new connection. Meanwhile, the file's write-ahead log grows.</summary>
    public const long KeptUnusedMs = 60_000;

    private readonly Lock _lock = new();

    // The oldest first.
    private readonly List<Snapshot> _current = [];
    private readonly HashSet<(NodeId To, string Database)> _pinning = [];

    // A peer repeats its request every second.
    private readonly LogThrottle _throttle = new(runtime.Time);
    private bool _isDisposed;

    /// <summary>Ends the snapshots of a file, because the file is bad. If it is the cluster's file, ends all snapshots.</summary>
    public void Discard(string name)
    {
        lock (_lock)
        {
            _current.ForEach(snapshot => snapshot.IsOver |= name == DatabaseName.Cluster || name == snapshot.Offer.Database);
        }
    }

    /// <summary>Offers a snapshot to a peer.</summary>
    /// <param name="to">The peer, which repeats its request.</param>
    /// <param name="request">What the peer needs. The peer gets no answer if this node has no good copy of that file.</param>
    public async Task OfferAsync(NodeId to, SnapshotRequest request)
    {
        var name = request.Database;
        if (!source.Has(name))
        {
            return;
        }

        var snapshot = Find(s => s.To == to && s.Offer.Database == name && s.Offer.Index >= request.MinIndex && !s.HasBegun);
        lock (_lock)
        {
            if (snapshot is null && !_pinning.Add((to, name)))
            {
                return;
            }
        }

        try
        {
            if ((snapshot ?? await runtime.Run(() => BeginAsync(to, request))) is { Offer: var offer })
            {
                send(to, offer);
            }
        }
        catch (Exception e) when (IsOfStorage(e))
        {
            Report(to, e);
        }
    }

    /// <summary>Sends a chunk, or an empty one if the snapshot no longer exists.</summary>
    public async Task SendChunkAsync(NodeId to, SnapshotChunkRequest request)
    {
        var snapshot = Find(s => s.To == to && s.Offer.Id == request.Id);
        if (request.IsEnd)
        {
            snapshot?.IsOver = true;
            return;
        }

        SnapshotChunk? chunk = new(request.Id, request.Number, default);
        if (snapshot is not null)
        {
            try
            {
                chunk = await runtime.Run(() => Read(snapshot, request.Number));
            }
            catch (Exception e) when (IsOfStorage(e))
            {
                snapshot.IsOver = true;
                Report(to, e);
            }
        }

        if (chunk is not null)
        {
            send(to, chunk);
            instruments?.SnapshotPieceSent(chunk.Bytes.Length, chunk.IsLast);
        }
    }

    /// <summary>Closes the snapshots that no peer needs, and marks those of disconnected peers as idle. Called regularly.</summary>
    public void Sweep()
    {
        List<Snapshot> over;
        Snapshot[] kept;
        lock (_lock)
        {
            over = _current.FindAll(s => _isDisposed || s.IsOver || runtime.Time.GetTickMs() - s.UsedAtMs > KeptUnusedMs);
            _current.RemoveAll(over.Contains);
            kept = [.. _current];
        }

        Array.ForEach(kept, snapshot => snapshot.Content.IsIdle = !isConnected(snapshot.To));
        over.ForEach(snapshot => snapshot.Dispose());
    }

    public void Dispose()
    {
        _isDisposed = true;
        Sweep();
    }

    /// <summary>The file was closed at this moment, the disk failed, or this node's log begins after the snapshot by now.</summary>
    private static bool IsOfStorage(Exception error) =>
        error
            is StorageFailedException
                or DatabaseTamperedException
                or RaftStorageException
                or IOException
                or UnauthorizedAccessException
                or ArgumentOutOfRangeException;

    /// <summary>Reports a failed snapshot. This node continues, and the peer asks this node or another one again.</summary>
    private void Report(NodeId to, Exception error)
    {
        if (_throttle.IsDue(to.ToString()))
        {
            problem($"A snapshot could not be sent to node {to}, which will request it again. {error.Message}");
        }

        source.OnFailure(error);
    }

    private Snapshot? Find(Predicate<Snapshot> isIt)
    {
        lock (_lock)
        {
            return _current.FindLast(s => !s.IsOver && isIt(s));
        }
    }

    private SnapshotChunk? Read(Snapshot snapshot, long number)
    {
        lock (_lock)
        {
            snapshot.UsedAtMs = runtime.Time.GetTickMs();

            // A peer fetches one snapshot at a time.
            foreach (var earlier in _current.Take(_current.IndexOf(snapshot)).Where(s => s.To == snapshot.To))
            {
                earlier.IsOver = true;
            }
        }

        return snapshot.Read(number);
    }

    private async Task<Snapshot?> BeginAsync(NodeId to, SnapshotRequest request)
    {
        var (name, started) = (request.Database, runtime.Time.GetTimestamp());
        PinnedDatabases? content = null;
        try
        {
            content = await source.PinAsync(name, request.MinIndex);
            if (
                content?.Names is not [_]
                || source.CreateOffer(runtime.NextRandom(), to, name, content) is not var (offer, readPages, entries)
            )
            {
                return null;
            }

            lock (_lock)
            {
                // This is checked after the wait, because the file may have been found bad while its lane reached the snapshot's entry.
                if (_isDisposed || !source.Has(name))
                {
                    return null;
                }

                _current.ForEach(s => s.IsOver |= s.To == to && s.Offer.Database == name && !s.HasBegun);
                _current.Add(
                    new(to, offer with { IsConfirmed = source.IsConfirmed(name) }, content, readPages, entries, runtime)
                    {
                        UsedAtMs = runtime.Time.GetTickMs(),
                    }
                );
                content = null;
                instruments?.SnapshotMade(runtime.Time.GetElapsedTime(started));
                return _current[^1];
            }
        }
        finally
        {
            content?.Dispose();
            lock (_lock)
            {
                _pinning.Remove((to, name));
            }
        }
    }

    /// <summary>A snapshot for one peer. It reads its file once, and remembers the chunks that the peer may request again.</summary>
    private sealed class Snapshot(
        NodeId to,
        SnapshotOffer offer,
        PinnedDatabases content,
        Func<(FilePiece Piece, bool IsLast)> readPages,
        IEnumerable<ReadOnlyMemory<byte>> entries,
        NodeRuntime runtime
    ) : IDisposable
    {
        private readonly Lock _reading = new();
        private readonly SnapshotHash _hash = new();
        private readonly Queue<SnapshotChunk> _recent = [];
        private readonly IEnumerator<ReadOnlyMemory<byte>> _entries = entries.GetEnumerator();
        private long _readCount;

        // The offset of the next piece of the entries; null until the whole file is read.
        private long? _entriesOffset;
        private bool _isClosed;

        public NodeId To => to;

        public SnapshotOffer Offer => offer;

        public PinnedDatabases Content => content;

        public bool HasBegun => Volatile.Read(ref _readCount) > 0;

        /// <summary>Whether the next sweep closes it.</summary>
        public bool IsOver { get; set; }

        public long UsedAtMs { get; set; }

        /// <summary>Returns null for a chunk that does not exist, or that the peer already has.</summary>
        public SnapshotChunk? Read(long number)
        {
            using var reading = runtime.Enter(_reading);
            while (!_isClosed && _readCount <= number && number < _readCount + ChunksUnderWay)
            {
                var (offset, bytes) = ReadPiece();
                var isLast = _entriesOffset == offer.TotalBytes;
                var chunk = new SnapshotChunk(offer.Id, _readCount++, bytes) { Offset = offset };
                _hash.Add(chunk);
                _recent.Enqueue(isLast ? chunk with { Sha256 = _hash.ToArray() } : chunk);
                _ = _recent.Count > ChunksUnderWay && _recent.TryDequeue(out _);
                if (isLast)
                {
                    Dispose();
                }
            }

            return _recent.FirstOrDefault(chunk => chunk.Number == number);
        }

        public void Dispose()
        {
            using var reading = runtime.Enter(_reading);
            _isClosed = true;
            content.Dispose();
            _entries.Dispose();
            _hash.Dispose();
        }

        private (long Offset, ReadOnlyMemory<byte> Bytes) ReadPiece()
        {
            if (_entriesOffset is { } offset)
            {
                // After a failure, the enumerator has ended. The peer treats an empty chunk as the end of the snapshot.
                var bytes = _entries.MoveNext() ? _entries.Current : default;
                _entriesOffset += bytes.Length;
                return (offset, bytes);
            }

            var (piece, isLast) = readPages();
            if (isLast)
            {
                _entriesOffset = offer.ByteCount;
                content.Dispose();
            }

            return (piece.Offset, piece.Bytes);
        }
    }
}
