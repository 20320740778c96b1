using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>Attacks on a node that requires no token: cross-site requests, decompression bombs, slow requests, path traversal.</summary>
[Collection(nameof(ApiTests))]
public sealed class AttackTests(ApiCluster api)
{
    private const string Insert = """{"command":"exec","query":"CREATE TABLE stolen (a)"}""";

    private ProcessNode Node => api.Cluster.Master;

    [Theory]
    [InlineData("http://evil.example", null)]
    [InlineData("http://evil.example:8080", null)]
    [InlineData("null", null)]
    [InlineData("file://", null)]
    [InlineData("http://localhost", null)]
    [InlineData("http://localhost.evil.example", null)]
    [InlineData("http://evil.example", "evil.example")]
    [InlineData(null, "evil.example")]
    [InlineData(null, "evil.example:8080")]
    [InlineData(null, "localhost.evil.example")]
    [InlineData(null, "127.0.0.1.evil.example")]
    [InlineData(null, "10.0.0.1")]
    public async Task Requests_from_other_sites_are_rejected(string? origin, string? host)
    {
        foreach (
            var (method, path, body) in ((string, string, string?)[])
                [
                    ("POST", "/query", Insert),
                    ("POST", "/", Insert),
                    ("POST", "/tokens/init", ""),
                    ("GET", "/databases", null),
                    ("POST", "/cluster/verify", "{}"),
                ]
        )
        {
            var answer = await SendAsync(method, path, body, origin, host);
            answer.Status.Should().Be(403, $"{method} {path}: {answer.Text}");
            answer.Code.Should().Be("forbidden");
            answer.Detail.Should().Contain("Nothing was done");
        }

        (await Node.QueryAsync("SELECT count(*) FROM sqlite_schema WHERE name = 'stolen'")).Rows.Should().Be("[[0]]");
        (await Node.GetAsync("/tokens")).Json.GetProperty("tokens").GetArrayLength().Should().Be(0);
    }

    [Theory]
    [InlineData("GET", "/backup", "cross-site", "no-cors", false)]
    [InlineData("GET", "/backup", "same-site", "no-cors", false)]
    [InlineData("GET", "/history", "cross-site", "navigate", false)]
    [InlineData("GET", "/databases", "cross-site", "navigate", false)]
    [InlineData("GET", "/", "cross-site", "no-cors", false)]
    [InlineData("POST", "/", "cross-site", "navigate", false)]
    [InlineData("GET", "/", "cross-site", "navigate", true)]
    [InlineData("GET", "/databases", "same-origin", "cors", true)]
    [InlineData("GET", "/databases", "none", "navigate", true)]
    public async Task Cross_site_links_and_images_can_only_load_the_console(
        string method,
        string path,
        string site,
        string mode,
        bool mayPass
    )
    {
        using var request = new HttpRequestMessage(new(method), path)
        {
            Headers = { { "Sec-Fetch-Site", site }, { "Sec-Fetch-Mode", mode } },
        };
        var answer = await Node.SendAsync(request);
        (answer.Status, answer.Code).Should().Be(mayPass ? (200, null) : (403, "forbidden"), answer.Text);
    }

    [Fact]
    public async Task Requests_from_cluster_pages_and_programs_are_allowed()
    {
        var port = Node.Address.Port;
        var other = api.Cluster[1].Address;
        foreach (
            var (origin, host) in ((string?, string?)[])
                [
                    (null, null),
                    ($"http://localhost:{port}", $"localhost:{port}"),
                    ($"http://127.0.0.1:{port}", $"127.0.0.1:{port}"),
                    ($"http://[::1]:{port}", $"[::1]:{port}"),
                    (other.GetLeftPart(UriPartial.Authority), null),
                    (null, $"db.localhost:{port}"),
                    (null, "LOCALHOST"),
                ]
        )
        {
            var answer = await SendAsync("POST", "/query", """{"command":"query","query":"SELECT 1"}""", origin, host);
            answer.IsOk.Should().BeTrue($"{origin}, {host}: {answer.Text}");
        }
    }

