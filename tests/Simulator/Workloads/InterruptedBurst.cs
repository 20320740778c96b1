using DistDb.Node.Cluster;
using DistDb.Node.Transport;
using static DistDb.Tests.Simulator.Workloads.BurstWorkload;
using TimeoutNow = DistDb.Node.Raft.TimeoutNow;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// A burst of transactions (docs/design/transactions.md) meets one fault at a difficult moment. During random faults, any transaction is
/// allowed to fail. Here there are no other faults, so most of them must succeed. <see cref="BurstWorkload"/> checks what they have seen.
/// </summary>
internal sealed class InterruptedBurst : Workload
{
    private readonly Func<SimulatedMachine?> _findLeader;
    private readonly BurstWorkload _links;

    /// <param name="cluster">The cluster, which is healthy, has at least three voters, and allows ten transactions and writes.</param>
    /// <param name="findLeader">Returns the machine of the current leader, or null.</param>
    public InterruptedBurst(RandomCluster cluster, Func<SimulatedMachine?> findLeader)
        : base(cluster)
    {
        (_findLeader, Name) = (findLeader, $"links{cluster.NextNumber()}");
        _links = new(cluster, Name);
    }

    /// <summary>The database.</summary>
    public string Name { get; }

    public override IReadOnlyList<string> Schema => [.. FileDamage.Schema, .. _links.Schema];

    public override IEnumerable<Task> Start(CancellationToken stop) => [RunTrialsAsync()];

    public override Task CheckAsync() => _links.CheckAsync();

    private static Task HandOverAsync(SimulatedMachine leader) => leader.Node!.Replica.Cluster.Raft.TransferLeadershipAsync();

    private async Task RunTrialsAsync()
    {
        Func<SimulatedMachine, SimulatedMachine, Task>[] trials =
        [
            MixAsync,
            FailOverAsync,
            HandOverOwnAsync,
            OvertakeReaderAsync,
            DeposeAsync,
            ReuseKeyAsync,
        ];
        foreach (var trial in trials)
        {
            await DelayAsync(0.2);
            await Cluster.UntilAsync(() => _findLeader() is not null && Cluster.IsSettled(), "all nodes agree");
            var leader = _findLeader()!;
            await trial(Random.Pick(Cluster.Members.Except([leader]).ToList()), leader);
        }
    }

    /// <summary>All kinds of transactions, while the writer is needed for other work. They may also run on the leader.</summary>
    private async Task MixAsync(SimulatedMachine origin, SimulatedMachine leader)
    {
        var process = Random.Pick(origin, leader).Process!;
        var kinds = Random.Shuffled(Enum.GetValues<Kind>()).Prepend(Kind.Append).Prepend(Kind.Append);
        var results = await ContendAsync(
            process,
            [.. kinds.Select(kind => new Member(kind) { BeforeEnd = () => _links.ReadAsync(process) })]
        );
        RequireDone(results, "without any fault");
    }

    /// <summary>The leader changes while a transaction has the lock and others wait for it, after messages were lost.</summary>
    private async Task FailOverAsync(SimulatedMachine origin, SimulatedMachine leader)
    {
        Task waiting = Task.CompletedTask;
        var results = await ContendAsync(
            origin.Process!,
            [new(Kind.Append), new(Kind.RollBack), new(Kind.Append) { BeforeEnd = InterruptAsync }, new(Kind.Append)]
        );
        await waiting;
        RequireDone(results, "during a failover");

        async Task InterruptAsync()
        {
            waiting = _links.AppendAsync(leader.Process!);
            var (from, to) = Random.Pick((origin.Id, leader.Id), (origin.Id, leader.Id), (leader.Id, origin.Id));
            using var lost = Cluster.Network.Drop(letter => (letter.From, letter.To) == (from, to));
            await DelayAsync(Random.Pick(0, 0.11));
            await HandOverAsync(leader);
            await DelayAsync(0.05);
        }
    }

    /// <summary>The leader hands over during its own transaction, and is then slower than a node whose write waits for the lock.</summary>
    private async Task HandOverOwnAsync(SimulatedMachine other, SimulatedMachine leader)
    {
        Task waiting = Task.CompletedTask;
        var results = await ContendAsync(
            leader.Process!,
            [new(Kind.Read), new(Kind.Append), new(Kind.Append), new(Kind.Append) { BeforeEnd = InterruptAsync }]
        );
        await waiting;
        RequireDone(results, "when its node has handed over");

        async Task InterruptAsync()
        {
            waiting = _links.AppendAsync(other.Process!);
            var late = Cluster.Network.Hold(letter => letter.From == leader.Id && letter.Message is LockRequest or ForwardedWrite);
            await HandOverAsync(leader);
            await DelayAsync(0.2);
            late.Release();
        }
    }

    /// <summary>Another write reaches the new leader before a lock holder that has read on another connection.</summary>
    private async Task OvertakeReaderAsync(SimulatedMachine origin, SimulatedMachine leader)
    {
        var reader = new Member(Kind.AppendAfterOtherRead) { AfterRead = InterruptAsync };
        await ContendAsync(origin.Process!, [reader]);

        async Task InterruptAsync()
        {
            var held = Cluster.Network.Hold(letter => letter.From == origin.Id && letter.Message is LockRequest { IsResumption: true });
            await HandOverAsync(leader);
            await _links.AppendAsync(leader.Process!);
            held.Release();
        }
    }

    /// <summary>A transaction begins on a leader that does not know yet that its successor has committed a write.</summary>
    private async Task DeposeAsync(SimulatedMachine origin, SimulatedMachine leader)
    {
        var successor = Random.Pick(Cluster.Voters.Except([leader]).ToList());
        Task reading;
        using (
            Cluster.Network.Drop(letter => (letter.From == leader.Id || letter.To == leader.Id) && letter.Raft is not (null or TimeoutNow))
        )
        {
            var term = leader.Node!.Monitor.View.Term;
            Cluster.Network.Inject(
                new(leader.Id, successor.Id, new RaftPeerMessage(new TimeoutNow(new(leader.Id), new(successor.Id), term)))
            );
            await DelayAsync(0.02);
            await _links.AppendAsync(successor.Process!);
            reading = _links.RunAsync(leader.Process!, new(Kind.RollBack));
            await DelayAsync(0.05);
        }

        await reading;
    }

    /// <summary>The commit in the middle has a key that was used before, or earlier in the burst. It must fail alone.</summary>
    private async Task ReuseKeyAsync(SimulatedMachine origin, SimulatedMachine leader)
    {
        await _links.RunAsync(origin.Process!, new(Kind.Append) { Key = "earlier" });
        var results = await ContendAsync(
            origin.Process!,
            [new(Kind.Append) { Key = "first" }, new(Kind.Append) { Key = Random.Pick("earlier", "first") }, new(Kind.Append)]
        );
        RequireDone([results[0], results[2]], "next to one with a used key");
    }

    /// <summary>Begins transactions at the same moment. They usually get the lock in this order.</summary>
    private Task<WriteResult?[]> ContendAsync(SimulatedProcess process, Member[] members) =>
        Task.WhenAll(members.Select(member => _links.RunAsync(process, member)));

    private Task DelayAsync(double seconds) => Cluster.Loop.DelayAsync(TimeSpan.FromSeconds(seconds));

    private static void RequireDone(WriteResult?[] results, string when) =>
        Require(
            results.All(result => result is WriteResult.Done),
            $"A transaction of a burst has failed {when}: {results.FirstOrDefault(result => result is not WriteResult.Done)}"
        );
}
