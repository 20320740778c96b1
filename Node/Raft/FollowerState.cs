namespace DistDb.Node.Raft;

/// <summary>A leader's view of another member.</summary>
/// <param name="IsVoter">Whether it is a voter in the current configuration.</param>
/// <param name="LogId">The id of the log that the other values refer to; 0 if the member has not responded yet.</param>
/// <param name="MatchIndex">All entries up to this one are on its disk.</param>
/// <param name="IsActive">Whether it responded within the last one or two election timeouts.</param>
/// <param name="MayVote">Whether it may vote, according to its last response (see <see cref="RaftNode.MayVote"/>). An active voter that may
/// not vote has another log than the configuration records, or a new log that is not yet allowed to vote. False for a learner that
/// lacks the current configuration.</param>
internal readonly record struct FollowerState(NodeId Id, bool IsVoter, ulong LogId, LogIndex MatchIndex, bool IsActive, bool MayVote);
