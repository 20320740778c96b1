using System.Diagnostics;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Cluster;

/// <summary>Transactions of clients of a failed node do not block other clients.</summary>
public sealed class FailedOriginTests(ITestOutputHelper output)
{
    [Theory]
    [InlineData(1, false)]
    [InlineData(3, false)]
    [InlineData(3, true)]
    public async Task Writes_continue_after_the_failure_of_a_node_with_open_transactions(int transactions, bool stopped)
    {
        // The transactions' own timeouts would be longer than the test.
        await using var cluster = await ProcessCluster.StartAsync(2, "--transaction-idle", "60s", "--transaction-timeout", "120s");
        (await cluster.Master.ExecAsync("CREATE TABLE t (a)")).Status.Should().Be(200);
        (await cluster.Master.ExecAsync("CREATE DATABASE shop")).Status.Should().Be(200);
        const string Table = """{"command":"create_table","database":"shop","table":"t","columns":{"a":"int"}}""";
        (await cluster.Master.PostAsync(Table)).Status.Should().Be(200);
        await cluster.ConvergeAsync();
        var leader = await cluster.FindLeaderAsync();
        var origin = cluster.Nodes.First(n => n != leader);
        var other = cluster.Nodes.First(n => n != leader && n != origin);
        (await origin.PostAsync("/transactions", """{"mode":"immediate"}""")).Status.Should().Be(200);
        (await origin.PostAsync("/transactions", """{"mode":"immediate","database":"shop"}""")).Status.Should().Be(200);
        var waiting = Enumerable
            .Range(1, transactions - 1)
            .Select(_ => origin.PostAsync("/transactions", """{"mode":"immediate"}"""))
            .ToList();
        var queued = $"distdb_leader_queue_writes {waiting.Count}\n";
        await cluster.WaitUntilAsync("they wait at the leader", async () =>
            (await leader.GetAsync("/metrics")).Text.Contains(queued, StringComparison.Ordinal)
        );

        if (stopped)
        {
            origin.Pause();
        }
        else
        {
            origin.Kill();
        }

        var failedAt = Stopwatch.GetTimestamp();
        (await other.ExecAsync("INSERT INTO t VALUES (1)")).Status.Should().Be(200);
        output.WriteLine($"main: {Stopwatch.GetElapsedTime(failedAt).TotalMilliseconds:0} ms");
        (await leader.PostAsync("""{"command":"insert","database":"shop","table":"t","data":{"a":1}}""")).Status.Should().Be(200);
        output.WriteLine($"shop: {Stopwatch.GetElapsedTime(failedAt).TotalMilliseconds:0} ms");
        if (stopped)
        {
            origin.Resume();
        }

        // If the node was killed, these requests fail without a response.
        (await Record.ExceptionAsync(() => Task.WhenAll(waiting))).Should().Match<Exception?>(e => e == null || e is HttpRequestException);
    }
}
