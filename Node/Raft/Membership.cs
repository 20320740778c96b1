namespace DistDb.Node.Raft;

/// <summary>
/// The members of the cluster. Immutable. Changed by configuration entries in the log, each of which contains the complete membership
/// (thesis §4.1). A node uses the newest one in its log, committed or not.
/// </summary>
internal sealed class Membership : IEquatable<Membership>
{
    private readonly SortedDictionary<NodeId, Member> _members = [];
    private readonly SortedDictionary<NodeId, ulong> _removed = [];

    /// <param name="members">The members, with unique ids.</param>
    /// <param name="removed">Former members, each with the id of its log.</param>
    public Membership(IEnumerable<Member> members, IEnumerable<KeyValuePair<NodeId, ulong>>? removed = null)
    {
        foreach (var member in members)
        {
            _members.Add(member.Id, member);
        }

        foreach (var (id, logId) in removed ?? [])
        {
            _removed.Add(id, logId);
        }

        Voters = [.. _members.Values.Where(m => m.IsVoter).Select(m => m.Id)];
    }

    /// <summary>No members: the initial configuration of a node that joins a cluster.</summary>
    public static Membership Empty { get; } = new([]);

    /// <summary>All members, by id.</summary>
    public IReadOnlyCollection<Member> Members => _members.Values;

    /// <summary>Former members, each with the id that its log had. That log must not return.</summary>
    public IReadOnlyDictionary<NodeId, ulong> Removed => _removed;

    public IEnumerable<NodeId> Voters { get; }

    /// <summary>
    /// Whether the next configuration may change the voters of a cluster that has two; see <see cref="MembershipRules.NeedsAnnouncement"/>.
    /// </summary>
    public bool AnnouncesChange { get; private init; }

    /// <summary>A membership of voters about which only the id is known.</summary>
    public static Membership OfVoters(IEnumerable<NodeId> voters) =>
        new(voters.Select(v => new Member(v, IsVoter: true, LogId: 0, Address: "")));

    public Member? Find(NodeId id) => _members.GetValueOrDefault(id);

    public bool IsVoter(NodeId id) => Find(id) is { IsVoter: true };

    /// <summary>A copy with a member added or replaced.</summary>
    public Membership With(Member member) =>
        new([.. Members.Where(m => m.Id != member.Id), member], _removed.Where(r => r.Key != member.Id));

    /// <summary>A copy without a member, which is recorded as removed.</summary>
    public Membership Without(NodeId id) =>
        new(
            Members.Where(m => m.Id != id),
            Find(id) is { LogId: var logId } ? [.. _removed.Where(r => r.Key != id), new(id, logId)] : _removed
        );

    /// <summary>A copy with another value of <see cref="AnnouncesChange"/>. All other copies announce nothing.</summary>
    public Membership WithAnnouncement(bool announces) => new(Members, _removed) { AnnouncesChange = announces };

    public bool Equals(Membership? other) =>
        other is not null
        && AnnouncesChange == other.AnnouncesChange
        && Members.SequenceEqual(other.Members)
        && _removed.SequenceEqual(other._removed);

    public override bool Equals(object? obj) => Equals(obj as Membership);

    public override int GetHashCode()
    {
        var hash = default(HashCode);
        foreach (var member in Members)
        {
            hash.Add(member);
        }

        return hash.ToHashCode();
    }

    public override string ToString() => string.Join(", ", Members.Select(m => m.IsVoter ? $"{m.Id}" : $"({m.Id})"));
}
