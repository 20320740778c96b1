using System.Globalization;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Counts the nodes' votes on the effect of a log entry. What a majority of <see cref="IndependentReplicas"/> saw is right.
/// </summary>
internal sealed class ReplayVoteTally
{
    private readonly Membership _members;
    private readonly IReadOnlyDictionary<NodeId, EffectVote> _answers;
    private readonly Dictionary<NodeId, ulong> _votes;

    // For each result, the number of voters' files that have it and are no copies of each other.
    private readonly Dictionary<ulong, int> _independentCounts;

    /// <param name="members">The members; only voters count.</param>
    /// <param name="answers">What nodes saw, or why they abstain. Those that have not answered are missing.</param>
    public ReplayVoteTally(Membership members, IReadOnlyDictionary<NodeId, EffectVote> answers)
    {
        (_members, _answers) = (members, answers);
        var votes = answers.Where(answer => answer.Value.HasResult).ToDictionary();
        _votes = votes.ToDictionary(o => o.Key, o => o.Value.Effect);
        _independentCounts = votes
            .Where(vote => members.IsVoter(vote.Key))
            .Select(vote => (vote.Value.Effect, vote.Value.Origin))
            .Distinct()
            .CountBy(replica => replica.Effect)
            .ToDictionary();
        VoterCount = members.Voters.Count();
        Quorum = Raft.Quorum.Size(VoterCount);

        // Those who have decided may have replaced their files since, so a node that replays the entry later would get too few votes.
        // If an operator has overruled the leader while a tie was ended, all nodes must pick the same decision, or each side would give up
        // its files. The recorded result is the smallest.
        Decided = votes.Values.Where(o => o.IsDecided).Max(o => (ulong?)o.Effect);
        Majority = Decided
            ?? votes
                .GroupBy(o => o.Value.Effect, o => (o.Key, o.Value.Origin))
                .FirstOrDefault(same => IndependentReplicas.AreMajority(members, same, _ => false))
                ?.Key;
    }

    public int VoterCount { get; }

    /// <summary>The number of voters that must agree.</summary>
    public int Quorum { get; }

    /// <summary>The effect that a node has decided on; the highest one if several have decided at once. Null if none has.</summary>
    public ulong? Decided { get; }

    /// <summary>The effect that a majority of the voters saw, or that was decided on; null if there is none yet.</summary>
    public ulong? Majority { get; }

    /// <summary>Whether every voter has answered, so that waiting cannot change the outcome.</summary>
    public bool IsComplete => _members.Voters.All(_answers.ContainsKey);

    /// <summary>
    /// Whether the recorded result should win although it has no majority: no other result can get one either, and nothing suggests that
    /// the leader's file was damaged.
    /// </summary>
    public bool IsTie => Majority is null && (IsSplit || (IsComplete && IsInconclusive));

    /// <summary>
    /// The voter whose result wins because all files with the recorded one are gone; null if some node may still have such a file. All
    /// nodes choose the same one: the lowest id among those with the most common result.
    /// </summary>
    public NodeId? Survivor =>
        !IsComplete || Majority is not null || HasFileWith(LocalReplayResults.AsRecorded)
            ? null
            : _members
                .Voters.Where(_votes.ContainsKey)
                .OrderBy(voter => (-_independentCounts[_votes[voter]], voter.Value))
                .Cast<NodeId?>()
                .FirstOrDefault();

    /// <summary>Whether a voter has the result that the leader recorded.</summary>
    public bool HasRecordedResult => _independentCounts.ContainsKey(LocalReplayResults.AsRecorded);

