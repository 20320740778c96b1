namespace DistDb.Node.Raft;

/// <summary>The last entry of a log.</summary>
internal readonly record struct LogPosition(Term Term, LogIndex Index)
{
    /// <summary>Whether a log that ends here is at least as up to date as one that ends at another position (Raft §5.4.1).</summary>
    public bool IsAtLeast(LogPosition other) => Term > other.Term || (Term == other.Term && Index >= other.Index);
}
