using DistDb.Node.Raft;

namespace DistDb.Node.Replication.Integrity;

/// <summary>The replacement of all of this node's files by copies from a peer.</summary>
/// <param name="Reason">What was wrong with them, as a sentence.</param>
/// <param name="MinIndex">The copy must include this entry, because clients have seen its effects or the log begins after it.</param>
/// <param name="QuarantineFolder">The folder of the damaged files.</param>
internal sealed record RepairTask(string Reason, LogIndex MinIndex, DateTimeOffset Since, string QuarantineFolder);
