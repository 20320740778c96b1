using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using Microsoft.Data.Sqlite;

namespace DistDb.Node.Backups.Archive;

/// <summary>
/// Archives a node's log: writes all committed and applied entries to segments, in order. Entries after <see cref="ArchivedIndex"/> must
/// not be deleted from the log. If a segment cannot be written, its entries are written to a new segment later, so no entry is lost.
/// <para>Call <see cref="Sweep"/> on one thread at a time; <see cref="ArchivedIndex"/> is thread safe.</para>
/// </summary>
/// <param name="timeline">Returns the cluster's timeline; null while nothing may be archived (see <see cref="ArchiveCheck"/>).</param>
/// <param name="sqliteOf">Returns <see cref="ArchivedEntry.Sqlite"/> of an applied entry.</param>
internal sealed class LogArchiver(
    LogArchiveOptions options,
    NodeId node,
    ILogStore log,
    Func<LogIndex> applied,
    Func<Timeline?> timeline,
    Func<LogIndex, string> sqliteOf,
    TimeProvider time
) : IDisposable
{
    /// <summary>Delay before the next attempt after a failure.</summary>
    private static readonly TimeSpan _retryInterval = TimeSpan.FromSeconds(10);

    /// <summary>Interval at which a persistent failure is reported again.</summary>
    private static readonly TimeSpan _failureReportInterval = TimeSpan.FromMinutes(5);

    private ArchiveSegmentWriter? _piece;
    private LogIndex _next;

    // The last write that this process has archived, if no entry was skipped since. The log may have been truncated after it.
    private long? _lastWrite;

    // The timeline whose archive is being continued; null before its end was found.
    private Timeline? _timeline;
    private long _begunAt;
    private long? _failedAt;
    private long? _failureLoggedAt;
    private long _archivedIndex;
    private long _requestedIndex;
    private LogEnd? _writtenEnd;

    /// <summary>The directory.</summary>
    public string Folder { get; } = Path.GetFullPath(options.Folder);

    /// <summary>The last entry in a closed segment, or the last one that is lost for the archive; zero if not known yet.</summary>
    public LogIndex ArchivedIndex
    {
        get => new(Interlocked.Read(ref _archivedIndex));
        private set => Interlocked.Exchange(ref _archivedIndex, value.Value);
    }

    /// <summary>Whether the open segment is old enough, or needed, so that it is closed by the next <see cref="Sweep"/>.</summary>
    public bool IsDue =>
        _piece is not null
        && (time.GetElapsedTime(_begunAt) >= options.Interval || ArchivedIndex.Value < Interlocked.Read(ref _requestedIndex));

    /// <summary>The last confirmed end of the log. It is stored once the archive reaches it. Thread safe.</summary>
    public LogEnd? ConfirmedEnd
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>Called with the first entry when a new archive is started.</summary>
    public Action<LogIndex> Began { get; set; } = _ => { };

    /// <summary>Called with the first and last missing entry if the log no longer contains entries that are not archived.</summary>
    public Action<LogIndex, LogIndex> GapFound { get; set; } = (_, _) => { };

    /// <summary>Called with the reason, repeatedly, while the archive cannot be written.</summary>
    public Action<string> Failed { get; set; } = _ => { };

    /// <summary>Called when the archive can be written again.</summary>
    public Action Recovered { get; set; } = () => { };

    /// <summary>Archives the entries that were applied since the last call, and closes the segment if it is due.</summary>
    /// <param name="isLast">Whether to close the segment in any case.</param>
    /// <param name="wasDue">False if the caller has seen that it was not due. It then stays open, even if it has become due since.</param>
    /// <exception cref="DistDb.Node.Storage.RaftStorageException">The log cannot be read: the node must stop.</exception>
    public void Sweep(bool isLast = false, bool wasDue = true)
    {
        if (timeline() is not { } current)
        {
            return;
        }

        if (_failedAt is { } failedAt && time.GetElapsedTime(failedAt) < _retryInterval && !isLast)
        {
            return;
        }

        try
        {
            Begin(current);
            Append(current.Id);
            if ((wasDue && IsDue) || (isLast && _piece is not null))
            {
                Close();
            }

            WriteEnd(isLast);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or SqliteException)
        {
            GiveUpPiece();
            _failedAt = time.GetTimestamp();
            if (_failureLoggedAt is not { } toldAt || time.GetElapsedTime(toldAt) >= _failureReportInterval)
            {
                _failureLoggedAt = _failedAt;

                // SQLite's error only says that the disk is full, also if the room is kept for a backup.
                Failed(DiskScope.Innermost?.Refusal?.Message ?? e.Message);
            }
        }
    }

    /// <summary>Makes segments due at once until an entry is archived. Thread safe.</summary>
    public void Request(LogIndex index) => Interlocked.Exchange(ref _requestedIndex, index.Value);

    public void Dispose() => _piece?.Dispose();

    /// <summary>Finds the entry at which the archive continues.</summary>
    private void Begin(Timeline current)
    {
        if (_timeline?.Id == current.Id)
        {
            _timeline = current;
            return;
        }

        // A new timeline has an archive of its own, which begins with the oldest entry in the log.
        GiveUpPiece();
        PrivateFiles.CreateFolder(Folder);
        var last = ArchiveSegment
            .List(Folder)
            .Where(p => p.TimelineId == current.Id && p.Node == node)
            .Select(p => (LogIndex?)p.Last)
            .Max();
        if (last is null)
        {
            var first = log.BaseIndex.Next;
            Began(first);
            ArchivedIndex = first.Previous;
        }
        else
        {
            ArchivedIndex = last.Value;
        }

        _next = ArchivedIndex.Next;
        _timeline = current;
    }

    private void Append(Guid id)
    {
        // Leave later entries for the next call. Otherwise, on a busy node, this loop might never end and the segment would not be closed.
        var last = applied();

        // The newest segment is never pruned, so a small disk must have room for several.
        var bytesMax = DiskAccount.Of(Folder).Scale(options.PieceBytesMax);
        while (_next <= last)
        {
            if (log.BaseIndex >= _next)
            {
                // These entries were replaced by a snapshot.
                SkipTo(log.BaseIndex);
                continue;
            }

            IReadOnlyList<Entry> entries;
            try
            {
                entries = log.Read(_next, last, LogEntries.BytesAtOnce);
            }
            catch (Exception e) when (e is ArgumentOutOfRangeException or Storage.RaftStorageException && log.BaseIndex >= _next)
            {
                // The entries were replaced while they were being read.
                continue;
            }

            foreach (var entry in entries)
            {
                var sqlite = sqliteOf(entry.Index);
                if (_piece is not null && _piece.Sqlite != sqlite)
                {
                    Close();
                }

                if (_piece is null)
                {
                    _piece = new(options, id, node, sqlite, LastWrite.In(log, entry.Index.Previous) ?? _lastWrite);
                    _begunAt = time.GetTimestamp();
                }

                _piece.Add(new(entry, sqlite));
                (_next, _lastWrite) = (entry.Index.Next, LastWrite.Of(entry) ?? _lastWrite);
                if (_piece.Bytes >= bytesMax)
                {
                    Close();
                }
            }
        }
    }

    private void WriteEnd(bool isLast)
    {
        if (
            ConfirmedEnd is { } end
            && end.TimelineId == _timeline?.Id
            && end.Index <= ArchivedIndex.Value
            && (isLast || _writtenEnd?.Index != end.Index || end.TimeMs - _writtenEnd.TimeMs >= options.Interval.TotalMilliseconds)
        )
        {
            end.WriteTo(Folder, node);
            _writtenEnd = end;

            // An idle cluster closes no segment that could show this.
            if (_piece is null)
            {
                EndFailure();
            }
        }
    }

    private void SkipTo(LogIndex index)
    {
        if (_piece is not null)
        {
            Close();
        }

        GapFound(_next, index);
        ArchivedIndex = index;
        (_next, _lastWrite) = (index.Next, null);
    }

    private void Close()
    {
        ArchivedIndex = _piece!.Close(_timeline!);
        _piece = null;
        EndFailure();
    }

    private void EndFailure()
    {
        _failedAt = null;
        if (_failureLoggedAt is not null)
        {
            _failureLoggedAt = null;
            Recovered();
        }
    }

    private void GiveUpPiece()
    {
        _piece?.Dispose();
        _piece = null;
        (_next, _lastWrite) = (ArchivedIndex.Next, null);
    }
}
