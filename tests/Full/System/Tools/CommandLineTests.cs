using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Tools;

/// <summary>If a node cannot start, it prints a one-line error and exits.</summary>
public sealed class CommandLineTests : IDisposable
{
    private static readonly Dictionary<string, string> _noVariables = [];

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-command-line-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [InlineData("slave 2", "slave")]
    [InlineData("master", "master needs <n>.")]
    [InlineData("node", "node needs <id> and <n>.")]
    [InlineData("token revoke", "token revoke needs <name>.")]
    [InlineData("master two", "\"two\"; it must be a number of nodes")]
    [InlineData("master -1", "-1")]
    [InlineData("master 100", "100")]
    [InlineData("master 2 3", "3")]
    [InlineData("node 1", "node needs <n>.")]
    [InlineData("node 0 2", "distdb master 2")]
    [InlineData("node 3 2", "--join")]
    [InlineData("node -1 2", "-1")]
    [InlineData("node one 2", "\"one\"; it must be the id of a node")]
    [InlineData("master 2 --colour red", "--colour")]
    [InlineData("master 2 --base-port", "--base-port")]
    [InlineData("master 2 --base-port http", "\"http\", which is not an integer")]
    [InlineData("master 2 --history always", "\"on\" for 100000, or \"off\"")]
    [InlineData("master 2 --base-port 0", "base port")]
    [InlineData("master 2 --base-port 65534", "base port")]
    [InlineData("master 2 --timeout 10", "--timeout")]
    [InlineData("master 2 --timeout 0s", "--timeout")]
    [InlineData("master 2 --timeout soon", "--timeout")]
    [InlineData("master 2 --timeout 2d", "--timeout")]
    [InlineData("master 2 --max-body 10", "--max-body")]
    [InlineData("master 2 --max-body 1G", "1G")]
    [InlineData("master 2 --host 0.0.0.0", "0.0.0.0")]
    [InlineData("master 2 --host ::", "::")]
    [InlineData("master 2 --host example.org", "example.org")]
    [InlineData("master 1 --host 192.0.2.1 --allow-http", "DISTDB_CLUSTER_SECRET")]
    [InlineData("master 1 --host 192.0.2.1 --allow-http", "DISTDB_TOKEN")]
    [InlineData("master 0 --token-file missing", "missing")]
    [InlineData("master 2 --peers 1", "--peers")]
    [InlineData("master 2 --peers 100=http://127.0.0.1:1", "--peers")]
    [InlineData("master 2 --join here", "--join")]
    [InlineData("master 2 --peers db.test", "with their port")]
    [InlineData("master 2 --peers db.test:8080 --host 0.0.0.0", "--advertise")]
    [InlineData("master 2 --advertise 0.0.0.0:8080", "--advertise")]
    [InlineData("master 2 --advertise 127.0.0.1:0", "--advertise")]
    [InlineData("master 2 --advertise http://127.0.0.1:8080/path", "--advertise")]
    [InlineData("master 0 --host 0.0.0.0 --allow-http --join 127.0.0.1:1", "--advertise")]
    [InlineData("master 2 --schema-changes all", "master or forward")]
    [InlineData("master 2 --stateful-set db", "--peers")]
    [InlineData("master 2 --port 65536", "--port")]
    [InlineData("master 2 --dns-server dns.test", "--dns-server")]
    [InlineData("master 2 --verify-every 10", "--verify-every")]
    [InlineData("master 2 --backup-every 1h", "--backup-to")]
    [InlineData("master 2 --archive-every 1m", "--archive")]
    [InlineData("master 2 --archive here --archive-every 2d", "--archive-every")]
    [InlineData("master 2 --backup-to backups --backup-every 0", "--backup-every")]
    [InlineData("master 2 --backup-to backups --backup-keep 0", "--backup-keep")]
    [InlineData("master 2 --peers 1=127.0.0.1:8081", "--peers")]
    [InlineData("master 2 --cluster-secret-file missing", "missing")]
    [InlineData("master 2 --log-format xml", "--log-format")]
    [InlineData("master 2 --log-level loud", "information")]
    [InlineData("master 2 --cert here", "--key")]
    [InlineData("master 2 --key here", "--cert")]
    [InlineData("master 2 --cert missing --key missing", "missing")]
    [InlineData("master 2 --ca missing", "missing")]
    [InlineData("master 2 --peers 0=https://127.0.0.1:8080", "--cert")]
    [InlineData("master 2 --peers 0=http://127.0.0.1:8080 --cert here --key here", "https")]
    public async Task Invalid_arguments_are_rejected(string arguments, string named) =>
        await ShouldFailAsync(2, named, _noVariables, arguments.Split(' ', StringSplitOptions.RemoveEmptyEntries));

