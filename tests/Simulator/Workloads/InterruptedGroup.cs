using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Transport;
using static DistDb.Tests.Simulator.Workloads.GroupWorkload;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// A group of transactions (ADR 61) meets one fault at a difficult moment. During random faults, any transaction is allowed to fail. Here
/// there are no other faults, so most of them must succeed. <see cref="GroupWorkload"/> checks what they have seen.
/// </summary>
internal sealed class InterruptedGroup : Workload
{
    /// <summary>A database forms no groups for a while after a lost commit, so each trial that loses one needs another database.</summary>
    public const int PartCount = 3;

    private readonly int _part;
    private readonly Func<SimulatedMachine?> _findLeader;
    private readonly GroupWorkload _links;

    /// <param name="cluster">The cluster, which is healthy, has at least three voters, and allows ten transactions and writes.</param>
    /// <param name="part">Selects the trials; below <see cref="PartCount"/>.</param>
    /// <param name="findLeader">Returns the machine of the current leader, or null.</param>
    public InterruptedGroup(RandomCluster cluster, int part, Func<SimulatedMachine?> findLeader)
        : base(cluster)
    {
        (_part, _findLeader, Name) = (part, findLeader, $"links{cluster.NextNumber()}");
        _links = new(cluster, Name);
    }

    /// <summary>The database.</summary>
    public string Name { get; }

    public override IReadOnlyList<string> Schema => [.. FileDamage.Schema, .. _links.Schema];

    public override IEnumerable<Task> Start(CancellationToken stop) => [RunTrialsAsync()];

    public override Task CheckAsync() => _links.CheckAsync();

    private static Task HandOverAsync(SimulatedMachine leader) => leader.Node!.Replica.Raft.TransferLeadershipAsync();

    private async Task RunTrialsAsync()
    {
        Func<SimulatedMachine, SimulatedMachine, Task>[] trials = _part switch
        {
            0 => [MixAsync, IdleAsync, RevokeAsync],
            1 => [FailOverAsync, Random.Next(2) == 0 ? FailOverAsync : HandOverOwnAsync, OvertakeAsync],
            _ => [OvertakeReaderAsync, Random.Next(3) == 0 ? FillDiskAsync : ReuseKeyAsync],
        };
        foreach (var trial in trials)
        {
            await DelayAsync(0.2);
            await Cluster.UntilAsync(() => _findLeader() is not null && Cluster.IsSettled(), "all nodes agree");
            var leader = _findLeader()!;
            await trial(Random.Pick(Cluster.Members.Except([leader]).ToList()), leader);
        }
    }

    /// <summary>All kinds of members, while the writer is needed for other work. The group may also be that of the leader.</summary>
    private async Task MixAsync(SimulatedMachine origin, SimulatedMachine leader)
    {
        var process = Random.Pick(origin, leader).Process!;
        var kinds = Random.Shuffled(Enum.GetValues<Kind>()).Prepend(Kind.Append).Prepend(Kind.Append);
        var results = await FormAsync(process, [.. kinds.Select(kind => new Member(kind) { BeforeEnd = () => _links.ReadAsync(process) })]);
        RequireDone(results, "without any fault");
    }

    /// <summary>The last member waits for the commits before it, while a writer that came earlier waits for the lock.</summary>
    private async Task IdleAsync(SimulatedMachine origin, SimulatedMachine leader)
    {
        Task waiting = Task.CompletedTask;
        var first = _links.RunAsync(origin.Process!, new(Kind.Append) { BeforeEnd = WaitBehindAsync });
        await DelayAsync(0.01);
        var idle = _links.RunAsync(origin.Process!, new(Kind.Append) { BeforeEnd = RequireFirstAsync });
        RequireDone(await Task.WhenAll(first, idle), "with an idle member");
        await waiting;

        Task WaitBehindAsync()
        {
            waiting = _links.AppendAsync(leader.Process!);
            return DelayAsync(0.02);
        }

        async Task RequireFirstAsync()
        {
            await DelayAsync(0.7);
            Require(first.IsCompleted, "An idle member has delayed the commit before it.");
        }
    }

