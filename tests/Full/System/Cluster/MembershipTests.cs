using System.Text.RegularExpressions;
using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Cluster;

/// <summary>Nodes join, leave, lose their files and move; the master role is transferred.</summary>
public sealed class MembershipTests(ITestOutputHelper output)
{
    [Fact]
    [Trait("Suite", "large")]
    public Task New_node_joins_catches_up_and_votes() => RunAsync(["--log-tail", "30"], async cluster =>
        {
            await using var writers = await ClusterWriters.StartAsync(cluster, "join");
            await writers.WaitForTotalAsync(200);
            await cluster.WaitUntilTruncatedAsync(1);
            var joined = cluster.Add(3, "--join", Base(cluster[2]));
            joined.Start();
            await cluster.WaitForMembersAsync("0 1 2 3");
            await writers.StopAndCheckAsync();
            writers.Failures.Should().BeEmpty("clients notice nothing");

            // The majority is now three of four, so the new node's vote is required.
            cluster[1].Kill();
            (await joined.ExecOnceAsync("after", "INSERT INTO rows_join VALUES ('after', 3)")).Status.Should().Be(200);
            await cluster.RestartAsync(cluster[1]);

            // The node must restart without --join and without its original peers.
            joined.Kill();
            await cluster.RestartAsync(joined);
            await cluster.ConvergeAsync();
        });

    [Fact]
    public Task Removed_node_logs_the_reason_and_stops() => RunAsync([], async cluster =>
        {
            var leader = await cluster.FindLeaderAsync();
            var victim = cluster.Nodes.Last(n => n != leader && n != cluster.Master);
            var survivor = cluster.Nodes.First(n => n != victim);
            await cluster.RemoveAsync(survivor, victim.Id);
            (await victim.WaitForExitAsync()).Should().Be(1);
            await Wait.ForAsync(() => victim.Log.Should().Contain("was removed from this cluster"));
            (await survivor.DeleteAsync($"/cluster/members/{victim.Id}")).Status.Should().Be(200, "clients may repeat the request");
            (await survivor.DeleteAsync("/cluster/members/7")).Code.Should().Be("no_such_node");

            victim.Start();
            (await victim.WaitForExitAsync()).Should().Be(1, "the cluster rejects it again");
            victim.Current().Should().Contain("was removed from this cluster");

            victim.Start("--rebuild", "--join", Base(survivor));
            await cluster.WaitForMembersAsync("0 1 2");
            await cluster.WaitUntilReadyAsync();
            await cluster.ConvergeAsync();
        });

    [Fact]
    public Task Node_confirms_its_own_removal() => RunAsync([], async cluster =>
        {
            await cluster.RemoveAsync(cluster[2], 2);

            (await cluster[2].WaitForExitAsync()).Should().Be(1);
            await cluster.WaitForMembersAsync("0 1");
        });

