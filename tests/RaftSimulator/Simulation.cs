using DistDb.Node.Raft;

namespace DistDb.Tests.RaftSimulator;

/// <summary>
/// Simulates a cluster whose behavior depends only on a seed. In the first phase, messages, links, machines and clocks fail. Then all
/// nodes, or a majority with its links, are healed, and the cluster must recover: within a limited time, every node's write must reach all
/// nodes, and every node's read must be confirmed. Finally, without requests, the cluster must remain stable. Safety is checked after every
/// step (<see cref="SafetyChecker"/>).
/// </summary>
internal sealed class Simulation
{
    /// <summary>Number of fault types in <see cref="BreakSomething"/>.</summary>
    public const int FaultKinds = 9;

    /// <summary>From this seed on in every 10,000, <see cref="MembershipPolicyCount"/> simulations run the real membership rules.</summary>
    public const int MembershipPolicyFrom = 3500;

    /// <inheritdoc cref="MembershipPolicyFrom"/>
    private const int MembershipPolicyCount = 1000;

    /// <summary>From this seed up to <see cref="LearnersFrom"/> in every 10,000, logs sometimes have no room for entries.</summary>
    public const int FullLogsFrom = 7500;

    /// <summary>From this seed on in every 10,000, learners are promoted late, and followers may notice disconnects.</summary>
    public const int LearnersFrom = 8000;

    /// <summary>From this seed on, nodes also write real log files. That is slower, and is not combined with a sabotage.</summary>
    public const int LogFilesFrom = 1_000_000;

    // The numbers of the requests in the final phase start here.
    private const long FinalBase = 1_000_000_000;

    private readonly int _seed;
    private readonly Random _random;
    private readonly SimulationParameters _parameters;

    // The node whose disk reverts, if any.
    private readonly NodeId? _reverting;
    private readonly VirtualClock _clock = new();
    private readonly Trace _trace;
    private readonly SafetyChecker _checker;
    private readonly SimulatedNetwork _network;
    private readonly List<SimulatedNode> _nodes = [];
    private int _crashCount;
    private int _wipeCount;
    private long _asked;
    private long _lastFinalRequest;
    private bool _hasConverged;
    private bool _hasMistake;

    private Simulation(int seed, Sabotage sabotage, TextWriter? all)
    {
        _seed = seed;
        _random = new(seed);
        _parameters = SimulationParameters.Draw(_random);
        if (sabotage == Sabotage.DiskReverts)
        {
            _parameters = _parameters.ForRevertingDisks();
            _reverting = new(_parameters.NodeCount - 1);
        }
        else if (seed % 10_000 is >= MembershipPolicyFrom and < MembershipPolicyFrom + MembershipPolicyCount)
        {
            _parameters = _parameters.ForMembershipPolicy();
        }
        else if (seed % 10_000 is >= FullLogsFrom and < LearnersFrom && sabotage == Sabotage.None)
        {
            _parameters = (seed % 2 == 0 ? _parameters : _parameters.ForLearners()) with { FillsLogs = true };
        }
        else if (seed % 10_000 >= LearnersFrom)
        {
            _parameters = _parameters.ForLearners() with { NoticesDisconnects = _random.Next(2) == 0 };
        }

        _trace = new(_clock, all);
        all?.WriteLine(_parameters);
        var initial = Membership.OfVoters(Enumerable.Range(0, _parameters.NodeCount).Select(i => new NodeId(i)));
        _checker = new(_parameters.TotalCount, initial, _reverting);
        _network = new(_parameters, _clock, _random, _trace, sabotage, (to, input) => _nodes[to.Value].Receive(input));
        var world = new SimulatedWorld(_parameters, _clock, _random, _trace, _checker, _network);
        for (var i = 0; i < _parameters.TotalCount; i++)
        {
            var known = i < _parameters.NodeCount ? initial : Membership.Empty;
            _nodes.Add(
                new(new(i), known, world, _nodes, OnElected, OnVulnerable, sabotage)
                {
                    LogFile = seed >= LogFilesFrom && sabotage == Sabotage.None ? new(new(i), _random) : null,
                }
            );
        }
    }

    private NodeId AnyNode => new(_random.Next(_nodes.Count));

