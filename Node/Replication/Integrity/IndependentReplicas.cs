using DistDb.Node.Raft;

namespace DistDb.Node.Replication.Integrity;

/// <summary>The rule by which nodes that agree about a file outvote the others (ADR 44).</summary>
internal static class IndependentReplicas
{
    /// <summary>
    /// Whether some nodes decide. A file and its unconfirmed copies count as one independent replica, or one bad file and its copy would
    /// replace a good one. That does not matter if no other voter can disagree.
    /// </summary>
    /// <param name="members">The members; only voters count.</param>
    /// <param name="agreeing">The nodes that agree, with the <see cref="CopyRecords.OriginOf"/> their files.</param>
    /// <param name="isRuledOut">Whether another voter's file is known to be bad.</param>
    public static bool AreMajority(Membership members, IEnumerable<(NodeId Node, ulong Origin)> agreeing, Func<NodeId, bool> isRuledOut)
    {
        var quorum = Quorum.Size(members.Voters.Count());
        var voters = agreeing.Where(replica => members.IsVoter(replica.Node)).ToDictionary();
        return voters.Values.Distinct().Count() >= quorum
            || (voters.Count >= quorum && members.Voters.All(voter => voters.ContainsKey(voter) || isRuledOut(voter)));
    }
}
