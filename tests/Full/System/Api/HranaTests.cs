using System.Text;
using System.Text.Json;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>Hrana over HTTP, and native transactions, at the protocol level. tests/run.sh libsql runs real client libraries.</summary>
public sealed class HranaTests(ApiCluster api) : IClassFixture<ApiCluster>
{
    /// <summary>A query that takes about a quarter of a second.</summary>
    internal const string Slow = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1000000) SELECT count(*) FROM n";

    private static readonly HttpClient _http = new();

    [Theory]
    [InlineData("/query", """{"command":"run","query":"INSERT INTO late1 VALUES (1)"}""", "late1")]
    [InlineData(
        "/query",
        """{"command":"query","query":"INSERT INTO late2 VALUES (1) RETURNING a"}""",
        "late2",
        Traits = ["Suite", "large"]
    )]
    [InlineData(
        "/",
        """{"statements":["WITH one AS (SELECT 1) INSERT INTO late3 SELECT * FROM one"]}""",
        "late3",
        Traits = ["Suite", "large"]
    )]
    public async Task Write_through_a_node_that_does_not_know_the_table_yet_succeeds(string path, string body, string table)
    {
        var (master, leader) = (api.Cluster.Master, await api.Cluster.FindLeaderAsync());

        // The follower must execute the slow statement before it has the table.
        var follower = api.Cluster.Nodes.Last(node => node != leader);
        follower.Pause();
        var created = await master.ExecAsync($"CREATE TABLE {table} AS SELECT ({Slow}) AS a");
        follower.Resume();
        var answer = await follower.PostAsync(path, body);

        created.IsOk.Should().BeTrue(created.Text);
        answer.Text.Should().NotContain("no such table");
        (await master.StrongQueryAsync($"SELECT count(*) FROM {table}")).Scalar.GetInt32().Should().Be(2);
    }

    [Theory]
    [InlineData("BEGIN")]
    [InlineData("BEGIN IMMEDIATE")]
    [InlineData("SAVEPOINT a")]
    [InlineData("COMMIT")]
    [InlineData("ROLLBACK")]
    public async Task Transaction_control_that_ends_with_its_request_fails_on_every_route(string sql)
    {
        var (stmt, close) = (new { sql }, new { type = "close" });
        var batch = new { steps = new[] { new { stmt } } };
        object[] items = [new { type = "execute", stmt }, new { type = "batch", batch }, new { type = "sequence", sql }];
        (string Path, object Body)[] requests =
        [
            .. items.Select(item => ("/v2/pipeline", new { requests = new[] { item, close } })),
            .. items.Select(item => ("/v3/pipeline", new { requests = new[] { item, close, item } })),
            ("/v1/execute", new { stmt }),
            ("/v1/batch", new { batch }),
            ("/", new { statements = new[] { sql } }),
            ("/query", new { command = "exec", query = sql }),
            ("/query", new { command = "run", query = sql }),
            ("/query", new { command = "query", query = sql }),
            ("/query", new { command = "exec", transaction = new[] { new { query = sql } } }),
        ];

        foreach (var (path, body) in requests)
        {
            var text = (await SendAsync(1, path, JsonSerializer.Serialize(body))).Text;
            text.Should().MatchRegex("\"code\":\"(bad_request|forbidden|SQLITE_ERROR)\"", "{0} must fail", path);
        }
    }

    [Theory]
    [InlineData("", "BEGIN", true)]
    [InlineData("", "BEGIN CONCURRENT", false)]
    [InlineData("/db/main/concurrent", "BEGIN", false)]
    [InlineData("/db/main/strong,concurrent/", "BEGIN", false)]
    public async Task Begin_takes_the_write_lock_at_its_first_write_unless_it_is_concurrent(string address, string begin, bool locks)
    {
        (await api.Cluster.Master.ExecAsync("CREATE TABLE IF NOT EXISTS locking(id INTEGER PRIMARY KEY)")).IsOk.Should().BeTrue();
        const string Insert = "INSERT INTO locking DEFAULT VALUES RETURNING id";
        var begun = await SendAsync(1, $"{address}/v2/pipeline", Pipeline(null, begin, Insert));
        var baton = JsonElement.Parse(begun.Text).GetProperty("baton").GetString();

        var write = new
        {
            command = "exec",
            query = Insert,
            timeout_ms = locks ? 200 : 10_000,
        };
        var other = await SendAsync(0, "/query", JsonSerializer.Serialize(write));
        var commit = await PipelineAsync(1, Pipeline(baton, "COMMIT"));

        (other.Status == 200).Should().Be(!locks, other.Text);
        Codes(commit.GetProperty("results")).Should().Equal([locks ? null : "SQLITE_BUSY"]);
    }

    [Fact]
    public async Task A_release_that_cannot_commit_leaves_all_savepoints_open()
    {
        const string Create = "CREATE TABLE tree(id INTEGER PRIMARY KEY, parent REFERENCES tree DEFERRABLE INITIALLY DEFERRED)";
        (await api.Cluster.Master.ExecAsync(Create)).IsOk.Should().BeTrue();
        string[] failing =
        [
            "SAVEPOINT a",
            "INSERT INTO tree VALUES (1, NULL)",
            "SAVEPOINT b",
            "INSERT INTO tree VALUES (2, 9)",
            "RELEASE a",
        ];
        string[] mending = ["ROLLBACK TO b", "INSERT INTO tree VALUES (3, 1)", "RELEASE a"];

        var results = (await PipelineAsync(1, Pipeline(null, [.. failing, .. mending]))).GetProperty("results");

        Codes(results).Select(code => code is null).Should().Equal(true, true, true, true, false, true, true, true);
        (await api.Cluster.Master.StrongQueryAsync("SELECT group_concat(id) FROM tree")).Scalar.GetString().Should().Be("1,3");
    }

    [Fact]
    public async Task Concurrent_transactions_can_insert_different_text_keys()
    {
        (await api.Cluster.Master.ExecAsync("CREATE TABLE tags(name TEXT PRIMARY KEY)")).IsOk.Should().BeTrue();
        List<string> batons = [];
        foreach (var name in (string[])["a", "b"])
        {
            var begun = await PipelineAsync(1, Pipeline(null, "BEGIN CONCURRENT", $"INSERT INTO tags VALUES ('{name}')"));
            batons.Add(begun.GetProperty("baton").GetString()!);
        }

        foreach (var (i, baton) in batons.Index())
        {
            var results = (await PipelineAsync(1, Pipeline(baton, "COMMIT", "SELECT last_insert_rowid()"))).GetProperty("results");
            Codes(results).Should().Equal(null, null);
            var rowid = results[1].GetProperty("response").GetProperty("result").GetProperty("rows")[0][0];
            rowid.GetProperty("value").GetString().Should().Be($"{i + 1}");
        }
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Write_through_a_node_that_does_not_know_the_database_yet_succeeds()
    {
        await using var cluster = await ProcessCluster.StartAsync(2);
        var leader = await cluster.FindLeaderAsync();
        (await leader.PostAsync("/cluster/promote", $$"""{"id":{{leader.Id}}}""")).IsOk.Should().BeTrue();
        await cluster.ConvergeAsync();

        // Followers execute the slow write after the leader. The drop waits for it, and the creation for the drop.
        (await leader.PostAsync("""{"command":"create_db","database":"old"}""")).IsOk.Should().BeTrue();
        (await leader.PostAsync($$"""{"command":"exec","database":"old","query":"CREATE TABLE t AS {{Slow}}"}""")).IsOk.Should().BeTrue();
        (await leader.PostAsync("""{"command":"drop_db","database":"old"}""")).IsOk.Should().BeTrue();
        (await leader.PostAsync("""{"command":"create_db","database":"shop"}""")).IsOk.Should().BeTrue();
        (await leader.PostAsync("""{"command":"exec","database":"shop","query":"CREATE TABLE t(a)"}""")).IsOk.Should().BeTrue();

        var answer = await cluster
            .Nodes.Last(node => node != leader)
            .PostAsync("/db/shop/v2/pipeline", """{"requests":[{"type":"execute","stmt":{"sql":"INSERT INTO t VALUES (1)"}}]}""");

        answer.Text.Should().Contain("\"affected_row_count\":1");
    }

    [Fact]
    public async Task Values_and_errors_follow_the_Hrana_specification()
    {
        var answer = await PipelineAsync(
            1,
            """
            {"requests":[
            {"type":"execute","stmt":{"sql":"SELECT ?, typeof(?2), ?3, ?4, ?5 ; -- end","args":[{"type":"integer","value":"9223372036854775807"},{"type":"float","value":1},{"type":"text","value":""},{"type":"blob","base64":"AQI"},{"type":"null"}]}},
            {"type":"execute","stmt":{"sql":"SELECT 9e999"}},
            {"type":"execute","stmt":{"sql":"SELECT :a, @b, $c","named_args":[{"name":"a","value":{"type":"integer","value":"1"}},{"name":"@b","value":{"type":"integer","value":2}},{"name":"$c","value":{"type":"null"}}]}},
            {"type":"execute","stmt":{"sql":"INSERT INTO t (a) VALUES (1)"}},
            {"type":"execute","stmt":{"sql":" -- nothing"}},
            {"type":"execute","stmt":{"sql":"SELECT 1; SELECT 2"}},
            {"type":"execute","stmt":{"sql":"SELECT ?"}},
            {"type":"execute","stmt":{"sql":"SELECT * FROM nowhere"}},
            {"type":"execute","stmt":{"sql":"CREATE TABLE no (a)"}},
            {"type":"execute","stmt":{"sql":"COMMIT"}},
            {"type":"close"},
            {"type":"get_autocommit"}]}
            """
        );
        var results = answer.GetProperty("results");
        results[0]
            .GetProperty("response")
            .GetProperty("result")
            .GetProperty("rows")[0]
            .GetRawText()
            .Should()
            .Be(
                """[{"type":"integer","value":"9223372036854775807"},{"type":"text","value":"real"},{"type":"text","value":""},{"type":"blob","base64":"AQI"},{"type":"null"}]"""
            );
        results[1]
            .GetProperty("response")
            .GetProperty("result")
            .GetProperty("rows")[0]
            .GetRawText()
            .Should()
            .Be("""[{"type":"float","value":null}]""");
        results[2].GetProperty("type").GetString().Should().Be("ok");
        Codes(results)
            .Should()
            .Equal(
                null,
                null,
                null,
                "SQLITE_CONSTRAINT",
                "SQL_NO_STATEMENT",
                "SQL_MANY_STATEMENTS",
                "ARGS_INVALID",
                "SQLITE_ERROR",
                "not_master",
                "SQLITE_ERROR",
                null,
                "STREAM_CLOSED"
            );
        results[8].GetProperty("error").GetProperty("message").GetString().Should().Contain("node 0 at http://");
        results[3].GetProperty("error").GetProperty("extended_code").GetString().Should().Be("SQLITE_CONSTRAINT_UNIQUE");
        answer.GetProperty("baton").ValueKind.Should().Be(JsonValueKind.Null);
    }

    [Fact]
    public async Task Transactions_work_on_every_node_and_reject_forged_batons()
    {
        var first = await PipelineAsync(
            1,
            """{"requests":[{"type":"execute","stmt":{"sql":"BEGIN IMMEDIATE"}},{"type":"execute","stmt":{"sql":"INSERT INTO t (id, a) VALUES (500, 'five hundred')"}}]}"""
        );
        var baton = first.GetProperty("baton").GetString();
        var second = await PipelineAsync(
            2,
            $$$"""{"baton":"{{{baton}}}","requests":[{"type":"execute","stmt":{"sql":"SELECT a FROM t WHERE id = 500"}},{"type":"get_autocommit"}]}"""
        );
        second.GetProperty("results")[0].GetRawText().Should().Contain("five hundred");
        second.GetProperty("results")[1].GetProperty("response").GetProperty("is_autocommit").GetBoolean().Should().BeFalse();
        var forged = second.GetProperty("baton").GetString()!;
        forged = (forged[0] == 'A' ? 'B' : 'A') + forged[1..];
        (await SendAsync(1, "/v2/pipeline", $$$"""{"baton":"{{{forged}}}","requests":[]}"""))
            .Should()
            .Match<(int Status, string Type, string Text)>(a => a.Status == 400 && a.Type == "application/json");
        await PipelineAsync(0, $$$"""{"baton":"{{{second.GetProperty("baton").GetString()}}}","requests":[{"type":"close"}]}""");
        (await api.Cluster.Master.QueryAsync("SELECT count(*) FROM t WHERE id = 500"))
            .Json.GetProperty("rows")[0][0]
            .GetInt32()
            .Should()
            .Be(0, "closing rolls back");
    }

    [Fact]
    public async Task Batches_support_conditions_and_cursors()
    {
        var answer = await PipelineAsync(
            2,
            """
            {"requests":[{"type":"store_sql","sql_id":1,"sql":"SELECT 7 AS seven"},{"type":"batch","batch":{"steps":[
            {"stmt":{"sql_id":1}},{"condition":{"type":"error","step":0},"stmt":{"sql":"SELECT 8"}},{"condition":{"type":"and","conds":[{"type":"ok","step":0},{"type":"not","cond":{"type":"ok","step":1}},{"type":"is_autocommit"}]},"stmt":{"sql":"SELECT 9"}},
            {"condition":{"type":"or","conds":[]},"stmt":{"sql":"SELECT 10"}},{"stmt":{"sql":"SELECT absent"}}]}},{"type":"describe","sql":"SELECT id, b AS x FROM t WHERE a = ?2"},{"type":"close_sql","sql_id":1},{"type":"close"}]}
            """
        );
        var batch = answer.GetProperty("results")[1].GetProperty("response").GetProperty("result");
        batch
            .GetProperty("step_results")
            .EnumerateArray()
            .Select(r => r.ValueKind)
            .Should()
            .Equal(JsonValueKind.Object, JsonValueKind.Null, JsonValueKind.Object, JsonValueKind.Null, JsonValueKind.Null);
        batch.GetProperty("step_errors")[4].GetProperty("message").GetString().Should().Be("no such column: absent");
        var description = answer.GetProperty("results")[2].GetProperty("response").GetProperty("result");
        description.GetProperty("params").GetArrayLength().Should().Be(2);
        description.GetProperty("cols")[0].GetProperty("decltype").GetString().Should().Be("INTEGER");
        (
            await SendAsync(
                0,
                "/v3/pipeline",
                """{"requests":[{"type":"batch","batch":{"steps":[{"condition":{"type":"ok","step":0},"stmt":{"sql":"SELECT 1"}}]}}]}"""
            )
        )
            .Status.Should()
            .Be(400);
        (await SendAsync(0, "/v3-protobuf", "")).Status.Should().Be(404);
        (await SendAsync(0, "/db/nowhere/v3/pipeline", """{"requests":[{"type":"execute","stmt":{"sql":"SELECT 1"}}]}"""))
            .Text.Should()
            .Contain("no_such_database");
        var (_, type, lines) = await SendAsync(
            1,
            "/db/main/v3/cursor",
            """{"batch":{"steps":[{"stmt":{"sql":"SELECT 1 UNION SELECT 2"}},{"stmt":{"sql":"nonsense"}}]}}"""
        );
        type.Should().Be("application/x-ndjson");
        lines
            .TrimEnd()
            .Split('\n')
            .Skip(1)
            .Select(l => JsonElement.Parse(l).GetProperty("type").GetString())
            .Should()
            .Equal("step_begin", "row", "row", "step_end", "step_error");
    }

    [Fact]
    public async Task Batch_transaction_is_replicated_as_one_log_entry()
    {
        await api.Cluster.ConvergeAsync();
        var before = (await api.Cluster.Master.StatusAsync())!.Value;
        var answer = await PipelineAsync(
            1,
            """
            {"requests":[{"type":"batch","batch":{"steps":[{"stmt":{"sql":"BEGIN DEFERRED"}},{"condition":{"type":"ok","step":0},"stmt":{"sql":"INSERT INTO t (id, a) VALUES (600, 600)"}},
            {"condition":{"type":"ok","step":1},"stmt":{"sql":"DELETE FROM t WHERE id = 600 RETURNING a"}},{"condition":{"type":"ok","step":2},"stmt":{"sql":"COMMIT"}},{"condition":{"type":"not","cond":{"type":"ok","step":3}},"stmt":{"sql":"ROLLBACK"}}]}},{"type":"close"}]}
            """
        );
        answer.GetRawText().Should().Contain("\"value\":\"600\"").And.NotContain("\"error\"");
        var failed = await PipelineAsync(
            1,
            """
            {"requests":[{"type":"batch","batch":{"steps":[{"stmt":{"sql":"BEGIN IMMEDIATE"}},{"condition":{"type":"ok","step":0},"stmt":{"sql":"INSERT INTO t (id, a) VALUES (601, 601)"}},
            {"condition":{"type":"ok","step":1},"stmt":{"sql":"INSERT INTO t (id, a) VALUES (602, 601)"}},{"condition":{"type":"ok","step":2},"stmt":{"sql":"COMMIT"}},{"condition":{"type":"not","cond":{"type":"ok","step":3}},"stmt":{"sql":"ROLLBACK"}}]}},{"type":"close"}]}
            """
        );
        var batch = failed.GetProperty("results")[0].GetProperty("response").GetProperty("result");
        batch
            .GetProperty("step_results")
            .EnumerateArray()
            .Select(r => r.ValueKind == JsonValueKind.Object)
            .Should()
            .Equal(true, true, false, false, true);
        batch.GetProperty("step_errors")[2].GetProperty("code").GetString().Should().Be("SQLITE_CONSTRAINT");
        await api.Cluster.ConvergeAsync();
        (await api.Cluster.Master.StatusAsync())!
            .Value.GetProperty("applied_index")
            .GetInt64()
            .Should()
            .Be(before.GetProperty("applied_index").GetInt64() + 1);
    }

    [Fact]
    public async Task Pragmas_at_the_end_of_a_stream_are_rejected()
    {
        foreach (var sql in (string[])["PRAGMA foreign_keys = OFF", "PRAGMA defer_foreign_keys = ON", "PRAGMA legacy_alter_table = 1"])
        {
            var alone = await PipelineAsync(0, $$$"""{"requests":[{"type":"execute","stmt":{"sql":"{{{sql}}}"}},{"type":"close"}]}""");
            alone
                .GetProperty("results")[0]
                .GetProperty("error")
                .GetProperty("message")
                .GetString()
                .Should()
                .Contain("none follow")
                .And.Contain("migrate()");
            var script = await PipelineAsync(0, $$$"""{"requests":[{"type":"sequence","sql":"SELECT 1; {{{sql}}};"},{"type":"close"}]}""");
            script.GetProperty("results")[0].GetProperty("error").GetProperty("message").GetString().Should().Contain("none follow");
        }

        var transaction = await PipelineAsync(
            0,
            """
            {"requests":[{"type":"batch","batch":{"steps":[{"stmt":{"sql":"BEGIN"}},{"stmt":{"sql":"PRAGMA foreign_keys=OFF"}},{"stmt":{"sql":"COMMIT"}}]}},{"type":"close"}]}
            """
        );
        transaction.GetProperty("results")[0].GetRawText().Should().Contain("none follow");
        Codes(
                (
                    await PipelineAsync(
                        0,
                        """{"requests":[{"type":"execute","stmt":{"sql":"PRAGMA foreign_keys = ON"}},{"type":"close"}]}"""
                    )
                ).GetProperty("results")
            )
            .Should()
            .Equal(null, null);
    }

    [Fact]
    public async Task Pragmas_apply_until_the_stream_ends()
    {
        var answer = await PipelineAsync(
            0,
            """
            {"requests":[
            {"type":"sequence","sql":"CREATE TABLE mother(id INTEGER PRIMARY KEY); CREATE TABLE kid(m REFERENCES mother(id) ON DELETE CASCADE); INSERT INTO mother VALUES (1); INSERT INTO kid VALUES (1)"},
            {"type":"execute","stmt":{"sql":"PRAGMA foreign_keys=OFF"}},
            {"type":"execute","stmt":{"sql":"PRAGMA foreign_keys"}},
            {"type":"execute","stmt":{"sql":"PRAGMA legacy_alter_table=ON"}}]}
            """
        );
        answer
            .GetProperty("results")[2]
            .GetProperty("response")
            .GetProperty("result")
            .GetProperty("rows")[0][0]
            .GetProperty("value")
            .GetString()
            .Should()
            .Be("0");
        answer = await PipelineAsync(
            0,
            $$$"""
            {"baton":"{{{answer.GetProperty("baton").GetString()}}}","requests":[
            {"type":"sequence","sql":"BEGIN; CREATE TABLE new_mother(id INTEGER PRIMARY KEY, name); INSERT INTO new_mother(id) SELECT id FROM mother; DROP TABLE mother; COMMIT"},
            {"type":"execute","stmt":{"sql":"ALTER TABLE new_mother RENAME TO mother"}},
            {"type":"execute","stmt":{"sql":"PRAGMA foreign_keys=ON"}},
            {"type":"execute","stmt":{"sql":"INSERT INTO kid VALUES (2)"}},
            {"type":"batch","batch":{"steps":[{"stmt":{"sql":"PRAGMA defer_foreign_keys=ON"}},{"stmt":{"sql":"BEGIN"}},{"stmt":{"sql":"INSERT INTO kid VALUES (3)"}},{"stmt":{"sql":"INSERT INTO mother(id) VALUES (3)"}},{"stmt":{"sql":"COMMIT"}}]}},
            {"type":"execute","stmt":{"sql":"SELECT group_concat(m) FROM kid"}},
            {"type":"close"}]}
            """
        );
        Codes(answer.GetProperty("results")).Should().Equal(null, null, null, "SQLITE_CONSTRAINT", null, null, null);
        answer
            .GetProperty("results")[5]
            .GetProperty("response")
            .GetProperty("result")
            .GetProperty("rows")[0][0]
            .GetProperty("value")
            .GetString()
            .Should()
            .Be("1,3");
    }

    [Fact]
    public async Task Describe_uses_the_schema_of_the_open_transaction()
    {
        var answer = await PipelineAsync(
            0,
            """
            {"requests":[
            {"type":"describe","sql":"BEGIN"},{"type":"describe","sql":"COMMIT"},{"type":"describe","sql":"PRAGMA foreign_keys = OFF"},
            {"type":"sequence","sql":"BEGIN; CREATE TABLE draft(a VARCHAR(7), b)"},
            {"type":"describe","sql":"SELECT a AS x, b FROM draft WHERE a = :a OR b = ?"},
            {"type":"describe","sql":"SELECT * FROM nowhere"},
            {"type":"execute","stmt":{"sql":"ROLLBACK"}},
            {"type":"describe","sql":"SELECT a FROM draft"},
            {"type":"close"}]}
            """
        );
        var results = answer.GetProperty("results");
        Codes(results).Should().Equal(null, null, null, null, null, "SQLITE_ERROR", null, "SQLITE_ERROR", null);
        results[4]
            .GetProperty("response")
            .GetProperty("result")
            .GetRawText()
            .Should()
            .Be(
                """{"params":[{"name":":a"},{"name":null}],"cols":[{"name":"x","decltype":"VARCHAR(7)"},{"name":"b","decltype":null}],"is_explain":false,"is_readonly":true}"""
            );
    }

    [Fact]
    public async Task Interactive_transactions_work_on_every_node()
    {
        var begun = JsonElement.Parse((await SendAsync(1, "/transactions", """{"mode":"immediate"}""")).Text);
        var path = $"/transactions/{begun.GetProperty("id").GetString()}";
        var (status, _, text) = await SendAsync(
            2,
            path,
            """{"statements":[{"query":"INSERT INTO t (id, a) VALUES (?, ?)","params":[700,"seven"]},{"query":"SELECT a FROM t WHERE id = 700"}]}"""
        );
        status.Should().Be(200, text);
        text.Should().Contain("\"seven\"").And.Contain("\"state\":\"open\"");
        (status, _, text) = await SendAsync(
            1,
            path,
            """{"statements":[{"query":"INSERT INTO t (id) VALUES (701)"},{"query":"INSERT INTO t (id) VALUES (700)"}],"commit":true}"""
        );
        status.Should().Be(409);
        text.Should().Contain("\"state\":\"open\"").And.Contain("\"statement\":1");
        using (
            var handedOn = await _http.PostAsync(
                new Uri(api.Cluster.Nodes[2].Address, path),
                new StringContent("""{"statements":[{"query":"SELECT 1"}]}""")
            )
        )
        {
            handedOn.Headers.GetValues("X-DistDb-Node").Should().Equal("1");
            handedOn.Headers.Contains("X-DistDb-Index").Should().BeTrue();
        }

        (status, _, text) = await SendAsync(0, path, """{"commit":true}""");
        text.Should().Contain("\"state\":\"committed\"");
        (await SendAsync(2, path, """{"commit":true}""")).Text.Should().Contain("\"state\":\"committed\"", "its answer may have been lost");
        (await SendAsync(1, path, """{"statements":[{"query":"SELECT 1"}]}""")).Status.Should().Be(404);
        (await api.Cluster.Master.StrongQueryAsync("SELECT count(*) FROM t WHERE id IN (700, 701)"))
            .Json.GetProperty("rows")[0][0]
            .GetInt32()
            .Should()
            .Be(2);
        (await SendAsync(1, "/transactions/none", """{"commit":true}"""))
            .Should()
            .Match<(int Status, string Type, string Text)>(a => a.Status == 404 && a.Text.Contains("no_such_transaction"));
        (await SendAsync(1, "/transactions", """{"mode":"wild"}""")).Status.Should().Be(400);
        (await SendAsync(1, "/transactions", """{"mode":"read_only","foreign_keys":false}""")).Status.Should().Be(400);
        var elsewhere = await SendAsync(1, "/transactions", """{"schema":true}""");
        elsewhere.Status.Should().Be(403);
        JsonElement
            .Parse(elsewhere.Text)
            .GetProperty("master")
            .GetString()
            .Should()
            .Be(api.Cluster.Master.Address.GetLeftPart(UriPartial.Authority));
        (await SendAsync(1, path, """{"commit":true,"also":1}""")).Status.Should().Be(400);
    }

    private static string Pipeline(string? baton, params string[] statements) =>
        JsonSerializer.Serialize(new { baton, requests = statements.Select(sql => new { type = "execute", stmt = new { sql } }) });

    private static IEnumerable<string?> Codes(JsonElement results) =>
        results.EnumerateArray().Select(r => r.TryGetProperty("error", out var error) ? error.GetProperty("code").GetString() : null);

    private async Task<JsonElement> PipelineAsync(int node, string body)
    {
        var (status, type, text) = await SendAsync(node, "/v2/pipeline", body);
        status.Should().Be(200, text);
        type.Should().Be("application/json");
        return JsonElement.Parse(text);
    }

    private async Task<(int Status, string Type, string Text)> SendAsync(int node, string path, string body)
    {
        using var content = new ByteArrayContent(Encoding.UTF8.GetBytes(body));
        using var response = await _http.PostAsync(new Uri(api.Cluster.Nodes[node].Address, path), content);
        return (
            (int)response.StatusCode,
            response.Content.Headers.ContentType?.ToString() ?? "",
            await response.Content.ReadAsStringAsync()
        );
    }
}