    [Fact]
    [Trait("Suite", "large")]
    public async Task Removal_exits_with_0_although_another_node_is_down()
    {
        await using var cluster = await ProcessCluster.StartAsync(3);
        string[] url = ["--url", $"{cluster.Master.Address}"];
        cluster[2].Kill();
        await cluster.WaitUntilAsync("it is reported", async () => (await FakeCluster.RunToolAsync(["members", .. url])).ExitCode == 1);

        await cluster.WaitUntilAsync("the removal succeeds", async () =>
            (await FakeCluster.RunToolAsync(["members", "remove", "3", .. url])).ExitCode == 0
        );

        await cluster[3].WaitForExitAsync();
        await cluster.WaitForMembersAsync("0 1 2");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Dead_node_is_removed_and_can_join_again()
    {
        await using var cluster = await ProcessCluster.StartAsync(3, "--remove-dead-after", "10s");
        var victim = cluster[3];
        victim.Kill();
        await cluster.WaitForMembersAsync("0 1 2");
        CountRemovals().Should().Be(1);

        victim.Start("--rebuild", "--join", Base(cluster[1]));
        await cluster.WaitForMembersAsync("0 1 2 3");
        CountRemovals().Should().Be(1, "its silence before it joined does not count");

        int CountRemovals() => cluster.Nodes.Sum(n => Regex.Count(n.Log, "Removing node 3 .* has not responded for 00:00:10"));
    }

    [Fact]
    public Task Leader_can_be_removed_but_the_master_cannot() => RunAsync([], async cluster =>
        {
            foreach (var node in cluster.Nodes)
            {
                await cluster.WaitUntilAsync("the node knows that the outboxes of the others are empty", async () =>
                    !(await node.GetAsync("/cluster")).Text.Contains("\"status\":null")
                );
            }

            var refused = await cluster[1].DeleteAsync("/cluster/members/0");
            refused.Code.Should().Be("conflict");
            refused.Detail.Should().Contain("is the master");

            var leader = await cluster.FindLeaderAsync();
            var candidate = cluster.Nodes.First(n => n != leader);
            (await candidate.PostAsync("/cluster/promote", $$"""{"id": {{candidate.Id}}}""")).Status.Should().Be(200);
            await cluster.RemoveAsync(candidate, leader.Id);
            (await leader.WaitForExitAsync()).Should().Be(1);
            (await candidate.ExecAsync("CREATE TABLE t (a)")).Status.Should().Be(200);
        });

    [Fact]
    public Task Master_role_can_be_moved_to_another_node() => RunAsync([], async cluster =>
        {
            (await cluster[1].PostAsync("/cluster/promote", """{"id": 7}""")).Code.Should().Be("no_such_node");
            (await cluster[1].PostAsync("/cluster/promote", """{"node": 1}""")).Code.Should().Be("bad_request");

            cluster[0].Kill();
            (await cluster[1].ExecAsync("CREATE TABLE t (a)")).Code.Should().Be("not_master");
            await cluster.WaitUntilAsync("a node that is down cannot become the master", async () =>
                (await cluster[1].PostAsync("/cluster/promote", """{"id": 0}""")).Code == "conflict"
            );
            (await cluster[1].PostAsync("/cluster/promote", """{"id": 2}""")).Json.GetProperty("master").GetInt32().Should().Be(2);
            (await cluster[2].ExecAsync("CREATE TABLE t (a)")).Status.Should().Be(200);

            cluster[0].Start();
            await cluster.WaitUntilReadyAsync();
            var refused = await cluster[0].ExecAsync("CREATE TABLE u (a)");
            refused.Code.Should().Be("not_master");
            refused.Json.GetProperty("master").GetString().Should().Be(Base(cluster[2]));
            (await cluster[0].ExecAsync("INSERT INTO t VALUES (1)")).Status.Should().Be(200);
        });

    [Fact]
    public Task Node_that_lost_its_files_votes_only_after_catching_up() => RunAsync([], async cluster =>
        {
            (await cluster.Master.ExecAsync("CREATE TABLE t (a)")).Status.Should().Be(200);
            cluster[2].Kill();
            (await cluster[1].ExecAsync("INSERT INTO t VALUES ('kept by 0 and 1')")).Status.Should().Be(200);
            await cluster.WaitUntilAsync("both have it", async () =>
                await cluster[0].StatusAsync() is { } a
                && await cluster[1].StatusAsync() is { } b
                && a.GetProperty("applied_index").GetInt64() == b.GetProperty("applied_index").GetInt64()
            );

            // Only node 0 still has the row: node 1 has lost its files, and node 2 never had it. Nodes 1 and 2 must not form a majority.
            cluster[0].Kill();
            cluster[1].Kill();
            Directory.Delete(cluster[1].Folder, recursive: true);
            cluster[1].Start();
            cluster[2].Start();
            await cluster.WaitUntilAsync("they have met", async () =>
                await cluster[1].StatusAsync() is { } s
                && s.GetProperty("peers")
                    .EnumerateArray()
                    .Any(p => p.GetProperty("id").GetInt32() == 2 && p.GetProperty("reachable").GetBoolean())
            );
            var answer = await cluster[2].PostAsync("""{"command":"query","query":"SELECT * FROM t","consistency":"strong"}""");
            answer.Code.Should().Be("no_quorum", "an election among those two would lose the row");

            cluster[0].Start();
            await cluster.WaitUntilReadyAsync();
            await cluster.WaitForMembersAsync("0 1 2");
            (await cluster[1].PostAsync("""{"command":"query","query":"SELECT * FROM t","consistency":"strong"}"""))
                .Rows.Should()
                .Be("[[\"kept by 0 and 1\"]]");
            await cluster.ConvergeAsync();
        });

    [Fact]
    public Task Node_can_change_its_address() => RunAsync([], async cluster =>
        {
            var leader = await cluster.FindLeaderAsync();
            var moving = cluster.Nodes.Last(n => n != leader && n != cluster.Master);
            (await moving.StopAsync()).Should().Be(0);
            var moved = cluster.Add(
                moving.Id,
                "--peers",
                string.Join(',', cluster.Nodes.Where(n => n != moving).Select(n => $"{n.Id}={Base(n)}"))
            );
            cluster.Forget(moving);
            var answer = await cluster.Master.PostAsync("/cluster/members", $$"""{"id": {{moved.Id}}, "address": "{{Base(moved)}}"}""");
            answer.Status.Should().Be(200, answer.Text);
            moved.Start();
            await cluster.WaitUntilReadyAsync();
            await cluster.WaitUntilAsync("the master reaches it there", async () =>
                (await cluster.Master.GetAsync("/cluster/members"))
                    .Json.GetProperty("members")
                    .EnumerateArray()
                    .Any(m => m.GetProperty("address").GetString() == Base(moved) && m.GetProperty("reachable").GetBoolean())
            );
            (await moved.ExecOnceAsync("moved", "INSERT INTO none VALUES (1)")).Code.Should().Be("sql_error", "the leader answers it");
            (await cluster.Master.ExecAsync("CREATE TABLE t (a)")).Status.Should().Be(200);
            await cluster.ConvergeAsync();
        });

    [Fact]
    public Task Address_change_that_would_lose_the_quorum_is_refused() => RunAsync([], async cluster =>
        {
            var leader = await cluster.FindLeaderAsync();
            var (first, second) = (cluster.Nodes.First(n => n != leader), cluster.Nodes.Last(n => n != leader));
            await cluster.WaitUntilAsync("one node of three has moved", async () => (await MoveAsync(first, port: 1)).IsOk);

            Answer[] refused =
            [
                await MoveAsync(second, port: 2),
                await MoveAsync(leader, port: 2),
                await leader.DeleteAsync($"/cluster/members/{second.Id}"),
            ];

            refused.Should().OnlyContain(answer => answer.Code == "conflict");
            refused[0].Detail.Should().Contain("would lose its quorum").And.Contain("--advertise");
            (await MoveAsync(first, first.Address.Port)).IsOk.Should().BeTrue("the mistake can be corrected");
            (await cluster.Master.ExecAsync("CREATE TABLE t (a)")).IsOk.Should().BeTrue();

            Task<Answer> MoveAsync(ProcessNode node, int port) =>
                leader.PostAsync("/cluster/members", $$"""{"id": {{node.Id}}, "address": "http://127.0.0.1:{{port}}"}""");
        });

    [Fact]
    public Task Node_with_offline_writes_is_removed_only_if_the_operator_abandons_them() => RunAsync([], async cluster =>
        {
            // A conflict stays in the outbox although the node is connected again.
            const string Write = """{"command":"exec","query":"INSERT INTO t VALUES ('offline')","offline":true}""";
            (await cluster.Master.ExecAsync("CREATE TABLE t (a UNIQUE)")).IsOk.Should().BeTrue();
            await cluster.ConvergeAsync();
            cluster[0].Kill();
            cluster[1].Kill();
            await cluster.WaitUntilAsync("node 2 has no quorum", async () => !await cluster[2].IsReadyAsync());
            (await cluster[2].PostAsync(Write)).Status.Should().Be(202);
            cluster[2].Kill();
            cluster[0].Start();
            cluster[1].Start();
            await cluster.WaitUntilAsync("two nodes run", async () => await cluster[0].IsReadyAsync() && await cluster[1].IsReadyAsync());
            (await RemoveAsync()).Error.Should().Contain("may have offline writes", "the other nodes have never heard of the write");
            (await cluster.Master.ExecAsync("INSERT INTO t VALUES ('offline')")).IsOk.Should().BeTrue();
            cluster[2].Start();
            await cluster.WaitUntilAsync("the master knows of the conflict", async () =>
                (await cluster.Master.GetAsync("/cluster")).Text.Contains("\"conflicts\":1", StringComparison.Ordinal)
            );

            (await cluster[2].DeleteAsync("/cluster/members/2")).Detail.Should().Contain("1 offline write");
            (await cluster[0].DeleteAsync("/cluster/members/2")).Detail.Should().Contain("1 offline write");
            cluster[2].Kill();
            var refused = await RemoveAsync();
            refused.ExitCode.Should().Be(ExitCode.Failure);
            refused.Error.Should().Contain("1 offline write").And.Contain("--abandon-outbox");
            (await RemoveAsync("--abandon-outbox")).ExitCode.Should().Be(ExitCode.Success);

            // The removed node explains how its writes can still be saved.
            (await cluster.Master.ExecAsync("DELETE FROM t")).IsOk.Should().BeTrue();
            cluster[2].Start();
            (await cluster[2].WaitForExitAsync()).Should().Be(1);
            await Wait.ForAsync(() => cluster[2].Current().Should().Contain("offline writes"));
            cluster[2].Start("--rebuild", "--join", Base(cluster.Master));
            await cluster.WaitUntilReadyAsync();
            var retry = await cluster[2].PostAsync("/outbox/retry?all=true", "");
            retry.Status.Should().BeLessThan(300, retry.Text);
            await Wait.ForAsync(async () => (await cluster.Master.QueryAsync("SELECT a FROM t")).Rows.Should().Be("[[\"offline\"]]"));

            async Task<ToolResult> RemoveAsync(params string[] options)
            {
                string[] arguments = ["members", "remove", "2", "--url", Base(cluster.Master), .. options];
                using var tool = DistDbProcess.Start(cluster.Folder, new Dictionary<string, string>(), arguments);
                return new(await tool.WaitForExitAsync(TimeSpan.FromMinutes(1)), tool.Output, tool.Errors);
            }
        });

    private static string Base(ProcessNode node) => node.Address.GetLeftPart(UriPartial.Authority);

    private async Task RunAsync(string[] options, Func<ProcessCluster, Task> test)
    {
        await using var cluster = await ProcessCluster.StartAsync(2, options);
        try
        {
            await test(cluster);
        }
        catch
        {
            output.WriteLine(cluster.Logs);
            throw;
        }
    }
}
