using DistDb.Node.Raft;

namespace DistDb.Node.Storage;

/// <summary>An entry without its data.</summary>
/// <param name="Frame">The position of the frame that contains it.</param>
/// <param name="Position">The position of its data.</param>
/// <param name="Checksum">Detects changes on disk after the frame was checked.</param>
/// <param name="Length">The size of its data, in bytes.</param>
internal readonly record struct EntryLocation(long Frame, long Position, Term Term, long Checksum, int Length, EntryKind Kind);

/// <summary>
/// The result of all records of a <see cref="LogFile"/>: the state, and the location of each entry. New and replayed records are applied in
/// the same way. Not thread safe.
/// </summary>
internal sealed class LogContents
{
    private readonly List<EntryLocation> _locations = [];
    private readonly List<Entry> _configurations = [];
    private LogIndex _first;
    private LogState? _state;
    private long _stateFrame;

    /// <exception cref="InvalidDataException">No record contained a state.</exception>
    public LogState State => _state ?? throw new InvalidDataException("term and vote are missing");

    public LogIndex LastIndex => State.BaseIndex + _locations.Count;

    /// <summary>The configuration entries, in order. There are only a few.</summary>
    public IReadOnlyList<Entry> Configurations => _configurations;

    /// <summary>The total size of all entries' data, in bytes.</summary>
    public long EntryBytes { get; private set; }

    /// <summary>The first frame that a replay needs.</summary>
    public long FirstFrame => _locations is [var first, ..] ? Math.Min(first.Frame, _stateFrame) : _stateFrame;

    /// <exception cref="ArgumentOutOfRangeException">The log does not contain the entry.</exception>
    public EntryLocation Locate(LogIndex index) =>
        index > State.BaseIndex && index <= LastIndex
            ? _locations[(int)(index - _first)]
            : throw new ArgumentOutOfRangeException(
                nameof(index),
                index,
                $"The log begins after entry {State.BaseIndex} and ends at entry {LastIndex}."
            );

    /// <param name="frame">The position of its frame.</param>
    /// <param name="length">The size of the encoded record, in bytes.</param>
    /// <exception cref="InvalidDataException">Its entries leave a gap.</exception>
    public void Apply(LogRecord record, long frame, int length)
    {
        if (record.State is { } state)
        {
            (_state, _stateFrame) = (state, frame);
            var count = record.ClearsEntries ? _locations.Count : CountBefore(state.BaseIndex.Next);
            Remove(0, count);
            _first += count;
        }

        var position = frame + LogFile.FrameHeaderBytes + length - record.EntriesBytes;
        foreach (var entry in record.Entries)
        {
            position += LogRecord.EntryHeaderBytes;
            Add(entry, new(frame, position, entry.Term, Checksum.OfEntry(entry), entry.Data.Length, entry.Kind));
            position += entry.Data.Length;
        }
    }

    /// <summary>Checks that the replayed records contain a state and all entries after its base.</summary>
    /// <exception cref="InvalidDataException">They do not.</exception>
    public void CheckComplete()
    {
        if (State.BaseIndex.Next != _first && _locations.Count > 0)
        {
            throw new InvalidDataException($"it begins after entry {State.BaseIndex}, but its first entry is {_first}");
        }
    }

    private void Add(Entry entry, EntryLocation location)
    {
        var kept = CountBefore(entry.Index);
        if (kept < _locations.Count)
        {
            Remove(kept, _locations.Count - kept);
        }

        if (kept == 0)
        {
            _first = entry.Index;
        }
        else if (entry.Index != _first + kept)
        {
            throw new InvalidDataException($"entry {_first + kept} is missing");
        }

        _locations.Add(location);
        EntryBytes += location.Length;
        if (entry.Kind == EntryKind.Configuration)
        {
            // A copy, because the data can be a part of a large record.
            _configurations.Add(entry with { Data = entry.Data.ToArray() });
        }
    }

    private int CountBefore(LogIndex index) => (int)Math.Clamp(index.Value - _first.Value, 0, _locations.Count);

    private void Remove(int start, int count)
    {
        EntryBytes -= _locations.Skip(start).Take(count).Sum(l => (long)l.Length);
        _configurations.RemoveAll(e => e.Index >= _first + start && e.Index < _first + start + count);
        _locations.RemoveRange(start, count);
    }
}
