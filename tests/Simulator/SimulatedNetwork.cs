using DistDb.Data.Core;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Tests.Simulator;

/// <summary>
/// The network between simulated nodes. Every message is encoded and decoded, so nodes share no objects. Messages from one node to another
/// arrive in order, except that bulky ones and others overtake each other, as on real connections.
/// </summary>
internal sealed class SimulatedNetwork
{
    private static readonly TimeSpan _latencyMin = TimeSpan.FromMicroseconds(100);
    private static readonly TimeSpan _reconnectInterval = TimeSpan.FromMilliseconds(50);

    private readonly EventLoop _loop;
    private readonly Timeline _timeline;
    private readonly SortedDictionary<int, SimulatedTransport> _transports = [];
    private readonly Dictionary<(int From, int To, bool IsBulky), Wire> _wires = [];
    private readonly Dictionary<int, SimulatedTransport> _ended = [];
    private readonly HashSet<int> _cutOff = [];
    private readonly List<Rule> _rules = [];
    private readonly List<Letter> _sent = [];
    private readonly List<Letter> _delivered = [];
    private readonly Dictionary<int, TimeSpan> _heardAt = [];

    public SimulatedNetwork(EventLoop loop, Timeline timeline)
    {
        (_loop, _timeline) = (loop, timeline);
        _ = loop.Time.CreateTimer(_ => Reconnect(), null, _reconnectInterval, _reconnectInterval);
    }

    /// <summary>Raised for each message that a node sends, even if it is lost.</summary>
    public event Action<Letter>? Sending;

    /// <summary>All messages sent so far, including lost ones.</summary>
    public IReadOnlyList<Letter> Sent => [.. _sent];

    /// <summary>All messages delivered so far.</summary>
    public IReadOnlyList<Letter> Delivered => [.. _delivered];

    /// <summary>The directions in which all messages are lost. The nodes notice that only by the silence.</summary>
    public HashSet<(int From, int To)> Blocked { get; } = [];

    /// <summary>The longest time that a message takes from or to each node. The default is a millisecond.</summary>
    public Dictionary<int, TimeSpan> LatencyMax { get; } = [];

    /// <summary>The directions in which messages wait, as on a connection whose packets are being sent again.</summary>
    public HashSet<(int From, int To)> Stalled { get; } = [];

    /// <summary>The transports of the running processes.</summary>
    public IReadOnlyDictionary<int, SimulatedTransport> Transports => _transports;

    /// <summary>When a message of a node has last arrived; zero if none has.</summary>
    public TimeSpan FindLastHeard(int node) => _heardAt.GetValueOrDefault(node);

    /// <summary>Connects the new process of a node.</summary>
    public SimulatedTransport Connect(int node, SimulatedClock clock)
    {
        // A machine that runs again resets its old connections as soon as a peer uses them.
        _ended.GetValueOrDefault(node)?.HasClosed = true;
        return _transports[node] = new(this, _loop, node, clock);
    }

    /// <summary>Disconnects a node whose process has ended.</summary>
    /// <param name="node">The node.</param>
    /// <param name="isSilent">Whether its machine is off, so that nothing closes its connections.</param>
    public void Disconnect(int node, bool isSilent = false)
    {
        if (_transports.Remove(node, out var transport))
        {
            (_ended[node], transport.HasClosed) = (transport, !isSilent);
            _loop.Schedule(_latencyMin, Reconnect);
        }
    }

    /// <summary>The address at which a node would connect to another.</summary>
    public string? AddressDialled(int from, int to) =>
        _transports[from].Peers.GetValueOrDefault(new(to))?.Address?.GetLeftPart(UriPartial.Authority);

    /// <summary>Isolates nodes from all others, in both directions. All notice it at once.</summary>
    public void CutOff(params ReadOnlySpan<int> nodes)
    {
        _cutOff.UnionWith(nodes.ToArray());
        Reconnect();
    }

    /// <summary>Removes all partitions, delays and rules. Messages held by rules are lost.</summary>
    public void Heal()
    {
        _cutOff.Clear();
        _rules.Clear();
        Blocked.Clear();
        Stalled.Clear();
        LatencyMax.Clear();
        Reconnect();
    }

    /// <summary>Lets each node close the connections that no longer work, and open those that it lacks.</summary>
    public void Reconnect()
    {
        foreach (var transport in _transports.Values.ToList())
        {
            transport.Reconnect();
        }
    }

    /// <summary>Whether <see cref="CutOff"/> separates two nodes.</summary>
    public bool AreCutOff(int one, int other) => _cutOff.Contains(one) || _cutOff.Contains(other);

    /// <summary>Whether messages pass between two nodes in both directions.</summary>
    public bool IsOpen(int one, int other) => !AreCutOff(one, other) && !Blocked.Contains((one, other)) && !Blocked.Contains((other, one));

