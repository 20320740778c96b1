using System.Net;
using System.Net.Sockets;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Cluster;

/// <summary>Nodes and tools on another system: see <see cref="TestSystem"/>.</summary>
public sealed class PlatformTests
{
    private const string Numbers = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < ?)";

    private static readonly TestSystem[] _windows = [TestSystem.Windows, TestSystem.Windows, TestSystem.Windows];

    [Fact]
    [Trait("Suite", "large")]
    public async Task Nodes_survive_a_kill_and_catch_up_from_a_snapshot()
    {
        await using var cluster = await ProcessCluster.StartOnAsync(_windows, ["--log-tail", "30"]);
        await using var writers = await ClusterWriters.StartAsync(cluster, "drill");
        var leader = await cluster.FindLeaderAsync();
        var other = cluster.Nodes.First(node => node != leader);
        var applied = (await leader.StatusAsync())!.Value.GetProperty("last_log_index").GetInt64();

        leader.Kill();
        await cluster.WaitUntilAsync("the log no longer reaches the killed node", async () =>
            (await other.StatusAsync())?.GetProperty("first_log_index").GetInt64() > applied + 100
        );
        await cluster.RestartAsync(leader);

        await writers.StopAndCheckAsync();
        await Wait.ForAsync(() => leader.Log.Should().Contain("Installed a snapshot"));
        (await other.StopAsync()).Should().Be(0, other.Log);
        await cluster.RestartAsync(other);
        await cluster.ConvergeAsync();
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Databases_are_backed_up_restored_and_dropped_while_they_are_read()
    {
        await using var cluster = await ProcessCluster.StartOnAsync(_windows);
        await ExecAsync(cluster, "CREATE TABLE t AS SELECT 'žluť 日本' AS name, datetime(0, 'unixepoch') AS time");
        await ExecAsync(cluster, $"CREATE TABLE big AS {Numbers.Replace("?", "200000", StringComparison.Ordinal)} SELECT n FROM c");
        await RunToolAsync(cluster, "backup", "--to", "all.tar");
        using var stop = new CancellationTokenSource();
        var comparing = Task.Run(async () =>
        {
            while (!stop.IsCancellationRequested)
            {
                await cluster[1].VerifyAsync(repair: false);
            }
        });

        await RunToolAsync(cluster, "restore", "copy", "--from", "all.tar", "--source", "main");
        await RunToolAsync(cluster, "restore", "copy", "--from", "all.tar", "--source", "main", "--replace");
        var rows = await RunToolAsync(cluster, "shell", "-d", "copy", "--consistency", "strong", "-c", "SELECT * FROM t");
        await ExecAsync(cluster, "DROP DATABASE copy");
        await stop.CancelAsync();
        await comparing;

        rows.Should().Contain("žluť 日本").And.Contain("1970-01-01 00:00:00");
        (await cluster.Master.ExecAsync("CREATE DATABASE con")).Code.Should().Be("forbidden");
        await cluster.ConvergeAsync();
        await ShouldBeEqualAsync(cluster);
    }

    /// <summary>Wine 8 has no TLS server, and cannot import private keys.</summary>
    [Fact]
    [Trait("Suite", "large")]
    public async Task Nodes_and_tools_use_TLS()
    {
        // Wine 8 rejects one in 128 valid ECDSA signatures (findings/wine-rejects-short-ecdsa-signatures.sh).
        using var authority = new TestAuthority(usesRsa: true);
        authority.Issue();
        await using var cluster = await ProcessCluster.StartOnAsync(
            [.. Enumerable.Repeat(TestSystem.Portable, 3)],
            authority.Options,
            authority.Trust
        );

        await ExecAsync(cluster, "CREATE TABLE t AS SELECT 7 AS a");

        (await cluster[1].StrongQueryAsync("SELECT a FROM t")).Rows.Should().Be("[[7]]");
        (await RunToolAsync(cluster, "members", "--ca", authority.CaPath)).Should().Contain($"https://127.0.0.1:{cluster.BasePort + 2}");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task One_command_runs_a_cluster()
    {
        await using var folder = ProcessCluster.CreateEmpty();
        var (executable, environment) = TestSystem.Windows;
        string[] arguments = ["cluster", "2", "--base-port", $"{FreePorts.Find(3)}", "--", "distdb", "send-dummy", "--count", "3"];

        using var launcher = DistDbProcess.StartProgram(folder.Folder, environment, executable, arguments);

        (await launcher.WaitForExitAsync(TimeSpan.FromMinutes(2))).Should().Be(0, launcher.Errors);
        File.ReadAllText(Path.Combine(folder.Folder, "data", "logs", "node-2.log")).Should().Contain("The node is stopping");
    }

    [Fact]
    public async Task Silent_connections_delay_nobody_and_can_still_send_requests()
    {
        await using var cluster = await ProcessCluster.StartOnAsync([TestSystem.Windows]);
        using var silent = new TcpClient();
        await silent.ConnectAsync(IPAddress.Loopback, cluster.BasePort);
        using (var gone = new TcpClient())
        {
            await gone.ConnectAsync(IPAddress.Loopback, cluster.BasePort);
        }

        await RunToolAsync(cluster, "status");

        await silent.GetStream().WriteAsync("GET /health/ready HTTP/1.1\r\nHost: localhost\r\n\r\n"u8.ToArray());
        using var reader = new StreamReader(silent.GetStream());
        (await reader.ReadLineAsync()).Should().Be("HTTP/1.1 200 OK");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Different_systems_compute_the_same_values()
    {
        string[] expressions =
        [
            .. "acos asin atan atanh".Split(' ').Select(name => $"{name}(y)"),
            .. "acosh asinh cos cosh exp ln log10 log2 sin sinh sqrt tan tanh degrees radians ceil".Split(' ').Select(name => $"{name}(x)"),
            .. "atan2 log mod pow".Split(' ').Select(name => $"{name}(x, y + 1)"),
            "x * y + x / y",
            "round(x, n % 12)",
            "CAST(x AS TEXT)",
            "CAST(x || 'e' || (n % 600 - 300) AS REAL)",
            "format('%.*f %g', n % 20, x, y)",
            "julianday(2451545 + x, y || ' seconds', x || ' months')",
            "strftime('%J %f', x * 1e6, 'unixepoch', 'subsec')",
            "sum(x) OVER (ORDER BY n)",
            .. "cos l2"
                .Split(' ')
                .Select(name => $"vector_distance_{name}(json_array(x, y, n, x * y, 1 / x, y, 7), json_array(y, x, y, 3, n, x, y))"),
            "vector_extract(json_array(x, y * 1e-40, n / 64.0))",
            "geopoly_regular(x, y, 1e999, 4)",
            "geopoly_area(geopoly_xform(geopoly_regular(x, y, x, 3 + n % 9), x, y, y, x, y, x))",
        ];
        await using var cluster = await ProcessCluster.StartOnAsync(TestSystem.Mixed, ["--timeout", "50s"]);
        await ExecAsync(cluster, "CREATE TABLE inputs (n, x, y)");
        await ExecAsync(cluster, $"{Numbers} INSERT INTO inputs SELECT n, abs(random() / 3e16), random() / 9.3e18 FROM c", 10_000);
        await ExecAsync(cluster, "CREATE VIRTUAL TABLE boxes USING rtree(id, x0, x1, y0, y1)");
        await ExecAsync(cluster, "INSERT INTO boxes SELECT n, x, x + abs(y), y, y + x FROM inputs");

        foreach (var (i, expression) in expressions.Index())
        {
            await ExecAsync(cluster, $"CREATE TABLE t{i} AS SELECT {expression} FROM inputs");
            (await cluster[2].StrongQueryAsync($"SELECT count(*) FROM t{i}")).Rows.Should().Be("[[10000]]");
        }

        await cluster.ConvergeAsync();
        await ShouldBeEqualAsync(cluster);
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task A_node_moves_to_another_system_with_its_files()
    {
        await using var cluster = await ProcessCluster.StartOnAsync([TestSystem.Host]);
        await ExecAsync(cluster, "CREATE TABLE t (a)");
        foreach (var system in TestSystem.Mixed.Reverse())
        {
            (await cluster.Master.StopAsync()).Should().Be(0);
            cluster.Master.Executable = system.Executable;
            await cluster.RestartAsync(cluster.Master);
            await ExecAsync(cluster, "INSERT INTO t VALUES (1)");
        }

        (await cluster.Master.QueryAsync("SELECT count(*) FROM t")).Rows.Should().Be("[[3]]");
    }

    private static async Task ExecAsync(ProcessCluster cluster, string sql, params object[] parameters)
    {
        var answer = await cluster.Master.ExecOnceAsync($"{Guid.NewGuid()}", sql, parameters);
        answer.IsOk.Should().BeTrue($"{sql} gave {answer.Text}\n{cluster.Logs}");
    }

    private static async Task ShouldBeEqualAsync(ProcessCluster cluster)
    {
        var verified = await cluster.Master.VerifyAsync(repair: false);
        verified.Json.GetProperty("outcome").GetString().Should().Be("equal", verified.Text);
    }

    /// <summary>Runs a tool in the cluster's folder, and returns its output.</summary>
    private static async Task<string> RunToolAsync(ProcessCluster cluster, params string[] arguments)
    {
        // Wine 8 finds only names in certificates, not addresses.
        var url = new UriBuilder(cluster.Master.Address) { Host = "localhost" };
        var (executable, environment) = TestSystem.Windows;
        using var tool = DistDbProcess.StartProgram(cluster.Folder, environment, executable, [.. arguments, "--url", $"{url}"]);
        (await tool.WaitForExitAsync(TimeSpan.FromMinutes(2))).Should().Be(0, $"{tool.Errors}\n{cluster.Logs}");
        return tool.Output;
    }
}
