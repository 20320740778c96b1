using System.Globalization;
using DistDb.Node.Raft;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Counts the nodes' votes on the effect of a log entry. What a majority of <see cref="IndependentReplicas"/> saw is right.
/// </summary>
internal sealed class ReplayVoteTally
{
    private readonly Membership _members;
    private readonly Dictionary<NodeId, ulong> _votes;

    // For each result, the number of voters' files that have it and are no copies of each other.
    private readonly Dictionary<ulong, int> _independentCounts;

    /// <param name="members">The members; only voters count.</param>
    /// <param name="votes">What nodes saw. Those that have not answered are missing.</param>
    public ReplayVoteTally(Membership members, IReadOnlyDictionary<NodeId, EffectVote> votes)
    {
        _members = members;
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
        var decided = votes.Values.Where(o => o.IsDecided).Max(o => (ulong?)o.Effect);
        Majority = decided
            ?? votes
                .GroupBy(o => o.Value.Effect, o => (o.Key, o.Value.Origin))
                .FirstOrDefault(same => IndependentReplicas.AreMajority(members, same, _ => false))
                ?.Key;
    }

    public int VoterCount { get; }

    /// <summary>The number of voters that must agree.</summary>
    public int Quorum { get; }

    /// <summary>The effect that a majority of the voters saw, or that was decided on; null if there is none yet.</summary>
    public ulong? Majority { get; }

    /// <summary>
    /// Whether no result can get a majority, whatever the missing voters report. Copies count here, or a changed file and its copy would
    /// win against a good one by way of a tie. Nor is it a tie if the recorded result has copies among its votes, and fewer independent
    /// replicas than another one: of four voters, a changed file and its copy would replace two good ones.
    /// </summary>
    public bool IsTie
    {
        get
        {
            var counts = _votes.Where(vote => _members.IsVoter(vote.Key)).CountBy(vote => vote.Value).Select(same => same.Value).ToList();
            var voteCount = _votes.Count(vote => _members.IsVoter(vote.Key) && vote.Value == LocalReplayResults.AsRecorded);
            var independentCount = _independentCounts.GetValueOrDefault(LocalReplayResults.AsRecorded);

            // With two independent replicas, a single damaged file on the leader would be enough to replace the only good one and its
            // copies.
            return _independentCounts.Values.Sum() > 2
                && counts.DefaultIfEmpty().Max() + (VoterCount - counts.Sum()) < Quorum
                && (independentCount == voteCount || independentCount == _independentCounts.Values.Max());
        }
    }

    /// <summary>Whether a voter has the result that the leader recorded.</summary>
    public bool HasRecordedResult => _independentCounts.ContainsKey(LocalReplayResults.AsRecorded);

    /// <summary>Members that saw a different effect.</summary>
    public IReadOnlyList<NodeId> Opponents(ulong effect) =>
        [.. _members.Members.Select(m => m.Id).Where(m => _votes.TryGetValue(m, out var its) && its != effect)];

    /// <summary>The votes as text, such as <c>node 0 has the recorded result, nodes 1 and 2 have not reported</c>.</summary>
    public string Describe()
    {
        List<string> parts = [];
        foreach (var group in _members.Voters.GroupBy(v => _votes.TryGetValue(v, out var its) ? its : (ulong?)null).OrderBy(g => g.First()))
        {
            NodeId[] nodes = [.. group];
            var (has, names) = (nodes.Length == 1 ? "has" : "have", RepairCoordinator.Names(nodes));
            parts.Add(
                group.Key switch
                {
                    null => $"{names} {has} not reported",
                    LocalReplayResults.AsRecorded => $"{names} {has} the recorded result",
                    var digest => string.Create(CultureInfo.InvariantCulture, $"{names} observed a different result ({digest:x16})"),
                }
            );
        }

        return string.Join(", ", parts);
    }
}
