namespace DistDb.Node.Database;

/// <summary>
/// This replica's file is not the one that this node wrote: another program changed or replaced it. The node must stop using it, and fetch
/// a snapshot from a healthy peer.
/// </summary>
/// <param name="message">The message for operators, as sentences.</param>
/// <param name="path">The file; null if it is not a single one.</param>
internal sealed class DatabaseTamperedException(string message, string? path = null) : Exception(message)
{
    /// <summary>The file; null if it is not a single one.</summary>
    public string? Path { get; } = path;
}
