using System.Diagnostics;
using System.Runtime.InteropServices;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Native;
using DistDb.Node.Host;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Tests.Simulator;

/// <summary>Causes and ends the faults of processes, links, disks and clocks. For files, see <see cref="FileDamage"/>.</summary>
internal sealed class Nemesis
{
    /// <summary>A slow sync or message that has begun takes its time, and a node tries a full disk again only after a pause.</summary>
    private static readonly TimeSpan _aftereffectsMax = TimeSpan.FromSeconds(3);

    /// <summary>How long a leader repeats its heartbeats while it waits for its log, so that one slow sync causes no election.</summary>
    private static readonly TimeSpan _repeatedHeartbeatsMax = TimeSpan.FromSeconds(1);

    private readonly RandomCluster _cluster;
    private readonly List<(string Name, Func<SimulatedMachine, Task> Cause)> _faults;
    private readonly Dictionary<int, IDisposable> _losses = [];

    // The machines with a fault that has aftereffects, and when those end; null until the machine is healed.
    private readonly Dictionary<int, TimeSpan?> _lingering = [];

    public Nemesis(RandomCluster cluster)
    {
        _cluster = cluster;
        cluster.Network.Sending += RepeatSometimes;
        (string, Func<SimulatedMachine, Task>)[] all =
        [
            ("kill", Do(machine => machine.Kill())),
            ("kill and restart", machine => RestartAsync(machine, losesPower: false)),
            ("power failure", machine => RestartAsync(machine, losesPower: true)),
            ("power failure of all", _ => Task.WhenAll(cluster.Members.Select(machine => RestartAsync(machine, losesPower: true)))),
            ("kill at a sync", Do(machine => machine.KillAtSync(Random.Next(1, 20), losesPower: Random.Next(2) == 0))),
            ("orderly stop", Do(machine => _ = machine.StopAsync(drains: true))),
            ("partition", Do(machine => Block(machine, cluster.Members, isOutgoing: true, isIncoming: true))),
            ("partition of one link", Do(machine => CutLink(machine))),
            ("partition of outgoing messages", Do(machine => Block(machine, cluster.Members, isOutgoing: true, isIncoming: false))),
            ("partition of incoming messages", Do(machine => Block(machine, cluster.Members, isOutgoing: false, isIncoming: true))),
            ("lost messages", Do(LoseMessages)),
            ("slow links", Do(machine => cluster.Network.LatencyMax[machine.Id] = DrawTime(20, 100, 800))),
            ("slow disk", Do(machine => machine.Disk.SyncTimeMax = DrawTime(20, 200, 2000))),
            ("hanging disk", Do(Hang)),
            ("frozen process", Do(Freeze)),
            ("slow processor", Do(machine => machine.Process?.Runtime.SliceTimeMax = DrawTime(5, 50))),
            ("full disk", Do(machine => machine.Disk.Fill(cluster.Settings.DiskBytes / Random.Pick(8, 16, 40, 1000) ?? 0))),
            ("bugs in statements", Do(_ => cluster.Voters.ToList().ForEach(machine => machine.Clock.Reading = ThrowSometimes))),
            ("wrong clock", Do(SetWrongClock)),
        ];

        // With all kinds in each run, the nodes would rarely be healthy enough for the rare ones to matter.
        _faults = [.. Random.Shuffled(all).Take(Random.Next(2, all.Length))];

        static Func<SimulatedMachine, Task> Do(Action<SimulatedMachine> cause) =>
            machine =>
            {
                cause(machine);
                return Task.CompletedTask;
            };
    }

    private Random Random => _cluster.Random;

    /// <summary>A random member, with a preference for the leader.</summary>
    public SimulatedMachine DrawVictim() =>
        (Random.Next(3) == 0 ? _cluster.Members.FirstOrDefault(machine => machine.Node?.Monitor.View.Role == Role.Leader) : null)
        ?? Random.Pick(_cluster.Members);

    /// <summary>Causes a random fault, or ends those of a random machine.</summary>
    public Task StepAsync()
    {
        if (Random.Next(3) == 0)
        {
            return HealAsync([Random.Pick(_cluster.Members)]);
        }

        var (name, cause) = Random.Pick(_faults);
        var victim = DrawVictim();
        Report(name, victim);
        if (name is "slow links" or "slow disk" or "full disk")
        {
            _lingering[victim.Id] = null;
        }

        return cause(victim);
    }

