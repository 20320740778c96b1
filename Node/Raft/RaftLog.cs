namespace DistDb.Node.Raft;

/// <summary>
/// The core's view of the log: the entries on disk, followed by those that are not written yet. Invariant: <c>_unstable</c> is contiguous
/// and replaces everything in the store from its first index on.
/// </summary>
internal sealed class RaftLog(ILogStore store, Membership initial)
{
    private readonly List<Entry> _unstable = [];

    public MembershipHistory Memberships { get; } = new(store, initial);

    /// <summary>Entries that are not on disk yet.</summary>
    public IReadOnlyList<Entry> Unstable => _unstable;

    /// <summary>The position before the first readable entry.</summary>
    public LogIndex BaseIndex => store.BaseIndex;

    public LogIndex LastIndex => _unstable.Count > 0 ? _unstable[^1].Index : store.LastIndex;

    public Term LastTerm => TermAt(LastIndex)!.Value;

    /// <summary>The term at an index (zero at index zero); null after the end and before the base.</summary>
    public Term? TermAt(LogIndex index)
    {
        if (index > LastIndex || index < BaseIndex)
        {
            return null;
        }

        return _unstable.Count > 0 && index >= _unstable[0].Index ? _unstable[(int)(index - _unstable[0].Index)].Term : store.TermAt(index);
    }

    public void Append(Entry entry)
    {
        Invariant.Check(entry.Index == LastIndex.Next, "entries are appended without gaps");
        Add(entry);
    }

    /// <summary>Removes the entry at <paramref name="index"/> and all after it, so that the leader's entry can replace it.</summary>
    public void TruncateFrom(LogIndex index, Entry replacement)
    {
        Invariant.Check(replacement.Index == index, "truncated entries are replaced");
        if (_unstable.Count > 0 && index > _unstable[0].Index)
        {
            var keep = (int)(index - _unstable[0].Index);
            _unstable.RemoveRange(keep, _unstable.Count - keep);
        }
        else
        {
            _unstable.Clear();
        }

        Memberships.TruncateFrom(index);
        Add(replacement);
    }

    /// <summary>The entries of [from, to] until <paramref name="bytesMax"/> is exceeded; at least one.</summary>
    public IReadOnlyList<Entry> Read(LogIndex from, LogIndex to, int bytesMax)
    {
        if (_unstable.Count == 0 || from < _unstable[0].Index)
        {
            // Read either from disk or from memory. The rest goes into the next message, which keeps the code simple.
            var stableTo = _unstable.Count == 0 ? to : LogIndex.Min(to, _unstable[0].Index.Previous);
            return store.Read(from, stableTo, bytesMax);
        }

        var first = (int)(from - _unstable[0].Index);
        var last = (int)(to - _unstable[0].Index);
        var count = 0;
        for (long bytes = 0; first + count <= last; count++)
        {
            bytes += _unstable[first + count].Data.Length;
            if (count > 0 && bytes > bytesMax)
            {
                break;
            }
        }

        return _unstable.GetRange(first, count);
    }

    /// <summary>Records that all entries are on disk.</summary>
    public void MarkStable()
    {
        if (_unstable.Count > 0)
        {
            Invariant.Check(store.LastIndex == _unstable[^1].Index, "the store contains all entries written to it");
            _unstable.Clear();
        }
    }

    /// <summary>Whether a log with this last entry is at least as up to date as this one (Raft §5.4.1).</summary>
    public bool IsUpToDate(LogIndex lastIndex, Term lastTerm) => new LogPosition(lastTerm, lastIndex).IsAtLeast(new(LastTerm, LastIndex));

    /// <summary>
    /// The last position at or before <paramref name="index"/> whose term is at most <paramref name="term"/>. No later entry can match a
    /// log that has <paramref name="term"/> at <paramref name="index"/>. Skips whole terms at once (Raft §5.3, end). Returns the position
    /// before the base if not even the base can match, because earlier entries are no longer known.
    /// </summary>
    public LogIndex LastPossibleMatch(LogIndex index, Term term)
    {
        var at = LogIndex.Min(index, LastIndex);
        while (at >= BaseIndex && TermAt(at)!.Value > term)
        {
            at = at.Previous;
        }

        return at;
    }

    private void Add(Entry entry)
    {
        _unstable.Add(entry);
        if (entry.Kind == EntryKind.Configuration)
        {
            Memberships.Append(entry);
        }
    }
}
