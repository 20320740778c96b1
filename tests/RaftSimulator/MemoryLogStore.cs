using DistDb.Node.Raft;

namespace DistDb.Tests.RaftSimulator;

/// <summary>An in-memory log store. Writes are atomic and durable.</summary>
internal sealed class MemoryLogStore : ILogStore
{
    private readonly List<Entry> _entries = [];

    public HardState HardState { get; private set; }

    public LogIndex BaseIndex { get; private set; }

    public Term BaseTerm { get; private set; }

    public Membership? BaseMembership { get; private set; }

    /// <summary>The latest configuration in the log; null if there is none.</summary>
    public Membership? LatestMembership => MembershipAt(LastIndex);

    public LogIndex LastIndex => BaseIndex + _entries.Count;

    public IReadOnlyList<Entry> Entries => _entries;

    public Entry this[LogIndex index] => _entries[(int)(index - BaseIndex) - 1];

    public Term TermAt(LogIndex index) => index == BaseIndex ? BaseTerm : this[index].Term;

    public IReadOnlyList<Entry> Read(LogIndex from, LogIndex to, int bytesMax)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(from, BaseIndex);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(to.Value, LastIndex.Value);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(from.Value, to.Value);
        var read = new List<Entry> { this[from] };
        long bytes = read[0].Data.Length;
        for (var index = from.Next; index <= to; index = index.Next)
        {
            bytes += this[index].Data.Length;
            if (bytes > bytesMax)
            {
                break;
            }

            read.Add(this[index]);
        }

        return read;
    }

    public IReadOnlyList<Entry> ReadConfigurations() => [.. _entries.Where(e => e.Kind == EntryKind.Configuration)];

    /// <summary>The latest configuration up to an index; null if there is none.</summary>
    public Membership? MembershipAt(LogIndex index) =>
        _entries.LastOrDefault(e => e.Kind == EntryKind.Configuration && e.Index <= index) is { } entry
            ? MembershipCodec.Decode(entry.Data.Span)
            : BaseMembership;

    /// <summary>Copies the current content.</summary>
    public MemoryLogStore Copy()
    {
        var copy = new MemoryLogStore
        {
            HardState = HardState,
            BaseIndex = BaseIndex,
            BaseTerm = BaseTerm,
            BaseMembership = BaseMembership,
        };
        copy._entries.AddRange(_entries);
        return copy;
    }

    /// <summary>Performs one atomic write, as requested by <see cref="Ready"/>.</summary>
    public void Write(HardState? hardState, IReadOnlyList<Entry> entries)
    {
        HardState = hardState ?? HardState;
        if (entries.Count > 0)
        {
            DropFrom(entries[0].Index);
            _entries.AddRange(entries);
        }
    }

    /// <summary>Removes the entries that a snapshot contains.</summary>
    public void CutTo(LogIndex index)
    {
        var term = TermAt(index);
        BaseMembership = MembershipAt(index);
        _entries.RemoveRange(0, (int)(index - BaseIndex));
        (BaseIndex, BaseTerm) = (index, term);
    }

    /// <summary>Starts the log after a snapshot. Keeps the following entries only if the log contains the snapshot's last entry.</summary>
    public void InstallBase(LogIndex index, Term term, Membership? membership = null)
    {
        if (index < BaseIndex)
        {
            return;
        }

        if (index <= LastIndex && TermAt(index) == term)
        {
            CutTo(index);
            return;
        }

        _entries.Clear();
        (BaseIndex, BaseTerm, BaseMembership) = (index, term, membership);
    }

    /// <summary>Simulates a fault: starts the log after a snapshot and keeps the following entries, even if they conflict.</summary>
    public void InstallBaseBelow(LogIndex index, Term term, Membership? membership)
    {
        _entries.RemoveRange(0, (int)Math.Min(_entries.Count, index - BaseIndex));
        (BaseIndex, BaseTerm, BaseMembership) = (index, term, membership);
    }

    /// <summary>Removes entries. Also simulates a disk that loses them.</summary>
    public void DropFrom(LogIndex index)
    {
        var keep = (int)(index - BaseIndex) - 1;
        _entries.RemoveRange(keep, _entries.Count - keep);
    }

    /// <summary>Simulates a disk that loses the term and vote.</summary>
    public void ForgetHardState() => HardState = default;
}