    private SimulatedNode? Leader => _nodes.Where(n => n.Core?.Role == Role.Leader).MaxBy(n => n.Core!.Term.Value);

    /// <summary>Runs the simulation of one seed.</summary>
    /// <param name="seed">Determines everything.</param>
    /// <param name="sabotage">The deliberate fault.</param>
    /// <param name="trace">Receives every event, or null.</param>
    /// <exception cref="SimulationFailedException">A guarantee of Raft was violated.</exception>
    public static SimulationResult Run(int seed, Sabotage sabotage = Sabotage.None, TextWriter? trace = null)
    {
        var simulation = new Simulation(seed, sabotage, trace);
        try
        {
            return simulation.Run();
        }
        catch (Exception e)
        {
            throw new SimulationFailedException(seed, simulation._clock.Step, simulation._trace, e);
        }
        finally
        {
            simulation._nodes.ForEach(n => n.LogFile?.Dispose());
        }
    }

    private SimulationResult Run()
    {
        _nodes.ForEach(n => n.Start());
        var end = _parameters.FaultyTime;
        PlanClient(end);
        PlanFault(end);
        if (_parameters.ChangesMembers)
        {
            PlanChange(end);
        }

        RunUntil(() => _clock.Now >= end);
        var healed = Heal();
        if (healed is not null)
        {
            Converge(healed);
            StayQuiet(healed);
        }

        return new(
            _seed,
            _parameters.NodeCount,
            _clock.Step,
            _trace.Hash,
            _checker.LeaderCount,
            _checker.Committed.Value,
            _checker.ReadCount,
            _crashCount,
            _checker.ReplacedCount,
            _nodes.Sum(n => n.SnapshotCount),
            _checker.ChangeCount,
            _wipeCount,
            _checker.ConflictCount,
            healed is null ? 1 : 0
        );
    }

    private void RunUntil(Func<bool> done)
    {
        while (!done())
        {
            _clock.RunNext();
        }
    }

    private long Around(long mean) => _random.NextInt64(1, 2 * mean);

    private void PlanClient(long end) => _clock.After(Around(_parameters.ClientInterval), () =>
        {
            if (_clock.Now < end)
            {
                AskAnything();
                PlanClient(end);
            }
        });

    private void AskAnything()
    {
        var asked = ++_asked;
        var node = _nodes[_random.Next(_nodes.Count)];
        node.Receive(_random.Next(3) == 0 ? new Input.Read(asked) : new Input.Write(asked, IsForwarded: false));
    }

    private void PlanFault(long end) => _clock.After(Around(_parameters.FaultInterval), () =>
        {
            if (_clock.Now < end)
            {
                BreakSomething();
                PlanFault(end);
            }
        });

    private void PlanChange(long end) => _clock.After(Around(_parameters.RequestInterval), () =>
        {
            if (_clock.Now < end)
            {
                RequestSomeChange();
                PlanChange(end);
            }
        });

    private void RequestSomeChange()
    {
        if (Leader is { } leader)
        {
            var node = AnyNode;
            var what =
                leader.Membership.Find(node) is null ? RequestedMembershipChange.Kind.Add
                : _random.Next(3) == 0 ? RequestedMembershipChange.Kind.Demote
                : RequestedMembershipChange.Kind.Remove;
            leader.Receive(new Input.Change(new(what, node)));
        }
    }

    private void BreakSomething()
    {
        // Often choose the leader, whose failure has the greatest effect.
        var victim = _random.Next(2) == 0 && Leader is { } leader ? leader : _nodes[_random.Next(_nodes.Count)];
        if (_parameters.FillsLogs)
        {
            var node = _nodes[AnyNode.Value];
            node.FullUntil = Math.Min(_parameters.FaultyTime, _clock.Now + Around(2 * _parameters.ElectionTimeoutMax));
            _trace.Add("is full until", node.Id, number: node.FullUntil);
        }

        switch (_random.Next(3) == 0 ? _parameters.FavouriteFault : _random.Next(FaultKinds))
        {
            case 0 or 1:
                CrashForAWhile(victim);
                break;
            case 2 when _random.Next(4) == 0:
                _nodes.ForEach(n => CrashForAWhile(n));
                break;
            case 2:
                PauseForAWhile(victim);
                break;
            case 3:
                Split();
                break;
            case 4:
                Isolate(victim.Id, hears: _random.Next(3) == 0, speaks: _random.Next(3) == 0);
                break;
            case 5:
                var (from, to) = (AnyNode, AnyNode);
                _trace.Add("cuts to", from, number: to.Value);
                _network.Cut(from, to, isCut: true);
                break;
            case 6:
                _trace.Add("links healed");
                _network.CutNone();
                break;
            case 7:
                victim.Receive(new Input.Transfer(AnyNode));
                break;
            default:
                if (_parameters.ChangesMembers)
                {
                    CrashForAWhile(victim, losesDisk: true);
                }

                break;
        }
    }

