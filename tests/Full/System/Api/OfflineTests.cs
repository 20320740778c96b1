using System.Text.Json;
using System.Text.Json.Nodes;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>Node 1 of two nodes keeps working while the master is down.</summary>
public sealed class OfflineTests : IAsyncDisposable
{
    private ProcessCluster _cluster = null!;

    private ProcessNode Till => _cluster[1];

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Writes_are_tentative_until_the_majority_returns_and_survive_a_crash()
    {
        await StartAsync(
            "CREATE TABLE sales (id TEXT PRIMARY KEY DEFAULT (hex(randomblob(8))), n CHECK (n > 0), at DEFAULT (unixepoch('subsec')))",
            "CREATE TABLE total AS SELECT 0 AS n",
            "CREATE TRIGGER add_up AFTER INSERT ON sales BEGIN UPDATE total SET n = n + new.n; END"
        );
        (await WriteAsync("INSERT INTO sales (n) VALUES (1)")).Status.Should().Be(200, "there is a majority");
        _cluster.Master.Kill();
        await WaitUntilCutOffAsync();

        var first = await WriteAsync("INSERT INTO sales (n) VALUES (10)", """{"id":"first"}""");
        var second = await WriteAsync("INSERT INTO sales (n) VALUES (100) RETURNING id");

        (first.Status, first.RowsAffected, first.Json.GetProperty("id").GetString()).Should().Be((202, 1, "first"), first.Text);
        first.Json.GetProperty("last_insert_id").GetInt64().Should().Be(0, "the rowid is no key, and may change");
        (await WriteAsync("INSERT INTO sales (n) VALUES (-1)")).Code.Should().Be("constraint");
        (await WriteAsync("DROP TABLE total")).Detail.Should().Contain("not possible offline");
        (await Till.PostAsync("""{"command":"exec","query":"DELETE FROM sales","timeout_ms":100}"""))
            .Detail.Should()
            .Contain("\"offline\": true");
        (await Till.LocalQueryAsync("SELECT n FROM total")).Rows.Should().Be("[[1]]");
        (await Till.GetAsync("/metrics")).Text.Should().Contain("distdb_outbox_waiting 2");
        var seen = await ReadAsync("SELECT * FROM sales, total ORDER BY sales.n");
        seen.Should().Contain(second.Scalar.GetString()).And.EndWith(",111]]");

        Till.Kill();
        await StartAloneAsync();
        (await ReadAsync("SELECT * FROM sales, total ORDER BY sales.n")).Should().Be(seen);
        (await WriteAsync("INSERT INTO sales (n) VALUES (10)", """{"id":"first"}""")).Status.Should().Be(202);
        (await WriteAsync("INSERT INTO sales (n) VALUES (11)", """{"id":"first"}""")).Code.Should().Be("id_reused");
        (await Till.PostAsync("/outbox/discard?id=first", "")).Code.Should().Be("conflict");
        await ReconnectAsync();

        (await _cluster.Master.StrongQueryAsync("SELECT * FROM sales, total ORDER BY sales.n"))
            .Rows.Should()
            .Be(seen, "times and random numbers stay");
        (await WriteAsync("INSERT INTO sales (n) VALUES (10)", """{"id":"first"}""")).Status.Should().Be(200);
        (await ReadAsync("SELECT n FROM total")).Should().Be("[[111]]");
        await _cluster.ConvergeAsync();
        await _cluster.WaitUntilAsync("the copy is deleted", () =>
            !_cluster.Files.Any(f => f.Contains("tentative", StringComparison.Ordinal))
        );
    }