    [Fact]
    public async Task Responses_have_security_headers_and_no_server_header()
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = Node.Address };
        foreach (var path in (string[])["/", "/status", "/history", "/health/live", "/openapi/v1.json", "/nowhere", "/query"])
        {
            using var response = await http.GetAsync(new Uri(path, UriKind.Relative));
            response.Headers.GetValues("X-Content-Type-Options").Should().Equal("nosniff");
            response.Headers.GetValues("Cross-Origin-Resource-Policy").Should().Equal("same-origin");
            response.Headers.CacheControl!.NoStore.Should().BeTrue(path);
            response.Headers.Server.Should().BeEmpty();
            response.Headers.Contains("X-Powered-By").Should().BeFalse();
            response.Headers.Contains("Access-Control-Allow-Origin").Should().BeFalse();
        }
    }

    public static TheoryData<string, string> Bombs =>
        new()
        {
            { "arrays in arrays", new string('[', 1_000_000) },
            { "objects in objects", string.Concat(Enumerable.Repeat("""{"a":""", 200_000)) },
            {
                "parameters in parameters",
                $$"""{"command":"query","query":"SELECT ?","params":{{new string('[', 100_000)}}{{new string(']', 100_000)}}}"""
            },
            {
                "conditions in conditions",
                $$"""{"command":"search","table":"t","condition":{{string.Concat(Enumerable.Repeat("""{"a":""", 50_000))}}1{{new string('}', 50_000)}}}"""
            },
            {
                "one name many times",
                $$"""{"command":"query",{{string.Join(',', Enumerable.Repeat("\"query\":\"SELECT 1\"", 100_000))}}}"""
            },
            {
                "many parameters",
                $$"""{"command":"query","query":"SELECT 1","params":[{{string.Join(',', Enumerable.Repeat("1", 200_000))}}]}"""
            },
            { "a long number", $$"""{"command":"query","query":"SELECT ?","params":[1{{new string('0', 1_000_000)}}]}""" },
            { "parentheses in parentheses", Sql($"SELECT {new string('(', 200_000)}1{new string(')', 200_000)}") },
            { "operators without end", Sql($"SELECT 1{string.Concat(Enumerable.Repeat("+1", 100_000))}") },
            { "selects without end", Sql(string.Join(" UNION ALL ", Enumerable.Repeat("SELECT 1", 50_000))) },
            { "functions in functions", Sql($"SELECT {string.Concat(Enumerable.Repeat("abs(", 50_000))}1{new string(')', 50_000)}") },
            {
                "queries in queries",
                Sql($"SELECT * FROM {string.Concat(Enumerable.Repeat("(SELECT * FROM ", 5_000))}t{new string(')', 5_000)}")
            },
            { "a long pattern", Sql($"SELECT 'a' LIKE '{string.Concat(Enumerable.Repeat("%a", 100_000))}'") },
            { "a value that is too long", Sql("SELECT zeroblob(2000000000)") },
            { "json in json", Sql($"SELECT json('{new string('[', 500_000)}')") },
        };

    [Theory]
    [MemberData(nameof(Bombs))]
    public async Task Decompression_bombs_are_rejected_without_side_effects(string what, string body)
    {
        var answer = await Node.PostAsync(body);
        answer.Status.Should().BeInRange(400, 499, what);
        answer.Code.Should().BeOneOf("bad_request", "sql_error", "too_large", "timeout", "forbidden");
        (await Node.QueryAsync("SELECT 1")).IsOk.Should().BeTrue();
    }

    [Fact]
    public async Task Oversized_and_malformed_headers_are_rejected()
    {
        (await HeadAsync($"GET /status HTTP/1.1\r\nHost: localhost\r\nX: {new string('x', 16 << 10)}\r\n\r\n"))
            .Should()
            .StartWith("HTTP/1.1 431");
        (
            await HeadAsync(
                $"GET /status HTTP/1.1\r\nHost: localhost\r\n{string.Concat(Enumerable.Range(0, 64).Select(i => $"X{i}: x\r\n"))}\r\n"
            )
        )
            .Should()
            .StartWith("HTTP/1.1 431");
        (await HeadAsync($"GET /{new string('x', 100_000)} HTTP/1.1\r\nHost: localhost\r\n\r\n")).Should().StartWith("HTTP/1.1 414");
        (await HeadAsync("GET /status HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n")).Should().StartWith("HTTP/1.1 400");
        (await HeadAsync("GET /status HTTP/1.1\r\n\r\n")).Should().StartWith("HTTP/1.1 400");
        (await HeadAsync("POST /query HTTP/1.1\r\nHost: localhost\r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"))
            .Should()
            .NotStartWith("HTTP/1.1 2");
    }

    [Fact]
    public async Task A_body_that_arrives_too_slowly_is_rejected()
    {
        await using var cluster = await ProcessCluster.StartAsync(0, "--timeout", "30s");
        using var client = new TcpClient { NoDelay = true };
        await client.ConnectAsync("127.0.0.1", cluster.BasePort);
        await using var stream = client.GetStream();
        await stream.WriteAsync(
            "POST /query HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: 100000\r\n\r\n"u8.ToArray()
        );

        // These bytes are too few for the node after 8 s. The web server's default of 240 a second would accept them until the time limit.
        await stream.WriteAsync(new byte[8000]);
        using var reader = new StreamReader(stream);

        (await reader.ReadToEndAsync()).Should().Contain("The request body arrived too slowly");
    }

    [Fact]
    public async Task A_thousand_idle_connections_do_not_block_other_clients()
    {
        List<Socket> sockets = [];
        try
        {
            for (var i = 0; i < 1000; i++)
            {
                var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
                sockets.Add(socket);
                await socket.ConnectAsync("127.0.0.1", Node.Address.Port);
                if (i % 2 == 0)
                {
                    await socket.SendAsync("POST /query HTTP/1.1\r\nHost: localhost\r\nContent-"u8.ToArray());
                }
            }

            (await Node.QueryAsync("SELECT 1")).IsOk.Should().BeTrue();
            (await Node.GetAsync("/status")).IsOk.Should().BeTrue();
            await api.Cluster.WaitUntilAsync("who has sent half a head is hung up on", () =>
                sockets.Where((_, i) => i % 2 == 0).All(s => s.Poll(0, SelectMode.SelectRead))
            );
        }
        finally
        {
            sockets.ForEach(s => s.Dispose());
        }
    }

    [Theory]
    [InlineData("../main")]
    [InlineData("..%2fmain")]
    [InlineData("/etc/passwd")]
    [InlineData("a/b")]
    [InlineData("a\\\\b")]
    [InlineData("a\\u0000b")]
    [InlineData("..")]
    [InlineData("main.db")]
    [InlineData("file:main?mode=memory")]
    [InlineData(":memory:")]
    [InlineData("")]
    public async Task Database_names_cannot_access_other_files(string name)
    {
        // The shared cluster may still be deleting the databases and abandoned copies of other tests.
        await using var cluster = await ProcessCluster.StartAsync(0);
        foreach (
            var body in (string[])
                [
                    $$"""{"command":"query","query":"SELECT 1","database":"{{name}}"}""",
                    $$"""{"command":"exec","query":"CREATE TABLE x (a)","database":"{{name}}"}""",
                    $$"""{"command":"create_db","database":"{{name}}"}""",
                    $$"""{"command":"drop_db","database":"{{name}}","if_exists":true}""",
                ]
        )
        {
            var before = cluster.Files.Where(f => f.EndsWith(".db", StringComparison.Ordinal)).ToList();
            var answer = await cluster.Master.PostAsync(body);
            answer.Code.Should().BeOneOf(["bad_request", "no_such_database"], $"{body}: {answer.Text}");
            cluster.Files.Where(f => f.EndsWith(".db", StringComparison.Ordinal)).Should().BeEquivalentTo(before);
        }
    }

    [Theory]
    [InlineData("ATTACH '/tmp/distdb-attack.db' AS a")]
    [InlineData("ATTACH 'databases/history_query.db' AS a")]
    [InlineData("DETACH main")]
    [InlineData("VACUUM INTO '/tmp/distdb-attack.db'")]
    [InlineData("SELECT writefile('/tmp/distdb-attack.db', 'x')")]
    [InlineData("SELECT readfile('/etc/passwd')")]
    [InlineData("SELECT load_extension('/tmp/x')")]
    [InlineData("SELECT * FROM fsdir('/')")]
    [InlineData("SELECT fts3_tokenizer('simple', x'0000000000000000')")]
    [InlineData("PRAGMA writable_schema = ON")]
    [InlineData("PRAGMA temp_store_directory = '/tmp'")]
    [InlineData("PRAGMA hard_heap_limit = 1")]
    [InlineData("PRAGMA temp.user_version = 7")]
    [InlineData("INSERT INTO sqlite_schema VALUES ('table', 'x', 'x', 0, 'CREATE TABLE x (a)')")]
    [InlineData("UPDATE sqlite_schema SET sql = ''")]
    [InlineData("SELECT * FROM _distdb_state")]
    [InlineData("SELECT * FROM \"_distdb_requests\"")]
    [InlineData("SELECT * FROM [_DistDb_Requests]")]
    [InlineData("WITH t AS (SELECT * FROM main._distdb_requests) SELECT * FROM t")]
    [InlineData("DELETE FROM _distdb_requests")]
    [InlineData("DROP TABLE _distdb_requests")]
    [InlineData("ALTER TABLE _distdb_state RENAME TO mine")]
    [InlineData("CREATE TRIGGER x AFTER INSERT ON _distdb_state BEGIN SELECT 1; END")]
    [InlineData("CREATE TABLE _distdb_mine (a)")]
    [InlineData("CREATE INDEX _distdb_mine ON t (a)")]
    [InlineData("CREATE TEMP TABLE x (a)")]
    [InlineData("CREATE VIRTUAL TABLE x USING dbstat")]
    [InlineData("INSERT INTO t (a) SELECT pageno FROM dbstat")]
    [InlineData("SELECT * FROM sqlite_dbpage")]
    [InlineData("CREATE VIRTUAL TABLE x USING csv(filename='/etc/passwd')")]
    [InlineData("BEGIN EXCLUSIVE")]
    [InlineData("SAVEPOINT write")]
    public async Task Statements_cannot_access_files_outside_their_database(string sql)
    {
        foreach (var command in (string[])["query", "exec"])
        {
            var answer = await Node.PostAsync(Sql(sql, command));
            answer.IsOk.Should().BeFalse($"{command}: {answer.Text}");
            answer.Status.Should().BeInRange(400, 403, answer.Text);
            answer.Text.Should().NotContain(api.Cluster.Folder, "no path of the machine gets out").And.NotContain("   at ");
        }

        File.Exists("/tmp/distdb-attack.db").Should().BeFalse();
    }

    [Theory]
    [InlineData("query", "SELECT * FROM _distdb_tokens")]
    [InlineData("exec", "CREATE TABLE mine (a)")]
    public async Task The_clusters_own_file_is_not_a_database(string command, string query)
    {
        var answer = await Node.PostAsync($$"""{"command":"{{command}}","query":"{{query}}","database":"_distdb_cluster"}""");

        answer.Code.Should().Be("no_such_database", answer.Text);
    }

    [Fact]
    public async Task Views_cannot_expose_internal_tables()
    {
        (await Node.ExecAsync("CREATE VIEW peephole AS SELECT * FROM _distdb_requests"))
            .IsOk.Should()
            .BeTrue("SQLite looks at what it names when it is used");
        foreach (
            var answer in (Answer[])
                [await Node.QueryAsync("SELECT * FROM peephole"), await Node.ExecAsync("INSERT INTO t (a) SELECT name FROM peephole")]
        )
        {
            answer.Code.Should().Be("forbidden", answer.Text);
        }

        (await Node.ExecAsync("DROP VIEW peephole")).IsOk.Should().BeTrue();
    }

    [Fact]
    public async Task Statements_and_parameters_are_not_logged()
    {
        (await Node.QueryAsync("SELECT 'marked-4711'")).IsOk.Should().BeTrue();
        (await Node.QueryAsync("SELECT nothing_marked_4711")).IsOk.Should().BeFalse();
        (await Node.ExecAsync("INSERT INTO marked_4711 VALUES (?)", "marked-4711")).IsOk.Should().BeFalse();
        api.Cluster.Logs.Should().NotContain("marked-4711").And.NotContain("marked_4711");
    }

    [Fact]
    public void Data_files_are_accessible_only_to_their_owner()
    {
        var folder = new DirectoryInfo(Node.Folder);
        folder
            .EnumerateFiles("*", SearchOption.AllDirectories)
            .Where(f => f.Exists)
            .Should()
            .OnlyContain(f => (f.UnixFileMode & ~(UnixFileMode.UserRead | UnixFileMode.UserWrite)) == 0);
        folder
            .EnumerateDirectories("*", SearchOption.AllDirectories)
            .Where(f => f.Exists)
            .Append(folder)
            .Should()
            .OnlyContain(f => f.UnixFileMode == (UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute));
    }

    [Fact]
    public async Task Malformed_chunked_upload_returns_400() =>
        (
            await HeadAsync(
                $"POST /restore/other HTTP/1.1\r\nHost: localhost:{Node.Address.Port}\r\nTransfer-Encoding: chunked\r\n\r\nno length\r\n"
            )
        )
            .Should()
            .StartWith("HTTP/1.1 400");

    [Theory]
    [InlineData("/query", "80000000")]
    [InlineData("/v2/pipeline", "80000000")]
    [InlineData("/restore/shop", "80000000")]
    [InlineData("/transactions", "ffffffff")]
    public async Task Chunk_size_beyond_31_bits_returns_400(string path, string size) =>
        (await HeadAsync($"POST {path} HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n{size}\r\n{{}}\r\n0\r\n\r\n"))
            .Should()
            .StartWith("HTTP/1.1 400");

    private static string Sql(string sql, string command = "query") =>
        $$"""{"command":"{{command}}","query":{{JsonSerializer.Serialize(sql)}}}""";

    private async Task<Answer> SendAsync(string method, string path, string? body, string? origin, string? host)
    {
        var request = new HttpRequestMessage(new(method), path) { Content = body is null ? null : new StringContent(body) };
        request.Headers.Host = host;
        if (origin is not null)
        {
            request.Headers.TryAddWithoutValidation("Origin", origin).Should().BeTrue();
        }

        return await Node.SendAsync(request);
    }

    /// <summary>Sends raw text that is not valid HTTP and returns the first line of the response.</summary>
    private async Task<string> HeadAsync(string request)
    {
        using var client = new TcpClient();
        await client.ConnectAsync("127.0.0.1", Node.Address.Port);
        await using var stream = client.GetStream();
        await stream.WriteAsync(Encoding.ASCII.GetBytes(request));
        using var reader = new StreamReader(stream, Encoding.ASCII);
        return await reader.ReadLineAsync() ?? "";
    }
}
