using DistDb.Tests.Support;

namespace DistDb.Tests.Mission;

/// <summary>Nothing in a request is silently ignored or misread.</summary>
[Collection<MissionClusters>]
public sealed class RequestTests(QuickStartCluster cluster)
{
    private const string Delete = """{"command":"exec","query":"DELETE FROM guarded"}""";
    private const string DeleteItem = """{"type":"execute","stmt":{"sql":"DELETE FROM guarded"}}""";
    private const string Transaction = """{"statements":[{"query":"SELECT 1"}]}""";

    [Theory]
    [InlineData("POST /query?database=shop", Delete, null, "database")]
    [InlineData("POST /query?objects=maybe", Delete, null, "true or false")]
    [InlineData("POST /query", Delete, "x-namespace: shop", "x-namespace")]
    [InlineData("POST /", Delete, "x-namespace: shop", "x-namespace")]
    [InlineData("POST /query", """{"command":"exec","query":"DELETE FROM guarded","id":"a"}""", "Idempotency-Key: b", "differ")]
    [InlineData("POST /transactions?database=shop", Transaction, null, "database")]
    [InlineData("POST /transactions", Transaction, "Idempotency-Key: a", "Idempotency-Key")]
    [InlineData("POST /", """{"statements":["DELETE FROM guarded"],"database":"shop"}""", null, "database")]
    [InlineData("POST /v2/pipeline?database=shop", $$"""{"requests":[{{DeleteItem}}]}""", null, "database")]
    [InlineData("POST /db/main/v2/pipeline", $$"""{"requests":[{{DeleteItem}}]}""", "x-namespace: shop", "x-namespace")]
    [InlineData("POST /v2/pipeline", $$"""{"requests":[],"requests":[{{DeleteItem}}]}""", null, "twice")]
    [InlineData("POST /v2/pipeline", $$"""{"requests":[{{DeleteItem}},{"type":"execute"}]}""", null, "stmt")]
    [InlineData("POST /v2/pipeline", $$"""{"requests":[{{DeleteItem}},{"type":"batch","batch":{"steps":[{}]} }]}""", null, "stmt")]
    [InlineData("POST /v2/pipeline", $$"""{"requests":[{{DeleteItem}},{"type":"close_sql"}]}""", null, "sql_id")]
    [InlineData("POST /v2/pipeline", $$"""{"requests":[{{DeleteItem}},{"type":"other"}]}""", null, "other")]
    [InlineData("POST /query", """{"command":"exec","query":"DELETE FROM guarded WHERE $2 OR ?","params":[1,1]}""", null, "$2")]
    [InlineData("POST /query", """{"command":"exec","query":"DELETE FROM guarded WHERE $3 OR $1","params":[1,1]}""", null, "$3")]
    [InlineData("POST /query", """{"query":"DELETE FROM guarded WHERE $2::int OR $1::int","params":[1,1]}""", null, "CAST(")]
    [InlineData("POST /outbox/discard?all=true", """{"database":"shop"}""", null, "body")]
    [InlineData("DELETE /changes", """{"database":"shop"}""", null, "body")]
    [InlineData("DELETE /changes?database=", null, null, "database name")]
    [InlineData("GET /backup/main?consistency=local&consistency=local", null, null, "once")]
    [InlineData("GET /databases?name=shop", null, null, "names")]
    [InlineData("GET /status?node=1", null, null, "node")]
    public async Task Request_is_refused_before_anything_runs(string route, string? body, string? header, string reason)
    {
        await cluster.WriteAsync(node: 0, "CREATE TABLE IF NOT EXISTS guarded (n PRIMARY KEY)");
        await cluster.WriteAsync(node: 0, "REPLACE INTO guarded VALUES (1)");

        var answer = await SendAsync(route, body, header);

        (answer.Status, (await cluster[1].StrongQueryAsync("SELECT n FROM guarded")).Rows).Should().Be((400, "[[1]]"));
        answer.Text.Should().Contain(reason);
    }