    /// <summary>
    /// Whether the results are so scattered that none can get a majority, whatever the missing voters report. Copies count here, or a
    /// changed file and its copy would win against a good one by way of a tie. Nor is it a tie if the recorded result has copies among its
    /// votes, and fewer independent replicas than another one: of four voters, a changed file and its copy would replace two good ones.
    /// </summary>
    private bool IsSplit
    {
        get
        {
            var counts = _votes.Where(vote => _members.IsVoter(vote.Key)).CountBy(vote => vote.Value).Select(same => same.Value).ToList();
            var voteCount = _votes.Count(vote => _members.IsVoter(vote.Key) && vote.Value == LocalReplayResults.AsRecorded);
            var independentCount = _independentCounts.GetValueOrDefault(LocalReplayResults.AsRecorded);
            var isOutnumbered = independentCount < _independentCounts.Values.DefaultIfEmpty().Max();

            // A voter that abstains would probably have agreed with the most common result. Of four voters, a changed file on the leader
            // would otherwise replace two good ones, only because the fourth is catching up.
            var unknownCount = _members.Voters.Count(voter => isOutnumbered ? !_votes.ContainsKey(voter) : !_answers.ContainsKey(voter));

            // With two independent replicas, a single damaged file on the leader would be enough to replace the only good one and its
            // copies.
            return _independentCounts.Values.Sum() > 2
                && counts.DefaultIfEmpty().Max() + unknownCount < Quorum
                && (independentCount == voteCount || !isOutnumbered);
        }
    }

    /// <summary>Whether voters disagree with the leader, but each of them can explain that without a damaged file.</summary>
    private bool IsInconclusive =>
        Opponents(LocalReplayResults.AsRecorded).Where(_members.IsVoter).ToList() is [_, ..] opponents
        && opponents.TrueForAll(voter => _answers[voter].Kind == VoteKind.InconclusiveResult);

    /// <summary>
    /// Whether a node with another result than the recorded one should give way without waiting for a decision, because no voter will make
    /// one. That is so if only copies and learners have the recorded result of a tie. It is also so if no voter disputes that result, and
    /// the node is a learner that can explain its own without a damaged file. If it kept its file, the next comparison would block the
    /// voters' files too.
    /// </summary>
    /// <param name="node">The node.</param>
    /// <param name="isOverdue">Whether it has waited long enough for voters that do not answer.</param>
    public bool ShouldYield(NodeId node, bool isOverdue) =>
        _answers.TryGetValue(node, out var own)
        && own.Effect != LocalReplayResults.AsRecorded
        && HasFileWith(LocalReplayResults.AsRecorded)
        && (
            (IsTie && !HasRecordedResult)
            || (
                (IsComplete || isOverdue)
                && own.Kind == VoteKind.InconclusiveResult
                && !Opponents(LocalReplayResults.AsRecorded).Any(_members.IsVoter)
            )
        );

    /// <summary>
    /// Whether a node may be able to send a file with an effect: it has that result, or a copy whose result it cannot tell.
    /// </summary>
    public bool HasFileWith(ulong effect) => _votes.ContainsValue(effect) || _answers.Values.Any(answer => answer.Kind == VoteKind.Copied);

    /// <summary>Whether a node has reported its result, or has abstained.</summary>
    public bool HasAnswerOf(NodeId node) => _answers.ContainsKey(node);

    /// <summary>Members that saw a different effect.</summary>
    public IReadOnlyList<NodeId> Opponents(ulong effect) =>
        [.. _members.Members.Select(m => m.Id).Where(m => _votes.TryGetValue(m, out var its) && its != effect)];

    /// <summary>The votes as text, such as <c>node 0 has the recorded result, nodes 1 and 2 have not reported</c>.</summary>
    public string Describe()
    {
        List<string> parts = [];
        foreach (var group in _members.Voters.GroupBy(AnswerOf).OrderBy(g => g.First()))
        {
            NodeId[] nodes = [.. group];
            var (has, names) = (nodes.Length == 1 ? "has" : "have", RepairCoordinator.Names(nodes));
            parts.Add(
                group.Key switch
                {
                    (null, false) => $"{names} {has} not reported",
                    (null, true) => $"{names} {has} not executed the entry",
                    (LocalReplayResults.AsRecorded, _) => $"{names} {has} the recorded result",
                    var (digest, _) => string.Create(CultureInfo.InvariantCulture, $"{names} observed a different result ({digest:x16})"),
                }
            );
        }

        return string.Join(", ", parts);

        (ulong? Effect, bool HasAnswered) AnswerOf(NodeId node) =>
            (_votes.TryGetValue(node, out var its) ? its : null, _answers.ContainsKey(node));
    }
}
