using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;

namespace DistDb.Node.Storage;

/// <summary>
/// The Raft log, term and vote on disk (<c>raft.db</c>). Each change is one <see cref="LogRecord"/> in a <see cref="LogFile"/>, so it is
/// atomic and needs one sync (docs/design/log.md). Caches the newest entries, which nearly every read needs. All checksums are verified
/// when the file is opened, and an entry's again whenever it is read from disk.
/// <para>Only one thread at a time (the Raft loop) may write. Committed entries can be read on any thread.</para>
/// </summary>
internal sealed class RaftStorage : ILogStore, IDisposable
{
    /// <summary>Entries must leave this much of the file, for votes and truncations, which cannot be refused.</summary>
    private const int StateBytes = 16 << 10;

    /// <summary>The file grows this far ahead, so that a <c>DROP DATABASE</c> fits even if another program fills the disk.</summary>
    private const int SpareBytes = 128 << 10;

    // Guards the contents and the cache. The writing thread can read them without it.
    private readonly Lock _lock = new();

    // Held during reads from the file, so that it is not replaced. Taken before the other lock.
    private readonly Lock _fileLock = new();
    private readonly string _path;
    private readonly RaftStorageOptions _options;
    private readonly EntryCache _cache;
    private LogFile _file;
    private LogContents _contents;
    private long _syncCount;

    private RaftStorage(string path, NodeId node, RaftStorageOptions options)
    {
        _path = path;
        _options = options;
        Disk = DiskAccount.Of(path);
        _cache = new(options.CachedBytesMax);
        File.Delete(DraftPath);
        if (!File.Exists(path))
        {
            Replace(LogState.Create(node, Disk.Runtime), [], LogHeader.CompatibleFormat);
        }
        else
        {
            // The previous process may have stopped between a rename and this sync.
            SyncFolder();
        }

        (_file, _contents) = Load(node);
    }

    public DiskAccount Disk { get; }

    /// <inheritdoc cref="LogHeader.Format"/>
    public long Format => _file.Format;

    /// <summary>The last written term and vote.</summary>
    public HardState HardState => State.HardState;

    /// <summary>The id of this log: a random number generated with the file; never 0.</summary>
    public ulong LogId => State.LogId;

    /// <summary>The cluster that the log belongs to, or null if it is not known yet.</summary>
    public Guid? ClusterId => State.ClusterId;

    /// <summary>Whether the log is new and its node may not vote yet; see <see cref="RaftNode.AllowVoting"/>.</summary>
    public bool IsVotingSuspended => State.IsVotingSuspended;

    public Membership? BaseMembership => State.BaseMembership;

    public LogIndex BaseIndex => State.BaseIndex;

    /// <summary>The last entry that the file shows to be committed; see <see cref="SetCommitIndex"/>.</summary>
    public LogIndex CommitIndex => State is var state && state.CommitIndex > state.BaseIndex ? state.CommitIndex : state.BaseIndex;

    public LogIndex LastIndex
    {
        get
        {
            lock (_lock)
            {
                return _contents.LastIndex;
            }
        }
    }

    /// <summary>The term and index of the last entry, or of the base if there is none. Thread safe.</summary>
    public LogPosition LastEntry
    {
        get
        {
            lock (_lock)
            {
                return new(TermAt(_contents.LastIndex), _contents.LastIndex);
            }
        }
    }

    /// <summary>The newest configuration in the log; null if there is none.</summary>
    public Membership? Membership => MembershipAt(LastIndex);

    /// <summary>The number of disk syncs since the file was opened.</summary>
    public long SyncCount => Interlocked.Read(ref _syncCount);

    /// <summary>The total size of all entries' data, in bytes.</summary>
    public long EntryBytes
    {
        get
        {
            lock (_lock)
            {
                return _contents.EntryBytes;
            }
        }
    }

    /// <summary>Whether the file was deleted. Its data is then lost when it is closed. Thread safe.</summary>
    public bool IsFileDeleted => !File.Exists(_path);

    private string DraftPath => _path + ".draft";

    private LogState State
    {
        get
        {
            lock (_lock)
            {
                return _contents.State;
            }
        }
    }

    /// <summary>Opens or creates a node's log.</summary>
    /// <exception cref="RaftStorageException">The file cannot be opened, is damaged, or belongs to another node.</exception>
    public static RaftStorage Open(string path, NodeId node, RaftStorageOptions options)
    {
        try
        {
            return new(path, node, options);
        }
        catch (NotSupportedException e)
        {
            throw new RaftStorageException($"The Raft log {path} {e.Message}. Nothing was changed; use the version that wrote it.", e);
        }
        catch (Exception e) when (e is InvalidDataException or FormatException)
        {
            throw Damaged(path, e.Message, e);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new RaftStorageException(
                $"The Raft log {path} cannot be opened: {e.Message.TrimEnd('.')}. Nothing was changed. Check the directory's permissions "
                    + "and the disk, then start the node again.",
                e
            );
        }
    }

