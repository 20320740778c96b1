namespace DistDb.Node.Database;

/// <summary>
/// This replica's file is not the one that this node wrote: another program changed or replaced it. The node must stop using it, and fetch
/// a snapshot from a healthy peer.
/// </summary>
internal sealed class DatabaseTamperedException(string message) : Exception(message);