    [Fact]
    public async Task Idempotency_key_header_is_the_id_of_a_write()
    {
        const string Insert = """{"command":"exec","query":"INSERT INTO keyed VALUES (1)"}""";
        await cluster.WriteAsync(node: 0, "CREATE TABLE keyed (n)");

        (await SendAsync("POST /query", Insert, "Idempotency-Key: once")).Status.Should().Be(200);
        (await SendAsync("POST /", Insert, "Idempotency-Key: once")).Status.Should().Be(200);

        await cluster.ShouldHaveEverywhereAsync("SELECT n FROM keyed", "[[1]]");
    }

    [Fact]
    public async Task Namespace_header_selects_the_database_also_for_a_forwarded_stream()
    {
        const string Header = "x-namespace: spaced";
        await cluster.WriteAsync(node: 0, "CREATE DATABASE spaced");
        (await cluster[0].PostAsync("""{"command":"exec","database":"spaced","query":"CREATE TABLE spaced (n)"}"""))
            .Status.Should()
            .Be(200);

        var begun = await SendAsync("POST /v2/pipeline", Pipeline(null, "BEGIN", "INSERT INTO spaced VALUES (1)"), Header, node: 0);
        var committed = await SendAsync("POST /v2/pipeline", Pipeline(begun.Json.GetProperty("baton").GetString(), "COMMIT"), Header);

        (begun.Text + committed.Text).Should().NotContain("error");
        (await SendAsync("POST /", """{"statements":["SELECT n FROM spaced"]}""", Header)).Text.Should().Contain("[[1]]");
        await cluster.WriteAsync(node: 0, "DROP DATABASE spaced");
    }

    [Fact]
    public async Task Numbered_key_of_a_libsql_request_keeps_only_its_last_writes()
    {
        const string Header = "Idempotency-Key: _distdb_0123456789abcdef0123456789abcdef_";
        var pipeline = Pipeline(null, "INSERT INTO numbered VALUES (1)", "INSERT INTO numbered VALUES (1)");
        await cluster.WriteAsync(node: 0, "CREATE TABLE numbered (n)");

        foreach (var number in (int[])[1, 1, 2, 2])
        {
            (await SendAsync("POST /v2/pipeline", pipeline, Header + number)).Text.Should().NotContain("error");
        }

        (await SendAsync("POST /v2/pipeline", pipeline, Header + 1)).Text.Should().NotContain("affected_row_count");
        await cluster.ShouldHaveEverywhereAsync("SELECT count(*) FROM numbered", "[[4]]");
    }

