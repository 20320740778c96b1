using DistDb.Node.Raft;

namespace DistDb.Node.Backups.Archive;

/// <summary>A committed log entry in the archive.</summary>
/// <param name="Sqlite">The fingerprint of the SQLite library that executed the entry.</param>
/// <param name="Obstacle">Why a restore of its database must end before it, as a clause; null if it can be replayed.</param>
internal readonly record struct ArchivedEntry(Entry Entry, string Sqlite, string? Obstacle = null);