    private void OnElected(SimulatedNode leader)
    {
        if (_parameters.ChangesMembers && _random.Next(4) == 0)
        {
            RequestSomeChange();
        }

        if (_network.IsHealthy || _random.Next(100) >= _parameters.LeaderStruckPercent)
        {
            return;
        }

        Strike(leader, _parameters.LeaderLifeMax, () =>
        {
            if (_random.Next(3) == 0)
            {
                Isolate(leader.Id, hears: false, speaks: false);
            }
            else
            {
                CrashForAWhile(leader);
            }
        });
    }

    /// <summary>Called when a node has started an operation that a crash must not leave incomplete.</summary>
    private void OnVulnerable(SimulatedNode node)
    {
        if (!_network.IsHealthy && _random.Next(100) < _parameters.VoteStruckPercent)
        {
            Strike(node, _parameters.DiskDelayMax, () => CrashForAWhile(node));
        }
    }

    /// <summary>Schedules a fault for a node, unless it crashes or the cluster is healed first.</summary>
    private void Strike(SimulatedNode node, long delayMax, Action action)
    {
        var life = node.Life;
        _clock.After(_random.NextInt64(1, delayMax), () =>
        {
            if (!_network.IsHealthy && node.Life == life)
            {
                action();
            }
        });
    }

    private void CrashForAWhile(SimulatedNode node, bool losesDisk = false)
    {
        if (node.Core is null)
        {
            return;
        }

        _crashCount++;
        node.Crash();
        if (node.Id == _reverting)
        {
            node.Revert();
        }

        if (losesDisk && CanDoWithout(node))
        {
            _wipeCount++;
            var isMistaken = !_hasMistake && MayMistakeItself(node);
            _hasMistake |= isMistaken;
            node.Wipe(isMistaken);
        }

        _clock.After(Around(_random.Next(3) == 0 ? _parameters.ElectionTimeoutMax * 2 : 2 * VirtualClock.Tick), () =>
        {
            if (node.Core is null && !_network.IsHealthy)
            {
                node.Start();
            }
        });
    }

    /// <summary>
    /// Whether a node may wrongly assume that its cluster is new. This is harmless for a single node if all others have permanently
    /// recorded the identity of its lost log, because they then ignore its votes. Several such nodes, or a single one without others, would
    /// create a second cluster.
    /// </summary>
    private bool MayMistakeItself(SimulatedNode node) =>
        _parameters.NodeCount > 1
        && node.IsFounder
        && _checker.Membership.Find(node.Id) is { LogId: not 0 }
        && _nodes.TrueForAll(n => n == node || n.Membership.Members.Count == 0 || n.Membership.Equals(_checker.Membership));

    /// <summary>
    /// Whether a node may lose its votes and confirmations: the others must be a majority in every configuration that a node may use.
    /// </summary>
    private bool CanDoWithout(SimulatedNode node) => CanDecide([.. _nodes.Where(n => n != node)], _nodes);

    /// <summary>
    /// Whether the nodes are a majority in every configuration that the others know, because any of these may finally apply.
    /// </summary>
    private bool CanDecide(List<SimulatedNode> some, IEnumerable<SimulatedNode> others) =>
        others
            .Select(n => n.Membership)
            .Append(_checker.Membership)
            .Where(m => m.Members.Count > 0)
            .Distinct()
            .All(m => some.Count(n => SafetyChecker.IsSound(n, m)) > m.Voters.Count() / 2);

