using DistDb.Node.Raft;

namespace DistDb.Node.Archive;

/// <summary>A committed log entry in the archive.</summary>
/// <param name="Overruled">A digest of the effect that a majority of the nodes observed, if it differed from the one that the leader
/// recorded; otherwise null.</param>
/// <param name="Sqlite">The fingerprint of the SQLite library that executed the entry.</param>
/// <param name="Extensions">The fingerprint of the SQLite extensions with which the node applied an overruled entry. Null for other
/// entries, and if it is unknown because the node was restarted before it archived the entry.</param>
internal readonly record struct ArchivedEntry(Entry Entry, ulong? Overruled, string Sqlite, string? Extensions);
