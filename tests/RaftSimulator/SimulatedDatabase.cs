using System.Buffers.Binary;
using DistDb.Node.Raft;

namespace DistDb.Tests.RaftSimulator;

/// <summary>
/// A node's state machine. Its state is the chained hash of all applied entries. After a crash, it may lack the last ones.
/// </summary>
internal sealed class SimulatedDatabase
{
    // From the durable state to the latest. A crash returns to any of them.
    private readonly List<ulong> _states = [0];

    public LogIndex Applied { get; private set; }

    /// <summary>The last applied entry that a crash cannot undo.</summary>
    public LogIndex Durable { get; private set; }

    public ulong State => _states[^1];

    /// <summary>The commands applied since the last start, for waiting clients.</summary>
    public HashSet<long> Commands { get; } = [];

    public void Apply(Entry entry)
    {
        Applied = Applied.Next;
        _states.Add(SafetyChecker.Extend(State, entry));
        if (entry.Kind == EntryKind.Command)
        {
            Commands.Add(BinaryPrimitives.ReadInt64LittleEndian(entry.Data.Span));
        }
    }

    public void MarkDurable() => MarkDurable(Applied);

    /// <summary>A crash cannot undo the entries up to this one, which is applied.</summary>
    public void MarkDurable(LogIndex index)
    {
        _states.RemoveRange(0, _states.Count - 1 - (int)(Applied - index));
        Durable = index;
    }

    /// <summary>Returns to the state after an entry, from <see cref="Durable"/> to <see cref="Applied"/>.</summary>
    public void Crash(LogIndex kept)
    {
        Commands.Clear();
        _states.RemoveRange((int)(kept - Durable) + 1, (int)(Applied - kept));
        Applied = kept;
        MarkDurable();
    }

    /// <summary>Replaces the content with another node's, or with that of an earlier time.</summary>
    public void Replace(LogIndex index, ulong state)
    {
        Applied = index;
        _states.Add(state);
        MarkDurable();
    }
}