    private void PauseForAWhile(SimulatedNode node)
    {
        if (node.IsUp)
        {
            node.Pause();
            _clock.After(Around(_parameters.ElectionTimeoutMax), node.Resume);
        }
    }

    private void Split()
    {
        var sides = _nodes.Select(_ => _random.Next(2)).ToArray();
        _trace.Add("splits into " + string.Join("", sides));
        foreach (var from in _nodes)
        {
            foreach (var to in _nodes)
            {
                _network.Cut(from.Id, to.Id, isCut: sides[from.Id.Value] != sides[to.Id.Value]);
            }
        }
    }

    private void Isolate(NodeId node, bool hears, bool speaks)
    {
        _trace.Add($"isolated, hears {hears}, speaks {speaks}", node);
        foreach (var other in _nodes.Where(n => n.Id != node))
        {
            _network.Cut(other.Id, node, isCut: !hears);
            _network.Cut(node, other.Id, isCut: !speaks);
        }
    }

    /// <summary>
    /// Heals all nodes or a majority. The others stay down or isolated in one or both directions. Returns the healed nodes, or null if even
    /// all nodes are not enough: the cluster removed a voter just after another one had lost its disk, before any node had noticed.
    /// </summary>
    private List<SimulatedNode>? Heal()
    {
        var majority = (_nodes.Count / 2) + 1;
        var count = _reverting is not null || _random.Next(2) == 0 ? _nodes.Count : _random.Next(majority, _nodes.Count + 1);
        var order = _nodes.ToArray();
        _random.Shuffle(order);

        // Messages from these nodes may still be in transit.
        var newest = _nodes.MaxBy(n => (n.Disk.TermAt(n.Disk.LastIndex).Value, n.Disk.LastIndex.Value))!;
        List<SimulatedNode> heard = [newest, .. _nodes.Where(n => n.Core?.Role == Role.Leader)];
        while (count < _nodes.Count && !CanDecide([.. order.Take(count)], [.. heard, .. order.Take(count)]))
        {
            count++;
        }

        var healed = order.Take(count).OrderBy(n => n.Id).ToList();
        if (!CanDecide(healed, [.. heard, .. healed]))
        {
            foreach (var node in _nodes)
            {
                _trace.Add(
                    $"is stuck, up to {node.Disk.LastIndex} with members {node.Membership}, sound "
                        + $"{SafetyChecker.IsSound(node, node.Membership)}",
                    node.Id
                );
            }

            return null;
        }

        _trace.Add("healed " + string.Join(' ', healed.Select(n => n.Id)));
        _network.IsHealthy = true;
        _network.CutNone();
        foreach (var node in _nodes)
        {
            node.Resume();
            if (healed.Contains(node))
            {
                if (node.Core is null)
                {
                    node.Start();
                }
            }
            else if (node.Core is not null && _random.Next(3) == 0)
            {
                node.Crash();
            }
            else
            {
                var hears = _random.Next(3) == 0;
                Isolate(node.Id, hears, speaks: !hears && _random.Next(2) == 0);
            }
        }

        return healed;
    }

    /// <summary>Each healed node repeats one write and one read until they succeed. All nodes must receive all writes.</summary>
    private void Converge(List<SimulatedNode> healed)
    {
        // After this time, no message from the faulty phase is in transit.
        var calm = _clock.Now + _parameters.LongDelayMax + (3 * _parameters.ElectionTimeoutMax);

        // With the smallest pipeline limit, a follower receives one entry per round trip.
        var catchUp = _nodes.Max(n => n.Disk.LastIndex.Value) * 2 * VirtualClock.Tick;
        var deadline = calm + (40 * _parameters.ElectionTimeoutMax) + catchUp;
        PlanFinalRequests(healed);
        var nextLook = _clock.Now;
        RunUntil(() =>
        {
            if (_clock.Now < nextLook)
            {
                return false;
            }

            nextLook = _clock.Now + VirtualClock.Tick;
            if (_clock.Now > deadline)
            {
                throw new SafetyViolationException(
                    "Progress",
                    "a healed majority did not get all its writes and reads done; " + Describe(healed)
                );
            }

            _hasConverged = _clock.Now > calm && HaveConverged(healed);
            return _hasConverged;
        });
    }

