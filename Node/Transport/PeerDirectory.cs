using System.Collections.Concurrent;
using System.Collections.Frozen;
using System.Threading.Channels;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;

namespace DistDb.Node.Transport;

/// <summary>
/// Decides which nodes may connect, and which connections this node needs. The same rule applies to members and new nodes: a node may
/// connect if it is authenticated and compatible, and is a peer, or belongs to the same cluster, or is joining, or if this node is joining.
/// This node connects to peers at the addresses that the owner set. It connects to other nodes, the non-members, at the address that they
/// reported, for as long as their own connection exists, so that it can respond to them. A joining node also connects to its hosts:
/// addresses at which any member may run. The nodes that it finds there are non-members, too. Hosts from
/// <see cref="PeerDiscovery"/> also show where missing peers are. An address that a peer advertises overrides the owner's. Thread safe.
/// </summary>
internal sealed partial class PeerDirectory(PeerTransportOptions options, ILogger logger)
{
    private readonly Lock _lock = new();
    private readonly ILogger _logger = logger;
    private readonly LogThrottle _throttle = new(TimeProvider.System);
    private readonly ConcurrentDictionary<NodeId, PeerContact> _contacts = new();
    private readonly Dictionary<NodeId, IncomingLink> _incoming = [];
    private readonly Dictionary<HostAddress, PeerLink> _hosts = [];
    private readonly Dictionary<Uri, IReadOnlyList<HostAddress>> _discovered = [];
    private readonly Channel<PeerLink> _started = Channel.CreateUnbounded<PeerLink>();
    private FrozenDictionary<NodeId, PeerRecord> _peers = FrozenDictionary<NodeId, PeerRecord>.Empty;
    private FrozenDictionary<NodeId, ulong> _removed = FrozenDictionary<NodeId, ulong>.Empty;
    private bool _isJoining;
    private volatile FrozenDictionary<NodeId, PeerLink> _links = FrozenDictionary<NodeId, PeerLink>.Empty;
    private int _isExpelled;

    public Func<PeerIdentity> Self { get; set; } = () => throw new InvalidOperationException("The transport has no node identity yet.");

    /// <summary>See <see cref="IPeerTransport.Expelled"/>.</summary>
    public Action<string>? Expelled { get; set; }

    /// <summary>New connections to run, each once.</summary>
    public ChannelReader<PeerLink> Started => _started.Reader;

    /// <summary>See <see cref="IPeerTransport.NonMembers"/>.</summary>
    public IReadOnlyCollection<NodeId> NonMembers
    {
        get
        {
            lock (_lock)
            {
                var linked = _links.Where(l => l.Value.IsToHost && l.Value.IsConnected).Select(l => l.Key);
                return [.. _incoming.Keys.Union(linked).Where(id => !_peers.ContainsKey(id)).Order()];
            }
        }
    }

    /// <summary>See <see cref="IPeerTransport.HasMetCluster"/>.</summary>
    public bool HasMetCluster => _contacts.Values.Any(c => c.Identity is { HasHistory: true, IsJoining: false });

    /// <summary>Whether this node is new or joining, or is not connected to all peers.</summary>
    public bool IsSearching
    {
        get
        {
            lock (_lock)
            {
                return _isJoining || !Self().HasHistory || _peers.Keys.Any(id => LinkTo(id) is not { IsConnected: true });
            }
        }
    }

    /// <summary>
    /// The outgoing connection to a peer or non-member; null if there is none. Lock-free, because it is used for every message.
    /// </summary>
    public PeerLink? LinkTo(NodeId peer) => _links.GetValueOrDefault(peer);

    public PeerContact ContactOf(NodeId peer) => _contacts.GetOrAdd(peer, _ => new());

    /// <summary>See <see cref="IPeerTransport.SetPeers"/>.</summary>
    public void SetPeers(IReadOnlyDictionary<NodeId, PeerRecord> peers, IReadOnlyDictionary<NodeId, ulong> removed)
    {
        var isJoining = Self().IsJoining;
        lock (_lock)
        {
            if (isJoining == _isJoining && AreEqual(peers, _peers) && AreEqual(removed, _removed))
            {
                return;
            }

            _peers = peers.ToFrozenDictionary();
            _removed = removed.ToFrozenDictionary();
            _isJoining = isJoining;
            Update();
        }
    }