    public Rule Drop(Func<Letter, bool> which) => Add(new(this, which, copyCount: 0));

    /// <summary>As <see cref="Drop"/>, for a rule that will be released.</summary>
    public Rule Hold(Func<Letter, bool> which) => Drop(which);

    public Rule Duplicate(Func<Letter, bool> which) => Add(new(this, which, copyCount: 2));

    /// <summary>Delivers a message regardless of rules and partitions, also to a later process of its receiver.</summary>
    public void Inject(Letter letter) => Transmit(letter, receiver: null);

    /// <summary>Sends a message, unless a partition or a rule applies.</summary>
    /// <param name="letter">The message.</param>
    /// <param name="receiver">The process at the other end of the sender's connection; null if there is no connection.</param>
    public void Send(Letter letter, SimulatedTransport? receiver)
    {
        _sent.Add(letter);
        Sending?.Invoke(letter);
        if (receiver is null || Blocked.Contains((letter.From, letter.To)))
        {
            return;
        }

        var rule = _rules.Find(r => r.Which(letter));
        rule?.Matched.Add(letter);
        for (var i = 0; i < (rule?.CopyCount ?? 1); i++)
        {
            Transmit(letter, receiver);
        }
    }

    private Rule Add(Rule rule)
    {
        _rules.Add(rule);
        return rule;
    }

    private void Transmit(Letter letter, SimulatedTransport? receiver)
    {
        var writer = new WireWriter();
        PeerMessageCodec.Write(writer, letter.Message);
        _timeline.AddDetail(writer.Written.Span, () => ($"{letter.From} > {letter.To}", Describe(letter)));

        var key = (letter.From, letter.To, letter.Message.IsBulky);
        var wire = _wires.GetValueOrDefault(key) ?? (_wires[key] = new());
        var latencyMax = TimeSpan.FromMilliseconds(1) + LatencyMax.GetValueOrDefault(letter.From) + LatencyMax.GetValueOrDefault(letter.To);
        wire.InTransit.Enqueue((letter, writer.Written, receiver, _loop.Now + _latencyMin + _loop.Draw(latencyMax)));
        if (wire.InTransit.Count == 1)
        {
            ScheduleNext(wire);
        }
    }

    private static string Describe(Letter letter) =>
        letter.Raft is AppendEntries append
            ? $"{append}".Replace($"{append.Entries}", $"{append.Entries.Count}", StringComparison.Ordinal)
            : $"{letter.Raft ?? (object)letter.Message}";

    /// <summary>The next message waits until the receiver has handled this one, as it does for the thread of a real connection.</summary>
    private void ScheduleNext(Wire wire, TimeSpan delayMin = default)
    {
        var (letter, bytes, receiver, arrival) = wire.InTransit.Peek();
        _loop.Schedule(arrival - _loop.Now > delayMin ? arrival - _loop.Now : delayMin, () =>
        {
            if (_transports.GetValueOrDefault(letter.To) is { IsFrozen: true } || Stalled.Contains((letter.From, letter.To)))
            {
                ScheduleNext(wire, SimulatedClock.ThawCheckInterval);
                return;
            }

            if (_transports.TryGetValue(letter.To, out var running) && running == (receiver ?? running))
            {
                running.Receive(letter.From, PeerMessageCodec.ReadAll(bytes.Span, new(letter.From), new(letter.To)).Single());
                _delivered.Add(letter);
                _heardAt[letter.From] = _loop.Now;
            }

            wire.InTransit.Dequeue();
            if (wire.InTransit.Count > 0)
            {
                ScheduleNext(wire);
            }
        });
    }

    /// <summary>A rule for some messages. If several match, the oldest one applies.</summary>
    internal sealed class Rule(SimulatedNetwork network, Func<Letter, bool> which, int copyCount) : IDisposable
    {
        public Func<Letter, bool> Which { get; } = which;

        /// <summary>How often such a message is delivered.</summary>
        public int CopyCount { get; } = copyCount;

        public List<Letter> Matched { get; } = [];

        /// <summary>Number of messages to which the rule was applied.</summary>
        public int Count => Matched.Count;

        /// <summary>Removes the rule.</summary>
        public void Remove() => network._rules.Remove(this);

        public void Dispose() => Remove();

        /// <summary>Removes the rule and delivers, in order, the messages that it held or dropped.</summary>
        public void Release()
        {
            Remove();
            Matched.ForEach(network.Inject);
        }
    }

    private sealed class Wire
    {
        public Queue<(Letter Letter, ReadOnlyMemory<byte> Bytes, SimulatedTransport? Receiver, TimeSpan Arrival)> InTransit { get; } = [];
    }
}