    [Theory]
    [InlineData("DISTDB_BASE_PORT", "http", "DISTDB_BASE_PORT")]
    [InlineData("DISTDB_TIMEOUT", "10", "--timeout")]
    [InlineData("DISTDB_HOST", "example.org", "example.org")]
    [InlineData("DISTDB_CLUSTER_SECRET", "too short", "DISTDB_CLUSTER_SECRET")]
    [InlineData("DISTDB_TOKEN", "too-short", "DISTDB_TOKEN")]
    public async Task Invalid_environment_variables_are_rejected(string name, string value, string named) =>
        await ShouldFailAsync(2, named, new Dictionary<string, string> { [name] = value }, "master", "0");

    [Theory]
    [InlineData("DISTDB_CLUSTER_SECRET", "--token-file")]
    [InlineData("DISTDB_TOKEN", "--cluster-secret-file")]
    public async Task Network_address_requires_all_secrets(string given, string missing) =>
        await ShouldFailAsync(
            2,
            missing,
            new Dictionary<string, string> { [given] = "a secret that is long enough".Replace(' ', '-') },
            "master",
            "1",
            "--allow-http",
            "--host",
            "192.0.2.1"
        );

    [Fact]
    public async Task Network_address_requires_tokens_in_a_cluster_that_has_grown()
    {
        await using var cluster = await ProcessCluster.StartAsync(0);
        cluster.Add(3, "--join", $"{cluster.Master.Address}").Start();
        await cluster.WaitForMembersAsync("0 3");
        (await cluster.Master.StopAsync()).Should().Be(0);

        await ShouldFailAsync(
            2,
            "no tokens",
            _noVariables,
            "master",
            "0",
            "--data",
            cluster.Folder,
            "--allow-http",
            "--host",
            "0.0.0.0",
            "--port",
            FreePort()
        );
    }

    [Fact]
    public async Task Short_cluster_secret_is_rejected()
    {
        await File.WriteAllTextAsync(Path.Combine(_folder.FullName, "secret"), "0123456789abcde\n");
        await ShouldFailAsync(2, "the minimum is 16", _noVariables, "master", "0", "--cluster-secret-file", "secret");
    }

    [Fact]
    public async Task Unusable_data_folder_is_reported()
    {
        await File.WriteAllTextAsync(Path.Combine(_folder.FullName, "file"), "");
        var port = FreePorts.Find(1).ToString(CultureInfo.InvariantCulture);
        await ShouldFailAsync(null, "file", _noVariables, "master", "0", "--base-port", port, "--data", "file");
        await ShouldFailAsync(null, "/proc/distdb", _noVariables, "master", "0", "--base-port", port, "--data", "/proc/distdb");

        // With the secret in the environment, the folder is first accessed for the node's files.
        var secret = new Dictionary<string, string> { ["DISTDB_CLUSTER_SECRET"] = "a secret that is long enough" };
        await ShouldFailAsync(1, "file", secret, "master", "0", "--base-port", port, "--data", "file");
        await ShouldFailAsync(1, "/proc/distdb", secret, "master", "0", "--base-port", port, "--data", "/proc/distdb");
    }

