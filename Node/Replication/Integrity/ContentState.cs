namespace DistDb.Node.Replication.Integrity;

/// <summary>The stage of a file in its repair.</summary>
internal enum ContentState
{
    /// <summary>Nothing is known to be wrong with it.</summary>
    Good,

    /// <summary>It differs from a majority's, and an operator asked for a report only.</summary>
    Outvoted,

    /// <summary>It has lost a vote. It stays in place until its copy has arrived, in case the winning file is lost before that.</summary>
    Superseded,

    /// <summary>It is bad, and its lane will set it aside.</summary>
    Condemned,

    /// <summary>It was bad or lost, and the node waits for a copy.</summary>
    Missing,

    /// <summary>Nothing was wrong with it, but the node has skipped entries that change it, and waits for a copy.</summary>
    Outdated,
}
