using System.Text.Json;
using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.Integration.Tools;

public sealed class ShowAllTests
{
    [Fact]
    public async Task Identical_replicas_are_reported()
    {
        await using var cluster = await FakeCluster.StartAsync(3);
        cluster.ExecuteEverywhere("CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT, score REAL, photo BLOB)");
        cluster.ExecuteEverywhere("INSERT INTO users VALUES (1, 'ann', 1.0, x'00ff'), (2, NULL, 9e999, x'')");

        var result = await cluster.RunAsync("show-all");

        result.Should().BeEquivalentTo(new { ExitCode = ExitCode.Success, Error = "" });
        result.LastLine.Should().Be("Replicas are identical: 3 nodes, 1 table, 2 rows, at index 10.");
        result.Output.Should().Contain("Table users").And.Contain("ann").And.Contain("x'00FF'").And.Contain("Node 2: 2 rows");
    }

    [Fact]
    public async Task The_first_rows_are_printed_by_default_and_everything_on_request()
    {
        await using var cluster = await FakeCluster.StartAsync(2);
        cluster.ExecuteEverywhere(
            "CREATE TABLE t AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 600) "
                + "SELECT 'row ' || i || '.' AS a, printf('%.70c', 'w') AS b FROM n"
        );

        var (first, all) = (await cluster.RunAsync("show-all"), await cluster.RunAsync("show-all", "--rows", "all"));

        first.Output.Should().Contain("row 20.", Exactly.Twice()).And.NotContain("row 21.").And.Contain("580 more rows");
        all.Output.Should().Contain("row 600.", Exactly.Twice()).And.Contain(new string('w', 70)).And.NotContain("more rows");
    }

    [Fact]
    public async Task Only_the_counts_are_printed_on_request()
    {
        await using var cluster = await FakeCluster.StartAsync(3);
        cluster.ExecuteEverywhere("CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT)");
        cluster.ExecuteEverywhere("INSERT INTO users VALUES (1, 'ann')");
        cluster.ExecuteEverywhere("CREATE TABLE items (id INTEGER PRIMARY KEY)");
        cluster.Nodes[1].Execute("INSERT INTO items VALUES (1)");

        var result = await cluster.RunAsync("show-all", "3", "--rows", "0");

        result.Output.Should().Contain("Table items\nNode 0: 0 rows\nNode 1: 1 row\nNode 2: 0 rows\n").And.Contain("Replicas differ.");
        result.Output.Should().NotContain("ann");
    }

    [Theory]
    [InlineData("1", "'1'", "1 on nodes 0 and 1 but '1' on node 2")]
    [InlineData("1", "1.0", "1 on nodes 0 and 1 but 1.0 on node 2")]
    [InlineData("'a'", "x'61'", "'a' on nodes 0 and 1 but x'61' on node 2")]
    [InlineData("'a'", "NULL", "'a' on nodes 0 and 1 but NULL on node 2")]
    [InlineData("9007199254740993", "9007199254740992", "9007199254740993 on nodes 0 and 1 but 9007199254740992 on node 2")]
    public async Task Different_values_and_storage_classes_are_reported(string here, string there, string expected)
    {
        await using var cluster = await FakeCluster.StartAsync(3);
        cluster.ExecuteEverywhere("CREATE TABLE t (id INTEGER PRIMARY KEY, v)");
        cluster.ExecuteEverywhere($"INSERT INTO t VALUES (1, 0), (7, {here})");
        cluster.Nodes[2].Execute($"UPDATE t SET v = {there} WHERE id = 7");

        var result = await cluster.RunAsync("show-all");

        result.ExitCode.Should().Be(ExitCode.Failure);
        result.Output.Should().Contain($"table t: v of the row with rowid 7 is {expected}.");
        result.LastLine.Should().Be("Replicas differ.");
    }

