using DistDb.Node.Commands;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Raft;

namespace DistDb.Node.Backups.Archive;

/// <summary>
/// The log of a timeline, combined from the archived segments of any of its nodes, and of the ancestors whose log it continues. Segments
/// may overlap. If one cannot be read, another one with the same entries is used. All segments must fit together: if two of them contain
/// different writes for the same entry, the log ends before that entry, because nothing shows which one is right.
/// </summary>
internal sealed class ArchivedLog
{
    private readonly IReadOnlyList<TimelinePart> _parts;
    private readonly List<ArchiveSegment> _pieces;
    private readonly ArchiveDownloads _downloads;
    private readonly Dictionary<ArchiveSegment, PointInTimeException> _failures = [];

    // The obstacles of entries, in the segments that were searched for them.
    private readonly Dictionary<LogIndex, string> _obstacles = [];

    private ArchivedLog(IReadOnlyList<TimelinePart> parts, List<ArchiveSegment> pieces, ArchiveDownloads downloads) =>
        (_parts, _pieces, _downloads) = (parts, pieces, downloads);

    /// <summary>The newest timeline in this log, and the last of its entries that may be restored.</summary>
    public TimelinePart Head => _parts[0];

    /// <summary>The last entry of any segment, whether or not that can be read; null if there is no segment.</summary>
    public long? LastIndex => _pieces.Max(piece => (long?)piece.LastUsed.Value);

    /// <summary>The fingerprints of the SQLite libraries that executed the entries, from the segments read so far.</summary>
    public HashSet<string> SqliteFingerprints { get; } = [];

    /// <summary>Describes the segments that could not be read so far.</summary>
    public IEnumerable<string> Failures => _failures.Values.Select(failure => failure.Message);

    /// <summary>The <see cref="Failures"/>, for a restore that has succeeded without these segments.</summary>
    public IEnumerable<string> Warnings => Failures.Select(failure => $"{failure} It was skipped.");

    /// <summary>The times at which the nodes confirmed where the log ended. An ancestor's say nothing about this timeline.</summary>
    public IReadOnlyList<LogEnd> Ends { get; private init; } = [];

    /// <summary>Finds the segments of a log.</summary>
    /// <param name="folders">The directories to search, also in object stores.</param>
    /// <param name="parts">The timelines that share the log, the newest first, as from <see cref="Timeline.LogOf"/>.</param>
    /// <param name="downloads">Downloads segments from object stores. Must not be disposed before the log is read.</param>
    /// <exception cref="PointInTimeException">There are none.</exception>
    public static ArchivedLog Open(IReadOnlyList<string> folders, IReadOnlyList<TimelinePart> parts, ArchiveDownloads downloads)
    {
        var (all, ends) = downloads.List(folders);
        if (Of(all, ends, parts, downloads) is { _pieces.Count: > 0 } log)
        {
            return log;
        }

        var names = string.Join(" and ", folders);
        const string IfNew = "If the cluster is new, try again in a minute (--archive-every).";
        throw new PointInTimeException(
            all.Count == 0
                ? $"No log archive (distdb-log-*.db) was found in {names}. Use the directory given to a node's --archive option. {IfNew}"
                : $"The backup belongs to the timeline {parts[^1].Timeline}, but the archive in {names} belongs to "
                    + $"{NameList.Abbreviate([.. all.Select(p => Timeline.ShortIdOf(p.TimelineId)).Distinct()])}. Use the archive of a "
                    + $"node of the same cluster. {IfNew}"
        );
    }

    /// <summary>Like <see cref="Open"/>, for files that are already listed. The result may be empty.</summary>
    public static ArchivedLog Of(
        IEnumerable<ArchiveSegment> segments,
        IEnumerable<LogEnd> ends,
        IReadOnlyList<TimelinePart> parts,
        ArchiveDownloads downloads
    )
    {
        // The head is not cut off at its last entry, because the next entry shows whether a time is before the branch.
        var limits = parts.DistinctBy(part => part.Timeline.Id).ToDictionary(part => part.Timeline.Id, part => part.LastIndex);
        limits[parts[0].Timeline.Id] = long.MaxValue;
        var pieces =
            from segment in segments
            where segment.First.Value <= limits.GetValueOrDefault(segment.TimelineId, -1)
            orderby segment.First
            select segment with
            {
                LastUsed = new(Math.Min(segment.Last.Value, limits[segment.TimelineId])),
            };
        return new(parts, [.. pieces], downloads) { Ends = [.. ends.Where(end => end.TimelineId == parts[0].Timeline.Id)] };
    }

