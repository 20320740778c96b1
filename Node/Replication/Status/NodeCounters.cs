namespace DistDb.Node.Replication.Status;

/// <summary>Counters since a node's start.</summary>
/// <param name="LogSyncs">Disk syncs of the log.</param>
/// <param name="Writes">Applied client writes of all nodes.</param>
/// <param name="Batches">Log entries that contained them.</param>
/// <param name="PendingWrites">Current writes of this node's clients.</param>
/// <param name="Reads">Answered queries of this node's clients.</param>
/// <param name="ReadP99Ms">99th percentile of the time to the first rows in the last full second, in milliseconds; null if there were no
/// queries.</param>
/// <param name="WriteP99Ms">99th percentile of the duration of client writes in the last full second, in milliseconds; null if there were
/// none.</param>
internal readonly record struct NodeCounters(
    long LogSyncs,
    long Writes,
    long Batches,
    int PendingWrites,
    long Reads,
    double? ReadP99Ms,
    double? WriteP99Ms
);
