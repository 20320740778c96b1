using System.Net;
using Dapper;
using DistDb.Data;
using DistDb.Node.Database.Files;
using DistDb.Tests.Harness.Soak;
using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Documentation;

/// <summary>Clients behind nginx 1.22 and HAProxy 2.6, with the configurations of docs/proxies.md.</summary>
public sealed class ProxyTests
{
    private static readonly string _document = Repository.Read("docs/proxies.md");

    private readonly int _port = FreePorts.Find(1);

    private string Address => $"http://127.0.0.1:{_port}";

    [Theory]
    [InlineData("nginx")]
    [InlineData("haproxy", Traits = ["Suite", "large"])]
    public async Task Console_feed_imports_and_calls_pass_the_proxy(string program)
    {
        await using var cluster = await ProcessCluster.StartAsync(2, "--max-body", "4000000");
        using var proxy = await StartAsync(program, cluster);
        await using var connection = new DistDbConnection($"Servers={Address};Command Timeout=120");
        await connection.OpenAsync();
        await using (var transaction = connection.BeginTransaction())
        {
            // If the transaction begins on a follower, the master forwards its schema change there.
            await connection.ExecuteAsync("SELECT 1");
            await connection.ExecuteAsync("CREATE TABLE t (a)");
            await transaction.CommitAsync();
        }

        var setting = await RunAsync(Markdown.CodeBlocks("sh", _document).Single().Trim().Split(' ')[1..]);
        setting.ExitCode.Should().Be(ExitCode.Success, setting.Error);
        await RequireConsoleAndFeedAsync();
        await RequireImportsAsync(cluster);

        // Larger than nginx allows for the body of a request by default.
        await connection.ExecuteAsync("UPDATE t SET a = @a", new { a = new byte[3_000_000] });
        cluster[await NodeOfAsync(connection)].Kill();
        await connection.ExecuteAsync("INSERT INTO t SELECT a FROM t");
        (await connection.QueryAsync<byte[]>("SELECT a FROM t")).Select(a => a.Length).Should().Equal(3_000_000, 3_000_000);
    }

    [Theory]
    [InlineData("nginx", Traits = ["Suite", "large"])]
    [InlineData("haproxy")]
    public async Task Readers_and_writers_leave_a_node_that_is_cut_off(string program)
    {
        await using var arena = await Arena.StartAsync(3, TimeSpan.FromMinutes(1));
        using var proxy = await StartAsync(program, arena.Cluster);
        (await arena.Cluster.Master.ExecAsync("CREATE TABLE t (a)")).IsOk.Should().BeTrue();
        await using var connection = new DistDbConnection($"Servers={Address};Command Timeout=120");
        await connection.OpenAsync();
        await connection.ExecuteAsync("INSERT INTO t VALUES ('old')");
        var lost = await NodeOfAsync(connection);
        int[] others = [.. Enumerable.Range(0, 3).Except([lost])];

        // Like the shell, it repeats for less time than its first attempt waits at that node.
        using var http = new HttpClient();
        Uri[] balancer = [new(Address)];
        var tool = new DistDb.Data.Cluster(balancer, new(http, token: null, balancer)) { RetryTimeMax = TimeSpan.FromSeconds(10) };
        while ((await tool.Network.ConnectAsync(balancer[0], default)).Node != lost)
        {
            tool.Close();
        }

        foreach (var link in others.SelectMany(other => new[] { arena.Link(lost, other), arena.Link(other, lost) }))
        {
            _ = link.Begin(new LinkFaultKind.Stalled());
        }

        await using var writer = DistDb.Tools.Client.ToolSql.Open(tool, "main", TimeSpan.FromMinutes(2));
        var writing = writer.ExecuteAsync("DELETE FROM t WHERE a IS NULL");
        await Wait.UntilAsync("the others write", async () => (await arena.Cluster[others[0]].ExecAsync("UPDATE t SET a = 'new'")).IsOk);
        await Wait.UntilAsync("the client sees that", async () => await connection.QuerySingleAsync<string>("SELECT a FROM t") == "new");
        (await connection.ExecuteAsync("DELETE FROM t")).Should().Be(1);
        (await writing).Should().Be(0);
    }