    /// <summary>The leader changes while the group is open, after its commit was lost, or before its node knows the result.</summary>
    private async Task FailOverAsync(SimulatedMachine origin, SimulatedMachine leader)
    {
        Task waiting = Task.CompletedTask;
        var results = await FormAsync(
            origin.Process!,
            [new(Kind.Append), new(Kind.Append), new(Kind.RollBack), new(Kind.Append), new(Kind.Append) { BeforeEnd = InterruptAsync }]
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

    /// <summary>The leader hands over during its own group, and is then slower than a node whose write waits for the lock.</summary>
    private async Task HandOverOwnAsync(SimulatedMachine other, SimulatedMachine leader)
    {
        Task waiting = Task.CompletedTask;
        var results = await FormAsync(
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

    /// <summary>
    /// The second member's token is revoked before the leader gets the group. The third has the same results without it, but those after it
    /// have seen both rows.
    /// </summary>
    private async Task RevokeAsync(SimulatedMachine origin, SimulatedMachine leader)
    {
        // The last admin's token cannot be revoked, so one stays.
        await CreateTokenAsync(origin, TokenRole.Admin);
        var token = await CreateTokenAsync(origin, TokenRole.Write);
        var commits = Cluster.Network.Hold(letter => letter.Message is ForwardedWrite { Command.Commit: not null });
        var last = new Member(Random.Pick(Kind.Duplicate, Kind.Append));
        var running = FormAsync(
            origin.Process!,
            [new(Kind.Append), new(Kind.Append) { Token = token }, new(Kind.AppendBlindly), new(Kind.Read), new(Kind.RollBack), last]
        );
        await DelayAsync(0.15);
        await leader.Process!.RequestAsync(node => node.Tokens.ChangeAsync(new RevokeTokenOperation(token.Name), Caller.Node, default));
        commits.Release();
        RequireDone((await running)[..1], "before one with a revoked token");
    }

    /// <summary>The new leader hears of the group only after another write, which does not change the first member's results.</summary>
    private async Task OvertakeAsync(SimulatedMachine origin, SimulatedMachine leader)
    {
        var held = Cluster.Network.Hold(letter =>
            letter.From == origin.Id && letter.Message is ForwardedWrite or LockRequest { IsResumption: true }
        );
        var running = FormAsync(origin.Process!, [new(Kind.AppendBlindly), new(Kind.Read), new(Kind.RollBack)]);
        await DelayAsync(0.1);
        await HandOverAsync(leader);
        await _links.AppendAsync(leader.Process!);
        held.Release();
        await running;
    }

    /// <summary>
    /// Another write reaches the new leader before a lock holder that has read on another connection. That is alone, or the open member of
    /// a group.
    /// </summary>
    private async Task OvertakeReaderAsync(SimulatedMachine origin, SimulatedMachine leader)
    {
        var reader = new Member(Kind.AppendAfterOtherRead) { AfterRead = InterruptAsync };
        await FormAsync(origin.Process!, Random.Next(2) == 0 ? [reader] : [new(Kind.Append), reader]);

        async Task InterruptAsync()
        {
            var held = Cluster.Network.Hold(letter => letter.From == origin.Id && letter.Message is LockRequest { IsResumption: true });
            await HandOverAsync(leader);
            await _links.AppendAsync(leader.Process!);
            held.Release();
        }
    }

    /// <summary>The leader's disk is full when the group arrives.</summary>
    private async Task FillDiskAsync(SimulatedMachine origin, SimulatedMachine leader)
    {
        var filling = new Member(Kind.Append)
        {
            BeforeEnd = () =>
            {
                leader.Disk.Fill(freeBytes: 0);
                return Cluster.PauseAsync(0.2);
            },
        };
        await FormAsync(origin.Process!, [new(Kind.Append), new(Kind.Read), new(Kind.RollBack), filling, new(Kind.Duplicate)]);
        leader.Disk.Heal();
    }

    /// <summary>The commit in the middle has a key that was used before, or earlier in the group. It must fail alone.</summary>
    private async Task ReuseKeyAsync(SimulatedMachine origin, SimulatedMachine leader)
    {
        await _links.RunAsync(origin.Process!, new(Kind.Append) { Key = "earlier" });
        var results = await FormAsync(
            origin.Process!,
            [new(Kind.Append) { Key = "first" }, new(Kind.Append) { Key = Random.Pick("earlier", "first") }, new(Kind.Append)]
        );
        RequireDone([results[0], results[2]], "next to one with a used key");
    }

    /// <summary>Begins transactions at the same moment. They usually form one group, in this order.</summary>
    private Task<WriteResult?[]> FormAsync(SimulatedProcess process, Member[] members) =>
        Task.WhenAll(members.Select(member => _links.RunAsync(process, member)));

    private async Task<StoredToken> CreateTokenAsync(SimulatedMachine machine, TokenRole role)
    {
        var (name, hash) = ($"member{Cluster.NextNumber()}", new byte[32]);
        Random.NextBytes(hash);
        var create = new CreateTokenOperation(name, role, [], LifetimeMs: null, hash, MustBeFirst: false);
        var result = await machine.Process!.RequestAsync(node => node.Tokens.ChangeAsync(create, Caller.Node, default));
        Require(result is WriteResult.Done, $"A token was not created: {result}");
        return machine.Node!.Tokens.Current!.All.Single(token => token.Name == name);
    }

    private Task DelayAsync(double seconds) => Cluster.Loop.DelayAsync(TimeSpan.FromSeconds(seconds));

    private static void RequireDone(WriteResult?[] results, string when) =>
        Require(
            results.All(result => result is WriteResult.Done),
            $"A transaction of a group has failed {when}: {results.FirstOrDefault(result => result is not WriteResult.Done)}"
        );
}
