using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Tests.Simulator;

/// <summary>
/// The connections of one simulated process. As in <see cref="PeerTransport"/>, each node sends over the connections that it has opened,
/// and the product's rules decide who may connect. Sockets, TLS and frames are left out, and a handshake takes no time.
/// </summary>
internal sealed class SimulatedTransport(SimulatedNetwork network, EventLoop loop, int self, SimulatedClock clock) : IPeerTransport
{
    /// <summary>See <see cref="PeerTransportOptions.SilenceMax"/>.</summary>
    private static readonly TimeSpan _silenceMax = TimeSpan.FromSeconds(3);

    private readonly SortedDictionary<int, Link> _links = [];
    private readonly Dictionary<int, PeerIdentity> _met = [];
    private readonly Dictionary<int, TimeSpan> _heardAt = [];
    private IReadOnlyDictionary<NodeId, ulong> _removed = new Dictionary<NodeId, ulong>();
    private Func<PeerIdentity>? _identify;
    private Action<NodeId, PeerMessage>? _receive;
    private bool _isExpelled;

    /// <summary>Whether the process has finished its start, so that it connects to others and accepts them.</summary>
    public bool IsListening { get; set; }

    /// <summary>Whether the process has ended, and its machine has closed the connections.</summary>
    public bool HasClosed { get; set; }

    /// <summary>The peers that the node has set.</summary>
    public IReadOnlyDictionary<NodeId, PeerRecord> Peers { get; private set; } = new Dictionary<NodeId, PeerRecord>();

    public IReadOnlyCollection<NodeId> NonMembers => [.. _links.Keys.Select(id => new NodeId(id)).Where(id => !Peers.ContainsKey(id))];

    public bool HasMetCluster => _met.Values.Any(identity => identity is { HasHistory: true, IsJoining: false });

    public Action<string>? Expelled { get; set; }

    public Action<PeerIdentity>? Claimed { get; set; }

    /// <summary>Whether the process is frozen. Messages wait in its connections, and it answers no handshake.</summary>
    public bool IsFrozen => clock.IsFrozen;

    private int Id => self;

    private bool IsRunning => network.Transports.GetValueOrDefault(self) == this;

    public void Introduce(Func<PeerIdentity> self, Action<NodeId, PeerMessage> receive) => (_identify, _receive) = (self, receive);

    public void SetPeers(IReadOnlyDictionary<NodeId, PeerRecord> peers, IReadOnlyDictionary<NodeId, ulong> removed) =>
        (Peers, _removed) = (peers, removed);

    public void Send(NodeId peer, PeerMessage message)
    {
        if (IsRunning)
        {
            network.Send(new(self, peer.Value, message), _links.GetValueOrDefault(peer.Value)?.Target);
        }
    }

    public LinkState StateOf(NodeId peer)
    {
        var identity = _links.GetValueOrDefault(peer.Value)?.Identity;
        return new(identity is not null, Problem: null, _heardAt.TryGetValue(peer.Value, out var at) ? loop.Now - at : null, identity);
    }

    public PartCounts PartsOf(NodeId peer) => PartCounts.None;

    public PeerIdentity? IdentityOf(NodeId peer) => _met.GetValueOrDefault(peer.Value);

    /// <summary>Passes a message to the node.</summary>
    public void Receive(int from, PeerMessage message)
    {
        _heardAt[from] = loop.Now;
        _receive?.Invoke(new(from), message);
    }

    /// <summary>Closes the connections that no longer work or are no longer wanted, and opens the missing ones.</summary>
    public void Reconnect()
    {
        foreach (var (id, link) in _links.ToList())
        {
            var isOpen = network.IsOpen(self, id);
            link.WorkedAt = isOpen && link.Target is { IsRunning: true, IsFrozen: false } ? loop.Now : link.WorkedAt;
            var isBroken = network.AreCutOff(self, id) || (isOpen && link.Target.HasClosed) || loop.Now - link.WorkedAt > _silenceMax;
            if (isBroken || !Wants(link.Target) || (link.Target.IsRunning && link.Target.Judge(link.Sent) != AdmissionResult.Welcome))
            {
                _links.Remove(id);
            }
        }

        foreach (var (id, other) in network.Transports.ToList())
        {
            var areAwake = IsListening && other.IsListening && !IsFrozen && !other.IsFrozen;
            if (areAwake && id != self && !_links.ContainsKey(id) && network.IsOpen(self, id) && Wants(other))
            {
                Dial(other);
            }
        }
    }

    /// <summary>A joining node knows all addresses. Others connect to their peers, and to nodes that connect to them.</summary>
    private bool Wants(SimulatedTransport other) =>
        Needs(other.Id) || (other._links.GetValueOrDefault(self)?.Target == this && other.Needs(self));

    private bool Needs(int node) => Peers.ContainsKey(new(node)) || _identify!().IsJoining;

    private AdmissionResult Judge(PeerIdentity other) =>
        Peers.ContainsKey(new(other.Node)) ? AdmissionResult.Welcome : PeerDirectory.JudgeNonMember(_identify!(), other, _removed);

    private void Dial(SimulatedTransport target)
    {
        var (own, other) = (_identify!() with { ReadAt = target.Timestamp() }, target._identify!() with { ReadAt = Timestamp() });
        if (own.ClaimOn(other, Peers.GetValueOrDefault(new(target.Id))) is { } claim)
        {
            target.Claimed?.Invoke(claim);
        }

        if (PeerIdentity.Incompatibility(own, other) is not null)
        {
            return;
        }

        var verdict = target.Judge(own);
        if (verdict == AdmissionResult.Welcome)
        {
            _links[target.Id] = new(target, other, own) { WorkedAt = loop.Now };
            (_met[target.Id], target._met[self]) = (other, own);
            return;
        }

        if (other.HasHistory && !own.HasHistory)
        {
            _met[target.Id] = other;
        }

        if (verdict.Kind == PeerVerdictKind.Removed && !_isExpelled)
        {
            _isExpelled = true;
            Expelled?.Invoke(verdict.Reason);
        }
    }

    private long Timestamp() => clock.GetTimestamp();

    /// <summary>An outgoing connection.</summary>
    /// <param name="Target">The process at its other end.</param>
    /// <param name="Identity">What that has reported in the handshake.</param>
    /// <param name="Sent">What this process has reported.</param>
    private sealed record Link(SimulatedTransport Target, PeerIdentity Identity, PeerIdentity Sent)
    {
        public TimeSpan WorkedAt { get; set; }
    }
}