    [Fact]
    public async Task Missing_rows_beyond_the_display_limit_are_reported()
    {
        await using var cluster = await FakeCluster.StartAsync(3);
        cluster.ExecuteEverywhere("CREATE TABLE t (v TEXT)");
        cluster.ExecuteEverywhere(
            "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1700) INSERT INTO t SELECT i FROM n"
        );
        cluster.Nodes[1].Execute("DELETE FROM t WHERE rowid = 1650");

        var result = await cluster.RunAsync("show-all", "--rows", "3");

        result.ExitCode.Should().Be(ExitCode.Failure);
        result.Output.Should().Contain("table t: the row with rowid 1650 is missing on node 1.");
        result.Output.Should().Contain("Node 0: 1,700 rows").And.Contain("Node 1: 1,699 rows").And.Contain("and 1,697 more rows");
    }

    [Fact]
    public async Task Paging_through_tables_without_rowid_is_complete_for_any_collation()
    {
        await using var cluster = await FakeCluster.StartAsync(2);
        cluster.ExecuteEverywhere("CREATE TABLE t (k TEXT COLLATE NOCASE, n INTEGER, PRIMARY KEY (k COLLATE BINARY, n)) WITHOUT ROWID");
        cluster.ExecuteEverywhere(
            "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 300) INSERT INTO t SELECT 'a', i FROM n"
        );
        cluster.ExecuteEverywhere("INSERT INTO t SELECT 'A', n FROM t UNION ALL SELECT 'b', n FROM t");
        cluster.Nodes[0].Execute("DELETE FROM t WHERE k = 'b' COLLATE BINARY AND n = 299");

        var result = await cluster.RunAsync("show-all", "--rows", "1");

        result.ExitCode.Should().Be(ExitCode.Failure);
        result
            .Output.Should()
            .Contain("the keys differ; the next row is the one with k 'b', n 300 on node 0, the one with k 'b', n 299 on node 1.");
        result.Output.Should().Contain("Node 1: 900 rows");
    }

    [Fact]
    public async Task Schema_differences_are_reported()
    {
        await using var cluster = await FakeCluster.StartAsync(3);
        cluster.ExecuteEverywhere("CREATE TABLE t (v TEXT)");
        cluster.Nodes[0].Execute("CREATE TABLE extra (v TEXT)");
        cluster.Nodes[0].Execute("CREATE INDEX i ON t (v)");
        cluster.Nodes[1].Execute("CREATE INDEX i ON t (v DESC)");
        cluster.Nodes[2].Execute("CREATE INDEX i ON t (v)");

        var result = await cluster.RunAsync("show-all");

        result.ExitCode.Should().Be(ExitCode.Failure);
        result.Output.Should().Contain("table extra: missing on nodes 1 and 2.");
        result.Output.Should().Contain("index i: defined differently on nodes 0 and 2 and on node 1.");
    }

    [Fact]
    public async Task Autoincrement_counters_are_compared()
    {
        await using var cluster = await FakeCluster.StartAsync(2);
        cluster.ExecuteEverywhere("CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT)");
        cluster.ExecuteEverywhere("INSERT INTO t DEFAULT VALUES");
        cluster.Nodes[1].Execute("UPDATE sqlite_sequence SET seq = 5");

        var result = await cluster.RunAsync("show-all");

        result.ExitCode.Should().Be(ExitCode.Failure);
        result.Output.Should().Contain("table t: its AUTOINCREMENT counter is 1 on node 0, 5 on node 1.");
    }

    [Fact]
    public async Task Internal_tables_are_not_compared()
    {
        await using var cluster = await FakeCluster.StartAsync(2);
        cluster.Nodes[0].Execute("CREATE TABLE _distdb_state (v)");

        var result = await cluster.RunAsync("show-all");

        result.ExitCode.Should().Be(ExitCode.Success);
        result.Output.Should().NotContain("_distdb_");
    }

    [Fact]
    public async Task Virtual_tables_are_compared_by_their_shadow_tables()
    {
        await using var cluster = await FakeCluster.StartAsync(2);
        cluster.ExecuteEverywhere("CREATE VIRTUAL TABLE f USING fts5(t)");
        cluster.Nodes[1].Execute("INSERT INTO f VALUES ('more')");

        var result = await cluster.RunAsync("show-all");

        result.ExitCode.Should().Be(ExitCode.Failure);
        result.Output.Should().Contain("table f_content: the row with rowid 1 is missing on node 0.");
    }

