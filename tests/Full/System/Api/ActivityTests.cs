using System.Text.Json;
using Dapper;
using DistDb.Data;
using DistDb.Node.Api;
using DistDb.Node.Cluster.Monitoring;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>Any node lists and cancels what runs on the others.</summary>
public sealed class ActivityTests(ActivityTests.PatientCluster shared) : IClassFixture<ActivityTests.PatientCluster>
{
    private const string Endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";

    private ProcessCluster Cluster => shared.Cluster;

    [Fact]
    public async Task A_forgotten_transaction_is_named_and_can_be_rolled_back()
    {
        await using var connection = await OpenAsync("forgotten");
        await using var transaction = connection.BeginTransaction();
        await connection.ExecuteAsync("INSERT INTO t VALUES (1)");
        var waiting = SendAsync(2, "forgotten", "exec", "INSERT INTO t VALUES (2)");

        var blocked = await FindAsync(item => item is { Database: "forgotten", Kind: "write", BlockedBy: not null });
        var blocker = await FindAsync(item => item.Id == blocked.BlockedBy);
        var late = await SendAsync(0, "forgotten", "exec", "INSERT INTO t VALUES (3)", timeoutMs: 2000);

        // A list omits the nodes that do not respond within 2 s.
        await Wait.ForAsync(async () =>
            (await FakeCluster.RunToolAsync("activity", "--csv", "--url", $"{Cluster[2].Address}"))
                .Output.Should()
                .Contain(blocker.Id)
                .And.Contain(blocked.Id)
        );
        var cancelled = await FakeCluster.RunToolAsync("activity", "--cancel", blocker.Id, "--url", $"{Cluster[0].Address}");

        (blocker.Kind, blocker.State, blocker.Sql, blocker.Node).Should().Be(("transaction", "idle", "INSERT INTO t VALUES (1)", 1));
        late.Detail.Should().Contain(blocker.Id);
        cancelled.Output.Should().StartWith("Cancelled");
        (await waiting).IsOk.Should().BeTrue();
        var error = (await transaction.Awaiting(t => t.CommitAsync()).Should().ThrowAsync<DistDbException>()).Which;
        (error.Code, error.IsTransient).Should().Be(("cancelled", false));
        (await ReadAsync("forgotten")).Should().Be("[[2]]");
        (await Cluster[2].DeleteAsync($"/activity/{blocker.Id}")).Code.Should().Be("no_such_activity");
    }

    [Fact]
    public async Task A_blocking_transaction_is_reported_until_it_ends()
    {
        await using var connection = await OpenAsync("reported");
        await using var transaction = connection.BeginTransaction();
        await connection.ExecuteAsync("INSERT INTO t VALUES (1)");

        await Cluster.WaitUntilAsync("it is reported after the writes have timed out", async () =>
            (await FindingsAsync()).Contains("and have timed out", StringComparison.Ordinal)
            || (await SendAsync(0, "reported", "exec", "INSERT INTO t VALUES (2)", timeoutMs: 2000)).IsOk
        );
        (await ReadAsync("reported")).Should().Be("[]");
        await transaction.CommitAsync();

        await Cluster.WaitUntilAsync("it is no longer reported", async () => !(await FindingsAsync()).Contains("reported"));

        async Task<string> FindingsAsync() =>
            (await (await Cluster.FindLeaderAsync()).GetAsync("/cluster")).Json.GetProperty("checks").ToString();
    }

    [Fact]
    public async Task Cancelled_writes_change_nothing_and_the_others_continue()
    {
        await using var connection = await OpenAsync("writes");
        var running = SendAsync(1, "writes", "exec", $"INSERT INTO t {Endless} SELECT i FROM n WHERE i < 100 OR i < 0");
        var first = await FindAsync(item => item is { Database: "writes", State: "running" });
        var (unwanted, wanted) = (
            SendAsync(2, "writes", "exec", "INSERT INTO t VALUES (-1)"),
            SendAsync(2, "writes", "exec", "INSERT INTO t VALUES (7)")
        );
        var second = await FindAsync(item => item.BlockedBy == first.Id && item.Sql.Contains("-1", StringComparison.Ordinal));

        await CancelAsync(1, second, unwanted);
        await CancelAsync(2, first, running);

        (await wanted).IsOk.Should().BeTrue();
        (await ReadAsync("writes")).Should().Be("[[7]]");
        await Cluster.ConvergeAsync();
    }

    [Fact]
    public async Task A_query_and_the_statement_of_a_transaction_are_stopped()
    {
        const string Query = $"{Endless} SELECT max(i) FROM n";
        await using var connection = await OpenAsync("stopped");
        var query = SendAsync(2, "stopped", "query", $"{Endless} SELECT max(i) FROM n");
        await CancelAsync(0, await FindAsync(item => item is { Database: "stopped", Kind: "read", State: "running" }), query);

        foreach (var mode in (string[])["immediate", "read_only"])
        {
            var body = $$"""{"database":"stopped","mode":"{{mode}}","timeout_ms":120000,"statements":[{"query":"{{Query}}"}]}""";
            var statement = Cluster[2].PostAsync("/transactions", body);
            await CancelAsync(
                1,
                await FindAsync(item => item is { Database: "stopped", Kind: "transaction", State: "running" }),
                statement
            );
        }

        (await connection.ExecuteAsync("INSERT INTO t VALUES (1)")).Should().Be(1);
    }