    /// <summary>
    /// Writes the term and vote (if given) and the entries atomically. Replaces all entries from the first one's index on.
    /// Everything is on disk when this returns.
    /// </summary>
    /// <exception cref="RaftStorageException">The disk failed. The node must stop, because the state of the file is unknown until it is
    /// opened again.</exception>
    public void Append(HardState? hardState, IReadOnlyList<Entry> entries) =>
        Write(new(hardState is { } changed ? State with { HardState = changed } : null, entries));

    /// <summary>
    /// Makes room in the file for the next <see cref="Append"/>, which cannot be refused and would have to wait. Call it on that thread.
    /// </summary>
    /// <param name="entryBytes">The size of the entries, with <see cref="LogRecord.EntryHeaderBytes"/> for each.</param>
    /// <returns>False if the disk has no room.</returns>
    /// <exception cref="RaftStorageException">The disk failed.</exception>
    public bool TryMakeRoom(long entryBytes)
    {
        if (_file.Room >= entryBytes + SpareBytes)
        {
            return true;
        }

        try
        {
            using var scope = new DiskScope(DiskUse.Log);
            _file.Extend(entryBytes + SpareBytes);
            return true;
        }
        catch (DiskFullException)
        {
            return _file.Room >= entryBytes + StateBytes;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw WriteFailed(e);
        }
    }

    /// <summary>
    /// Like <see cref="Append"/>, but also assigns the log to a new cluster, in which the node may vote. All in one write. For
    /// recovery after a permanent loss of the quorum.
    /// </summary>
    /// <exception cref="RaftStorageException">The disk failed; either everything or nothing was written.</exception>
    public void AppendAsNewCluster(Guid id, HardState hardState, IReadOnlyList<Entry> entries) =>
        Write(new(State with { ClusterId = id, IsVotingSuspended = false, HardState = hardState }, entries));

    /// <summary>Deletes old entries that exceed the configured size of the log and whose effects are durable in the databases.</summary>
    /// <param name="durable">Entries after this one are never deleted.</param>
    /// <param name="tailBytesMax">The size of the entries' data to keep, in bytes.</param>
    /// <exception cref="RaftStorageException">The disk failed.</exception>
    public void Trim(LogIndex durable, long tailEntriesMax, long tailBytesMax)
    {
        var (to, last, bytes) = (BaseIndex, LastIndex, EntryBytes);
        while (to < LogIndex.Min(durable, last) && (last - to > tailEntriesMax || bytes > tailBytesMax))
        {
            to = to.Next;
            bytes -= _contents.Locate(to).Length;
        }

        if (to > BaseIndex)
        {
            Rebase(to, TermAt(to), keepsTail: true, MembershipAt(to));
        }
    }

    /// <summary>
    /// Makes the log start after an installed snapshot. If the log contains the snapshot's last entry, the entries after it are kept.
    /// Otherwise they belong to another leader or are missing, and the log is cleared. Has no effect if the log already starts after that
    /// entry. On disk when this returns.
    /// </summary>
    /// <param name="index">The last entry included in the snapshot.</param>
    /// <param name="membership">The newest configuration up to that entry; null if there is none.</param>
    /// <exception cref="RaftStorageException">The disk failed.</exception>
    public void InstallBase(LogIndex index, Term term, Membership? membership)
    {
        if (index >= BaseIndex)
        {
            Rebase(index, term, keepsTail: Holds(index, term), membership);
        }
    }

    /// <summary>
    /// Records which cluster the log belongs to. On disk when this returns. Call it on the thread of <see cref="Append"/>.
    /// </summary>
    /// <exception cref="RaftStorageException">The disk failed.</exception>
    public void SetClusterId(Guid id) => Write(new(State with { ClusterId = id }, []));

    /// <summary>Makes the previous release refuse this log. On disk on return. Call it on the thread of <see cref="Append"/>.</summary>
    /// <exception cref="RaftStorageException">The disk failed.</exception>
    public void RaiseFormat(long format = LogHeader.NewestFormat)
    {
        try
        {
            _file.RaiseFormat(format);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw WriteFailed(e);
        }
    }

    /// <summary>
    /// Records that an entry of the file is committed. Raft does not need that, but a node that starts without a majority can apply only
    /// what it knows to be committed. On disk when this returns. Call it on the thread of <see cref="Append"/>.
    /// </summary>
    /// <exception cref="RaftStorageException">The disk failed.</exception>
    public void SetCommitIndex(LogIndex index) => Write(new(State with { CommitIndex = index }, []));

