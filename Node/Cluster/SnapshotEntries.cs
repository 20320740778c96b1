using DistDb.Node.Raft;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Node.Cluster;

/// <summary>
/// The log entries that come with a snapshot of the cluster's file, up to the snapshot's own. The receiver never applies them. It keeps
/// them for the voters that have older files: if it became the leader with a log that began after the snapshot, it would make those voters
/// give up what may be the last files of a database (docs/design/integrity.md). Numbers are little endian; the sizes are in bytes.
/// <code>
/// file:  index (8) and term (8) of the entry before the first one, entries up to the end
/// entry: term (8), kind (1), length (4), data
/// </code>
/// </summary>
internal static class SnapshotEntries
{
    /// <summary>The name of the file in a snapshot's directory. No database can have it.</summary>
    public const string FileName = "entries";

    private const int HeaderBytes = 16;
    private const int EntryHeaderBytes = 13;

    /// <summary>Each batch costs a sync of the log.</summary>
    private const int BatchBytes = 1 << 20;

    /// <summary>The size of the result of <see cref="Encode"/>.</summary>
    /// <inheritdoc cref="Encode"/>
    public static long CountBytes(RaftStorage log, LogIndex after, LogIndex last) =>
        HeaderBytes + ((last - after) * EntryHeaderBytes) + log.CountBytes(after, last);

    /// <summary>Reads committed entries as the pieces of a file, each of at most <see cref="SnapshotChunk.BytesMax"/>.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The log no longer has them.</exception>
    public static IEnumerable<ReadOnlyMemory<byte>> Encode(RaftStorage log, LogIndex after, LogIndex last)
    {
        using var buffer = new MemoryStream();
        using var writer = new BinaryWriter(buffer);
        writer.Write(after.Value);
        writer.Write(log.TermAt(after).Value);
        while (after < last)
        {
            foreach (var entry in log.Read(after.Next, last, SnapshotChunk.BytesMax))
            {
                writer.Write(entry.Term.Value);
                writer.Write((byte)entry.Kind);
                writer.Write(entry.Data.Length);
                writer.Write(entry.Data.Span);
                after = entry.Index;
            }

            foreach (var piece in buffer.ToArray().Chunk(SnapshotChunk.BytesMax))
            {
                yield return piece;
            }

            buffer.SetLength(0);
        }
    }

    /// <summary>The entry after which the log begins with a snapshot: the one before its entries, or its own if it has none.</summary>
    /// <param name="path">The file with its entries, which need not exist.</param>
    /// <exception cref="IOException">The disk failed.</exception>
    public static (LogIndex Index, Term Term) ReadBase(string path, ReceivedSnapshot snapshot)
    {
        if (!File.Exists(path))
        {
            return (snapshot.Index, snapshot.Term);
        }

        using var reader = new BinaryReader(File.OpenRead(path));
        return (new(reader.ReadInt64()), new(reader.ReadInt64()));
    }

    /// <summary>Reads the entries in batches; none if the file does not exist.</summary>
    /// <exception cref="IOException">The disk failed.</exception>
    public static IEnumerable<IReadOnlyList<Entry>> Read(string path)
    {
        if (!File.Exists(path))
        {
            yield break;
        }

        using var file = File.OpenRead(path);
        using var reader = new BinaryReader(file);
        var (index, length) = (new LogIndex(reader.ReadInt64()), file.Length);
        for (file.Position = HeaderBytes; file.Position < length; )
        {
            List<Entry> batch = [];
            for (var end = Math.Min(length, file.Position + BatchBytes); file.Position < end; )
            {
                index = index.Next;
                batch.Add(new(index, new(reader.ReadInt64()), (EntryKind)reader.ReadByte(), reader.ReadBytes(reader.ReadInt32())));
            }

            yield return batch;
        }
    }
}