    public void SetDiscovered(Uri seed, IReadOnlyList<HostAddress> hosts)
    {
        lock (_lock)
        {
            _discovered[seed] = hosts;
            UpdateHosts();
        }
    }

    /// <summary>
    /// Decides about an incoming connection of an authenticated node. If accepted, it is registered until <see cref="Leave"/>.
    /// </summary>
    /// <param name="self">This node's identity, as sent to the other node.</param>
    public AdmissionResult Admit(PeerIdentity self, IncomingLink link)
    {
        IncomingLink? previous;
        lock (_lock)
        {
            var verdict = PeerIdentity.Incompatibility(self, link.Identity) is { } reason
                ? AdmissionResult.Refused(reason)
                : Judge(link.Identity);
            if (
                verdict.Kind == PeerVerdictKind.Welcome
                && !_peers.ContainsKey(link.Peer)
                && _incoming.Keys.Count(id => id != link.Peer && !_peers.ContainsKey(id)) >= options.NonMembersMax
            )
            {
                verdict = AdmissionResult.Refused($"the limit of {options.NonMembersMax} connected non-member nodes is reached");
            }

            if (verdict.Kind != PeerVerdictKind.Welcome)
            {
                return verdict;
            }

            // The node has connected again, so its old connection is dead.
            previous = _incoming.GetValueOrDefault(link.Peer);
            previous?.End();
            _incoming[link.Peer] = link;
            ContactOf(link.Peer).Identity = link.Identity;
            Update();
            LinkTo(link.Peer)?.ReconnectNow();
        }

        if (previous?.Identity is { } other && (other.LogId != link.Identity.LogId || other.Address != link.Identity.Address))
        {
            ReportDuplicateNode(other, link.Identity);
        }

        return AdmissionResult.Welcome;
    }

    /// <summary>Decides about an incoming bulk connection. It is accepted for as long as its process's first connection exists.</summary>
    public AdmissionResult AdmitBulk(IncomingLink bulk)
    {
        lock (_lock)
        {
            if (!_incoming.TryGetValue(bulk.Peer, out var link) || !link.Identity.IsSameProcess(bulk.Identity))
            {
                return AdmissionResult.Refused($"node {bulk.Peer} opened a connection for large messages, but is not connected otherwise");
            }

            link.Attach(bulk);
            return AdmissionResult.Welcome;
        }
    }

    /// <summary>Unregisters an incoming connection that was closed.</summary>
    public void Leave(IncomingLink link)
    {
        lock (_lock)
        {
            if (_incoming.GetValueOrDefault(link.Peer) == link)
            {
                _incoming.Remove(link.Peer);
                Update();
            }
        }
    }

    /// <summary>See <see cref="PeerIdentity.ClaimOn"/>. Only the process at a member's own address can be that member.</summary>
    public PeerIdentity? FindClaim(PeerLink link, PeerIdentity reached) =>
        link.Peer is { } peer && peer.Value == reached.Node ? Self().ClaimOn(reached, _peers.GetValueOrDefault(peer)) : null;

    /// <summary>Checks the identity of the node that an outgoing connection has reached. False if the connection is not needed.</summary>
    /// <param name="self">The identity that this node will send.</param>
    /// <exception cref="PeerRefusedException">It is not the expected node, or is incompatible with this one.</exception>
    public bool Meet(PeerIdentity self, PeerLink link, PeerIdentity identity)
    {
        if (link.IsToHost && options.Seeds.Count > 0 && (identity.Node, identity.Incarnation) == (self.Node, self.Incarnation))
        {
            // Seeds include this node itself.
            return false;
        }

        if (PeerIdentity.Incompatibility(self, identity) is { } reason)
        {
            throw new PeerRefusedException(reason) { IsOtherCluster = self.IsOfOtherCluster(identity) };
        }

        var met = new NodeId(identity.Node);
        if (!link.IsToHost)
        {
            if (met != link.Peer)
            {
                throw new PeerRefusedException(
                    $"{link.Address} is the address of node {met}, not of node {link.Peer}; check the addresses"
                );
            }

            if (identity.HasHistory && !self.HasHistory)
            {
                // Also if it rejects this new node, which must then join its cluster instead of forming another one.
                ContactOf(met).Identity = identity;
            }

            return true;
        }

        lock (_lock)
        {
            var other = _links.GetValueOrDefault(met);
            if (other is not { IsConnected: true })
            {
                ContactOf(met).Identity = identity;
                Update();
            }

            if (!_isJoining || _peers.ContainsKey(met) || (other is not null && other != link && other.IsConnected))
            {
                return false;
            }

            if (other != link)
            {
                other?.End();
                _links = _links.Where(l => l.Key != met).Append(new(met, link)).ToFrozenDictionary();
            }

            return true;
        }
    }

