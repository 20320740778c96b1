using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>By default, each interface returns current data or an error.</summary>
public sealed class DefaultConsistencyTests
{
    private static readonly string[] _lists = ["/databases", "/history", "/saved-queries", "/tokens", "/cluster/settings"];

    [Fact]
    public async Task Without_a_majority_only_requests_that_accept_old_data_are_served()
    {
        const string Read = """ "command":"query","query":"SELECT a FROM t" """;
        await using var cluster = await ProcessCluster.StartAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t AS SELECT 7 AS a")).Status.Should().Be(200);
        await cluster.ConvergeAsync();
        var node = cluster[1];
        (await node.PostAsync($$"""{{{Read}},"consistency":"strong"}""")).Status.Should().Be(200);
        cluster[0].Kill();
        cluster[2].Kill();
        await cluster.WaitUntilAsync("the lease has ended", async () => (await node.PostAsync($"{{{Read}}}")).Code == "no_quorum");

        List<Answer> refused =
        [
            await node.PostAsync($"{{{Read}}}"),
            await node.PostAsync("""{"command":"search","table":"t"}"""),
            await node.PostAsync("/transactions", """{"statements":[{"query":"SELECT a FROM t"}]}"""),
            await node.PostAsync("/transactions", """{"mode":"read_only"}"""),
            .. await Task.WhenAll(_lists.Select(node.GetAsync)),
        ];
        List<Answer> served =
        [
            await node.PostAsync($$"""{{{Read}},"consistency":"local"}"""),
            await node.PostAsync($$"""{{{Read}},"max_staleness_ms":600000}"""),
            await node.PostAsync($$"""{{{Read}},"offline":true}"""),
            await node.PostAsync("/transactions", """{"mode":"read_only","consistency":"local"}"""),
            .. await Task.WhenAll(_lists.Select(list => node.GetAsync($"{list}?consistency=local"))),
        ];

        refused.Should().AllSatisfy(answer => answer.Text.Should().Contain("no_quorum").And.Contain("local"));
        served.Should().AllSatisfy(answer => answer.Status.Should().BeInRange(200, 201, answer.Text));
        var shell = await RunAsync(cluster, "distdb shell -c 'SELECT a FROM t'");
        (shell.ExitCode, shell.Output.Contains("with --consistency local")).Should().Be((1, true), shell.Output);
        var local = await RunAsync(cluster, "distdb shell --consistency local -c .databases -c .dump");
        (local.ExitCode, local.Output.Contains("(1, 7)")).Should().Be((0, true), local.Output);
    }

    [Fact]
    public async Task Without_a_majority_tools_that_read_before_they_write_say_that_nothing_was_written()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        await cluster.ConvergeAsync();
        cluster[0].Kill();
        cluster[2].Kill();
        await cluster.WaitUntilAsync("the lease has ended", async () => (await cluster[1].GetAsync("/databases")).Code == "no_quorum");

        var results = await Task.WhenAll(
            RunAsync(cluster, "printf 'a\\n1\\n' | distdb import main /dev/stdin --table t --timeout 1"),
            RunAsync(cluster, "distdb send-dummy")
        );

        results[0].Output.Should().Contain("Nothing was imported");
        results[1].Output.Should().Contain("Nothing was inserted");
        results.Should().AllSatisfy(result => result.Output.Should().Contain("majority").And.NotContain("--consistency"));
    }

    [Fact]
    public async Task The_only_node_serves_default_reads_while_the_master_is_down()
    {
        await using var cluster = await ProcessCluster.StartAsync(nodeCount: 1);
        (await cluster.Master.ExecAsync("CREATE TABLE t AS SELECT 7 AS a")).Status.Should().Be(200);
        await cluster.WaitUntilAsync("the nodes have written their own entries", () => cluster[1].HasVerifiedAsync());
        await cluster.ConvergeAsync();

        cluster.Master.Kill();
        await cluster.WaitUntilAsync("node 1 has no leader", async () =>
            (await cluster[1].GetAsync("/status")).Text.Contains("\"leader\":null")
        );

        (await cluster[1].QueryAsync("SELECT a FROM t")).Rows.Should().Be("[[7]]");
        (await Task.WhenAll(_lists.Select(cluster[1].GetAsync))).Should().AllSatisfy(answer => answer.Status.Should().Be(200, answer.Text));
        (await cluster[1].PostAsync("/v1/execute", """{"stmt":{"sql":"SELECT a FROM t"}}""")).Status.Should().Be(200);
        (await RunAsync(cluster, "distdb shell -c .dump")).Output.Should().Contain("(1, 7)");
    }

    private static async Task<(int ExitCode, string Output)> RunAsync(ProcessCluster cluster, string command)
    {
        var result = await BashCommand.RunAsync(cluster.Folder, command, ("DISTDB_URL", cluster[1].Address.ToString()));
        return (result.ExitCode, result.Output);
    }
}
