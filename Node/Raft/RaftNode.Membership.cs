namespace DistDb.Node.Raft;

/// <summary>
/// Cluster membership (thesis §4). A configuration is in effect as soon as it is in a node's log. Each differs from the previous one by at
/// most one voter, and the next is proposed only after the last is committed, so any two majorities that could decide at the same time
/// share a voter.
/// <para>This argument is about logs, not machines. A machine that lost its log no longer knows for whom it voted, or that it left an
/// earlier leader's term. With its new log it is a different voter: its responses do not count (<see cref="MayVote"/>) until it was removed
/// from the voters and added again with the id of the new log. Both sides enforce this. The node abstains, as far as it knows about the
/// loss. The receiver accepts only responses from the log that the configuration names (<see cref="Answer.LogId"/>), because responses from
/// the lost log may still be in flight.</para>
/// </summary>
internal sealed partial class RaftNode
{
    // A voter that no longer counts, as long as the membership names this log.
    private (NodeId Id, ulong LogId)? _givenUp;

    // After VoteAsIf: this node may once have had a log that ended here.
    private LogPosition _newestKnownLog;
    private bool _mayHaveForgotten;

    /// <summary>
    /// Whether the log may be an older copy, which lacks entries that this node has acknowledged. It then abstains until
    /// <see cref="VoteAsIf"/>.
    /// </summary>
    public bool MayHaveForgotten
    {
        init => _mayHaveForgotten = value;
    }

    /// <summary>The current membership: the newest configuration in the log, or the initial one.</summary>
    public Membership Membership { get; private set; }

    /// <summary>The index of <see cref="Membership"/> in the log; zero for the initial one, or if its entry was compacted.</summary>
    public LogIndex MembershipIndex => _log.Memberships.CurrentIndex;

    /// <summary>
    /// Whether this node's votes and its confirmations of entries and reads count: its log must be the one that the configuration names.
    /// This also applies if the configuration names it as a learner, because other nodes may already know that it is a voter; they use
    /// <see cref="Answer.LogId"/> to decide whether it counts. (Nodes that have no log id of this node on record could mistake it for its
    /// predecessor. But the entry that removes the predecessor from the voters arrives here only after it is committed, see
    /// <see cref="LastEntryFor"/>, and then those nodes can neither win an election nor commit anything.) If the configuration contains no
    /// log id for this node yet, or is the initial one, the node may vote unless its vote is suspended.
    /// </summary>
    public bool MayVote
    {
        get
        {
            if (_mayHaveForgotten)
            {
                return false;
            }

            if (_log.Memberships.IsInitial)
            {
                return !_isVotingSuspended;
            }

            return Membership.Find(Id) switch
            {
                null => false,
                { LogId: 0, IsVoter: var isVoter } => isVoter && !_isVotingSuspended,
                { LogId: var recorded } => recorded == _logId,
            };
        }
    }

    /// <summary>
    /// Allows a node with a new log to vote. Until then it abstains: the log may be new because the old one was lost, together with the
    /// votes and confirmations that the node gave.
    /// </summary>
    public void AllowVoting()
    {
        CheckNotBusy();
        _isVotingSuspended = false;
        if (Leader is null && Role == Role.Follower)
        {
            ShortenElectionTimer();
        }
    }

    /// <summary>
    /// Lets a node that <see cref="MayHaveForgotten"/> entries vote as if it had the newest log of all voters. Whatever it has acknowledged
    /// came from another voter's log, so a candidate that passes this comparison has every committed entry that still exists
    /// (docs/design/membership.md).
    /// </summary>
    /// <param name="newest">The end of the most up-to-date log that all other voters have reported since this node started.</param>
    public void VoteAsIf(LogPosition newest)
    {
        CheckNotBusy();
        (_mayHaveForgotten, _newestKnownLog) = (false, newest);
        if (newest.Term > Term)
        {
            // This node may also have forgotten that term, and would then confirm the entries of a deposed leader.
            BecomeFollower(newest.Term, null);
        }
    }

    /// <summary>
    /// Lets one of two voters continue without the other, which has lost its log for good. Each majority of two includes this node, so it
    /// has all committed entries, and no other node can be elected or commit without it. The owner must know that the other voter has not
    /// changed the membership on its own, by promoting a learner or removing this node (docs/design/membership.md). Does nothing unless the
    /// membership is committed and has exactly these two voters.
    /// </summary>
    /// <param name="voter">The other voter.</param>
    /// <param name="logId">The log that it has lost.</param>
    public void GiveUp(NodeId voter, ulong logId)
    {
        CheckNotBusy();
        if (
            _voters.Length == 2
            && MayCampaign
            && voter != Id
            && Membership.Find(voter) is { IsVoter: true } member
            && member.LogId == logId
            && MembershipIndex <= CommitIndex
        )
        {
            (_givenUp, _voters) = ((voter, logId), [Id]);
            if (Role == Role.Leader)
            {
                AdvanceCommitIndex();
            }
        }
    }

    /// <summary>
    /// Appends a configuration. Requires the conditions of <see cref="TryPropose"/>, and also that the leader has committed an entry of its
    /// term, that no other configuration is uncommitted, that this node remains a voter, and that at most one voter is added or removed
    /// (thesis §4.1, and the bug found in it later). A new voter must have reported that it may vote, so it must have been a learner
    /// before. The same applies to a voter whose log id is recorded for the first time; a recorded log id of a voter cannot be changed.
    /// A change of two voters must have been announced. False means that nothing was appended and nothing will be by this call.
    /// <para>A new voter also requires that everything before the configuration is committed. Otherwise the node could receive uncommitted
    /// entries without the one that makes it a voter; see <see cref="LastEntryFor"/>.</para>
    /// </summary>
    public bool TryProposeMembership(Term term, LogIndex index, Membership membership)
    {
        CheckNotBusy();
        if (
            !MayPropose(term, index)
            || CommitIndex < TermStart
            || CommitIndex < MembershipIndex
            || membership.Find(Id) is not { IsVoter: true } self
            || self.LogId != _logId
            || !MembershipRules.MayFollow(Membership, membership)
            || MembershipRules.NeedsAnnouncement(Membership, membership)
            || (CommitIndex < _log.LastIndex && membership.Voters.Except(Membership.Voters).Any())
            || membership.Members.Any(AddsUnconfirmedVoter)
        )
        {
            return false;
        }

        AppendOwn(EntryKind.Configuration, MembershipCodec.Encode(membership));
        return true;
    }

