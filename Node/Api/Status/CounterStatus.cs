namespace DistDb.Node.Api.Status;

/// <summary>Counters since the node's start.</summary>
/// <param name="LogSyncs">Disk syncs of the log.</param>
/// <param name="Writes">Applied client writes of all nodes.</param>
/// <param name="Batches">Log entries that contained them.</param>
/// <param name="PendingWrites">Current writes of this node's clients.</param>
/// <param name="Reads">Answered queries of this node's clients.</param>
/// <param name="ReadP99Ms">99th percentile of the time to the first rows in the last full second, in milliseconds; null if there were no
/// queries.</param>
/// <param name="WriteP99Ms">99th percentile of the duration of client writes in the last full second, in milliseconds; null if there were
/// none.</param>
internal sealed record CounterStatus(
    long LogSyncs,
    long Writes,
    long Batches,
    int PendingWrites,
    long Reads = 0,
    double? ReadP99Ms = null,
    double? WriteP99Ms = null
);
