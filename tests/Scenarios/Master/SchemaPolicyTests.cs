using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Tests.Support;

namespace DistDb.Tests.Scenarios.Master;

/// <summary>Which nodes accept schema changes, and what happens if the master fails.</summary>
public sealed class SchemaPolicyTests
{
    [Scenario]
    public async Task All_nodes_can_be_allowed_to_change_the_schema()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        (await CreateTableAsync(cluster, 1, "early"))
            .Should()
            .BeOfType<WriteResult.NotDone>()
            .Which.Failure.Code.Should()
            .Be(FailureCode.NotMaster);

        await SetPolicyAsync(cluster, 2, SchemaPolicy.Forward);
        Done(await CreateTableAsync(cluster, 1, "one"));
        using (var transaction = cluster[2].Transactions.Open(new() { Mode = TransactionMode.Immediate }, out _)!)
        {
            (await transaction.BeginAsync(_limit, default)).Should().BeNull();
            (await transaction.RunAsync(ScenarioCluster.Sql("CREATE TABLE two(a)"), _limit, default)).Failure.Should().BeNull();
            Done(await transaction.CommitAsync(_limit, default));
        }

        await cluster.CrashAsync(1);
        await cluster.StartAsync(1);
        await cluster.SettleAsync();
        (await cluster.UserTablesAsync(1)).Should().Equal("one", "two", "w");
        cluster[1].Topology.SchemaPolicy.Should().Be(SchemaPolicy.Forward, "it is stored");

        await SetPolicyAsync(cluster, 0, SchemaPolicy.Master);
        (await CreateTableAsync(cluster, 1, "late"))
            .Should()
            .BeOfType<WriteResult.NotDone>()
            .Which.Failure.Code.Should()
            .Be(FailureCode.NotMaster);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task The_leader_becomes_the_master_if_the_master_fails_and_all_nodes_may_change_the_schema()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ =>
            ScenarioCluster.Options with
            {
                Maintenance = ScenarioCluster.Options.Maintenance with { MasterSilenceMax = TimeSpan.FromMilliseconds(300) },
            }
        );
        await SetPolicyAsync(cluster, 0, SchemaPolicy.Forward);
        await cluster.ElectAsync(1);
        await cluster.CrashAsync(0);
        Done(await CreateTableAsync(cluster, 2, "meanwhile"));
        await cluster.UntilAsync(() => cluster[2].Topology.Master == new Node.Raft.NodeId(1), "the leader is the master");
        await cluster.StartAsync(0);
        await cluster.SettleAsync();
        cluster[0].Topology.Master.Should().Be(new Node.Raft.NodeId(1));
        Done(await CreateTableAsync(cluster, 0, "back"));
        await cluster.CheckAsync();
    }

    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(30);

    private static Task<WriteResult> CreateTableAsync(ScenarioCluster cluster, int node, string name) =>
        cluster[node].WriteAsync("main", [ScenarioCluster.Sql($"CREATE TABLE {name}(a)")], false, null, default);

    private static async Task SetPolicyAsync(ScenarioCluster cluster, int node, SchemaPolicy policy)
    {
        Done(await cluster[node].Writes.SubmitAsync(new SetSchemaPolicyOperation(policy), Caller.Node, default));
        await cluster.SettleAsync();
    }

    private static void Done(WriteResult result) => result.Should().BeOfType<WriteResult.Done>();
}
