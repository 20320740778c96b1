using DistDb.Node.Cluster;
using DistDb.Node.Lanes;
using DistDb.Node.Raft;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// A steady stream of writes to several tenants, which followers defer, and whose files are closed between them if only a few may be open
/// (docs/design/lanes.md). Clients of a follower must not notice that. The cluster has no other faults, until all nodes may lose power at
/// the end.
/// </summary>
/// <param name="cluster">The cluster, which is healthy.</param>
/// <param name="leader">The machine of its leader.</param>
/// <param name="tenants">The databases.</param>
internal sealed class TenantsWorkload(RandomCluster cluster, SimulatedMachine leader, IReadOnlyList<string> tenants) : Workload(cluster)
{
    /// <summary>The number of databases that it needs.</summary>
    public const int TenantCount = 5;

    private const string Read = "SELECT n FROM counter";
    private const string Increment = "UPDATE counter SET n = n + 1";

    private static readonly TimeSpan _delayMax = TimeSpan.FromSeconds(1);

    private readonly List<(string Tenant, LogIndex Index)> _writes = [];

    /// <summary>The tables of each tenant.</summary>
    public static IReadOnlyList<string> Tables { get; } = [.. FileDamage.Schema, "CREATE TABLE counter AS SELECT 0 AS n"];

    public override IEnumerable<Task> Start(CancellationToken stop) => [RunAsync()];

    public override async Task CheckAsync()
    {
        foreach (var (machine, tenant) in Cluster.Members.SelectMany(machine => tenants.Select(tenant => (machine, tenant))))
        {
            var found = await Cluster.QueryAsync(machine.Process!, tenant, Read, new(IsStrong: true));
            var count = _writes.Count(write => write.Tenant == tenant);
            Require(found?.Rows.Rows[0][0].Integer == count, $"Node {machine.Id} does not have the {count} writes of {tenant}.");
        }
    }

    private async Task RunAsync()
    {
        var follower = Random.Pick(Cluster.Members.Except([leader]).ToList());
        await WriteUntilAsync(() => _writes.Count >= LogTraffic.BusyCountMin);
        var (first, end) = (_writes[^1].Index, Cluster.Loop.Now + (1.5 * _delayMax));
        await WriteUntilAsync(() => Cluster.Loop.Now >= end);
        Cluster.Count(follower.Node!.Position.Applied > first ? "steady writes, applied at once" : "steady writes, deferred");
        Require(follower.Node.Monitor.View.ReachedIndex >= first, $"The deferred entries of node {follower.Id} count as lag.");

        await WhileWritingAsync(ReadAsync(follower, tenants[0]), "A local read");
        await WhileWritingAsync(WriteAsync(follower, tenants[1]), "A write");
        await WhileWritingAsync(FollowAsync(follower, tenants[2]), "A subscriber");
        if (Random.Next(2) == 0)
        {
            Cluster.Members.ToList().ForEach(machine => machine.Kill(losesPower: true));
            await Task.WhenAll(Cluster.Members.Select(machine => machine.Ended));
            return;
        }

        await Cluster.Loop.DelayAsync(_delayMax);
        Require(
            Cluster.Running.All(node => node.Position.Applied >= _writes[^1].Index),
            "A file is outdated a second after the last write."
        );
    }

    /// <summary>A local read sees all that its node knows to be committed.</summary>
    private async Task ReadAsync(SimulatedMachine follower, string tenant)
    {
        var committed = follower.Node!.Monitor.View.CommitIndex;
        var count = _writes.Count(write => write.Tenant == tenant && write.Index <= committed);
        var found = await Cluster.QueryAsync(follower.Process!, tenant, Read, new());
        Require(found?.Rows.Rows[0][0].Integer >= count, $"A read at node {follower.Id} has missed deferred entries.");
    }

    /// <summary>A subscriber that has waited for a while learns of the next write.</summary>
    private async Task FollowAsync(SimulatedMachine follower, string tenant)
    {
        _ = await follower.Node!.Changes.AdmitAsync(tenant, default);
        var next = follower.Node.Changes.NextChanges(tenant);
        await Cluster.Loop.DelayAsync(1.2 * Deferral.DemandTime);
        await WriteAsync(leader, tenant);
        await next;
    }

    private async Task WhileWritingAsync(Task client, string which)
    {
        var end = Cluster.Loop.Now + Deferral.DemandTime + _delayMax;
        await WriteUntilAsync(() => client.IsCompleted || Cluster.Loop.Now > end, except: tenants[2]);
        Require(client.IsCompleted, $"{which} at a follower has waited for deferred entries.");
        await client;
    }

    private async Task WriteUntilAsync(Func<bool> isDone, string? except = null)
    {
        while (!isDone())
        {
            await WriteAsync(leader, Random.Pick(tenants.Where(tenant => tenant != except).ToList()));
            await Cluster.PauseAsync(_writes.Count < LogTraffic.BusyCountMin ? 0 : 0.05);
        }
    }

    private async Task WriteAsync(SimulatedMachine machine, string tenant)
    {
        var result = await Cluster.WriteAsync(machine.Process!, RandomCluster.Write(tenant, Increment));
        Require(result is WriteResult.Done, $"A write to {tenant} has failed in a healthy cluster: {result}");
        _writes.Add((tenant, ((WriteResult.Done)result!).Index));
    }
}
