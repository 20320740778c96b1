using DistDb.Node.Raft;

namespace DistDb.Node.Backups.Archive;

/// <summary>The state of a node's log archive.</summary>
/// <param name="Interval">The time after which a file is completed.</param>
/// <param name="Index">The last entry in the archive; zero if not known yet.</param>
/// <param name="LastFailure">A current failure, or else the last one; null if there was none since the node's start.</param>
internal sealed record ArchiveView(string Target, TimeSpan Interval, LogIndex Index, FailureStatus? LastFailure);
