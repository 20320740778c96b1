namespace DistDb.Node.Database.Writes;

/// <summary>
/// An entry from the log had a different effect here than its leader recorded. Either this node's file is wrong or the leader's was. A
/// single node cannot tell which.
/// </summary>
/// <param name="message">The difference, as sentences for operators.</param>
/// <param name="entry">The log entry; it was not committed here.</param>
internal sealed class ReplayMismatchException(string message, long entry) : Exception(message)
{
    /// <summary>SQLite's reason if it has rejected the commit, as a clause; null if a write has differed.</summary>
    public string? Rejection { get; init; }

    public long Entry { get; } = entry;
}
