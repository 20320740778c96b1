namespace DistDb.Node.Replication.Integrity;

/// <summary>What is known about a replica's content.</summary>
internal enum ContentState
{
    /// <summary>Nothing is known to be wrong with it.</summary>
    Good,

    /// <summary>It differs from a majority's, and an operator asked for a report only.</summary>
    Outvoted,

    /// <summary>It is bad, and is being replaced with a copy of another replica's.</summary>
    BeingReplaced,
}
