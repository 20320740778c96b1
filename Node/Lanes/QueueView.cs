namespace DistDb.Node.Lanes;

/// <summary>The write queues of a node.</summary>
/// <param name="PendingWrites">The number of writes from this node's clients that have no result yet.</param>
/// <param name="LeaderWrites">At the leader, writes of all clients that wait to be executed.</param>
internal readonly record struct QueueView(
    int PendingWrites,
    int PendingWritesMax,
    long PendingBytes,
    long PendingBytesMax,
    int LeaderWrites,
    long LeaderBytes
);
