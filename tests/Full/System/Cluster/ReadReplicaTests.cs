using Dapper;
using DistDb.Data;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Cluster;

public sealed class ReadReplicaTests
{
    private const string Join = "--join";
    private const string ReadReplica = "--read-replica";

    [Fact]
    public async Task Read_replica_serves_clients_but_never_counts_towards_the_majority()
    {
        await using var cluster = await ProcessCluster.StartAsync(nodeCount: 1);
        var replica = cluster.Add(2, Join, cluster.Master.Address.AbsoluteUri);
        replica.Start(ReadReplica);
        await cluster.WaitUntilReadyAsync();

        (await cluster.Master.ExecAsync("CREATE TABLE t (a)")).Status.Should().Be(200);
        for (var i = 0; i < 150; i++)
        {
            // More entries than the distance at which other nodes become voters.
            (await replica.ExecAsync("INSERT INTO t VALUES (?)", i)).Status.Should().Be(200, "it forwards writes");
        }

        (await replica.StrongQueryAsync("SELECT count(*) FROM t")).Scalar.GetInt32().Should().Be(150);
        await cluster.ConvergeAsync();
        foreach (var node in cluster.Nodes)
        {
            (await SuffragesAsync(node)).Should().Equal("voter", "voter", "read_replica");
        }

        // One of two voters is not a majority, although two of three nodes run.
        cluster[1].Kill();
        (await CountAsync(replica, "")).Code.Should().Be("no_quorum");
        (await CountAsync(replica, "\"consistency\": \"local\",")).Scalar.GetInt32().Should().Be(150);
        (await CountAsync(replica, "\"max_staleness_ms\": 600000,")).Scalar.GetInt32().Should().Be(150);
        await cluster.WaitUntilAsync("the data may be older than 500 ms", async () =>
            (await CountAsync(replica, "\"max_staleness_ms\": 500,")).Code == "no_quorum"
        );
        (await CountAsync(cluster.Master, "\"max_staleness_ms\": 500,")).Code.Should().Be("no_quorum", "it cannot know either");

        await cluster.RestartAsync(cluster[1]);
        (await CountAsync(replica, "\"max_staleness_ms\": 500,")).Scalar.GetInt32().Should().Be(150);
        replica.Kill();
        (await cluster[1].ExecAsync("INSERT INTO t VALUES ('without the replica')")).Status.Should().Be(200);
        replica.Start(ReadReplica);
        await cluster.WaitUntilReadyAsync();
        await cluster.ConvergeAsync();
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Leased_reads_go_to_the_leader_although_a_read_replica_is_on_the_machine_of_the_client()
    {
        await using var cluster = await ProcessCluster.StartAsync(nodeCount: 0);
        var replica = cluster.Add(1, Join, cluster.Master.Address.AbsoluteUri);
        replica.Start(ReadReplica);
        await cluster.WaitUntilReadyAsync();

        // A client prefers the first node on its machine, if it also knows one that is elsewhere.
        await using var connection = new DistDbConnection($"Servers={replica.Address},{cluster.Master.Address},http://elsewhere.invalid");
        await cluster.WaitUntilAsync("the leader counts leased reads", async () =>
        {
            await connection.ExecuteScalarAsync<long>("SELECT count(*) FROM sqlite_schema");
            return (await cluster.Master.GetAsync("/metrics")).Text.Contains("distdb_leased_reads_total{outcome=");
        });
    }

    [Fact]
    public async Task Read_replica_becomes_a_voter_without_the_option_but_the_reverse_needs_a_removal()
    {
        await using var cluster = await ProcessCluster.StartAsync(nodeCount: 0);
        var replica = cluster.Add(1, Join, cluster.Master.Address.AbsoluteUri);
        replica.Start(ReadReplica);
        await cluster.WaitForMembersAsync("0 (1)");
        (await replica.StopAsync()).Should().Be(0);
        replica.Start();
        await cluster.WaitForMembersAsync("0 1");
        (await replica.StopAsync()).Should().Be(0);

        replica.Start(ReadReplica);
        (await replica.WaitForExitAsync()).Should().Be(2);
        replica
            .Current()
            .Should()
            .Contain("Node 1 is a voter of its cluster")
            .And.Contain("distdb members remove 1")
            .And.Contain("--rebuild");

        await cluster.RestartAsync(replica);
        await cluster.RemoveAsync(cluster.Master, 1);
        await replica.WaitForExitAsync();
        replica.Start(ReadReplica, "--rebuild");
        await cluster.WaitForMembersAsync("0 (1)");
    }

    private static Task<Answer> CountAsync(ProcessNode node, string field) =>
        node.PostAsync($$"""{"command": "query", {{field}} "query": "SELECT count(*) FROM t", "timeout_ms": 1000}""");

    private static async Task<IEnumerable<string?>> SuffragesAsync(ProcessNode node) =>
        (await node.GetAsync("/cluster/members"))
            .Json.GetProperty("members")
            .EnumerateArray()
            .Select(m => m.GetProperty("suffrage").GetString());
}