    /// <summary>
    /// Records that an outgoing connection is established. If it leads to the recorded member, an incoming connection of another process
    /// with the same node id is closed.
    /// </summary>
    public void Reached(PeerLink link)
    {
        var identity = link.Identity!;
        var id = new NodeId(identity.Node);
        lock (_lock)
        {
            ContactOf(id).Identity = identity;
            if (_incoming.TryGetValue(id, out var incoming) && TakenPlace(incoming.Identity) is not null)
            {
                _incoming.Remove(id);
                incoming.End();
            }
        }
    }

    /// <summary>Records that the connection to a host was lost.</summary>
    public void Lose(PeerLink link)
    {
        lock (_lock)
        {
            if (_links.Values.Contains(link))
            {
                _links = _links.Where(l => l.Value != link).ToFrozenDictionary();
                Update();
            }
        }
    }

    /// <summary>Reports, at most once, that this node was removed from the cluster.</summary>
    public void Expel(string reason)
    {
        if (Interlocked.Exchange(ref _isExpelled, 1) == 0)
        {
            Expelled?.Invoke(reason);
        }
    }

    /// <summary>Logs why a connection was rejected, at most once a minute for each reason.</summary>
    public void ReportRefusal(string remote, string reason)
    {
        if (_throttle.IsDue(reason))
        {
            LogRefused(remote, reason);
        }
    }

    private static bool AreEqual<TValue>(IReadOnlyDictionary<NodeId, TValue> left, FrozenDictionary<NodeId, TValue> right) =>
        left.Count == right.Count
        && left.All(pair => right.TryGetValue(pair.Key, out var value) && EqualityComparer<TValue>.Default.Equals(pair.Value, value));

    /// <summary>Parses the URL of a node; null if it is not a valid one.</summary>
    internal static Uri? ParseAddress(string address) =>
        Uri.TryCreate(address, UriKind.Absolute, out var uri) && (uri.Scheme == Uri.UriSchemeHttp || uri.Scheme == Uri.UriSchemeHttps)
            ? uri
            : null;

    /// <summary>
    /// Rejects a process that uses a member's id with another log than the recorded one while the process with the recorded log runs at the
    /// member's address; otherwise null. A node that lost its log can return when its old process has ended. A copy of the member's
    /// directory is rejected too if it advertises another address, because the cluster would follow it.
    /// </summary>
    private AdmissionResult? TakenPlace(PeerIdentity other) =>
        _peers.TryGetValue(new(other.Node), out var known)
        && _links.GetValueOrDefault(new(other.Node)) is { Identity: { } member, Address.Url: var address }
        && member.LogId == known.LogId
        && (other.LogId != known.LogId || (other.IsAdvertised && other.Address != member.Address))
            ? AdmissionResult.Refused(
                $"another process runs as node {other.Node} at {address.GetLeftPart(UriPartial.Authority)} "
                    + "with the log known to the cluster; start this node with another id, or stop the other process "
                    + "first to replace it"
            )
            : null;

    /// <summary>Whether a node may currently connect to this one.</summary>
    private AdmissionResult Judge(PeerIdentity other) =>
        _peers.ContainsKey(new(other.Node))
            ? TakenPlace(other) ?? AdmissionResult.Welcome
            : JudgeNonMember(Self() with { IsJoining = _isJoining }, other, _removed);

