using System.Text.RegularExpressions;
using DistDb.Tests.Support;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.Mission;

/// <summary>The first promises: a master (node 0) and n nodes, each with its own SQLite file, and every write on all of them.</summary>
[Collection<MissionClusters>]
public sealed partial class OriginalDesignTests(QuickStartCluster cluster, OperatedCluster operated)
{
    [Fact]
    public async Task Any_node_accepts_a_write_and_all_nodes_get_it()
    {
        await cluster.WriteAsync(node: 0, "CREATE TABLE visits (node INTEGER)");

        await cluster.WriteAsync(node: 2, "INSERT INTO visits VALUES (2)");
        await cluster.WriteAsync(node: 0, "INSERT INTO visits VALUES (0)");
        await cluster.WriteAsync(node: 1, "INSERT INTO visits VALUES (1)");

        await cluster.ShouldHaveEverywhereAsync("SELECT node FROM visits ORDER BY rowid", "[[2],[0],[1]]");
    }

    [Fact]
    public async Task A_read_on_another_node_sees_the_write_at_once()
    {
        await cluster.WriteAsync(node: 0, "CREATE TABLE counted (n)");

        for (var n = 1; n <= 60; n++)
        {
            await cluster.WriteAsync(n % 3, $"INSERT INTO counted VALUES ({n})");
            (await cluster.ReadAsync((n + 1) % 3, "SELECT max(n) FROM counted")).Should().Be($"[[{n}]]");
        }
    }

    [Fact]
    public async Task Only_the_master_changes_the_schema()
    {
        const string Tables = "SELECT sql FROM sqlite_master WHERE name IN ('plans', 'drafts')";
        await cluster.WriteAsync(node: 0, "CREATE TABLE plans (a)");

        foreach (var node in (int[])[1, 2])
        {
            foreach (var sql in (string[])["CREATE TABLE drafts (a)", "ALTER TABLE plans ADD b", "DROP TABLE plans"])
            {
                var refusal = await cluster.ShouldRefuseAsync(node, $$"""{"command":"exec","query":"{{sql}}"}""", 403, "not_master");
                new Uri(refusal.Json.GetProperty("master").GetString()!).Should().Be(cluster[0].Address);
            }
        }

        await cluster.ShouldHaveEverywhereAsync(Tables, """[["CREATE TABLE plans (a)"]]""");
        await cluster.WriteAsync(node: 0, "DROP TABLE plans");
        await cluster.ShouldHaveEverywhereAsync(Tables, "[]");
    }

    [Theory]
    [InlineData("is_master")]
    [InlineData("is_replicated")]
    public async Task A_client_may_send_the_flags_of_the_nodes_but_cannot_set_them(string flag)
    {
        await cluster.WriteAsync(node: 0, $"CREATE TABLE {flag} (value)");

        await cluster.ShouldAcceptAsync(node: 1, Request($"INSERT INTO {flag} VALUES (0)", "false"));
        await cluster.ShouldRefuseAsync(node: 1, Request($"INSERT INTO {flag} VALUES (1)", "true"), 403, "privileged_flag");
        await cluster.ShouldRefuseAsync(node: 1, Request($"DROP TABLE {flag}", "true"), 403, "privileged_flag");

        await cluster.ShouldHaveEverywhereAsync($"SELECT value FROM {flag}", "[[0]]");

        string Request(string sql, string value) => $$"""{"command":"exec","query":"{{sql}}","{{flag}}":{{value}}}""";
    }

    [Fact]
    public async Task Send_dummy_inserts_rows_and_show_all_finds_them_on_all_nodes()
    {
        await operated.StartStoppedNodesAsync();

        (await operated.RunToolAsync("send-dummy")).Should().Contain("Inserted 10, failed 0");
        await operated.ShouldHaveEverywhereAsync("SELECT count(*) FROM users", "[[10]]");

        (await operated.RunToolAsync("show-all"))
            .Should()
            .MatchRegex(@"Table users\s+Node 0: 10 rows\s+\S+\s+│ id ")
            .And.Contain($"Replicas are identical: {operated.Processes.Nodes.Count} nodes");
    }

    [Fact]
    public async Task Nodes_keep_working_while_the_master_is_down_and_the_master_catches_up()
    {
        const string Names = "SELECT name FROM guests ORDER BY rowid";
        await operated.StartStoppedNodesAsync();
        await operated.WriteAsync(node: 0, "CREATE TABLE guests (name TEXT)");
        await operated.WriteAsync(node: 0, "INSERT INTO guests VALUES ('ann')");

        operated[0].Kill();
        await operated.WriteAsync(node: 1, "INSERT INTO guests VALUES ('bob')");
        await operated.WriteAsync(node: 2, "INSERT INTO guests VALUES ('eve')");
        (await operated.ReadAsync(node: 1, Names)).Should().Be("""[["ann"],["bob"],["eve"]]""");
        await operated.ShouldRefuseAsync(node: 1, """{"command":"exec","query":"DROP TABLE guests"}""", 403, "not_master");

        // If the master was not the leader, the writes above succeed before node 1 has noticed that its connection is closed.
        await Wait.ForAsync(async () =>
            (await operated[1].ExecAsync("DROP TABLE guests"))
                .Text.Should()
                .Contain("cannot reach the master")
                .And.Contain("distdb promote")
        );

        await operated.StartStoppedNodesAsync();
        await operated.ShouldHaveEverywhereAsync(Names, """[["ann"],["bob"],["eve"]]""");
        await operated.WriteAsync(node: 0, "DROP TABLE guests");
    }

    [Fact]
    public async Task Each_node_has_the_data_in_its_own_SQLite_file()
    {
        await cluster.WriteAsync(node: 0, "CREATE TABLE files AS SELECT 'plain' AS kind");
        await cluster.ShouldHaveEverywhereAsync("SELECT kind FROM files", """[["plain"]]""");

        foreach (var node in cluster.Processes.Nodes)
        {
            using var file = new SqliteConnection($"Data Source={node.DatabasePath};Mode=ReadOnly;Pooling=False");
            file.Open();
            using var query = new SqliteCommand("SELECT kind FROM files", file);
            query.ExecuteScalar().Should().Be("plain");
        }
    }

    [Fact]
    public async Task The_requests_in_the_README_work()
    {
        var requests = CurlCommands().Matches(Repository.Read("README.md"));
        requests.Count.Should().BeGreaterThanOrEqualTo(3);

        foreach (Match request in requests)
        {
            var node = request.Groups["node"].Value[0] - '0';
            await cluster.ShouldAcceptAsync(node, request.Groups["json"].Value);
        }

        await cluster.ShouldHaveEverywhereAsync("SELECT id, username FROM users", """[[1,"bob"]]""");
    }

    [GeneratedRegex(@"curl localhost:808(?<node>\d)/query -d '(?<json>.*)'")]
    private static partial Regex CurlCommands();
}
