using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Members;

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

    /// <summary>This node.</summary>
    public NodeId Self => self;

    public Membership Membership => _membership;

    /// <summary>All other members.</summary>
    public IReadOnlyList<NodeId> Peers => _peers;

    /// <summary>A member's base URL for clients, without a trailing slash; empty if it is unknown.</summary>
    public string AddressOf(NodeId node) =>
        node != self && _membership.Find(node) is { Address: { Length: > 0 } recorded } ? recorded : settings.AddressOf(node);

    /// <summary>Why an operation cannot be replicated before all members are upgraded; null if it can.</summary>
    public Failure? RefusalOf(Operation operation) =>
        _peers.Where(p => (transport.IdentityOf(p)?.Protocol ?? ProtocolVersion.Oldest) < operation.Protocol).ToList() is [var old, ..]
            ? new(
                FailureCode.Conflict,
                $"This requires DistDb {BuildVersion.Current} on all nodes, but node {old} is older or has not connected yet. "
                    + "Nothing was done; upgrade, start or remove that node."
            )
            : null;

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