    [Fact]
    public async Task The_comparison_waits_for_lagging_replicas()
    {
        await using var cluster = await FakeCluster.StartAsync(3);
        cluster.ExecuteEverywhere("CREATE TABLE t (v)");
        cluster.Nodes[0].Execute("INSERT INTO t VALUES (1)");
        cluster.Nodes[1].Execute("INSERT INTO t VALUES (1)");
        cluster.Nodes[2].ExecuteLate("INSERT INTO t VALUES (1)");
        cluster.Nodes[2].Index = 9;

        var result = await cluster.RunAsync("show-all");

        result.ExitCode.Should().Be(ExitCode.Success);
        result.LastLine.Should().Be("Replicas are identical: 3 nodes, 1 table, 1 row, at index 10.");
    }

    [Fact]
    public async Task Writes_during_the_comparison_are_not_reported_as_differences()
    {
        await using var cluster = await FakeCluster.StartAsync(2);
        cluster.ExecuteEverywhere("CREATE TABLE t (v)");
        cluster.Nodes[0].Execute("INSERT INTO t VALUES (1)");
        cluster.Nodes[0].Index = 10;
        cluster.Nodes[1].ExecuteLate("INSERT INTO t VALUES (1)");

        // The row becomes visible before the node reports the index that includes it.
        var asked = 0;
        cluster.Nodes[0].Intercept = request =>
        {
            if (request.Query.Contains("FROM \"t\"", StringComparison.Ordinal) && Interlocked.Increment(ref asked) == 3)
            {
                cluster.Nodes[0].Index = 11;
            }

            return null;
        };

        var result = await cluster.RunAsync("show-all");

        result.ExitCode.Should().Be(ExitCode.Success);
        result.LastLine.Should().EndWith("at index 10 to 11 (there were writes in the meantime).");
    }

    [Fact]
    public async Task The_comparison_is_inconclusive_during_continuous_writes()
    {
        await using var cluster = await FakeCluster.StartAsync(2);
        cluster.ExecuteEverywhere("CREATE TABLE t (v)");
        cluster.Nodes[0].Intercept = request =>
        {
            cluster.Nodes[0].Execute("INSERT INTO t VALUES (1)");
            cluster.Nodes[0].Index++;
            return null;
        };

        var result = await cluster.RunAsync("show-all");

        result.ExitCode.Should().Be(ExitCode.Failure);
        result.Output.Should().Contain("table t: the replicas could not be read at the same log index because of continuous writes.");
        result.LastLine.Should().Be("Unable to determine whether the replicas are identical.");
    }

    [Fact]
    public async Task Unreachable_nodes_are_reported_and_the_others_are_compared()
    {
        await using var cluster = await FakeCluster.StartAsync(3);
        cluster.ExecuteEverywhere("CREATE TABLE t (v)");
        await cluster.Nodes[1].DisposeAsync();

        var result = await cluster.RunAsync("show-all");

        result.ExitCode.Should().Be(ExitCode.Failure);
        result.Output.Should().Contain("cannot be reached: connection refused");
        result.LastLine.Should().Be("Replicas of nodes 0 and 2 are identical; 1 of 3 nodes could not be compared.");
    }

    [Fact]
    public async Task The_page_size_is_reduced_for_large_rows()
    {
        await using var cluster = await FakeCluster.StartAsync(2);
        cluster.ExecuteEverywhere("CREATE TABLE t (v)");
        cluster.ExecuteEverywhere(
            "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 40) INSERT INTO t SELECT i FROM n"
        );
        foreach (var node in cluster.Nodes)
        {
            node.Intercept = request =>
                request.Query.Contains("ORDER BY rowid LIMIT", StringComparison.Ordinal) && request.Parameters[^1].Integer > 10
                    ? new(413, "too_large")
                    : null;
        }

        var result = await cluster.RunAsync("show-all");

        result.ExitCode.Should().Be(ExitCode.Success);
        result.LastLine.Should().Contain("40 rows");
    }