    /// <summary>Reads consecutive entries, up to the first gap.</summary>
    /// <param name="lastWrite">The <see cref="LastWrite"/> before it, which the first segment must continue; null if unknown.</param>
    /// <exception cref="PointInTimeException">No segment with an entry can be read, or the segments contradict each other.</exception>
    /// <exception cref="DiskFullException">A download or a decrypted segment does not fit.</exception>
    public IEnumerable<ArchivedEntry> Read(LogIndex from, long? lastWrite = null)
    {
        List<ArchiveSegment> candidates = [];
        Dictionary<ArchiveSegment, Dictionary<LogIndex, long?>> listed = [];
        var looked = 0;
        for (var next = from; ; )
        {
            for (; looked < _pieces.Count && _pieces[looked].First <= next; looked++)
            {
                candidates.Add(_pieces[looked]);
            }

            candidates.FindAll(piece => piece.LastUsed < next).ForEach(piece => listed.Remove(piece));
            candidates.RemoveAll(piece => piece.LastUsed < next);
            if (candidates.Count == 0)
            {
                yield break;
            }

            // A damaged segment stays a candidate, because its later entries may be the only good ones.
            var start = next;
            var ordered = candidates.OrderBy(_failures.ContainsKey).ThenByDescending(piece => piece.LastUsed).ToList();
            foreach (var piece in ordered.TakeWhile(_ => next == start))
            {
                var overlapping = candidates.Concat(_pieces.Skip(looked).TakeWhile(later => later.First <= piece.LastUsed));
                var others = overlapping.Where(other => other != piece).ToList();
                others.FindAll(other => !listed.ContainsKey(other)).ForEach(other => listed[other] = List(other));
                using var entries = Continue(piece, next, lastWrite).GetEnumerator();
                while (next <= piece.LastUsed && TryMoveNext(piece, entries))
                {
                    var write = LastWrite.Of(entries.Current.Entry);
                    if (
                        others.Find(other => listed[other].GetValueOrDefault(next, write) != write && Differs(other, next, write)) is
                        { } rival
                    )
                    {
                        throw Contradiction(piece, rival, next);
                    }

                    (next, lastWrite) = (next.Next, write ?? lastWrite);
                    yield return entries.Current with
                    {
                        Obstacle = _obstacles.GetValueOrDefault(entries.Current.Entry.Index) ?? entries.Current.Obstacle,
                    };
                }
            }

            if (next == start)
            {
                var failure = _failures[ordered[0]];
                throw new PointInTimeException(
                    $"{failure.Message} No other usable file contains entry {next}. Add another node's archive, or restore to a point "
                        + $"before entry {next}.",
                    failure.InnerException
                );
            }
        }
    }

    /// <summary>Reads all available entries up to an index, in order. There may be gaps.</summary>
    public IEnumerable<ArchivedEntry> ReadUpTo(LogIndex last)
    {
        for (LogIndex? from = new LogIndex(1); from <= last; )
        {
            var next = from.Value;
            foreach (var entry in Read(next).TakeWhile(e => e.Entry.Index <= last))
            {
                next = entry.Entry.Index.Next;
                yield return entry;
            }

            from = FirstAfter(next);
        }
    }

    /// <summary>
    /// The last of the entries that are missing after the end of a read; null if the archive really ends there. A node records the end of
    /// the log only when its archive has passed it, so this also notices if the newest segment is lost.
    /// </summary>
    public LogIndex? EndOfGapAfter(LogIndex reached) =>
        FirstAfter(reached.Next)?.Previous ?? Ends.Where(end => end.Index > reached.Value).Max(end => (LogIndex?)new(end.Index));

