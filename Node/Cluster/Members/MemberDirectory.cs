using DistDb.Node.Commands;
using DistDb.Node.Machine;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Cluster.Members;

/// <summary>
/// The other members and their current addresses. An address from the command line overrides everything that was recorded before this
/// process first heard from a leader, even if this node receives that record later. A later change of the address overrides the command
/// line as soon as it is in the log, because committing it may require the new address. Also updates the transport's connections. Written
/// by the Raft loop; thread safe to read.
/// </summary>
/// <param name="settings">The settings from the command line.</param>
/// <param name="transport">Receives the members with the first <see cref="Update"/>.</param>
/// <param name="known">The membership in the log at the start.</param>
internal sealed class MemberDirectory(NodeId self, ClusterSettings settings, IPeerTransport transport, Membership known)
{
    private volatile Membership _membership = known;
    private volatile IReadOnlyList<NodeId> _peers = Others(known, self);
    private IReadOnlyDictionary<NodeId, ulong> _removed = new Dictionary<NodeId, ulong>();

    // The addresses recorded before this process started; for members added later, their first recorded address.
    private Membership _before = known;

    public NodeId Self => self;

    /// <inheritdoc cref="MaintenanceOptions.PostponesUpgrade"/>
    public bool PostponesUpgrade { get; init; }

    public Membership Membership => _membership;

    /// <summary>All other members.</summary>
    public IReadOnlyList<NodeId> Peers => _peers;

    /// <summary>The nodes that <c>n</c> includes, but that have never been members, because the cluster was formed with fewer.</summary>
    public IReadOnlyList<NodeId> AwaitedNodes =>
        _membership is { Members.Count: > 0 } members && members.Find(self) is not null
            ? [.. settings.Nodes.Where(node => members.Find(node) is null && !members.Removed.ContainsKey(node))]
            : [];

    /// <summary>A member's base URL for clients, without a trailing slash; empty if it is unknown.</summary>
    public string AddressOf(NodeId node) =>
        node != self && _membership.Find(node) is { Address: { Length: > 0 } recorded } ? recorded : settings.AddressOf(node);

    /// <summary>Why an operation cannot be replicated before the cluster's upgrade is complete; null if it can.</summary>
    /// <param name="protocol">The <see cref="ProtocolVersion"/> that the cluster uses.</param>
    public Failure? RefusalOf(Operation operation, int protocol) =>
        operation is UseProtocolOperation || operation.Protocol <= protocol
            ? null
            : new(
                FailureCode.Conflict,
                $"This operation is available only after the upgrade to DistDb {BuildVersion.Current} is complete. Nothing was done, "
                    + "because "
                    + $"{FindUpgradeObstacle(operation.Protocol) ?? "the leader has not completed it yet; try again in a moment"}."
            );

    /// <summary>Why the cluster cannot change to a <see cref="ProtocolVersion"/> now, as a clause with advice; null if it can.</summary>
    public string? FindUpgradeObstacle(int protocol)
    {
        // Only a current connection counts, because a node that is away may be in the middle of a downgrade. A node that is joining counts
        // too: its connection was accepted before the change, so it would become a member that cannot read the log.
        return PostponesUpgrade
            ? Postpones(self)
            : _peers.Union(transport.NonMembers).Select(ObstacleOf).FirstOrDefault(obstacle => obstacle is not null);

        string? ObstacleOf(NodeId node) =>
            transport.StateOf(node).Identity switch
            {
                null => $"node {node} is not connected; start or remove that node",
                var identity when identity.Protocol < protocol => $"node {node} runs an older version; upgrade or remove that node",
                { PostponesUpgrade: true } => Postpones(node),
                _ => null,
            };

        static string Postpones(NodeId node) => $"node {node} postpones the upgrade; restart that node without --postpone-upgrade";
    }

    /// <summary>
    /// The <see cref="ProtocolVersion"/> of a new cluster. A node that has never connected does not hold it back, because it has nothing to
    /// lose if it is rejected.
    /// </summary>
    public int FindFirstProtocol() =>
        PostponesUpgrade
        || _peers.Any(peer => transport.IdentityOf(peer) is { Protocol: < ProtocolVersion.Current } or { PostponesUpgrade: true })
            ? ProtocolVersion.OldestPeer
            : ProtocolVersion.Current;

    /// <summary>Whether all peers are connected, and have the SQLite library with a fingerprint.</summary>
    public bool AllPeersHaveSqlite(string fingerprint) =>
        _peers.All(peer =>
            transport.StateOf(peer).IsConnected && transport.IdentityOf(peer)?.SqliteLibraries.Contains(fingerprint) == true
        );

    /// <summary>Updates the membership, or marks it as committed.</summary>
    /// <param name="membership">The newest configuration in the log.</param>
    /// <param name="isCommitted">Whether it is committed.</param>
    /// <param name="isNew">Whether it was created while this process ran.</param>
    public void Update(Membership membership, bool isCommitted, bool isNew)
    {
        _membership = membership;
        _peers = Others(membership, self);
        _before = isNew
            ? membership
                .Members.Where(m => _before.Find(m.Id) is not { LogId: not 0 })
                .Aggregate(_before, (before, first) => before.With(first))
            : membership;

        var calls = membership.Members.Where(m => m.Id != self).ToDictionary(m => m.Id, m => new PeerRecord(AddressToDial(m), m.LogId));
        if (isCommitted)
        {
            _removed = membership.Removed;
        }

        transport.SetPeers(calls, _removed);
    }

    private Uri? AddressToDial(Member peer)
    {
        var recorded = Parse(AddressOf(peer.Id));
        return _before.Find(peer.Id)!.Address != peer.Address ? recorded : settings.GivenAddresses.GetValueOrDefault(peer.Id) ?? recorded;
    }

    private static NodeId[] Others(Membership membership, NodeId self) => [.. membership.Members.Select(m => m.Id).Where(id => id != self)];

    private static Uri? Parse(string address) => Uri.TryCreate(address, UriKind.Absolute, out var uri) ? uri : null;
}