    [Theory]
    [InlineData("$2 || $1", "ba")]
    [InlineData(":2 || @1 || :2", "bab")]
    [InlineData("?2 || ?1", "ba")]
    [InlineData("$1 || $0", "ba")]
    [InlineData("$1 || ?", "ab")]
    [InlineData("? || '$1' || :a", "a$1b")]
    public async Task Numbered_parameters_get_the_value_with_their_number(string expression, string expected)
    {
        const string Arguments = """[{"type":"text","value":"a"},{"type":"text","value":"b"}]""";
        var sql = $"\"SELECT {expression}\"";
        Answer[] answers =
        [
            await SendAsync("POST /query", $$"""{"command":"query","query":{{sql}},"params":["a","b"]}"""),
            await SendAsync("POST /query", $$"""{"command":"exec","transaction":[{"params":["a","b"],"query":{{sql}}}]}"""),
            await SendAsync("POST /query", $$"""{"transaction":[{"params":["a","b"],"query":{{sql}}}]}"""),
            await SendAsync("POST /", $$"""{"statements":[{"q":{{sql}},"params":["a","b"]}]}"""),
            await SendAsync("POST /v1/execute", $$"""{"stmt":{"sql":{{sql}},"args":{{Arguments}} } }"""),
        ];

        answers.Should().OnlyContain(answer => answer.Text.Contains($"\"{expected}\"", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Reference_follows_its_numbered_parameter()
    {
        var answer = await cluster[1]
            .PostAsync(
                """
                {"command":"exec","transaction":[
                  {"query":"SELECT 'a'"},{"query":"SELECT $2 || $1","params":[{"statement":0,"column":0},"b"]}]}
                """
            );

        answer.Json.GetProperty("results")[1].GetProperty("rows").GetRawText().Should().Be("""[["ba"]]""");
    }

    [Fact]
    public async Task Pipeline_reports_its_committed_writes_if_a_later_text_is_unknown()
    {
        const string Insert = """{"type":"execute","stmt":{"sql":"INSERT INTO piped VALUES (1)"}}""";
        await cluster.WriteAsync(node: 0, "CREATE TABLE piped (n)");

        var answer = await SendAsync(
            "POST /v2/pipeline",
            $$"""{"requests":[{{Insert}},{"type":"execute","stmt":{"sql_id":7} },{{Insert}}]}"""
        );

        answer.Status.Should().Be(200);
        answer.Json.GetProperty("results").EnumerateArray().Select(r => $"{r.GetProperty("type")}").Should().Equal("ok", "error", "error");
        await cluster.ShouldHaveEverywhereAsync("SELECT n FROM piped", "[[1]]");
    }

    [Fact]
    public async Task Command_is_run_by_default_and_a_flag_can_be_false() =>
        (await SendAsync("POST /query?objects=false", """{"database":"main","query":"SELECT 1"}""")).Rows.Should().Be("[[1]]");

    [Fact]
    public async Task Retry_of_a_write_in_a_restored_backup_reports_that_it_was_committed()
    {
        const string Insert = """{"command":"exec","query":"INSERT INTO t VALUES (1)","id":"pay","database":""";
        await cluster.WriteAsync(node: 0, "CREATE DATABASE paid");
        (await cluster[0].PostAsync("""{"command":"exec","database":"paid","query":"CREATE TABLE t (n)"}""")).Status.Should().Be(200);
        (await cluster[0].PostAsync(Insert + "\"paid\"}")).Status.Should().Be(200);
        using var http = new HttpClient { BaseAddress = cluster[0].Address };
        var backup = new ByteArrayContent(await http.GetByteArrayAsync("/backup/paid"));
        (await cluster[0].SendAsync(new(HttpMethod.Post, "/restore/repaid") { Content = backup })).Status.Should().Be(200);
        (await cluster[0].PostAsync("""{"command":"create_db","database":"unpaid","template":"paid"}""")).Status.Should().Be(200);

        var retry = await cluster[1].PostAsync(Insert + "\"repaid\"}");

        retry.Code.Should().Be("id_reused", "the write was sent to another name");
        await cluster.WriteAsync(node: 0, "DROP DATABASE paid");
        backup = new ByteArrayContent(await http.GetByteArrayAsync("/backup/repaid"));
        (await cluster[0].SendAsync(new(HttpMethod.Post, "/restore/paid") { Content = backup })).Status.Should().Be(200);
        retry = await cluster[1].PostAsync(Insert + "\"paid\"}");
        (retry.Status, retry.Code).Should().Be((410, "result_gone"));
        retry.Detail.Should().Contain("was committed");
        (await cluster[1].PostAsync(Insert + "\"unpaid\"}")).Status.Should().Be(200, "a copy of a template has its own ids");
        foreach (var name in (string[])["paid", "repaid", "unpaid"])
        {
            await cluster.WriteAsync(node: 0, $"DROP DATABASE {name}");
        }
    }

    private static string Pipeline(string? baton, params string[] statements) =>
        global::System.Text.Json.JsonSerializer.Serialize(
            new { baton, requests = statements.Select(sql => new { type = "execute", stmt = new { sql } }) }
        );

    private Task<Answer> SendAsync(string route, string? body, string? header = null, int node = 1)
    {
        var request = new HttpRequestMessage(new(route.Split(' ')[0]), route.Split(' ')[1])
        {
            Content = body is null ? null : new StringContent(body),
        };
        if (header?.Split(": ") is [var name, var value])
        {
            request.Headers.Add(name, value);
        }

        return cluster[node].SendAsync(request);
    }
}