    /// <summary>The first available entry after a gap at the given index; null if there is none.</summary>
    private LogIndex? FirstAfter(LogIndex index) => _pieces.Find(p => p.First > index)?.First;

    /// <summary>
    /// Reads every segment with entries after an index completely, also if others have the same. See <see cref="Failures"/>.
    /// </summary>
    /// <param name="progress">Receives the number of segments that were read, and their total number.</param>
    /// <returns>That total.</returns>
    public int VerifyAfter(LogIndex index, Action<long, long?> progress, CancellationToken cancellationToken)
    {
        var pieces = _pieces.FindAll(piece => piece.LastUsed > index);
        foreach (var (number, piece) in pieces.Index())
        {
            using var entries = Continue(piece, piece.First, lastWrite: null).GetEnumerator();
            while (TryMoveNext(piece, entries))
            {
                cancellationToken.ThrowIfCancellationRequested();
            }

            progress(number + 1, pieces.Count);
        }

        return pieces.Count;
    }

    private static PointInTimeException Contradiction(ArchiveSegment first, ArchiveSegment second, LogIndex index) =>
        new(
            $"The archive files {first.Location} and {second.Location} contain different writes as entry {index}. Two clusters have run "
                + $"on copies of the same data directory. Restore to a point before entry {index}, or move the files of the other "
                + "cluster out of the archive."
        );

    /// <summary>
    /// Lists the writes of a segment that overlaps the one being read, and notes its obstacles. Not every node has recorded an obstacle,
    /// and with the files of such a node alone, the restore would silently have data that the cluster has rejected.
    /// </summary>
    private Dictionary<LogIndex, long?> List(ArchiveSegment piece)
    {
        Dictionary<LogIndex, long?> writes = [];
        Try(piece, () =>
        {
            using var reader = new ArchiveSegmentReader(piece, _downloads);
            foreach (var (index, write, obstacle) in reader.List().Where(entry => entry.Index <= piece.LastUsed))
            {
                writes[index] = write;
                if (obstacle is not null)
                {
                    _obstacles[index] = obstacle;
                }
            }

            return true;
        });
        return writes;
    }

    /// <summary>Whether a segment really has another entry than a write, and not just a damaged checksum.</summary>
    private bool Differs(ArchiveSegment piece, LogIndex index, long? write) =>
        Try(piece, () => LastWrite.Of(Continue(piece, index, lastWrite: null).First().Entry) != write);

    /// <summary>Reads the next entry of a segment. False at its end, and after a failure.</summary>
    private bool TryMoveNext(ArchiveSegment piece, IEnumerator<ArchivedEntry> entries) => Try(piece, entries.MoveNext);

    /// <summary>Returns the result of reading a segment. False if the segment cannot be used, which is recorded.</summary>
    private bool Try(ArchiveSegment piece, Func<bool> read)
    {
        try
        {
            return read();
        }
        catch (Exception e) when (ArchiveSegmentReader.Explain(piece, e) is { } failure)
        {
            _failures[piece] = failure;
            return false;
        }
    }

    /// <summary>Reads a segment from an entry on, if it continues the log that was read so far.</summary>
    private IEnumerable<ArchivedEntry> Continue(ArchiveSegment piece, LogIndex from, long? lastWrite)
    {
        using var reader = new ArchiveSegmentReader(piece, _downloads);
        SqliteFingerprints.Add(reader.Sqlite);
        if (lastWrite is not null && LastWrite.Differ(lastWrite, LastWriteBefore(reader, piece, from)))
        {
            throw new PointInTimeException(
                $"The archive file {piece.Location} does not continue entry {from.Previous} of the backup and the earlier files. It was "
                    + "written by a cluster that ran on another copy of the data directory."
            );
        }

        foreach (var entry in reader.Read(from))
        {
            yield return entry;
        }
    }

    /// <summary>
    /// Null if that write is damaged in this segment. Its later entries may be the only good ones, so they are still used.
    /// </summary>
    private long? LastWriteBefore(ArchiveSegmentReader reader, ArchiveSegment piece, LogIndex index)
    {
        long? found = null;
        _ = Try(piece, () => (found = reader.LastWriteAt(index.Previous)) is not null);
        return found;
    }
}