    [Fact]
    public async Task Statements_of_all_nodes_are_counted_without_their_values()
    {
        await using var connection = await OpenAsync("counted");
        await connection.ExecuteAsync($"INSERT INTO t {Endless} SELECT i FROM n LIMIT 100");
        await Cluster.ConvergeAsync();
        for (var node = 0; node < 3; node++)
        {
            (await SendAsync(node, "counted", "query", $"SELECT a FROM t WHERE a = {node + 1}")).IsOk.Should().BeTrue();
            (await SendAsync(node, "counted", "run", $"UPDATE t SET a = a WHERE a > {97 + node}")).IsOk.Should().BeTrue();
        }

        await connection.RunInTransactionAsync(_ => connection.ExecuteAsync("DELETE FROM t WHERE a = 50"));
        await SendAsync(0, "counted", "query", "SELECT 'secret' FROM missing");

        var all = JsonSerializer.Deserialize((await Cluster[2].GetAsync("/statements")).Text, ApiJsonContext.Default.StatementsAnswer)!;
        all.Statements.Where(s => s.Database == "counted")
            .Select(s => (s.Sql, s.Calls, s.Rows, s.ScannedRows, s.Errors))
            .Should()
            .Contain([
                ("SELECT a FROM t WHERE a = ?", 3, 3, 297, 0),
                ("UPDATE t SET a = a WHERE a > ?", 3, 6, 297, 0),
                ("DELETE FROM t WHERE a = ?", 1, 1, 99, 0),
                ("COMMIT", 1, 0, 0, 0),
                ("SELECT ? FROM missing", 1, 0, 0, 1),
            ]);
        var plan = await Cluster[1].PostAsync("/statements/plan", """{"database":"counted","sql":"DELETE FROM t WHERE a = 5"}""");
        plan.Text.Should().Contain("SCAN t");
        plan.Json.GetProperty("index").GetString().Should().Be("CREATE INDEX \"t_a\" ON \"t\" (\"a\")");
    }

    [Fact]
    public async Task A_node_that_does_not_respond_is_named()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        cluster[2].Pause();

        var answer = await cluster[1].GetAsync("/activity");

        cluster[2].Resume();
        answer.Json.GetProperty("missing").EnumerateArray().Select(node => node.GetProperty("node").GetInt32()).Should().Contain(2);
    }

    private async Task CancelAsync(int node, ActivityItem item, Task<Support.Answer> request)
    {
        await Cluster.WaitUntilAsync($"{item.Id} is cancelled", async () =>
            (await Cluster[node].DeleteAsync($"/activity/{item.Id}")).Status == 204
        );
        (await request).Code.Should().Be("cancelled");
    }

    private async Task<ActivityItem> FindAsync(Func<ActivityItem, bool> isIt)
    {
        ActivityItem? found = null;
        await Cluster.WaitUntilAsync("the activity is listed", async () =>
        {
            var answer = await Cluster[0].GetAsync("/activity");
            found = JsonSerializer.Deserialize(answer.Text, ApiJsonContext.Default.ActivityAnswer)!.Activity.FirstOrDefault(isIt);
            return found is not null;
        });
        return found!;
    }

    /// <summary>Creates a database with the table <c>t(a)</c>, and connects to node 1.</summary>
    private async Task<DistDbConnection> OpenAsync(string database)
    {
        (await Cluster.Master.ExecAsync($"CREATE DATABASE {database}")).IsOk.Should().BeTrue();
        (await SendAsync(0, database, "exec", "CREATE TABLE t (a)")).IsOk.Should().BeTrue();
        await Cluster.ConvergeAsync();
        var connection = new DistDbConnection($"Servers={Cluster[1].Address};Database={database}");
        await connection.OpenAsync();
        return connection;
    }

    private async Task<string> ReadAsync(string database) =>
        (
            await Cluster[0]
                .PostAsync($$"""{"command":"query","query":"SELECT a FROM t","database":"{{database}}","consistency":"strong"}""")
        ).Rows;

    private Task<Support.Answer> SendAsync(int node, string database, string command, string sql, int timeoutMs = 120_000) =>
        Cluster[node].PostAsync($$"""{"command":"{{command}}","query":"{{sql}}","database":"{{database}}","timeout_ms":{{timeoutMs}}}""");

    /// <summary>Its transactions can pause for as long as a busy machine needs.</summary>
    public sealed class PatientCluster : SharedCluster
    {
        protected override string[] Options => ["--transaction-idle", "120s", "--transaction-timeout", "120s"];
    }
}