    [Theory]
    [InlineData("""{"query":"INSERT INTO t (id, name) VALUES (7, 'ann')"}""", "constraint", "UNIQUE", Traits = ["Suite", "large"])]
    [InlineData("""{"query":"INSERT INTO t (name) VALUES ('bob')"}""", "unexpected_keys", "key 3, but its client was told the key 2")]
    [InlineData(
        """{"query":"INSERT OR IGNORE INTO t VALUES (9, 'ann')"}""",
        "unexpected_keys",
        "inserted no row",
        Traits = ["Suite", "large"]
    )]
    [InlineData(
        """{"query":"INSERT INTO log SELECT max(id) FROM t RETURNING *"}""",
        "unexpected_keys",
        "(2), but its client was told (1)",
        Traits = ["Suite", "large"]
    )]
    public async Task A_conflict_is_reported_and_blocks_later_writes(string statement, string code, string detail)
    {
        await StartAsync("CREATE TABLE t (id INTEGER PRIMARY KEY, name UNIQUE)", "CREATE TABLE log (n)", "INSERT INTO t VALUES (1, 'old')");
        _cluster.Master.Kill();
        await WaitUntilCutOffAsync();
        await AcceptAsync("INSERT INTO log VALUES ('before')");
        (await Till.PostAsync($$"""{"command":"exec","transaction":[{{statement}}],"id":"bad","offline":true}""")).Status.Should().Be(202);
        await AcceptAsync("INSERT INTO log VALUES ('after')");
        await InterfereAsync("UPDATE t SET name = 'new'", "INSERT INTO t VALUES (2, 'ann')");

        var outbox = await WaitForOutboxAsync(waiting: 1, conflicts: 1);

        var (conflict, behind) = (outbox.GetProperty("writes")[0], outbox.GetProperty("writes")[1]);
        conflict.GetProperty("conflict").GetProperty("code").GetString().Should().Be(code);
        conflict.GetProperty("conflict").GetProperty("detail").GetString().Should().Contain(detail);
        conflict.GetProperty("tentative_results")[0].GetProperty("rows_affected").GetInt32().Should().Be(1);
        JsonElement.DeepEquals(conflict.GetProperty("statements")[0], JsonElement.Parse(statement)).Should().BeTrue();
        behind.GetProperty("state").GetString().Should().Be("blocked");
        await AcceptAsync("INSERT INTO log VALUES ('later')");
        await AcceptAsync("INSERT INTO log VALUES ('unwanted')", """{"id":"unwanted"}""");
        (await _cluster.Master.ExecAsync("INSERT INTO log VALUES ('other')")).IsOk.Should().BeTrue();
        await Till.QueryAsync("SELECT 1");
        (await ReadAsync("SELECT group_concat(n) FROM log")).Should().Contain("before,other,after,later,unwanted");
        (await Till.QueryAsync("SELECT group_concat(n) FROM log")).Scalar.GetString().Should().Be("before,other");
        (await Till.GetAsync("/cluster")).Text.Should().Contain("3 waiting, 1 in conflict");
        (await ToolAsync()).Should().Contain(detail).And.Contain("blocked");

        await ToolAsync("--discard", "unwanted");
        await ToolAsync("--discard", "bad");

        await WaitForOutboxAsync(0, 0);
        (await Till.QueryAsync("SELECT group_concat(n) FROM log")).Scalar.GetString().Should().Be("before,other,after,later");
        await _cluster.ConvergeAsync();
    }

