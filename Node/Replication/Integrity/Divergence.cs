using DistDb.Node.Raft;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// A log entry had a different effect on this node than its leader recorded, and the voters have not decided yet which one is right.
/// </summary>
/// <param name="Index">The first such entry of the file.</param>
/// <param name="Effect">Digest of the effect on this node; never 0.</param>
/// <param name="Reason">The difference, for operators.</param>
/// <param name="Since">When it was detected.</param>
/// <param name="IsOfCommit">Whether SQLite rejected the commit, which the leader did not know yet when it recorded the entry.</param>
/// <param name="Database">The file in which the effect differs.</param>
internal sealed record Divergence(LogIndex Index, ulong Effect, string Reason, DateTimeOffset Since, bool IsOfCommit, string Database)
{
    /// <summary>Whether a bug has kept this node from computing any effect. Then the entry cannot be overruled here.</summary>
    public bool IsOfBug { get; init; }

    /// <inheritdoc cref="Database.Writes.ReplayMismatchException.MayBeNonDeterministic"/>
    public bool MayBeNonDeterministic { get; init; }

    /// <summary>
    /// Whether this node has applied the entry with its own effect although nothing is decided, so that its log can be truncated. The file
    /// still serves no clients.
    /// </summary>
    public bool IsApplied { get; init; }
}
