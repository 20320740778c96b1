using DistDb.Node.Raft;

namespace DistDb.Node.Replication.Integrity;

/// <summary>The replacement of this node's databases by copies from a peer.</summary>
/// <param name="Reason">What was wrong with them, as a sentence.</param>
/// <param name="MinIndex">The copy must include this entry, because clients have seen its effects or the log begins after it.</param>
/// <param name="QuarantineFolder">The folder of the damaged files.</param>
/// <param name="Database">The only database to replace; null for all.</param>
internal sealed record RepairTask(string Reason, LogIndex MinIndex, DateTimeOffset Since, string QuarantineFolder, string? Database);
