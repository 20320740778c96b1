using Dapper;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Data;

/// <summary>The provider's choice of a node.</summary>
public sealed class LeaderPreferenceTests
{
    [Fact]
    public async Task Writes_and_transactions_follow_the_leader_and_reads_keep_their_node()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        await cluster.Master.ExecAsync("CREATE TABLE t (a)");
        var leader = await cluster.FindLeaderAsync();
        var follower = cluster.Nodes.First(node => node != leader);

        // The nodes advertise other addresses, and the second server is down.
        int[] ports = [follower.Address.Port, FreePorts.Find(1), .. cluster.Nodes.Where(n => n != follower).Select(n => n.Address.Port)];
        var host = leader.Address.Host == "localhost" ? "127.0.0.1" : "localhost";
        var servers = string.Join(',', ports.Select(port => $"http://{host}:{port}"));
        var requests = new RecordingTransport();
        await using var source = requests.CreateSource($"Servers={servers};Command Timeout=120");
        await using var connection = await source.OpenConnectionAsync();

        await WriteUntilAsync(leader);

        await connection.ExecuteAsync("SELECT * FROM t");
        await connection.ExecuteAsync("WITH n AS (SELECT 1) SELECT * FROM n");
        Ports().Should().Equal(follower.Address.Port, follower.Address.Port);
        await using (var transaction = await connection.BeginTransactionAsync())
        {
            await connection.ExecuteAsync("INSERT INTO t VALUES (1)");
            await transaction.CommitAsync();
        }

        Ports().Distinct().Should().Equal(leader.Address.Port);

        leader.Kill();
        await WriteUntilAsync(await cluster.FindLeaderAsync());

        Task WriteUntilAsync(ProcessNode node) => Wait.UntilAsync("a write goes only to the leader", async () =>
            {
                await connection.ExecuteAsync("INSERT INTO t VALUES (1)");
                return Ports().SequenceEqual([node.Address.Port]);
            });

        List<int> Ports() => [.. requests.Take().Select(request => request.Server.Port)];
    }
}