    /// <summary>Ends the term of a leader in one of several ways, and heals its machine soon after another one leads.</summary>
    public async Task DeposeAsync(SimulatedMachine leader)
    {
        var (node, network) = (leader.Node!, _cluster.Network);
        var (term, others) = (node.Monitor.View.Term, Random.Shuffled(_cluster.Members.Except([leader]).Select(other => other.Id)));

        // One node often learns only later what has become of its writes.
        network.Stalled.UnionWith(others.Take(Random.Next(2)).Select(other => (leader.Id, other)));
        await _cluster.RushAsync();
        var (name, cause) = Random.Pick<(string, Action)>(
            ("transfer of the leadership", () => _ = node.Replica.Cluster.Raft.TransferLeadershipAsync()),
            ("kill", () => leader.Kill()),
            ("power failure of all", () => _cluster.Members.ToList().ForEach(machine => machine.Kill(losesPower: true))),
            ("frozen process", () => Freeze(leader)),
            ("stall of outgoing messages", () => network.Stalled.UnionWith(others.Select(other => (leader.Id, other)))),
            ("stall of incoming messages", () => network.Stalled.UnionWith(others.Select(other => (other, leader.Id))))
        );
        Report(name, leader);
        cause();
        await _cluster.RushAsync();
        var end = _cluster.Loop.Now + TimeSpan.FromSeconds(1.5);
        while (_cluster.Loop.Now < end && _cluster.Running.Any() && !_cluster.Running.Any(IsSuccessor))
        {
            await _cluster.PauseAsync(0.004);
        }

        await _cluster.RushAsync();
        await HealAsync(_cluster.Members);

        bool IsSuccessor(ClusterNode other) => other.Replica.Cluster.Raft.Leadership is { IsLeader: true } now && now.Term > term;
    }

    /// <summary>Makes a machine useless to the others in one of several ways, until it is healed.</summary>
    public void Break(SimulatedMachine machine)
    {
        switch (Random.Next(4))
        {
            case 0:
                machine.Kill(losesPower: Random.Next(2) == 0);
                break;
            case 1:
                Report("partition", machine);
                Block(machine, _cluster.Members, isOutgoing: true, isIncoming: true);
                break;
            case 2:
                Report("frozen process", machine);
                Freeze(machine);
                break;
            default:
                Report("hanging disk", machine);
                Hang(machine);
                break;
        }
    }

    /// <summary>Ends the faults of some machines and of the links between them, and starts their nodes.</summary>
    public Task HealAsync(IReadOnlyList<SimulatedMachine> machines)
    {
        var ids = machines.Select(machine => machine.Id).ToHashSet();
        _cluster.Timeline.Add("heal", $"node {string.Join(", ", ids)}");

        _cluster.Network.Stalled.Clear();

        // A single machine has no links of its own, so all its links are meant.
        _cluster.Network.Blocked.RemoveWhere(link =>
            ids.Count == 1 ? ids.Contains(link.From) || ids.Contains(link.To) : ids.Contains(link.From) && ids.Contains(link.To)
        );
        foreach (var machine in machines)
        {
            _cluster.Network.LatencyMax.Remove(machine.Id);
            _losses.GetValueOrDefault(machine.Id)?.Dispose();
            if (_lingering.TryGetValue(machine.Id, out var end))
            {
                _lingering[machine.Id] = end ?? _cluster.Loop.Now + _aftereffectsMax;
            }

            machine.KillAtSync(count: null);
            (machine.Clock.Offset, machine.Clock.Reading, machine.Clock.IsFrozen) = (TimeSpan.Zero, null, false);
            machine.Disk.Heal();
            machine.Process?.Runtime.SliceTimeMax = SimulatedRuntime.UsualSliceTimeMax;
        }

        return Task.WhenAll(machines.Select(StartAsync));
    }

    /// <summary>
    /// How much longer the faults that were healed may have an effect, plus the delay of links that are still slow: the others cannot
    /// notice that a leader has failed until its last heartbeat has arrived. A leader whose disk hangs sends that one later.
    /// </summary>
    public TimeSpan FindAftereffects() =>
        _lingering.Values.Append(_cluster.Loop.Now).Max()!.Value
        - _cluster.Loop.Now
        + _cluster.Network.LatencyMax.Values.DefaultIfEmpty().Max()
        + (_cluster.Members.Any(HasHangingLeader) ? _repeatedHeartbeatsMax : TimeSpan.Zero);

    /// <summary>Cuts the links between a machine and others, until it is healed.</summary>
    public void Block(SimulatedMachine machine, IEnumerable<SimulatedMachine> others, bool isOutgoing, bool isIncoming)
    {
        foreach (var other in others)
        {
            _cluster.Network.Blocked.UnionWith(isOutgoing ? [(machine.Id, other.Id)] : []);
            _cluster.Network.Blocked.UnionWith(isIncoming ? [(other.Id, machine.Id)] : []);
        }
    }

