using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Raft;
using Microsoft.Data.Sqlite;

namespace DistDb.Node.Backups.Archive;

/// <summary>
/// Reads a segment that <see cref="ArchiveSegmentWriter"/> has written. Its members throw a <see cref="PointInTimeException"/> or another
/// exception for which <see cref="Explain"/> has a result if the segment cannot be used. Not thread safe.
/// </summary>
internal sealed class ArchiveSegmentReader : IDisposable
{
    private readonly ArchiveSegment _segment;
    private readonly SqliteConnection _connection;
    private readonly long? _previousWrite;

    /// <summary>Opens a segment, which is downloaded and decrypted if necessary, and checks its header.</summary>
    public ArchiveSegmentReader(ArchiveSegment segment, ArchiveDownloads downloads)
    {
        _segment = segment;
        _connection = PlainSqlite.Open(downloads.Require(segment), SqliteOpenMode.ReadOnly);
        try
        {
            (Sqlite, Timeline, _previousWrite) = ReadHeader();
        }
        catch
        {
            _connection.Dispose();
            throw;
        }
    }

    /// <summary>The fingerprint of the SQLite library that executed its entries.</summary>
    public string Sqlite { get; }

    /// <summary>Its timeline, with the ancestors that were known when it was closed.</summary>
    public Timeline Timeline { get; }

    /// <summary>The error for the operator if an exception means that a segment cannot be used; otherwise null.</summary>
    public static PointInTimeException? Explain(ArchiveSegment segment, Exception error) =>
        error switch
        {
            PointInTimeException known => known,
            SqliteException or InvalidCastException or InvalidOperationException or InvalidDataException or FormatException => Damaged(
                segment,
                error.Message,
                error
            ),
            _ => null,
        };

    /// <summary>The <see cref="LastWrite"/> at one of its entries, or at the one before them; null if the segment does not say.</summary>
    public long? LastWriteAt(LogIndex index)
    {
        var writes = PlainSqlite.Read(
            _connection,
            FormattableString.Invariant(
                $"SELECT idx FROM entries WHERE idx <= {index.Value} AND kind = {(int)EntryKind.Command} ORDER BY idx DESC"
            ),
            row => (LogIndex?)new(row.GetInt64(0))
        );

        // The whole entry is read, so that a damaged checksum is not taken for another write.
        return writes.FirstOrDefault() is { } last ? LastWrite.Of(Read(last).First().Entry) : _previousWrite;
    }

    /// <summary>Lists its entries without reading their data, so that damage in some entries hides nothing about the others.</summary>
    /// <returns>For each entry, the checksum if it is a write, and its obstacle. Nothing is verified.</returns>
    public IEnumerable<(LogIndex Index, long? Write, string? Obstacle)> List() =>
        PlainSqlite.Read(_connection, "SELECT idx, kind, checksum, overruled FROM entries", row =>
            (
                new LogIndex(row.GetInt64(0)),
                row.GetInt64(1) == (long)EntryKind.Command ? row.GetInt64(2) : (long?)null,
                OldFormats.ReadObstacle(row, 3)
            )
        );

    /// <summary>Reads and verifies its entries from an index on.</summary>
    public IEnumerable<ArchivedEntry> Read(LogIndex from)
    {
        using var select = _connection.CreateCommand();
        select.CommandText = $"SELECT {EntryRow.Columns}, overruled FROM entries WHERE idx >= $from ORDER BY idx";
        select.Parameters.AddWithValue("$from", from.Value);
        using var rows = select.ExecuteReader();
        var next = from;
        while (rows.Read())
        {
            if (!EntryRow.TryRead(rows, out var row) || row.Index != next || next > _segment.Last)
            {
                throw Damaged(_segment, $"entry {next} is corrupted");
            }

            var entry = new ArchivedEntry(row.ToEntry(), Sqlite, OldFormats.ReadObstacle(rows, 5));
            next = next.Next;
            yield return entry;
        }

        if (next != _segment.Last.Next)
        {
            throw Damaged(_segment, $"entry {next} is missing");
        }
    }

    public void Dispose() => _connection.Dispose();

    private static PointInTimeException Damaged(ArchiveSegment segment, string what, Exception? inner = null) =>
        new($"The archive file {segment.Location} is damaged: {what.TrimEnd('.')}.", inner);

    private (string Sqlite, Timeline Timeline, long? PreviousWrite) ReadHeader()
    {
        using var select = _connection.CreateCommand();
        select.CommandText = OldFormats.SelectSegmentHeader;
        using var row = select.ExecuteReader();
        if (!row.Read() || row.FieldCount < 10)
        {
            throw Damaged(_segment, "its description is missing");
        }

        if (row.GetInt64(0) is var format && format != ArchiveSegmentWriter.Format)
        {
            throw new PointInTimeException(
                $"{_segment.Location} has format {format}, but this version of DistDb reads format "
                    + $"{ArchiveSegmentWriter.Format}. Use the version that wrote it."
            );
        }

        if (
            row.GetString(1) != _segment.TimelineId.ToString()
            || row.GetInt64(2) != _segment.Node.Value
            || row.GetInt64(3) != _segment.First.Value
            || row.GetInt64(4) != _segment.Last.Value
        )
        {
            throw Damaged(_segment, "its content does not match its name");
        }

        var branch = Branch.Parse(row.IsDBNull(8) ? null : row.GetString(8));
        return (row.GetString(7), new(_segment.TimelineId, branch), row.IsDBNull(9) ? null : row.GetInt64(9));
    }
}