    [Fact]
    public async Task The_comparison_is_inconclusive_if_a_row_cannot_be_read()
    {
        await using var cluster = await FakeCluster.StartAsync(2);
        cluster.ExecuteEverywhere("CREATE TABLE t (v)");
        cluster.Nodes[1].Intercept = request =>
            request.Query.Contains("ORDER BY rowid LIMIT", StringComparison.Ordinal) ? new(413, "too_large") : null;

        var result = await cluster.RunAsync("show-all");

        result.ExitCode.Should().Be(ExitCode.Failure);
        result.Output.Should().Contain("table t: node 1 did not return row 1: detail of too_large.");
        result.LastLine.Should().StartWith("Unable to determine");
    }

    [Fact]
    public async Task Comparison_results_are_available_as_json()
    {
        await using var cluster = await FakeCluster.StartAsync(2);
        cluster.ExecuteEverywhere("CREATE TABLE t (v)");
        cluster.ExecuteEverywhere("INSERT INTO t VALUES (1.0), ('x'), (x'01')");
        cluster.Nodes[1].Execute("INSERT INTO t VALUES (2)");

        var result = await cluster.RunAsync("show-all", "--json", "--rows", "2");

        result.ExitCode.Should().Be(ExitCode.Failure);
        using var json = JsonDocument.Parse(result.Output);
        json.RootElement.GetProperty("identical").GetBoolean().Should().BeFalse();
        json.RootElement.GetProperty("complete").GetBoolean().Should().BeTrue();
        json.RootElement.GetProperty("findings")[0]
            .GetProperty("detail")
            .GetString()
            .Should()
            .Be("table t: the row with rowid 4 is missing on node 0");
        var replica = json.RootElement.GetProperty("tables")[0].GetProperty("replicas")[1];
        replica.GetProperty("row_count").GetInt64().Should().Be(4);
        replica.GetProperty("rows").GetRawText().Should().Be("""[[1.0],["x"]]""");
    }

    [Fact]
    public async Task Control_characters_in_data_are_escaped()
    {
        await using var cluster = await FakeCluster.StartAsync(1);
        cluster.ExecuteEverywhere("CREATE TABLE t (v)");
        cluster.ExecuteEverywhere("INSERT INTO t VALUES ('a' || char(27) || '[31m' || char(10) || '[b]')");

        var result = await cluster.RunAsync("show-all");

        result.Output.Should().NotContain("\u001b").And.Contain(@"a\u001b[31m\n[b]");
    }

    [Fact]
    public async Task An_unreachable_cluster_has_a_separate_exit_code()
    {
        await using var cluster = await FakeCluster.StartAsync(1);
        var address = cluster.Nodes[0].Address;
        await cluster.Nodes[0].DisposeAsync();

        var result = await FakeCluster.RunToolAsync("show-all", "--url", address);

        result
            .Should()
            .BeEquivalentTo(
                new
                {
                    ExitCode = ExitCode.Unreachable,
                    Output = "",
                    Error = $"distdb: {address} cannot be reached: connection refused.{Environment.NewLine}",
                }
            );
    }

    [Fact]
    public async Task A_wrong_node_count_is_rejected()
    {
        await using var cluster = await FakeCluster.StartAsync(3);

        var result = await cluster.RunAsync("show-all", "2");

        result.ExitCode.Should().Be(ExitCode.Failure);
        result.Error.Should().Contain("The cluster has 3 databases, including the master's, not 2");
    }

    [Theory]
    [InlineData("show-all", "x")]
    [InlineData("show-all", "-1")]
    [InlineData("show-all", "--rows=-1")]
    [InlineData("show-all", "--rows=99999999999")]
    [InlineData("show-all", "--url=ftp://localhost:8080")]
    [InlineData("show-all", "--url=8080")]
    [InlineData("show-all", "--base-port=70000")]
    [InlineData("send-dummy", "--count=0")]
    [InlineData("send-dummy", "--concurrency=many")]
    [InlineData("send-dummy", "--to=-1")]
    [InlineData("send-dummy", "--unknown")]
    public async Task Invalid_arguments_are_rejected_with_a_help_reference(params string[] arguments)
    {
        var result = await FakeCluster.RunToolAsync(arguments);

        result.ExitCode.Should().Be(ExitCode.WrongUsage);
        result.Error.Should().StartWith("distdb: ").And.Contain($"See: distdb {arguments[0]} --help").And.NotContain("Exception");
    }
}
