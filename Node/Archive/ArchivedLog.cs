using DistDb.Node.Database.Files;
using DistDb.Node.Disk;
using DistDb.Node.ObjectStorage;
using DistDb.Node.Raft;
using Microsoft.Data.Sqlite;

namespace DistDb.Node.Archive;

/// <summary>
/// A cluster's log, combined from the archived segments of any of its nodes. Segments may overlap. If one cannot be read, another one with
/// the same entries is used.
/// </summary>
internal sealed class ArchivedLog
{
    private readonly Guid _clusterId;
    private readonly List<ArchiveSegment> _pieces;
    private readonly ArchiveDownloads _downloads;
    private readonly Dictionary<ArchiveSegment, PointInTimeException> _failures = [];

    // The overruled entries in the segments that were searched for them.
    private readonly Dictionary<LogIndex, ArchivedEntry> _overruled = [];
    private readonly HashSet<ArchiveSegment> _searched = [];

    private ArchivedLog(Guid clusterId, List<ArchiveSegment> pieces, ArchiveDownloads downloads)
    {
        _clusterId = clusterId;
        _pieces = pieces;
        _downloads = downloads;
    }

    /// <summary>The fingerprints of the SQLite libraries that executed the entries, from the segments read so far.</summary>
    public HashSet<string> SqliteFingerprints { get; } = [];

    /// <summary>Describes the segments that could not be read so far.</summary>
    public IEnumerable<string> Warnings => _failures.Values.Select(failure => $"{failure.Message} It was skipped.");

    /// <summary>The times at which the nodes confirmed where the log ended.</summary>
    public IReadOnlyList<LogEnd> Ends { get; private init; } = [];

    /// <summary>Finds a cluster's segments.</summary>
    /// <param name="folders">The folders to search, also in object stores.</param>
    /// <param name="downloads">Downloads segments from object stores. Must not be disposed before the log is read.</param>
    /// <exception cref="PointInTimeException">There are none.</exception>
    public static ArchivedLog Open(IReadOnlyList<string> folders, Guid clusterId, ArchiveDownloads downloads)
    {
        List<string> files = [];
        foreach (var folder in folders)
        {
            try
            {
                files.AddRange(ObjectLocation.IsLocation(folder) ? downloads.List(folder) : Directory.GetFiles(folder));
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                throw new PointInTimeException($"The archive {folder} cannot be read: {e.Message}", e);
            }
        }

        var all = ArchiveSegment.Find(files).ToList();
        var own = all.Where(p => p.ClusterId == clusterId).OrderBy(p => p.First).ToList();
        var names = string.Join(" and ", folders);
        const string IfNew = "If the cluster is new, try again in a minute (--archive-every).";
        return own.Count > 0 ? new(clusterId, own, downloads) { Ends = [.. files.Select(LogEnd.TryParse).OfType<LogEnd>()] }
            : all.Count == 0
                ? throw new PointInTimeException(
                    $"No log archive (distdb-log-*.db) was found in {names}. Use the folder given to a node's --archive option. {IfNew}"
                )
            : throw new PointInTimeException(
                $"The backup belongs to the cluster {clusterId}, but the archive in {names} belongs to "
                    + $"{string.Join(" and ", all.Select(p => p.ClusterId).Distinct())}. Use the archive of a node of the "
                    + $"same cluster. {IfNew}"
            );
    }