    private void PlanFinalRequests(List<SimulatedNode> healed) => _clock.After(_parameters.ElectionTimeoutMax / 2, () =>
        {
            var members = MembersOf(healed);
            foreach (var node in members.Where(n => !n.Database.Commands.Contains(FinalWrite(n))))
            {
                node.Receive(new Input.Write(FinalWrite(node), IsForwarded: false));
                _lastFinalRequest = _clock.Now;
            }

            foreach (var node in members.Where(n => !n.ReadsDone.Any(r => r > FinalBase)))
            {
                node.Receive(new Input.Read(FinalBase + ++_asked));
            }

            if (!_hasConverged)
            {
                PlanFinalRequests(healed);
            }
        });

    private static long FinalWrite(SimulatedNode node) => FinalBase + node.Id.Value;

    private static bool IsServed(SimulatedNode node) =>
        node.Database.Commands.Contains(FinalWrite(node)) && node.ReadsDone.Any(r => r > FinalBase);

    /// <summary>The nodes that are members according to the leader and have no conflicting log.</summary>
    private List<SimulatedNode> MembersOf(List<SimulatedNode> nodes)
    {
        var membership = nodes.Where(n => n.Core?.Role == Role.Leader).MaxBy(n => n.Core!.Term.Value)?.Membership ?? _checker.Membership;
        return [.. nodes.Where(n => n.Core is not null && membership.Find(n.Id) is not null)];
    }

    private bool HaveConverged(List<SimulatedNode> healed)
    {
        var members = MembersOf(healed);
        return (_reverting is null || members.Count > _nodes.Count / 2)
            && members.TrueForAll(n => IsServed(n) && !n.HasPendingWrites)
            && members.TrueForAll(n => members.TrueForAll(o => n.Database.Commands.Contains(FinalWrite(o))))
            // A repeated request may still be in transit.
            && _clock.Now > _lastFinalRequest + (3 * VirtualClock.Tick)
            && members.TrueForAll(n => n.Applied == members[0].Applied && n.Database.State == members[0].Database.State)
            && members.TrueForAll(n => n.Core!.LastIndex == n.Applied && n.Disk.LastIndex == n.Applied)
            && (
                !_parameters.ChangesMembers
                || members.TrueForAll(n => n.Membership.Find(n.Id) is { IsVoter: true, LogId: var logId } && logId == n.LogId)
            );
    }

    /// <summary>Checks that an idle cluster keeps its leader, writes nothing and sends only heartbeats.</summary>
    private void StayQuiet(List<SimulatedNode> healed)
    {
        var members = MembersOf(healed);
        var term = members[0].Core!.Term;
        var applied = members[0].Applied;
        var sent = _network.SentCount;
        var time = 4 * _parameters.ElectionTimeoutMax;
        var end = _clock.Now + time;
        RunUntil(() => _clock.Now >= end);
        if (!members.TrueForAll(n => n.Core!.Term == term && n.Core.LastIndex == applied && n.Core.Leader is not null))
        {
            throw new SafetyViolationException("Stability", $"was in term {term} with {applied} entries, now " + Describe(healed));
        }

        // Allow heartbeats with their responses, and pre-votes with responses from nodes that are isolated or do not know about their
        // removal.
        var rounds = (time / SimulationParameters.TickLengthMin / _parameters.Options.HeartbeatTicks) + 2;
        var pairs = _nodes.Count - 1 + (_nodes.Count - members.Count) * _nodes.Count;
        if (_network.SentCount - sent > 2 * rounds * pairs)
        {
            throw new SafetyViolationException("Stability", $"{_network.SentCount - sent} messages in {rounds} heartbeats");
        }
    }

    private static string Describe(List<SimulatedNode> nodes) =>
        string.Join(
            "; ",
            nodes.Select(n =>
                n.Core is null
                    ? $"n{n.Id} is down"
                    : $"n{n.Id} {n.Core.Role} of {n.Core.Leader} in term {n.Core.Term}, "
                        + $"last {n.Core.LastIndex}, commit {n.Core.CommitIndex}, applied {n.Applied}, members {n.Membership}"
            )
        );
}