    [Fact]
    public async Task Provider_explains_a_proxy_without_WebSockets()
    {
        await using var cluster = await ProcessCluster.StartAsync(0);
        using var proxy = await StartAsync("nginx", cluster, omitted: "proxy_set_header Upgrade $http_upgrade;");
        await using var connection = new DistDbConnection($"Servers={Address}");

        await connection
            .Awaiting(c => c.OpenAsync())
            .Should()
            .ThrowAsync<DistDbException>()
            .WithMessage("*headers Upgrade and Connection*");
    }

    private static async Task<int> NodeOfAsync(DistDbConnection connection) =>
        (await connection.Cluster.Network.ConnectAsync(connection.Cluster.Current, default)).Node;

    private Task<ToolResult> RunAsync(params string[] arguments) => FakeCluster.RunToolAsync([.. arguments, "--url", Address]);

    /// <summary>Sends the console's requests with a browser's headers.</summary>
    private async Task RequireConsoleAndFeedAsync()
    {
        using var browser = new HttpClient { BaseAddress = new(Address), DefaultRequestHeaders = { { "Origin", Address } } };
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        using var events = new StreamReader(await browser.GetStreamAsync("/events", limit.Token));
        using var feed = new StreamReader(await browser.GetStreamAsync("/changes", limit.Token));

        using var written = await browser.PostAsync(
            "/query",
            new StringContent("""{"command":"exec","query":"INSERT INTO t VALUES ('fed')"}""")
        );

        written.StatusCode.Should().Be(HttpStatusCode.OK);
        foreach (var (stream, text) in new[] { (events, "\"nodes\""), (feed, "\"fed\"") })
        {
            while (!(await stream.ReadLineAsync(limit.Token))!.Contains(text, StringComparison.Ordinal)) { }
        }
    }

    private async Task RequireImportsAsync(ProcessCluster cluster)
    {
        var path = Path.Combine(cluster.Folder, "shop.db");
        using var http = new HttpClient();
        foreach (var round in Enumerable.Range(1, 3))
        {
            await using (var file = PlainSqlite.Open(path))
            {
                await file.ExecuteAsync($"DROP TABLE IF EXISTS t; CREATE TABLE t AS SELECT {round} AS round, zeroblob(6000000)");
            }

            var imported = await RunAsync("import", "shop", path, "--replace");
            imported.ExitCode.Should().Be(ExitCode.Success, imported.Error);
            await using var shop = new DistDbConnection($"Servers={cluster.Master.Address};Database=shop;Consistency=strong");
            (await shop.QuerySingleAsync<int>("SELECT round FROM t")).Should().Be(round);

            // The master refuses this before it reads the file.
            (await RunAsync("import", "history_query", path, "--replace")).ExitCode.Should().Be(ExitCode.Failure);

            // Both imports together send a multiple of three requests. This one makes the next round begin at another node.
            await http.GetStringAsync($"{Address}/health/live");
        }
    }

    /// <summary>Starts a proxy with its documented configuration, optionally without a part of it.</summary>
    private async Task<DistDbProcess> StartAsync(string program, ProcessCluster cluster, string? omitted = null)
    {
        var folder = Directory.CreateDirectory(Path.Combine(cluster.Folder, program)).FullName;
        var text = Markdown.CodeBlocks(program, _document).Single().Replace(":8000", "8000").Replace("8000", $"127.0.0.1:{_port}");
        text = omitted is null ? text : text.Replace(omitted, "");
        for (var node = 0; node < 3; node++)
        {
            text = text.Replace($"10.0.0.{node + 1}:8080", cluster[node % cluster.Nodes.Count].Address.Authority);
        }

        var nginx = $$"""
            daemon off; master_process off; pid nginx.pid; events {}
            http {
              access_log off; client_body_temp_path body; proxy_temp_path proxy;
              fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
              {{text}}
            }
            """;
        await File.WriteAllTextAsync(Path.Combine(folder, "proxy.conf"), (program == "nginx" ? nginx : text) + "\n");
        string[] arguments = program == "nginx" ? ["-p", folder, "-c", "proxy.conf", "-e", "error.log"] : ["-f", "proxy.conf", "-n", "500"];
        var proxy = DistDbProcess.StartProgram(folder, new Dictionary<string, string>(), Prerequisites.Program(program), arguments);
        await Wait.UntilAsync("the proxy listens", async () => (await RunAsync("health")).ExitCode == ExitCode.Success, () => proxy.Errors);
        return proxy;
    }
}