    /// <summary>
    /// Whether the change adds a voter that has not reported that it may vote. If that node did not know its membership, it would refuse
    /// its vote when the others need it before the entry arrives. And only the node itself can know that it lost an earlier log; its vote
    /// is then suspended.
    /// </summary>
    private bool AddsUnconfirmedVoter(Member member)
    {
        if (
            !member.IsVoter
            || member.Id == Id
            || Membership.Find(member.Id) is { IsVoter: true, LogId: var known } && known == member.LogId
        )
        {
            return false;
        }

        return Membership.Find(member.Id) is null || !FollowerMayVote(member.Id) || _progress[member.Id].LogId != member.LogId;
    }

    /// <summary>
    /// Whether a member has reported that it may vote. A learner's report counts only once it has the current configuration. Say a founding
    /// node was removed before it received any entry, and has joined again. It may vote according to the initial configuration, but while
    /// it catches up, it passes the configurations without it. If it were a voter by then and the leader failed, it would refuse its vote,
    /// and a healthy majority could elect nobody.
    /// </summary>
    private bool FollowerMayVote(NodeId member) =>
        _progress[member] is { MayVote: true } progress
        && (Membership.IsVoter(member) || progress.MatchIndex >= LogIndex.Max(MembershipIndex, _log.BaseIndex));

    /// <summary>
    /// Whether a response must be ignored, including its term. A leader ignores responses from nodes that are not (or no longer) its
    /// followers. All nodes ignore responses from another log than the recorded one, which may be lost or not added yet. Such a response
    /// only shows that the node is reachable, so the leader is not isolated.
    /// </summary>
    private bool IsVoid(Answer answer)
    {
        var progress = _progress.GetValueOrDefault(answer.From);
        var recorded = Membership.Find(answer.From)?.LogId ?? Membership.Removed.GetValueOrDefault(answer.From);
        if (recorded == 0 || recorded == answer.LogId)
        {
            return Role == Role.Leader && progress is null;
        }

        if (answer is AppendEntriesAccepted or AppendEntriesRejected && answer.Term == Term)
        {
            progress?.Heard(mayVote: false);
        }

        return true;
    }

    /// <summary>
    /// The progress of the log that sent a response. It is reset if the node had another log before, which is possible while no log id is
    /// recorded.
    /// </summary>
    private Progress ProgressOf(Answer answer)
    {
        var progress = _progress[answer.From];
        if (progress.LogId != 0 && progress.LogId != answer.LogId)
        {
            progress = _progress[answer.From] = new(_log.LastIndex) { RemovedAt = progress.RemovedAt };
        }

        progress.LogId = answer.LogId;
        return progress;
    }

    /// <summary>Updates the membership after a change of the log.</summary>
    private void FollowMembership()
    {
        if (ReferenceEquals(Membership, _log.Memberships.Current))
        {
            return;
        }

        Membership = _log.Memberships.Current;
        _voters = [.. Membership.Members.Where(m => m.IsVoter && (m.Id, m.LogId) != _givenUp).Select(m => m.Id)];
        if (Role == Role.Leader)
        {
            FollowMembershipAsLeader();
        }
        else if (Role != Role.Follower)
        {
            // A snapshot changed the membership during an election. The nodes that were asked are no longer the voters.
            BecomeFollower(Term, null);
        }
    }

    private void FollowMembershipAsLeader()
    {
        foreach (var member in Membership.Members.Where(m => m.Id != Id))
        {
            if (
                !_progress.TryGetValue(member.Id, out var known)
                || known.RemovedAt is not null
                || (known.LogId != 0 && known.LogId != member.LogId)
            )
            {
                _progress[member.Id] = new(_log.LastIndex);
            }
        }

        foreach (var (id, progress) in _progress)
        {
            if (progress.RemovedAt is null && Membership.Find(id) is null)
            {
                progress.RemovedAt = MembershipIndex;
            }
        }

        AnswerConfirmedReads();
    }

    /// <summary>
    /// The last entry that a follower may receive. Only voters receive entries before they are committed. According to its own log, a node
    /// that is not a voter cannot be elected; if that log ended with an uncommitted entry, the node could also refuse its vote to every
    /// node that can be elected. A configuration that depends on that vote may be in the log of one of them, and then no leader could be
    /// elected (docs/design/membership.md). For the same reason, a node that is no longer a voter receives the entry that removes it from
    /// the voters only after it is committed.
    /// </summary>
    private LogIndex LastEntryFor(NodeId peer) => Membership.IsVoter(peer) ? _log.LastIndex : CommitIndex;

    /// <summary>Drops removed nodes that do not accept the entry that removed them.</summary>
    private void DropRemovedNodes()
    {
        NodeId[] gone =
        [
            .. _progress
                .Where(p => p.Value.RemovedAt <= CommitIndex && ++p.Value.TicksRemoved > _options.ElectionTimeoutTicksMax)
                .Select(p => p.Key),
        ];
        foreach (var id in gone)
        {
            _progress.Remove(id);
        }
    }
}