    /// <summary>Records a fault.</summary>
    public void Report(string fault, SimulatedMachine victim)
    {
        _cluster.Count($"fault: {fault}");
        _cluster.Timeline.Add("fault", $"{fault}, node {victim.Id}");
    }

    private static bool HasHangingLeader(SimulatedMachine machine) =>
        machine.Disk.Hangs && machine.Node?.Replica.Cluster.Raft.Leadership.IsLeader == true;

    private static void Freeze(SimulatedMachine machine) => machine.Clock.IsFrozen = machine.Node is not null;

    private void Hang(SimulatedMachine machine)
    {
        machine.Disk.Hangs = machine.Node is not null;
        if (machine.Disk.Hangs && Random.Next(3) > 0)
        {
            machine.Disk.HangDatabases();
        }
    }

    private TimeSpan DrawTime(params int[] milliseconds) => Note(TimeSpan.FromMilliseconds(Random.Pick(milliseconds)));

    private TimeSpan Note(TimeSpan time)
    {
        _cluster.Timeline.Add("fault", FormattableString.Invariant($"by {time.TotalSeconds} s"));
        return time;
    }

    /// <summary>Fails some of the writes that a leader executes. It never throws in SQLite's callbacks.</summary>
    private void ThrowSometimes()
    {
        if (DiskScope.Innermost?.Use is not (DiskUse.Write or DiskUse.Cleanup) || Random.Next(10) != 0)
        {
            return;
        }

        var callers = new StackTrace().GetFrames().Select(frame => frame.GetMethod()).ToList();
        if (
            callers.Exists(method => method?.DeclaringType == typeof(WriteWorkers))
            && !callers.Exists(method =>
                method?.DeclaringType == typeof(SqlFunction) || method?.IsDefined(typeof(UnmanagedCallersOnlyAttribute), false) == true
            )
        )
        {
            _cluster.HasBugs = true;
            throw new InjectedBugException();
        }
    }

    /// <summary>
    /// Delivers a late copy of a forwarded write, a lock request or an answer, which nodes repeat only if a message takes long.
    /// </summary>
    private void RepeatSometimes(Letter letter)
    {
        if (letter.Message is ForwardedWrite or WriteRefused or WriteDuplicate or LockRequest or LockReply && Random.Next(5) == 0)
        {
            _cluster.Loop.Schedule(_cluster.Loop.Draw(TimeSpan.FromMilliseconds(Random.Pick(5, 50, 1000))), () =>
            {
                if (_cluster.Network.IsOpen(letter.From, letter.To) && _cluster.Machines[letter.From].Node is not null)
                {
                    _cluster.Network.Inject(letter);
                }
            });
        }
    }

    private void CutLink(SimulatedMachine machine)
    {
        var other = Random.Pick([.. _cluster.Members.Except([machine])]);
        _cluster.Timeline.Add("fault", $"to node {other.Id}");
        Block(machine, [other], isOutgoing: true, isIncoming: true);
    }

    private Task RestartAsync(SimulatedMachine machine, bool losesPower)
    {
        machine.Kill(losesPower);
        return StartAsync(machine);
    }

    /// <summary>A stop or start would wait for a hanging disk, and with it all further faults.</summary>
    private Task StartAsync(SimulatedMachine machine)
    {
        machine.Disk.Hangs = false;
        return _cluster.StartAsync(machine);
    }

    /// <summary>
    /// Sometimes all clocks jump further than idempotency keys are kept, as with a wrong time server. A cluster that postpones its upgrade
    /// must follow the rules of an older release, by which that ends the keys.
    /// </summary>
    private void SetWrongClock(SimulatedMachine machine)
    {
        var minutes = Random.Next(-120, 120);
        var isShared = minutes % 3 == 0 && _cluster.Running.Any(node => new EntryRules(node.Topology.Protocol).HasLastingKeys);
        var offset = isShared ? TimeSpan.FromDays(2) : TimeSpan.FromMinutes(minutes);
        machine.Clock.Offset = Note(offset);
        foreach (var other in _cluster.Members.Where(_ => isShared))
        {
            other.Clock.Offset = offset;
        }
    }

    private void LoseMessages(SimulatedMachine machine)
    {
        var percent = Random.Pick(5, 30);
        _losses.GetValueOrDefault(machine.Id)?.Dispose();
        _losses[machine.Id] = _cluster.Network.Drop(letter =>
            (letter.From == machine.Id || letter.To == machine.Id) && Random.Next(100) < percent
        );
    }
}
