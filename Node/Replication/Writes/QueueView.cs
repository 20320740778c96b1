namespace DistDb.Node.Replication.Writes;

/// <summary>The write queues of a node.</summary>
/// <param name="PendingWrites">Writes of its clients without a result yet.</param>
/// <param name="PendingWritesMax">Their maximum number.</param>
/// <param name="PendingBytes">Their approximate size.</param>
/// <param name="PendingBytesMax">Their maximum size.</param>
/// <param name="LeaderWrites">At the leader, writes of all clients that wait to be executed.</param>
/// <param name="LeaderBytes">Their approximate size.</param>
internal readonly record struct QueueView(
    int PendingWrites,
    int PendingWritesMax,
    long PendingBytes,
    long PendingBytesMax,
    int LeaderWrites,
    long LeaderBytes
);
