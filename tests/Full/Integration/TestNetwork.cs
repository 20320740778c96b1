using System.Threading.Channels;
using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Tests.Integration;

/// <summary>A message in transit.</summary>
internal sealed record Letter(int From, int To, PeerMessage Message)
{
    /// <summary>The contained Raft message, or null.</summary>
    public Message? Raft => (Message as RaftPeerMessage)?.Message;
}

/// <summary>
/// The network between the nodes of an <see cref="InProcessCluster"/>. Delivers messages immediately and in order, unless a rule or a
/// partition applies. Every message is encoded and decoded, so nodes share no objects. Messages held by a rule are also delivered if the
/// receiver has been restarted since.
/// </summary>
internal sealed class TestNetwork : IDisposable
{
    private readonly Lock _lock = new();
    private readonly Dictionary<int, Endpoint> _endpoints = [];
    private readonly HashSet<int> _cutOff = [];
    private readonly List<Rule> _rules = [];
    private readonly List<Letter> _sent = [];
    private readonly List<Letter> _delivered = [];

    // By receiver, so that a node whose disk hangs does not delay the messages of others.
    private readonly Dictionary<int, (ChannelWriter<Letter> Letters, Task Pump)> _underWay = [];
    private bool _isDisposed;

    /// <summary>All messages sent so far, including lost ones.</summary>
    public IReadOnlyList<Letter> Sent
    {
        get
        {
            lock (_lock)
            {
                return [.. _sent];
            }
        }
    }

    /// <summary>All messages delivered so far.</summary>
    public IReadOnlyList<Letter> Delivered
    {
        get
        {
            lock (_lock)
            {
                return [.. _delivered];
            }
        }
    }

    /// <summary>Connects a node, replacing the connection of its previous process.</summary>
    public IPeerTransport Connect(int node)
    {
        lock (_lock)
        {
            return _endpoints[node] = new(this, node);
        }
    }

    /// <summary>The address at which a node would connect to another.</summary>
    public string? AddressDialled(int from, int to)
    {
        lock (_lock)
        {
            return _endpoints[from].Peers.GetValueOrDefault(new(to))?.Address?.GetLeftPart(UriPartial.Authority);
        }
    }

    /// <summary>Disconnects a node whose process has ended.</summary>
    public void Disconnect(int node)
    {
        lock (_lock)
        {
            _endpoints.Remove(node);
        }
    }

    /// <summary>Isolates nodes from all others, in both directions.</summary>
    public void CutOff(params ReadOnlySpan<int> nodes)
    {
        lock (_lock)
        {
            foreach (var node in nodes)
            {
                _cutOff.Add(node);
            }
        }
    }

    /// <summary>Removes all partitions and rules. Messages held by rules are lost.</summary>
    public void Heal()
    {
        lock (_lock)
        {
            _cutOff.Clear();
            _rules.Clear();
        }
    }

    public Rule Drop(Func<Letter, bool> which) => Add(new(this, which, Handling.Drop));

    public Rule Hold(Func<Letter, bool> which) => Add(new(this, which, Handling.Hold));

    public Rule Duplicate(Func<Letter, bool> which) => Add(new(this, which, Handling.Duplicate));

    /// <summary>Delivers a message regardless of rules and partitions.</summary>
    public void Inject(Letter letter)
    {
        lock (_lock)
        {
            if (_isDisposed)
            {
                return;
            }

            if (!_underWay.TryGetValue(letter.To, out var queue))
            {
                var letters = Channel.CreateUnbounded<Letter>();
                _underWay[letter.To] = queue = (letters, Task.Run(() => DeliverAsync(letters)));
            }

            queue.Letters.TryWrite(letter);
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
        }

        foreach (var (letters, pump) in _underWay.Values)
        {
            letters.Complete();
            pump.GetAwaiter().GetResult();
        }
    }

    private static PeerMessage Copy(Letter letter)
    {
        var writer = new WireWriter();
        PeerMessageCodec.Write(writer, letter.Message);
        return PeerMessageCodec.ReadAll(writer.Written.Span, new(letter.From), new(letter.To)).Single();
    }

    private Rule Add(Rule rule)
    {
        lock (_lock)
        {
            _rules.Add(rule);
            return rule;
        }
    }