    [Fact]
    public async Task Conflicts_can_be_passed_and_retried()
    {
        _cluster = await ProcessCluster.StartAsync(nodeCount: 1, "--continue-after-conflict");
        await CreateAsync(
            "CREATE TABLE t (id INTEGER PRIMARY KEY, name UNIQUE)",
            "CREATE TABLE tags (id TEXT PRIMARY KEY, n)",
            "CREATE TABLE totals (id INTEGER PRIMARY KEY, n)"
        );
        _cluster.Master.Kill();
        await WaitUntilCutOffAsync();
        await AcceptAsync("INSERT INTO t (name) VALUES ('bob')", """{"id":"key"}""");
        await AcceptAsync("INSERT INTO t VALUES (50, 'ann')", """{"id":"name/1"}""");
        await AcceptAsync("INSERT INTO tags VALUES ('a', 1) ON CONFLICT DO UPDATE SET n = n + 1");
        await AcceptAsync("INSERT INTO tags VALUES ('b', 1)");
        await AcceptAsync("INSERT INTO totals VALUES (1, 10) ON CONFLICT DO UPDATE SET n = n + 10");
        await InterfereAsync(
            "INSERT INTO t (name) VALUES ('ann')",
            "INSERT INTO tags VALUES ('a', 5), ('c', 0)",
            "INSERT INTO totals VALUES (1, 5)"
        );

        await WaitForOutboxAsync(waiting: 0, conflicts: 2);
        (await ReadAsync("SELECT * FROM totals")).Should().Be("[[1,15]]");
        (await ReadAsync("SELECT * FROM tags ORDER BY id")).Should().Be("""[["a",6],["b",1],["c",0]]""");
        (await WriteAsync("INSERT INTO t (name) VALUES ('bob')", """{"id":"key"}""")).Code.Should().Be("conflict");
        (await WriteAsync("UPDATE t SET name = 'anna'")).Status.Should().Be(200, "nothing waits");
        await ToolAsync("--retry", "key");
        await WaitForOutboxAsync(waiting: 0, conflicts: 2);
        await ToolAsync("--retry", "key", "--accept-keys");
        await ToolAsync("--retry", "name/1");

        await WaitForOutboxAsync(0, 0);
        (await ReadAsync("SELECT * FROM t ORDER BY id")).Should().Be("""[[1,"anna"],[2,"bob"],[50,"ann"]]""");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task A_write_whose_table_has_changed_runs_only_when_the_operator_accepts_the_schema()
    {
        await StartAsync("CREATE TABLE prices (euros)");
        _cluster.Master.Kill();
        await WaitUntilCutOffAsync();
        await AcceptAsync("INSERT INTO prices VALUES (5)", """{"id":"price"}""");
        await InterfereAsync("ALTER TABLE prices RENAME euros TO cents");

        (await WaitForOutboxAsync(waiting: 0, conflicts: 1)).ToString().Should().Contain("schema_changed");
        await ToolAsync("--retry", "price");
        await WaitForOutboxAsync(waiting: 0, conflicts: 1);
        (await Till.StrongQueryAsync("SELECT cents FROM prices")).Rows.Should().Be("[]");
        await ToolAsync("--retry", "price", "--accept-schema");

        await WaitForOutboxAsync(0, 0);
        (await Till.StrongQueryAsync("SELECT cents FROM prices")).Rows.Should().Be("[[5]]");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task A_read_replica_keeps_its_outbox_through_a_rebuild()
    {
        _cluster = await ProcessCluster.StartAsync(nodeCount: 0);
        _cluster.Add(1, "--join", _cluster.Master.Address.AbsoluteUri, "--read-replica", "--max-outbox", "100000").Start();
        await _cluster.WaitUntilReadyAsync();
        await CreateAsync("CREATE TABLE t (n)");
        _cluster.Master.Kill();

        var count = 0;
        Answer answer;
        while ((answer = await WriteAsync($"INSERT INTO t VALUES ({count})")).Status == 202)
        {
            count++;
        }

        (answer.Code, count > 100).Should().Be(("overloaded", true), answer.Text);
        (await ReadAsync("SELECT count(*) FROM t")).Should().Be($"[[{count}]]");
        Till.Kill();
        await StartAloneAsync("--rebuild");
        (await Till.GetAsync("/outbox")).Code.Should().Be("not_ready", "it cannot know whether clients need a token");
        await ReconnectAsync();

        (await _cluster.Master.StrongQueryAsync("SELECT count(*), sum(n = rowid - 1) FROM t")).Rows.Should().Be($"[[{count},{count}]]");
        await _cluster.ConvergeAsync();
    }

    [Fact]
    public async Task An_old_copy_of_the_outbox_does_not_repeat_its_writes()
    {
        await StartAsync("CREATE TABLE t (n)");
        _cluster.Master.Kill();
        await AcceptAsync("INSERT INTO t VALUES (1)");
        await Till.StopAsync();
        var path = Path.Combine(Till.Folder, "outbox.db");
        var old = await File.ReadAllBytesAsync(path);
        Till.Start();
        await ReconnectAsync();
        (await WriteAsync("INSERT INTO t VALUES (2)")).IsOk.Should().BeTrue();

        await Till.StopAsync();
        await File.WriteAllBytesAsync(path, old);
        await _cluster.RestartAsync(Till);

        (await WaitForOutboxAsync(waiting: 0, conflicts: 1)).ToString().Should().Contain("older copy");
        (await Till.StrongQueryAsync("SELECT n FROM t")).Rows.Should().Be("[[1],[2]]");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task A_restore_does_not_repeat_a_write_whose_commit_the_outbox_has_missed()
    {
        await StartAsync("CREATE TABLE t (n)");
        _cluster.Master.Kill();
        await AcceptAsync("INSERT INTO t VALUES (1)");
        await Till.StopAsync();
        var path = Path.Combine(Till.Folder, "outbox.db");
        var old = await File.ReadAllBytesAsync(path);
        Till.Start();
        await ReconnectAsync();

        var (exitCode, output) = await BashCommand.RunAsync(
            _cluster.Folder,
            "distdb backup main --to main.db && distdb restore main --from main.db --replace",
            ("DISTDB_URL", $"{_cluster.Master.Address}")
        );
        exitCode.Should().Be(0, output);
        await Till.StopAsync();
        await File.WriteAllBytesAsync(path, old);
        await _cluster.RestartAsync(Till);

        await WaitForOutboxAsync(0, 0);
        (await Till.StrongQueryAsync("SELECT n FROM t")).Rows.Should().Be("[[1]]");
    }

    [Theory]
    [InlineData(false, Traits = ["Suite", "large"])]
    [InlineData(true)]
    public async Task Writes_to_a_dropped_database_are_conflicts(bool isCreatedAgain)
    {
        await StartAsync("CREATE DATABASE shop");
        (await InShopAsync("CREATE TABLE t (n)")).IsOk.Should().BeTrue();
        await _cluster.ConvergeAsync();
        _cluster.Master.Kill();
        await AcceptAsync("INSERT INTO t VALUES (1)", """{"database":"shop"}""");
        await AcceptAsync("INSERT INTO t VALUES (2)", """{"database":"shop"}""");

        await InterfereAsync(["DROP DATABASE shop", .. isCreatedAgain ? (string[])["CREATE DATABASE shop"] : []]);

        (await WaitForOutboxAsync(waiting: 0, conflicts: 2))
            .ToString()
            .Should()
            .Contain("no_such_database")
            .And.Contain("before you retry");
        (await Till.PostAsync("/outbox/retry?all=true", "")).Detail.Should().Contain("--database");
        (await InShopAsync("CREATE TABLE t (n)")).IsOk.Should().Be(isCreatedAgain);
        await ToolAsync(isCreatedAgain ? ["--database", "shop", "--retry-all", "--take-over"] : ["--database", "shop", "--discard-all"]);
        await WaitForOutboxAsync(0, 0);
        if (isCreatedAgain)
        {
            (await InShopAsync("DELETE FROM t RETURNING n")).Rows.Should().Be("[[1],[2]]");
        }

        Task<Answer> InShopAsync(string sql) =>
            _cluster.Master.PostAsync(
                JsonSerializer.Serialize(
                    new
                    {
                        command = "exec",
                        query = sql,
                        database = "shop",
                    }
                )
            );
    }

    [Fact]
    public async Task Invalid_requests_change_nothing()
    {
        _cluster = await ProcessCluster.StartAsync(nodeCount: 0);
        var node = _cluster.Master;

        Answer[] answers =
        [
            await node.PostAsync("""{"command":"exec","query":"DELETE FROM t","offline":true,"wait":false}"""),
            await node.PostAsync("""{"command":"exec","query":"DELETE FROM t","offline":"yes"}"""),
            await node.PostAsync("""{"command":"create_db","database":"x","offline":true}"""),
            await node.GetAsync("/outbox?state=lost"),
            await node.GetAsync("/outbox?limit=-1"),
            await node.GetAsync("/outbox?database=a&database=b"),
            await node.PostAsync("/outbox/retry", ""),
            await node.PostAsync("/outbox/retry?id=a&accept_keys=1", ""),
            await node.PostAsync("/outbox/discard?id=a&all=true", ""),
        ];

        answers.Should().OnlyContain(answer => answer.Code == "bad_request");
        (await node.PostAsync("/outbox/discard?id=a", "")).Code.Should().Be("no_such_write");
        File.Exists(Path.Combine(node.Folder, "outbox.db")).Should().BeFalse();
    }

    private async Task StartAsync(params string[] statements)
    {
        _cluster = await ProcessCluster.StartAsync(nodeCount: 1);
        await CreateAsync(statements);
    }

    private async Task CreateAsync(params string[] statements)
    {
        foreach (var sql in statements)
        {
            var answer = await _cluster.Master.ExecAsync(sql);
            answer.IsOk.Should().BeTrue(answer.Text);
        }

        await _cluster.ConvergeAsync();
    }

    /// <summary>Lets the master write while the till's outbox is out of the way.</summary>
    private async Task InterfereAsync(params string[] statements)
    {
        var path = Path.Combine(Till.Folder, "outbox.db");
        await Till.StopAsync();
        File.Move(path, path + ".aside");
        _cluster.StartAll();
        await _cluster.WaitUntilReadyAsync();
        await CreateAsync(statements);
        await Till.StopAsync();
        File.Move(path + ".aside", path);
        await _cluster.RestartAsync(Till);
    }

    private async Task StartAloneAsync(params string[] options)
    {
        Till.Start(options);
        await _cluster.WaitUntilAsync("the till responds", async () => await Till.StatusAsync() is not null);
    }

    /// <summary>Before that, a leader may execute the write, with its own time and keys.</summary>
    private Task WaitUntilCutOffAsync() =>
        _cluster.WaitUntilAsync("the till has no leader", async () =>
            (await Till.StatusAsync())?.GetProperty("leader").ValueKind == JsonValueKind.Null
        );

    private async Task ReconnectAsync()
    {
        _cluster.Master.Start();
        await _cluster.WaitUntilReadyAsync();
        await WaitForOutboxAsync(0, 0);
    }

    private async Task<JsonElement> WaitForOutboxAsync(int waiting, int conflicts)
    {
        JsonElement outbox = default;
        await Wait.UntilAsync(
            $"{waiting} writes wait, and {conflicts} are conflicts",
            async () =>
                (outbox = (await Till.GetAsync("/outbox")).Json).TryGetProperty("waiting", out var count)
                && count.GetInt32() == waiting
                && outbox.GetProperty("conflicts").GetInt32() == conflicts,
            () => $"{outbox}\n{_cluster.Logs}"
        );
        return outbox;
    }

    private Task<Answer> WriteAsync(string sql, string fields = "{}")
    {
        var body = JsonNode.Parse(fields)!;
        (body["command"], body["query"], body["offline"]) = ("exec", sql, true);
        return Till.PostAsync(body.ToJsonString());
    }

    private async Task AcceptAsync(string sql, string fields = "{}")
    {
        var answer = await WriteAsync(sql, fields);
        answer.Status.Should().Be(202, answer.Text);
    }

    private async Task<string> ReadAsync(string sql)
    {
        var answer = await Till.PostAsync(
            JsonSerializer.Serialize(
                new
                {
                    command = "query",
                    query = sql,
                    consistency = "tentative",
                }
            )
        );
        answer.IsOk.Should().BeTrue(answer.Text);
        return answer.Rows;
    }

    private async Task<string> ToolAsync(params string[] arguments)
    {
        var result = await FakeCluster.RunToolAsync(["outbox", "--url", $"{Till.Address}", .. arguments]);
        result.Error.Should().BeEmpty();
        return result.Output;
    }
}
