using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Repair.Snapshots;

/// <summary>
/// Fetches a snapshot in chunks, with a few requests at a time so that this node controls the rate, and checks its hash. After a lost
/// connection, it continues where it stopped. Thread safe.
/// </summary>
/// <param name="partCountOf">Returns a counter that increases while an offer or chunk from a node is arriving.</param>
internal sealed class SnapshotReceiver(
    string folder,
    Action<NodeId, PeerMessage> send,
    Func<NodeId, long> partCountOf,
    Func<NodeId, bool> isConnected,
    Action<string> problem,
    NodeRuntime runtime,
    NodeInstruments? instruments = null
) : IDisposable
{
    // After this time without a byte, requests are repeated, or go to another node that could send the file. A machine that has lost its
    // power still looks connected, and a bare majority cannot write while it waits for the cluster's file.
    private const long SilenceMs = 1000;
    private const long ResponseTimeoutMs = 10_000;

    // A full disk causes the same error at every attempt, which is every second.
    private const long RepeatProblemMs = 60_000;

    private readonly Lock _lock = new();
    private Transfer? _transfer;
    private string? _requested;
    private long? _requestedAtMs;

    // The complete transfer whose file is being synced.
    private Transfer? _finishing;

    // The node that was last requested to send something, and its part count at the last check.
    private (NodeId Node, long PartCount)? _sender;
    private long? _problemAtMs;
    private (string Text, long AtMs)? _failure;

    /// <summary>Raised when a snapshot is complete, and its hash is right.</summary>
    public event Action<ReceivedSnapshot>? Received;

    /// <summary>The file that is being fetched, with its received and total bytes; null if there is none.</summary>
    public (string Database, long Arrived, long Total)? Progress
    {
        get
        {
            lock (_lock)
            {
                return (_transfer ?? _finishing) is { } t ? (t.Offer.Database, t.ArrivedBytes, t.Offer.TotalBytes) : null;
            }
        }
    }

    /// <summary>Why a snapshot could not be stored in the last seconds, or null.</summary>
    public string? Failure
    {
        get
        {
            lock (_lock)
            {
                return NowMs - _failure?.AtMs < ResponseTimeoutMs ? _failure!.Value.Text : null;
            }
        }
    }

    // Monotonic, not the time of day.
    private long NowMs => runtime.Time.GetTickMs();

    /// <summary>Deletes the transfers of an earlier process. Any installation that it began must have been completed.</summary>
    public void Clear() => Array.ForEach(Directory.GetDirectories(folder), FileRemoval.DeleteFolder);

    /// <summary>
    /// Requests a snapshot, unless one is arriving. A snapshot of the cluster's file takes precedence. Called repeatedly.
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
                && (t.Offer.Database == DatabaseName.Cluster || request.Database != DatabaseName.Cluster)
                && (t.From == from || isConnected(t.From))
                && now - t.ReceivedAtMs < (t.From == from ? ResponseTimeoutMs : SilenceMs);
            var isRepeated = _sender?.Node == from && _requested == request.Database && now - _requestedAtMs < SilenceMs;
            if (_finishing is not null || isArriving || isRepeated)
            {
                return;
            }

            End();
            (_requested, _requestedAtMs) = (request.Database, now);
            _sender = (from, partCountOf(from));
        }

        send(from, request);
    }

    /// <summary>Begins to fetch a snapshot, or declines it.</summary>
    public void OnOffer(NodeId from, SnapshotOffer offer, bool isOfUse = true)
    {
        List<long> wanted;
        lock (_lock)
        {
            var current = _transfer ?? _finishing;
            if (current?.Offer.Id == offer.Id)
            {
                return;
            }

            if (!isOfUse || current is not null || !TryWrite(() => _transfer = Transfer.Begin(folder, from, offer, NowMs)))
            {
                Decline(from, offer);
                return;
            }

            _sender = (from, partCountOf(from));
            wanted = _transfer!.NextRequests(NowMs);
        }

        Request(from, offer.Id, wanted);
    }

    public void OnChunk(NodeId from, SnapshotChunk chunk)
    {
        List<long> wanted;
        lock (_lock)
        {
            if (_transfer is not { } transfer || transfer.From != from || transfer.Offer.Id != chunk.Id || !transfer.Awaits(chunk))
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

            wanted = transfer.NextRequests(NowMs);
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
            if (NowMs - _transfer?.ReceivedAtMs > SnapshotSender.KeptUnusedMs)
            {
                // The sender has closed the snapshot. If no other node has the file, this transfer would look like progress forever.
                End();
            }

            if (_transfer is not { } transfer || NowMs - Math.Max(transfer.AskedAtMs, transfer.ReceivedAtMs) < SilenceMs)
            {
                return;
            }

            transfer.Rewind();
            (from, id, wanted) = (transfer.From, transfer.Offer.Id, transfer.NextRequests(NowMs));
        }

        Request(from, id, wanted);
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

    /// <summary>Returns false if the disk fails. The caller holds the lock.</summary>
    private bool TryWrite(Action write)
    {
        try
        {
            write();
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _failure = ($"A snapshot cannot be stored in {folder}: {e.Message} The node will try again; free disk space.", NowMs);
            if (!(NowMs - _problemAtMs < RepeatProblemMs))
            {
                _problemAtMs = NowMs;
                problem(_failure.Value.Text);
            }

            End();
            return false;
        }
    }

    private void Request(NodeId from, ulong id, List<long> numbers)
    {
        foreach (var number in numbers)
        {
            send(from, new SnapshotChunkRequest(id, number));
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

            (transfer, _finishing, _transfer) = (_transfer, _transfer, null);
        }

        // Syncing a large file would block the connection's thread.
        runtime.Post(() => Finish(transfer));
    }

    private void Finish(Transfer transfer)
    {
        ReceivedSnapshot? snapshot = null;
        try
        {
            snapshot = transfer.Finish();
            instruments?.SnapshotReceived(TimeSpan.FromMilliseconds(NowMs - transfer.BegunAtMs));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            problem($"The snapshot from node {transfer.From} could not be stored: {e.Message} It will be requested again.");
            Delete(transfer);
        }

        lock (_lock)
        {
            // After a failure, the next request waits, so that large files are not sent again and again at full speed.
            (_finishing, _requestedAtMs) = (null, snapshot is null ? NowMs : null);
        }

        if (snapshot is not null)
        {
            Received?.Invoke(snapshot);
        }
    }

    /// <summary>Gives up the transfer. The caller holds the lock.</summary>
    private void End()
    {
        if (_transfer is { } transfer)
        {
            _transfer = null;
            Decline(transfer.From, transfer.Offer);
            Delete(transfer);
        }
    }

    private void Decline(NodeId from, SnapshotOffer offer) => send(from, new SnapshotChunkRequest(offer.Id, Number: -1));

    private void Delete(Transfer transfer)
    {
        try
        {
            transfer.Dispose();
            FileRemoval.DeleteFolder(transfer.Folder);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            problem($"The incomplete snapshot in {transfer.Folder} could not be deleted: {e.Message}");
        }
    }

    private sealed class Transfer(NodeId from, SnapshotOffer offer, string folder, long nowMs) : IDisposable
    {
        private readonly FileStream _file = new CountedFile(DatabaseFile.PathIn(folder, offer.Database), FileMode.Create, DiskUse.Replay);
        private readonly FileStream? _entries =
            offer.EntryBytes == 0 ? null : new CountedFile(Path.Combine(folder, SnapshotEntries.FileName), FileMode.Create, DiskUse.Replay);
        private readonly SnapshotHash _hash = new();

        // Chunks that arrived out of order. They wait for the earlier chunks, because the hash is computed in order.
        private readonly Dictionary<long, SnapshotChunk> _ahead = [];
        private long _writtenCount;
        private long _requestedCount;
        private ReadOnlyMemory<byte> _expectedHash;

        public NodeId From => from;

        public SnapshotOffer Offer => offer;

        public string Folder => folder;

        public long ArrivedBytes { get; private set; }

        public long BegunAtMs { get; } = nowMs;

        public long ReceivedAtMs { get; set; } = nowMs;

        public long AskedAtMs { get; private set; } = nowMs;

        public bool IsComplete => !_expectedHash.IsEmpty;

        /// <exception cref="IOException">The offer is invalid, or does not fit.</exception>
        public static Transfer Begin(string parent, NodeId from, SnapshotOffer offer, long nowMs)
        {
            var names = offer.Positions.Keys.Append(offer.Database).Where(name => name != DatabaseName.Cluster);
            if (names.FirstOrDefault(text => !DatabaseName.TryParse(text, out var name) || name.Value != text) is { } wrong)
            {
                throw new IOException($"Node {from} sent an invalid database name: \"{wrong}\".");
            }

            // The entries are written a second time, to the log.
            DiskAccount.Of(parent).Require(offer.TotalBytes + offer.EntryBytes, DiskUse.Replay);
            return new(from, offer, Directory.CreateDirectory(Path.Combine(parent, $"incoming-{offer.Id:x16}")).FullName, nowMs);
        }

        /// <summary>Whether a chunk was requested, and is within the file.</summary>
        public bool Awaits(SnapshotChunk chunk) =>
            !IsComplete
            && chunk.Number >= _writtenCount
            && chunk.Number < _writtenCount + SnapshotSender.ChunksUnderWay
            && chunk.Offset >= 0
            && chunk.Offset <= offer.TotalBytes - chunk.Bytes.Length;

        public void Add(SnapshotChunk chunk, long nowMs)
        {
            _ahead[chunk.Number] = chunk;
            for (; !IsComplete && _ahead.Remove(_writtenCount, out var next); _writtenCount++)
            {
                var (file, start) = next.Offset < offer.ByteCount ? (_file, 0) : (_entries!, offer.ByteCount);
                file.Position = next.Offset - start;
                file.Write(next.Bytes.Span);
                _hash.Add(next);
                (ArrivedBytes, _expectedHash) = (Math.Min(ArrivedBytes + next.Bytes.Length, offer.TotalBytes), next.Sha256);
            }

            ReceivedAtMs = nowMs;
        }

        /// <summary>The numbers of the chunks to request now. Only the last chunk tells exactly how many there are.</summary>
        public List<long> NextRequests(long nowMs)
        {
            var likelyCount = 1 + ((offer.TotalBytes - ArrivedBytes) / SnapshotChunk.BytesMax);
            var end = IsComplete ? 0 : _writtenCount + Math.Min(likelyCount, SnapshotSender.ChunksUnderWay);
            List<long> numbers = [];
            for (_requestedCount = Math.Max(_requestedCount, _writtenCount); _requestedCount < end; _requestedCount++)
            {
                numbers.AddRange(_ahead.ContainsKey(_requestedCount) ? [] : [_requestedCount]);
            }

            AskedAtMs = numbers.Count > 0 ? nowMs : AskedAtMs;
            return numbers;
        }

        /// <summary>
        /// Marks chunks that were requested and have not arrived as lost. Chunks that arrived out of order are kept. Otherwise a connection
        /// that loses every third message could lose the same chunk each time.
        /// </summary>
        public void Rewind() => _requestedCount = _writtenCount;

        /// <summary>Checks, syncs and closes the complete file.</summary>
        /// <exception cref="IOException">It is damaged, or the disk failed.</exception>
        public ReceivedSnapshot Finish()
        {
            if (!_hash.ToArray().AsSpan().SequenceEqual(_expectedHash.Span))
            {
                throw new IOException("It was damaged in transit.");
            }

            FileSync.Sync(_file);
            if (_entries is not null)
            {
                FileSync.Sync(_entries);
            }

            Dispose();
            if (offer.Database == DatabaseName.Cluster)
            {
                // A restarted node may complete the installation from this directory. The snapshot directories of databases are deleted at
                // startup instead.
                FolderSync.Flush(folder);
            }

            return new(folder, offer.Index, offer.Term, offer.Database)
            {
                From = from,
                IsConfirmed = offer.IsConfirmed,
                Positions = offer.Positions,
            };
        }

        public void Dispose()
        {
            _file.Dispose();
            _entries?.Dispose();
            _hash.Dispose();
        }
    }
}
