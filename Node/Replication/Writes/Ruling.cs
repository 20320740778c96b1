namespace DistDb.Node.Replication.Writes;

/// <summary>Why a node applies an entry with its own effect, although the leader recorded another one (ADR 9).</summary>
internal enum Ruling
{
    /// <summary>A majority of the voters has the same effect, or an operator has chosen this node's file.</summary>
    Majority,

    /// <summary>No file with the recorded effect is left, and this node's is the best of the others.</summary>
    Survivor,

    /// <summary>The vote has no winner, and the lane cannot wait any longer. The file remains suspect.</summary>
    Undecided,
}
