namespace DistDb.Node.Cluster.Health;

/// <summary>The stage of a file in its repair.</summary>
internal enum ContentState
{
    /// <summary>The file is in use, and applies the log's entries.</summary>
    Good,

    /// <summary>A bug prevents the lane from applying an entry. The file stays until a copy that includes the entry arrives.</summary>
    Stopped,

    /// <summary>The file is bad, and its lane will move it to quarantine.</summary>
    Condemned,

    /// <summary>The file was bad or lost, and the node is waiting for a copy.</summary>
    Missing,

    /// <summary>The file was intact, but the node has skipped entries that change it, and is waiting for a copy.</summary>
    Outdated,
}
