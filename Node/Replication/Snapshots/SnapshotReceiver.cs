using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Disk;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Telemetry;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Snapshots;

/// <summary>
/// Fetches a snapshot in chunks, with a few requests at a time so that this node controls the rate, and checks its hash. After a lost
/// connection or a restart, it continues where it stopped if the same snapshot is still offered. Thread safe.
/// </summary>
/// <param name="partCountOf">Returns a counter that increases while an offer or chunk from a node is arriving.</param>
/// <param name="isConnected">Whether a node is connected.</param>
internal sealed class SnapshotReceiver(
    string folder,
    Action<NodeId, PeerMessage> send,
    Func<NodeId, long> partCountOf,
    Func<NodeId, bool> isConnected,
    Action<ReceivedSnapshot> received,
    Action<string> problem,
    NodeRuntime runtime,
    NodeInstruments? instruments = null
) : IDisposable
{
    private const int ChunksUnderWay = 4;
    private const long SilenceMs = 1000;
    private const long ResponseTimeoutMs = 10_000;

    // If another node could send it. A transfer that is given up begins again.
    private const long ReplacementTimeoutMs = 3000;

    // A full disk causes the same error at every attempt, which is every second.
    private const long RepeatProblemMs = 60_000;

    private readonly Lock _lock = new();
    private Transfer? _transfer;
    private long? _requestedAtMs;
    private bool _isHandedOn;

    // The node that was last requested to send something, and its part count at the last check.
    private (NodeId Node, long PartCount)? _sender;
    private long? _problemAtMs;

    /// <summary>Received and total bytes; null if no snapshot is being fetched.</summary>
    public (long Arrived, long Total)? Progress
    {
        get
        {
            lock (_lock)
            {
                return _transfer is { } t ? (t.Arrived, t.ByteCount) : null;
            }
        }
    }

    /// <summary>Whether a snapshot was just requested, or is being fetched or installed.</summary>
    public bool IsBusy
    {
        get
        {
            lock (_lock)
            {
                return _isHandedOn || _transfer is not null || NowMs - _requestedAtMs < 2 * SilenceMs;
            }
        }
    }

    // Monotonic, not the time of day.
    private long NowMs => runtime.Time.GetTickMs();

    /// <summary>
    /// Requests a snapshot, for a repair or because the leader's log lacks what this node needs. Called repeatedly until one is installed.
    /// </summary>
    /// <param name="from">The node to ask.</param>
    /// <param name="request">What it should contain.</param>
    public void Want(NodeId from, SnapshotRequest request)
    {
        lock (_lock)
        {
            NoteParts();
            var now = NowMs;
            var isArriving =
                _transfer is { } t
                && (t.Offer.Database is null || request.Database is not null)
                && (t.From == from || isConnected(t.From))
                && now - t.ReceivedAtMs < (t.From == from ? ResponseTimeoutMs : ReplacementTimeoutMs);
            if (_isHandedOn || isArriving || (_sender?.Node == from && now - _requestedAtMs < SilenceMs))
            {
                return;
            }

            End();
            _requestedAtMs = now;
            _sender = (from, partCountOf(from));
        }

        send(from, request);
    }

    public void OnOffer(NodeId from, SnapshotOffer offer)
    {
        List<long> wanted;
        lock (_lock)
        {
            if (_isHandedOn || _transfer is not null)
            {
                return;
            }

            if (!TryWrite(() => _transfer = Transfer.Begin(folder, from, offer, NowMs)))
            {
                return;
            }

            _sender = (from, partCountOf(from));
            wanted = _transfer!.NextRequests(ChunksUnderWay, NowMs);
        }

        Request(from, offer.Id, wanted);
        FinishIfComplete();
    }

    public void OnChunk(NodeId from, SnapshotChunk chunk)
    {
        List<long> wanted;
        lock (_lock)
        {
            if (_transfer is not { } transfer || transfer.From != from || transfer.Offer.Id != chunk.Id)
            {
                return;
            }

            if (chunk.Bytes.IsEmpty)
            {
                // The sender has discarded the snapshot, so request a new one.
                End();
                return;
            }

            if (!TryWrite(() => transfer.Add(chunk, NowMs)))
            {
                return;
            }

            wanted = transfer.NextRequests(ChunksUnderWay, NowMs);
        }

        instruments?.SnapshotPieceReceived(chunk.Bytes.Length);
        Request(from, chunk.Id, wanted);
        FinishIfComplete();
    }

    /// <summary>Repeats requests for chunks that did not arrive. Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        NodeId from;
        ulong id;
        List<long> wanted;
        lock (_lock)
        {
            NoteParts();
            if (_transfer is not { } transfer || NowMs - Math.Max(transfer.AskedAtMs, transfer.ReceivedAtMs) < SilenceMs)
            {
                return;
            }

            transfer.Rewind();
            (from, id, wanted) = (transfer.From, transfer.Offer.Id, transfer.NextRequests(ChunksUnderWay, NowMs));
        }

        Request(from, id, wanted);
    }

    /// <summary>The received snapshot was installed or discarded, so another one may be requested.</summary>
    public void Finished()
    {
        lock (_lock)
        {
            _isHandedOn = false;
            _requestedAtMs = null;
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            End();
        }
    }

    /// <summary>
    /// Restarts the timeouts while an offer or chunk is arriving, which takes many seconds on a slow link. The caller holds the lock.
    /// </summary>
    private void NoteParts()
    {
        if (_sender is not var (node, known) || partCountOf(node) == known)
        {
            return;
        }

        _sender = (node, partCountOf(node));
        if (_transfer is not null)
        {
            _transfer.ReceivedAtMs = NowMs;
        }
        else if (_requestedAtMs is not null)
        {
            _requestedAtMs = NowMs;
        }
    }

    /// <summary>Returns false if the disk fails; what has arrived is kept for the next attempt. The caller holds the lock.</summary>
    private bool TryWrite(Action write)
    {
        try
        {
            write();
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            if (!(NowMs - _problemAtMs < RepeatProblemMs))
            {
                _problemAtMs = NowMs;
                problem($"A snapshot cannot be stored in {folder}: {e.Message} The node will try again; free disk space.");
            }

            End();
            return false;
        }
    }

    private void Request(NodeId from, ulong id, List<long> offsets)
    {
        foreach (var offset in offsets)
        {
            send(from, new SnapshotChunkRequest(id, offset));
        }
    }

    private void FinishIfComplete()
    {
        Transfer transfer;
        lock (_lock)
        {
            if (_transfer is not { IsComplete: true })
            {
                return;
            }

            transfer = _transfer;
            _isHandedOn = true;
            End();
        }

        // Hashing a large file would block the connection's thread.
        runtime.Post(() => Check(transfer));
    }

    private void Check(Transfer transfer)
    {
        bool isSound;
        try
        {
            using (var hash = new SnapshotHash())
            {
                foreach (var part in transfer.Offer.Parts)
                {
                    using var content = new FileStream(transfer.PathOf(part), FileMode.Open, FileAccess.ReadWrite);

                    // An earlier process may have written the whole file and stopped before this point.
                    FileSync.Sync(content);
                    hash.Add(content);
                }

                isSound = hash.ToArray().AsSpan().SequenceEqual(transfer.Offer.Sha256.Span);
            }

            if (isSound)
            {
                // Only after the files are closed: closing them later would release SQLite's POSIX locks on the same files.
                FolderSync.Flush(transfer.Folder);
                instruments?.SnapshotReceived(TimeSpan.FromMilliseconds(NowMs - transfer.BegunAtMs));
                received(
                    new(transfer.Folder, transfer.Offer.Index, transfer.Offer.Term)
                    {
                        Database = transfer.Offer.Database,
                        Parts = transfer.Offer.Parts,
                        Omitted = transfer.Offer.Omitted,
                    }
                );
                return;
            }

            problem($"The snapshot from node {transfer.From} was damaged in transit; it will be requested again.");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            problem($"The snapshot from node {transfer.From} could not be stored: {e.Message} It will be requested again.");
        }

        try
        {
            // The next transfer must not continue with these files: after a failed sync, a second one succeeds without writing them.
            FileRemoval.DeleteFolder(transfer.Folder);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            problem($"The unusable snapshot in {transfer.Folder} could not be deleted: {e.Message}");
        }

        Finished();
    }

    /// <summary>
    /// Closes the transfer's files and keeps them, so that the same snapshot can continue later. The caller holds the lock.
    /// </summary>
    private void End()
    {
        _transfer?.Dispose();
        _transfer = null;
    }

    /// <summary>A snapshot that is being received.</summary>
    private sealed class Transfer : IDisposable
    {
        // Chunks that arrived before earlier ones, at most one window. They are not written yet, so the length of the files is the
        // progress.
        private readonly Dictionary<long, ReadOnlyMemory<byte>> _ahead = [];
        private long _requested;
        private int _part;
        private CountedFile? _file;

        private Transfer(NodeId from, SnapshotOffer offer, string folder, long nowMs)
        {
            From = from;
            Offer = offer;
            ByteCount = offer.ByteCount;
            Folder = folder;
            BegunAtMs = ReceivedAtMs = AskedAtMs = nowMs;
        }

        public NodeId From { get; }

        public SnapshotOffer Offer { get; }

        /// <summary>The size of the snapshot. The offer calculates it from all parts each time.</summary>
        public long ByteCount { get; }

        public string Folder { get; }

        public long Arrived { get; private set; }

        public long BegunAtMs { get; }

        public long ReceivedAtMs { get; set; }

        public long AskedAtMs { get; private set; }

        public bool IsComplete => _part == Offer.Parts.Count;

        /// <summary>Continues an earlier transfer of the same snapshot, and deletes all others.</summary>
        public static Transfer Begin(string parent, NodeId from, SnapshotOffer offer, long nowMs)
        {
            var names = offer.Parts.Select(part => part.Name).Concat(offer.Omitted.Keys);
            if (names.FirstOrDefault(text => !DatabaseName.TryParse(text, out var name) || name.Value != text) is { } wrong)
            {
                throw new IOException($"Node {from} sent an invalid database name: \"{wrong}\".");
            }

            var folder = Path.Combine(parent, $"incoming-{Convert.ToHexStringLower(offer.Sha256.Span)}");
            foreach (var other in Directory.EnumerateDirectories(parent, "incoming-*").Where(f => f != folder))
            {
                FileRemoval.DeleteFolder(other);
            }

            Directory.CreateDirectory(folder);
            var transfer = new Transfer(from, offer, folder, nowMs);
            try
            {
                transfer.GoToFirstGap();
                DiskAccount.Of(folder).Require(transfer.ByteCount - transfer.Arrived, DiskUse.Replay);
                return transfer;
            }
            catch
            {
                transfer.Dispose();
                throw;
            }
        }

        public string PathOf(SnapshotPart part) => DatabaseFile.PathIn(Folder, part.Name);

        public void Add(SnapshotChunk chunk, long nowMs)
        {
            if (
                chunk.Offset < Arrived
                || chunk.Offset >= _requested
                || (chunk.Offset - Arrived) % SnapshotSender.ChunkBytes != 0
                || chunk.Bytes.Length != Math.Min(SnapshotSender.ChunkBytes, ByteCount - chunk.Offset)
            )
            {
                return;
            }

            _ahead[chunk.Offset] = chunk.Bytes;
            while (_ahead.Remove(Arrived, out var bytes))
            {
                Write(bytes.Span);
            }

            ReceivedAtMs = nowMs;
        }

        /// <summary>The offsets to request now, within the window.</summary>
        public List<long> NextRequests(int window, long nowMs)
        {
            var offsets = new List<long>();
            while (_requested < ByteCount && _requested < Arrived + ((long)window * SnapshotSender.ChunkBytes))
            {
                if (!_ahead.ContainsKey(_requested))
                {
                    offsets.Add(_requested);
                }

                _requested += SnapshotSender.ChunkBytes;
            }

            if (offsets.Count > 0)
            {
                AskedAtMs = nowMs;
            }

            return offsets;
        }

        /// <summary>
        /// Marks chunks that were requested and have not arrived as lost. Chunks that arrived out of order are kept. Otherwise a connection
        /// that loses every third message could lose the same chunk each time.
        /// </summary>
        public void Rewind() => _requested = Arrived;

        public void Dispose() => _file?.Dispose();

        private void Write(ReadOnlySpan<byte> bytes)
        {
            while (!bytes.IsEmpty)
            {
                var count = (int)Math.Min(bytes.Length, Offer.Parts[_part].ByteCount - _file!.Length);
                _file.Write(bytes[..count]);
                bytes = bytes[count..];
                Arrived += count;

                // After a power failure, later files may be longer than an earlier one. The chunks continue without a gap all the same.
                GoOnWhereFull(keepsContent: false);
            }
        }

        /// <summary>Finds the progress of an earlier transfer.</summary>
        private void GoToFirstGap()
        {
            Open(keepsContent: true);
            GoOnWhereFull(keepsContent: true);
            _requested = Arrived;
        }

        private void GoOnWhereFull(bool keepsContent)
        {
            while (!IsComplete && _file!.Length == Offer.Parts[_part].ByteCount)
            {
                _part++;
                Open(keepsContent);
            }
        }

        private void Open(bool keepsContent)
        {
            _file?.Dispose();
            _file = null;
            if (IsComplete)
            {
                return;
            }

            _file = new CountedFile(PathOf(Offer.Parts[_part]), FileMode.OpenOrCreate, DiskUse.Replay);
            if (_file.Length > (keepsContent ? Offer.Parts[_part].ByteCount : 0))
            {
                _file.SetLength(0);
            }

            Arrived += _file.Length;
            _file.Seek(0, SeekOrigin.End);
        }
    }
}
