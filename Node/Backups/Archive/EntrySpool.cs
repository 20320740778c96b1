using DistDb.Data.Core;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Raft;

namespace DistDb.Node.Backups.Archive;

/// <summary>
/// Keeps archived entries in a temporary file, and finds those of a database. So thousands of databases can be replayed one after the
/// other, without reading the whole archive for each. All methods throw an <see cref="IOException"/> if the disk fails or is full.
/// </summary>
/// <param name="path">The file to create. The caller deletes it.</param>
internal sealed class EntrySpool(string path) : IDisposable
{
    /// <summary>Entries are written when this many bytes have been collected.</summary>
    private const int BufferBytes = 64 << 10;

    private readonly CountedFile _file = new(path);
    private readonly WireWriter _buffer = new();
    private readonly Dictionary<string, List<(long Index, long Offset, int Bytes)>> _places = [];

    /// <summary>Adds an entry, in any order.</summary>
    /// <param name="names">The names under which it is found.</param>
    public void Add(ArchivedEntry archived, IEnumerable<string> names)
    {
        var (entry, sqlite, obstacle) = archived;
        var start = _buffer.BytesWritten;
        _buffer.WriteSigned(entry.Term.Value);
        _buffer.WriteByte((byte)entry.Kind);
        _buffer.WriteBytes(entry.Data.Span);
        _buffer.WriteText(sqlite);
        _buffer.WriteOptionalText(obstacle);
        foreach (var name in names)
        {
            var places = _places.GetValueOrDefault(name) ?? (_places[name] = []);
            places.Add((entry.Index.Value, _file.Position + start, _buffer.BytesWritten - start));
        }

        if (_buffer.BytesWritten >= BufferBytes)
        {
            Flush();
        }
    }

    /// <summary>Reads the entries with any of the names, in the order of the log.</summary>
    public IEnumerable<ArchivedEntry> Read(IEnumerable<string> names)
    {
        Flush();
        using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
        foreach (var (index, offset, byteCount) in names.SelectMany(name => _places.GetValueOrDefault(name) ?? []).Distinct().Order())
        {
            var bytes = new byte[byteCount];
            file.Position = offset;
            file.ReadExactly(bytes);
            yield return Decode(index, new(bytes));
        }
    }

    public void Dispose() => _file.Dispose();

    private static ArchivedEntry Decode(long index, WireReader reader)
    {
        Entry entry = new(new(index), new(reader.ReadSigned()), (EntryKind)reader.ReadByte(), reader.ReadBytes());
        return new(entry, reader.ReadText(), reader.ReadOptionalText());
    }

    private void Flush()
    {
        _file.Write(_buffer.Written.Span);
        _buffer.Clear();
    }
}