    /// <summary>Whether a compatible node that is no peer may connect.</summary>
    /// <param name="removed">See <see cref="IPeerTransport.SetPeers"/>.</param>
    internal static AdmissionResult JudgeNonMember(PeerIdentity self, PeerIdentity other, IReadOnlyDictionary<NodeId, ulong> removed)
    {
        var id = new NodeId(other.Node);
        if (removed.TryGetValue(id, out var logId) && logId == other.LogId)
        {
            return AdmissionResult.Removed($"node {id} was removed from this cluster");
        }

        // Also accept nodes of the same cluster that this node does not know as members. They may have been added recently, and may even be
        // the leader.
        var isOfOurs = other.ClusterId != Guid.Empty && (other.ClusterId == self.ClusterId || self.ClusterId == Guid.Empty);
        if (!other.IsJoining && !self.IsJoining && !isOfOurs)
        {
            return AdmissionResult.Refused($"node {id} is not a member of this cluster; start it with --join to add it");
        }

        return ParseAddress(other.Address) is null
            ? AdmissionResult.Refused($"node {id} reports the address \"{other.Address}\", which cannot be reached")
            : AdmissionResult.Welcome;
    }

    /// <summary>The address to connect to; null if it is unknown, or the node is neither a peer nor a non-member.</summary>
    private Uri? AddressOf(NodeId id)
    {
        if (!_peers.TryGetValue(id, out var peer))
        {
            return _incoming.TryGetValue(id, out var link) ? ParseAddress(link.Identity.Address) : null;
        }

        return ContactOf(id).Identity is { } met && (met.IsAdvertised || peer.Address is null) ? ParseAddress(met.Address) : peer.Address;
    }

    /// <summary>Closes connections that are no longer needed, and starts missing ones.</summary>
    private void Update()
    {
        foreach (var link in _incoming.Values.Where(l => Judge(l.Identity).Kind != PeerVerdictKind.Welcome).ToList())
        {
            _incoming.Remove(link.Peer);
            link.End();
        }

        var links = new Dictionary<NodeId, PeerLink>();
        foreach (var (id, link) in _links)
        {
            if (link.IsToHost ? _isJoining && !_peers.ContainsKey(id) : AddressOf(id) == link.Address.Url)
            {
                links.Add(id, link);
            }
            else
            {
                link.End();
            }
        }

        foreach (var id in _peers.Keys.Concat(_incoming.Keys).Where(id => !links.ContainsKey(id)).ToHashSet())
        {
            if (AddressOf(id) is { } address)
            {
                links.Add(id, Start(id, new(address)));
            }
        }

        _links = links.ToFrozenDictionary();
        UpdateHosts();
    }

    private void UpdateHosts()
    {
        HashSet<HostAddress> wanted =
        [
            .. _discovered.Values.SelectMany(hosts => hosts),
            .. _isJoining ? options.Hosts.Select(url => new HostAddress(url)) : [],
        ];
        foreach (var (address, link) in _hosts.ToList())
        {
            if (!wanted.Contains(address) || link.IsEnded)
            {
                _hosts.Remove(address);
                link.End();
            }
        }

        foreach (var address in wanted.Where(a => !_hosts.ContainsKey(a)))
        {
            _hosts.Add(address, Start(null, address));
        }
    }

    private PeerLink Start(NodeId? peer, HostAddress address)
    {
        var link = new PeerLink(peer, address, options, this, _logger);
        _started.Writer.TryWrite(link);
        return link;
    }

    private void ReportDuplicateNode(PeerIdentity old, PeerIdentity now)
    {
        if (_throttle.IsDue($"twins of node {now.Node}"))
        {
            LogDuplicateNode(now.Node, now.Address, now.LogId == old.LogId ? "the same" : "another", old.Address);
        }
    }

    [LoggerMessage(EventId = 303, Level = LogLevel.Warning, Message = "Rejected a peer connection from {Remote}: {Reason}.")]
    private partial void LogRefused(string remote, string reason);

    [LoggerMessage(
        EventId = 305,
        Level = LogLevel.Warning,
        Message = "Node {Node} connected from {Address} with {Which} log while it was still connected from {OldAddress}. If two "
            + "processes run as node {Node}, because of a copied directory or a wrong id, stop one of them."
    )]
    private partial void LogDuplicateNode(int node, string address, string which, string oldAddress);
}
