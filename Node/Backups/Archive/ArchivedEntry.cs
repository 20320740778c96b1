using DistDb.Node.Raft;

namespace DistDb.Node.Backups.Archive;

/// <summary>A committed log entry in the archive.</summary>
/// <param name="Sqlite">The fingerprint of the SQLite library that executed the entry.</param>
/// <param name="HadOtherResult">Whether nodes of DistDb 0.6 have voted for another result than the one that the leader recorded.</param>
internal readonly record struct ArchivedEntry(Entry Entry, string Sqlite, bool HadOtherResult = false);