    [Fact]
    public async Task Port_in_use_is_reported()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var port = ((IPEndPoint)listener.LocalEndpoint).Port.ToString(CultureInfo.InvariantCulture);
        await ShouldFailAsync(1, $"Port {port} is in use", _noVariables, "master", "0", "--base-port", port);
        Directory
            .Exists(Path.Combine(_folder.FullName, "data", "node-0"))
            .Should()
            .BeFalse("the node's files are not touched before it can listen");
    }

    [Fact]
    public async Task Data_folder_in_use_is_reported()
    {
        await using var cluster = await ProcessCluster.StartAsync(0);
        var port = FreePorts.Find(1).ToString(CultureInfo.InvariantCulture);
        var data = Path.GetFullPath(Path.Combine(Path.GetDirectoryName(cluster[0].DatabasePath)!, "..", ".."));
        await ShouldFailAsync(1, "in use by another", _noVariables, "master", "0", "--data", data, "--base-port", port);
        (await cluster[0].ExecAsync("CREATE TABLE t (a)")).IsOk.Should().BeTrue("the first process is not disturbed");
    }

    [Theory]
    [InlineData("raft.db")]
    [InlineData("databases/main.db")]
    public async Task Invalid_database_file_is_reported(string file)
    {
        var path = Path.Combine(_folder.FullName, "data", "node-0", file);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        await File.WriteAllBytesAsync(path, [.. Enumerable.Range(0, 8192).Select(i => (byte)(i * 7))]);
        await ShouldFailAsync(1, path, _noVariables, "master", "0", "--base-port", FreePort());
    }

    [Fact]
    public async Task Log_of_another_node_is_rejected()
    {
        await using (var cluster = await ProcessCluster.StartAsync(0))
        {
            (await cluster[0].StopAsync()).Should().Be(0);
            Directory.CreateDirectory(Path.Combine(_folder.FullName, "data", "node-1"));
            File.Copy(
                cluster.Files.Single(f => f.EndsWith("raft.db", StringComparison.Ordinal)),
                Path.Combine(_folder.FullName, "data", "node-1", "raft.db")
            );
        }

        await ShouldFailAsync(1, "node 0", _noVariables, "node", "1", "1", "--base-port", FreePort());
    }

    [Fact]
    public async Task Node_exits_if_its_database_file_is_deleted()
    {
        await using var cluster = await ProcessCluster.StartAsync(0);
        File.Delete(cluster[0].DatabasePath);
        try
        {
            // The comparison at startup may already be over, and an idle node would only notice the missing file at the next one.
            await cluster[0].ExecAsync("CREATE TABLE t (a)");
        }
        catch (HttpRequestException)
        {
            // The node exited before it responded.
        }

        (await cluster[0].WaitForExitAsync()).Should().Be(1);
        await Wait.ForAsync(() => cluster[0].Log.Should().Contain(cluster[0].DatabasePath));
    }

    [Fact]
    public async Task Help_and_version_exit_with_0()
    {
        foreach (var arguments in (string[])["--help", "master --help", "node --help", "--version"])
        {
            using var process = DistDbProcess.Start(_folder.FullName, _noVariables, arguments.Split(' '));
            (await process.WaitForExitAsync(TimeSpan.FromSeconds(60))).Should().Be(0);
            process.Output.Should().NotBeEmpty();
            process.Errors.Should().BeEmpty();
        }
    }

    [Fact]
    public async Task Command_line_overrides_environment_variables_and_the_env_file()
    {
        var port = FreePorts.Find(3);
        await File.WriteAllTextAsync(
            Path.Combine(_folder.FullName, ".env"),
            $"DISTDB_TIMEOUT=7s\nDISTDB_DATA=from-env-file\nDISTDB_BASE_PORT={port + 1}\n"
        );
        var variables = new Dictionary<string, string> { ["DISTDB_DATA"] = "from-variable", ["DISTDB_BASE_PORT"] = $"{port + 2}" };
        using var node = new ProcessNode(
            0,
            new($"http://127.0.0.1:{port}"),
            _folder.FullName,
            ["master", "0", "--base-port", port.ToString(CultureInfo.InvariantCulture)],
            variables
        );
        node.Start();
        await WaitUntilAsync(node, node.IsReadyAsync);
        await Wait.ForAsync(() => node.Log.Should().Contain("--timeout 7 s").And.Contain("from-variable"));
        _folder.GetDirectories().Should().ContainSingle(d => d.Name == "from-variable");
        if (!OperatingSystem.IsWindows())
        {
            var secret = Path.Combine(_folder.FullName, "from-variable", "cluster.secret");
            File.GetUnixFileMode(secret).Should().Be(UnixFileMode.UserRead | UnixFileMode.UserWrite);
        }
    }

    [Theory]
    [InlineData("another secret", "a different cluster secret")]
    [InlineData("another n", "start all nodes with the same <n>")]
    public async Task Incompatible_peers_do_not_connect_and_log_the_reason(string difference, string problem)
    {
        var port = FreePorts.Find(3);
        ProcessNode[] nodes =
        [
            Node(0, ["master", "1"], "a secret that is long enough"),
            difference == "another secret"
                ? Node(1, ["node", "1", "1"], "some other secret, as long")
                : Node(1, ["node", "1", "2"], "a secret that is long enough"),
        ];
        try
        {
            foreach (var node in nodes)
            {
                node.Start();
            }

            foreach (var node in nodes)
            {
                JsonElement peer = default;
                await WaitUntilAsync(node, async () =>
                {
                    peer = await node.StatusAsync() is { } status ? status.GetProperty("peers")[0] : default;
                    return peer.ValueKind == JsonValueKind.Object
                        && peer.GetProperty("problem").GetString() is { } text
                        && text.Contains(problem, StringComparison.Ordinal)
                        && node.Log.Contains(problem, StringComparison.Ordinal);
                });
                peer.GetProperty("reachable").GetBoolean().Should().BeFalse();
                node.Log.Should().NotContain("   at ").And.NotContain("Connected to");
                (await node.IsReadyAsync()).Should().BeFalse();
            }
        }
        finally
        {
            foreach (var node in nodes)
            {
                node.Dispose();
            }
        }

        ProcessNode Node(int id, string[] role, string secret) =>
            new(
                id,
                new($"http://127.0.0.1:{port + id}"),
                _folder.FullName,
                [.. role, "--base-port", port.ToString(CultureInfo.InvariantCulture)],
                new Dictionary<string, string> { ["DISTDB_CLUSTER_SECRET"] = secret }
            );
    }

    private static string FreePort() => FreePorts.Find(1).ToString(CultureInfo.InvariantCulture);

    private static async Task WaitUntilAsync(ProcessNode node, Func<Task<bool>> isTrue)
    {
        await Wait.UntilAsync("the node is there", async () => !node.IsRunning || await isTrue(), () => node.Log);
        node.IsRunning.Should().BeTrue(node.Log);
    }

    /// <param name="exitCode">1 for a failure, 2 for a usage error; null for either.</param>
    /// <param name="named">A text that the message must contain.</param>
    /// <param name="variables">The environment.</param>
    /// <param name="arguments">The command line.</param>
    private async Task ShouldFailAsync(
        int? exitCode,
        string named,
        IReadOnlyDictionary<string, string> variables,
        params string[] arguments
    )
    {
        using var process = DistDbProcess.Start(_folder.FullName, variables, arguments);
        var actual = await process.WaitForExitAsync(TimeSpan.FromSeconds(60));
        actual.Should().Be(exitCode ?? (actual == 0 ? 1 : actual), process.Errors);
        process.Errors.Should().Contain(named).And.NotContain("   at ").And.NotContain("Unhandled");
        process.Output.Should().BeEmpty("a failure is not to be sought among other lines");

        // The parser prints one line for each unknown word; all other errors have a single line.
        process
            .Errors.TrimEnd()
            .Split('\n')
            .Count(line =>
                !line.Contains("nrecognized command or argument", StringComparison.Ordinal)
                && !line.StartsWith("See: ", StringComparison.Ordinal)
            )
            .Should()
            .BeLessThanOrEqualTo(1);
    }
}
