namespace DistDb.Node.Raft;

/// <summary>The rules for valid configuration changes. They apply to all proposals (thesis §4.1).</summary>
internal static class MembershipRules
{
    /// <summary>
    /// Whether every majority of one configuration shares a voter with every majority of the other, which requires that at most one voter
    /// is added or removed. A voter with another log is a different voter, so replacing its log takes two steps: remove and add.
    /// </summary>
    public static bool MayFollow(Membership before, Membership after)
    {
        var changes = before.Voters.Except(after.Voters).Count() + after.Voters.Except(before.Voters).Count();
        return changes <= 1
            && after.Members.All(m =>
                !m.IsVoter || before.Find(m.Id) is not { IsVoter: true, LogId: not 0 and var known } || known == m.LogId
            );
    }

    /// <summary>
    /// Whether a change must wait until a configuration has announced it. Each of two voters relies on being part of every majority (see
    /// <see cref="RaftNode.KnowsAllCommits"/>). But a change takes effect as soon as the leader has it, and the leader could then commit
    /// alone, or with a promoted learner. The announcement is committed by the old voters, so the other voter has it by that time. A voter
    /// whose log is lost can neither confirm an announcement nor serve reads, so replacing that log needs none.
    /// </summary>
    public static bool NeedsAnnouncement(Membership before, Membership after) =>
        !before.AnnouncesChange
        && before.Voters.Count() == 2
        && !before.Voters.SequenceEqual(after.Voters)
        && before.Members.All(m => !m.IsVoter || (after.Find(m.Id)?.LogId ?? m.LogId) == m.LogId);
}