    /// <summary>
    /// Records that the node may vote from now on. On disk when this returns. Call it on the thread of <see cref="Append"/>.
    /// </summary>
    /// <exception cref="RaftStorageException">The disk failed.</exception>
    public void AllowVoting() => Write(new(State with { IsVotingSuspended = false }, []));

    /// <summary>
    /// Writes the file again if it was deleted. The open file still contains everything, so no data is lost. On disk when this returns,
    /// unless the new file was deleted as well: then <see cref="IsFileDeleted"/> is still true. Call it on the thread of
    /// <see cref="Append"/>.
    /// </summary>
    /// <exception cref="RaftStorageException">The file cannot be written.</exception>
    public void RestoreFile()
    {
        if (!IsFileDeleted)
        {
            return;
        }

        try
        {
            Replace(State, ReadAll(), _file.Format);
            var restored = Load(State.Node);
            lock (_fileLock)
            {
                _file.Dispose();
                lock (_lock)
                {
                    (_file, _contents) = restored;
                }
            }
        }
        catch (IOException e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            // Deleted again. The old file is still open, and the caller retries.
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            throw new RaftStorageException(
                $"The Raft log {_path} was deleted, and cannot be written again: {e.Message.TrimEnd('.')}. Check the disk, then start "
                    + "this node once with --rebuild to copy all data from the other nodes.",
                e
            );
        }
    }

    /// <summary>
    /// Writes the file again if most of it is unused, and the disk has room for the rest. The file reuses its space, but by itself never
    /// returns any, so a few large entries could leave a disk full for ever. Call it on the thread of <see cref="Append"/>.
    /// </summary>
    /// <exception cref="RaftStorageException">The disk failed.</exception>
    public void Shrink()
    {
        var usedBytes = EntryBytes + ((LastIndex - BaseIndex) * 2 * LogFile.FrameHeaderBytes);
        var worthBytes = (2 * usedBytes) + (Disk.Room.ReserveBytes / 4) + (2 * LogSegments.SegmentBytes);
        if (new FileInfo(_path) is not { Exists: true } file || file.Length < worthBytes || IsFileDeleted)
        {
            return;
        }

        try
        {
            if (!TryWriteDraft())
            {
                return;
            }

            using var scope = new DiskScope(DiskUse.Essential) { Waits = true };
            lock (_fileLock)
            {
                // Windows cannot replace an open file. A crash leaves the old or the new one, which have the same content.
                _file.Dispose();
                FileRemoval.Replace(DraftPath, _path);
                SyncFolder();
                var loaded = Load(State.Node);
                lock (_lock)
                {
                    (_file, _contents) = loaded;
                }
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            throw WriteFailed(e);
        }

        bool TryWriteDraft()
        {
            try
            {
                using var scope = new DiskScope(DiskUse.Log);
                Disk.Require(usedBytes, DiskUse.Log);
                WriteDraft(State, ReadAll(), _file.Format);
                return true;
            }
            catch (IOException e) when (e is DiskFullException || HostSystem.Current.IsDiskFull(e))
            {
                // The old file is untouched.
                File.Delete(DraftPath);
                return false;
            }
        }
    }

    /// <summary>Whether the log has an entry, or begins just after it.</summary>
    public bool Holds(LogIndex index, Term term) => index >= BaseIndex && index <= LastIndex && TermAt(index) == term;

    /// <summary>The size of the data of the entries after one index, up to another.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The log lacks some of them.</exception>
    public long CountBytes(LogIndex after, LogIndex last)
    {
        var bytes = 0L;
        for (var index = after.Next; index <= last; index = index.Next)
        {
            bytes += Locate(index).Length;
        }

        return bytes;
    }

    public Term TermAt(LogIndex index)
    {
        lock (_lock)
        {
            return index == _contents.State.BaseIndex ? _contents.State.BaseTerm : _contents.Locate(index).Term;
        }
    }

    public IReadOnlyList<Entry> Read(LogIndex from, LogIndex to, int bytesMax)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(from, to);
        lock (_lock)
        {
            // Checks the range.
            _ = (_contents.Locate(from), _contents.Locate(to));
            if (_cache.Read(from, to, bytesMax) is { } cached)
            {
                return cached;
            }
        }

        List<Entry> entries = [ReadFromDisk(from)];
        long bytes = entries[0].Data.Length;
        for (var index = from.Next; index <= to && (bytes += Locate(index).Length) <= bytesMax; index = index.Next)
        {
            entries.Add(ReadFromDisk(index));
        }

        return entries;
    }

    public IReadOnlyList<Entry> ReadConfigurations()
    {
        lock (_lock)
        {
            return [.. _contents.Configurations];
        }
    }

    public void Dispose() => _file.Dispose();

