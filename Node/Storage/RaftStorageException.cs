namespace DistDb.Node.Storage;

/// <summary>
/// The Raft log cannot be read or written, and the node stops. The message for the operator contains the file, what was preserved, and what
/// to do.
/// </summary>
internal sealed class RaftStorageException(string message, Exception? inner = null) : Exception(message, inner);