    /// <summary>Reads consecutive entries, up to the first gap.</summary>
    /// <exception cref="PointInTimeException">No segment with an entry can be read.</exception>
    /// <exception cref="DiskFullException">A download or a decrypted segment does not fit.</exception>
    public IEnumerable<ArchivedEntry> Read(LogIndex from)
    {
        List<ArchiveSegment> candidates = [];
        var looked = 0;
        for (var next = from; ; )
        {
            for (; looked < _pieces.Count && _pieces[looked].First <= next; looked++)
            {
                candidates.Add(_pieces[looked]);
            }

            candidates.RemoveAll(piece => piece.Last < next);
            if (candidates.Count == 0)
            {
                yield break;
            }

            // A damaged segment stays a candidate, because its later entries may be the only good ones.
            var start = next;
            var ordered = candidates.OrderBy(_failures.ContainsKey).ThenByDescending(piece => piece.Last).ToList();
            foreach (var piece in ordered.TakeWhile(_ => next == start))
            {
                var overlapping = candidates.Concat(_pieces.Skip(looked).TakeWhile(later => later.First <= piece.Last));
                FindOverruled(overlapping.Where(other => other != piece));
                using var entries = Read(piece, next).GetEnumerator();
                while (TryMoveNext(piece, entries))
                {
                    next = next.Next;
                    yield return entries.Current is { Overruled: null, Entry.Index: var index }
                        ? _overruled.GetValueOrDefault(index, entries.Current)
                        : entries.Current;
                }
            }

            if (next == start)
            {
                var failure = _failures[ordered[0]];
                throw new PointInTimeException(
                    $"{failure.Message} No other usable file has entry {next}. Add another node's archive, or restore to a point before "
                        + $"entry {next}.",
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

    /// <summary>The first available entry after a gap at the given index; null if there is none.</summary>
    public LogIndex? FirstAfter(LogIndex index) => _pieces.Find(p => p.First > index)?.First;

    /// <summary>
    /// Notes the overruled entries of segments. Only the nodes that have won a vote mark its entry. With the loser's backup and segment
    /// alone, the entry would have its recorded effect, and the restore would silently have data that the cluster has rejected.
    /// </summary>
    private void FindOverruled(IEnumerable<ArchiveSegment> pieces)
    {
        foreach (var piece in pieces.Where(_searched.Add))
        {
            using var entries = ReadOverruled(piece).GetEnumerator();
            while (TryMoveNext(piece, entries))
            {
                _overruled[entries.Current.Entry.Index] = entries.Current;
            }
        }
    }

    /// <summary>Reads only the marked entries, so that damage in others hides none of them.</summary>
    private IEnumerable<ArchivedEntry> ReadOverruled(ArchiveSegment piece)
    {
        using var connection = PlainSqlite.Open(_downloads.Require(piece), SqliteOpenMode.ReadOnly);
        foreach (var index in PlainSqlite.Read(connection, "SELECT idx FROM entries WHERE overruled IS NOT NULL", row => row.GetInt64(0)))
        {
            yield return Read(piece, new(index)).First();
        }
    }

    /// <summary>Reads the next entry of a segment. False at its end, and after a failure, which is recorded.</summary>
    private bool TryMoveNext(ArchiveSegment piece, IEnumerator<ArchivedEntry> entries)
    {
        try
        {
            return entries.MoveNext();
        }
        catch (PointInTimeException e)
        {
            _failures[piece] = e;
        }
        catch (Exception e) when (e is SqliteException or InvalidCastException or InvalidOperationException)
        {
            _failures[piece] = Damaged(piece, e.Message, e);
        }

        return false;
    }

    private IEnumerable<ArchivedEntry> Read(ArchiveSegment piece, LogIndex from)
    {
        using var connection = PlainSqlite.Open(_downloads.Require(piece), SqliteOpenMode.ReadOnly);
        var sqlite = ReadHead(piece, connection);

        // Segments of 0.3 lack this column. They are not damaged, and their entries are refused later with better advice.
        var hasExtensions = PlainSqlite.Texts(connection, "SELECT name FROM pragma_table_info('entries')").Contains("extensions");
        using var select = connection.CreateCommand();
        select.CommandText =
            $"SELECT {EntryRow.Columns}, overruled, {(hasExtensions ? "extensions" : "NULL")} FROM entries WHERE idx >= $from ORDER BY idx";
        select.Parameters.AddWithValue("$from", from.Value);
        using var rows = select.ExecuteReader();
        var next = from;
        while (rows.Read())
        {
            if (!EntryRow.TryRead(rows, out var row) || row.Index != next || next > piece.Last)
            {
                throw Damaged(piece, $"entry {next} is corrupted");
            }

            ulong? overruled = rows.IsDBNull(5) ? null : unchecked((ulong)rows.GetInt64(5));
            var entry = new ArchivedEntry(row.ToEntry(), overruled, sqlite, rows.IsDBNull(6) ? null : rows.GetString(6));
            next = next.Next;
            yield return entry;
        }

        if (next != piece.Last.Next)
        {
            throw Damaged(piece, $"entry {next} is missing");
        }
    }

    /// <summary>Checks a segment's header, and returns the fingerprint of its SQLite library.</summary>
    private string ReadHead(ArchiveSegment piece, SqliteConnection connection)
    {
        using var select = connection.CreateCommand();
        select.CommandText = "SELECT format, cluster_id, node, first_index, last_index, sqlite FROM piece";
        using var row = select.ExecuteReader();
        if (!row.Read())
        {
            throw Damaged(piece, "its description is missing");
        }

        if (row.GetInt64(0) is var format && format != ArchiveSegmentWriter.Format)
        {
            throw new PointInTimeException(
                $"{piece.Path} has format {format}, but this version of DistDb reads format "
                    + $"{ArchiveSegmentWriter.Format}. Use the version that wrote it."
            );
        }

        if (
            row.GetString(1) != _clusterId.ToString()
            || row.GetInt64(2) != piece.Node.Value
            || row.GetInt64(3) != piece.First.Value
            || row.GetInt64(4) != piece.Last.Value
        )
        {
            throw Damaged(piece, "its content does not match its name");
        }

        var sqlite = row.GetString(5);
        SqliteFingerprints.Add(sqlite);
        return sqlite;
    }

    private static PointInTimeException Damaged(ArchiveSegment piece, string what, Exception? inner = null) =>
        new($"The archive file {piece.Path} is damaged: {what.TrimEnd('.')}.", inner);
}