    /// <summary>Replaces the file atomically.</summary>
    private void Replace(LogState state, IEnumerable<Entry> entries, long format)
    {
        try
        {
            using var scope = new DiskScope(DiskUse.Essential) { Waits = true };
            WriteDraft(state, entries, format);
            FileRemoval.Replace(DraftPath, _path);
            SyncFolder();
        }
        finally
        {
            File.Delete(DraftPath);
        }
    }

    private void WriteDraft(LogState state, IEnumerable<Entry> entries, long format) =>
        LogFile.Create(DraftPath, entries.Select(e => new LogRecord(null, [e])).Prepend(new(state, [])).Select(r => r.Encode()), format);

    private void SyncFolder() => FolderSync.Flush(Path.GetDirectoryName(_path)!);

    private (LogFile File, LogContents Contents) Load(NodeId node)
    {
        var contents = new LogContents();
        var file = new LogFile(_options.OpenFile(_path), (frame, bytes) => contents.Apply(LogRecord.Decode(bytes), frame, bytes.Length));
        try
        {
            contents.CheckComplete();
            CheckOwner(contents.State, node);
            return (file, contents);
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    private void CheckOwner(LogState state, NodeId node)
    {
        if (state.Node != node)
        {
            throw new RaftStorageException(
                $"The Raft log {_path} belongs to node {state.Node}, not to node {node}. Nothing was changed; start this "
                    + "node with its own data directory."
            );
        }
    }

    /// <summary>The newest configuration up to an index in the log.</summary>
    private Membership? MembershipAt(LogIndex index)
    {
        lock (_lock)
        {
            try
            {
                return _contents.Configurations.LastOrDefault(e => e.Index <= index) is { } entry
                    ? MembershipCodec.Decode(entry.Data.Span)
                    : BaseMembership;
            }
            catch (FormatException e)
            {
                throw Damaged(_path, e.Message, e);
            }
        }
    }

    /// <summary>Sets the start of the log, and deletes the entries that are no longer needed.</summary>
    private void Rebase(LogIndex index, Term term, bool keepsTail, Membership? membership) =>
        Write(new(State with { BaseIndex = index, BaseTerm = term, BaseMembership = membership }, [], ClearsEntries: !keepsTail));

    private void Write(LogRecord record)
    {
        var bytes = record.Encode();
        var started = Disk.Runtime.Time.GetTimestamp();
        long frame;
        try
        {
            using var scope = new DiskScope(DiskUse.Essential) { Waits = true };
            frame = _file.Append(bytes.Span);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw WriteFailed(e);
        }

        Interlocked.Increment(ref _syncCount);
        _options.Instruments?.LogSynced(Disk.Runtime.Time.GetElapsedTime(started));
        lock (_lock)
        {
            _contents.Apply(record, frame, bytes.Length);
            _cache.ForgetUpTo(_contents.State.BaseIndex);
            if (record.ClearsEntries)
            {
                _cache.Clear();
            }

            if (record.Entries.Count > 0)
            {
                _cache.Append(record.Entries);
            }
        }

        _file.DiscardBefore(_contents.FirstFrame);
        _options.Instruments?.LogAppended(record.Entries.Count, record.Entries.Sum(e => (long)e.Data.Length));
    }

    private IEnumerable<Entry> ReadAll()
    {
        for (var index = BaseIndex.Next; index <= LastIndex; index = index.Next)
        {
            yield return ReadFromDisk(index);
        }
    }

    private Entry ReadFromDisk(LogIndex index)
    {
        try
        {
            lock (_fileLock)
            {
                var location = Locate(index);
                var data = new byte[location.Length];
                var entry = new Entry(index, location.Term, location.Kind, data);
                if (_file.TryRead(location.Position, data) && Checksum.OfEntry(entry) == location.Checksum)
                {
                    return entry;
                }
            }
        }
        catch (IOException e)
        {
            throw new RaftStorageException(
                $"Reading the Raft log {_path} failed: {e.Message.TrimEnd('.')}. Check the disk, then start the node again.",
                e
            );
        }

        // If the entry was compacted during the read, it is out of range, not damaged.
        _ = Locate(index);
        throw Damaged(_path, $"entry {index} is corrupted");
    }

    private EntryLocation Locate(LogIndex index)
    {
        lock (_lock)
        {
            return _contents.Locate(index);
        }
    }

    private RaftStorageException WriteFailed(Exception e) =>
        new(
            $"Writing the Raft log {_path} failed: {e.Message.TrimEnd('.')}. Acknowledged writes are kept. Free disk space or replace "
                + "the disk, then start the node again.",
            e
        );

    private static RaftStorageException Damaged(string path, string what, Exception? inner = null) =>
        new(
            $"The Raft log {path} is damaged: {what.TrimEnd('.')}. Nothing was changed. Start this node once with "
                + "--rebuild: it moves its files aside and copies all data from the other nodes.",
            inner
        );
}