    private void Send(Endpoint from, Letter letter)
    {
        lock (_lock)
        {
            if (_endpoints.GetValueOrDefault(letter.From) != from)
            {
                return;
            }

            _sent.Add(letter);
            if (_cutOff.Contains(letter.From) || _cutOff.Contains(letter.To))
            {
                return;
            }

            var rule = _rules.Find(r => r.Which(letter));
            rule?.Matched.Add(letter);
            for (
                var copies = rule?.Handling switch
                {
                    null => 1,
                    Handling.Duplicate => 2,
                    _ => 0,
                };
                copies > 0;
                copies--
            )
            {
                Inject(letter);
            }
        }
    }

    private PeerIdentity? IdentityOf(int from, int to)
    {
        lock (_lock)
        {
            return IsReachable(from, to) && _endpoints[to].Self is { } self ? self() with { ReadAtMs = Environment.TickCount64 } : null;
        }
    }

    private bool IsReachable(int from, int to)
    {
        lock (_lock)
        {
            return _endpoints.ContainsKey(to) && !_cutOff.Contains(from) && !_cutOff.Contains(to);
        }
    }

    private async Task DeliverAsync(ChannelReader<Letter> letters)
    {
        await foreach (var letter in letters.ReadAllAsync())
        {
            Action<NodeId, PeerMessage>? receive;
            lock (_lock)
            {
                receive = _endpoints.GetValueOrDefault(letter.To)?.Receive;
            }

            if (receive is not null)
            {
                receive(new(letter.From), Copy(letter));
                lock (_lock)
                {
                    _delivered.Add(letter);
                }
            }
        }
    }

    internal enum Handling
    {
        Drop,
        Hold,
        Duplicate,
    }

    /// <summary>A rule for some messages. If several match, the oldest one applies.</summary>
    internal sealed class Rule(TestNetwork network, Func<Letter, bool> which, Handling handling) : IDisposable
    {
        public Func<Letter, bool> Which { get; } = which;

        public Handling Handling { get; } = handling;

        public List<Letter> Matched { get; } = [];

        /// <summary>Number of messages to which the rule was applied.</summary>
        public int Count
        {
            get
            {
                lock (network._lock)
                {
                    return Matched.Count;
                }
            }
        }

        /// <summary>Removes the rule.</summary>
        public void Remove()
        {
            lock (network._lock)
            {
                network._rules.Remove(this);
            }
        }

        public void Dispose() => Remove();

        /// <summary>Removes the rule and delivers, in order, the messages that it held or dropped.</summary>
        public void Release()
        {
            lock (network._lock)
            {
                network._rules.Remove(this);
                foreach (var letter in Matched)
                {
                    network.Inject(letter);
                }
            }
        }
    }

    private sealed class Endpoint(TestNetwork network, int self) : IPeerTransport
    {
        public Action<NodeId, PeerMessage>? Receive { get; private set; }

        public Func<PeerIdentity>? Self { get; private set; }

        public IReadOnlyCollection<NodeId> NonMembers => [];

        public bool HasMetCluster => Peers.Keys.Any(peer => IdentityOf(peer) is { HasHistory: true, IsJoining: false });

        public Action<string>? Expelled { get; set; }

        public void Introduce(Func<PeerIdentity> self, Action<NodeId, PeerMessage> receive) => (Self, Receive) = (self, receive);

        public IReadOnlyDictionary<NodeId, PeerRecord> Peers { get; private set; } = new Dictionary<NodeId, PeerRecord>();

        public void SetPeers(IReadOnlyDictionary<NodeId, PeerRecord> peers, IReadOnlyDictionary<NodeId, ulong> removed)
        {
            lock (network._lock)
            {
                Peers = peers;
            }
        }

        public PeerIdentity? IdentityOf(NodeId peer) => network.IdentityOf(self, peer.Value);

        public void Send(NodeId peer, PeerMessage message) => network.Send(this, new(self, peer.Value, message));

        public LinkState StateOf(NodeId peer) =>
            new(network.IsReachable(self, peer.Value), null, DateTimeOffset.UtcNow, network.IdentityOf(self, peer.Value));

        public PartCounts PartsOf(NodeId peer) => PartCounts.None;
    }
}
