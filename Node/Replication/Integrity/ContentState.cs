namespace DistDb.Node.Replication.Integrity;

/// <summary>The stage of a file in its repair.</summary>
internal enum ContentState
{
    /// <summary>It follows the log.</summary>
    Good,

    /// <summary>A bug keeps its lane from applying an entry. It stays in place until a copy with that entry has arrived.</summary>
    Stopped,

    /// <summary>It is bad, and its lane will set it aside.</summary>
    Condemned,

    /// <summary>It was bad or lost, and the node waits for a copy.</summary>
    Missing,

    /// <summary>Nothing was wrong with it, but the node has skipped entries that change it, and waits for a copy.</summary>
    Outdated,
}
