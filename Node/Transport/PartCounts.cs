using DistDb.Node.Raft;

namespace DistDb.Node.Transport;

/// <summary>
/// Counts the received parts of a node's incomplete frames. An increase shows that a large message is arriving, before it is delivered.
/// </summary>
/// <param name="Ordinary">All parts on the connection that carries the Raft messages.</param>
/// <param name="Entries">Parts of <see cref="AppendEntries"/>.</param>
/// <param name="EntriesTerm">The term of the last of those.</param>
/// <param name="Snapshots">Parts of <see cref="SnapshotOffer"/> and <see cref="SnapshotChunk"/>.</param>
internal sealed record PartCounts(long Ordinary, long Entries, Term EntriesTerm, long Snapshots)
{
    /// <summary>The counts before the first part.</summary>
    public static PartCounts None { get; } = new(0, 0, Term.Zero, 0);
}
