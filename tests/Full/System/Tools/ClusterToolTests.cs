using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using DistDb.Node.Machine.Tls;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Tools;

/// <summary>Runs <c>distdb cluster</c> and <c>run-cluster.sh</c> like a user, with real processes.</summary>
public sealed class ClusterToolTests : IDisposable
{
    private const string LastAdvice = "Ctrl-C stops all nodes.";
    private const string OrderlyStop = "The node is stopping";
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>Enough for the script's build.</summary>
    private static readonly TimeSpan _deadline = TimeSpan.FromMinutes(5);

    private readonly string _folder = Directory.CreateTempSubdirectory("distdb-launcher-").FullName;
    private readonly Dictionary<string, string> _environment = [];
    private readonly List<DistDbProcess> _launchers = [];
    private readonly int _port = FreePorts.Find(3);

    private string Data => Path.Combine(_folder, "data");

    public void Dispose()
    {
        // The launcher of a failed test must stop its nodes before their folder is deleted.
        foreach (var launcher in _launchers)
        {
            if (!launcher.HasExited)
            {
                launcher.Terminate();
                _ = SpinWait.SpinUntil(() => launcher.HasExited, _deadline);
            }

            launcher.Dispose();
        }

        Directory.Delete(_folder, recursive: true);
    }

    [Fact]
    public async Task Cluster_starts_reports_a_dead_node_and_stops_all_nodes()
    {
        var launcher = await StartReadyAsync("2");
        launcher.Output.Should().Contain($"  export DISTDB_URL={string.Join(',', Enumerable.Range(0, 3).Select(UrlOf))}\n");
        new DirectoryInfo(Path.Combine(Data, "logs")).GetFiles().Should().HaveCount(3).And.OnlyContain(f => f.UnixFileMode == Private);
        new DirectoryInfo(Data).UnixFileMode.Should().Be(Private | UnixFileMode.UserExecute);

        // Create the table on the master, insert through one node, read from another.
        await PostAsync(UrlOf(0), new { command = "exec", query = "CREATE TABLE users (name TEXT)" });
        await PostAsync(UrlOf(2), new { command = "exec", query = "INSERT INTO users VALUES ('ann')" });
        var read = await PostAsync(
            UrlOf(1),
            new
            {
                command = "query",
                query = "SELECT * FROM users",
                consistency = "strong",
            }
        );
        read.GetProperty("rows").GetRawText().Should().Be("""[["ann"]]""");

        int[] nodes = [await ProcessOfAsync(0), await ProcessOfAsync(1), await ProcessOfAsync(2)];
        await SignalAsync("KILL", nodes[1]);
        await Wait.ForAsync(() =>
            launcher
                .Errors.Should()
                .Contain($"Node 1 exited unexpectedly (exit code 137). Its log is {LogOf(1)}.")
                .And.Match($"*distdb node 1 2 --base-port {_port} --peers 0=* --data {Data}\n*")
        );
        await PostAsync(
            UrlOf(2),
            new
            {
                command = "exec",
                query = "INSERT INTO users VALUES ('after')",
                id = "after",
            }
        );

        launcher.Terminate();

        await ShouldExitAsync(launcher, 0);
        launcher.Output.Should().EndWith($"All nodes have stopped. Their data is in {Data}.\n");
        nodes.Should().OnlyContain(node => !IsRunning(node), "the launcher waits for its nodes");
        File.ReadAllText(LogOf(2)).Should().Contain("node 2 of 3").And.Contain(OrderlyStop);
        Directory.GetDirectories(Data).Select(Path.GetFileName).Should().BeEquivalentTo("logs", "node-0", "node-1", "node-2");
    }

    [Fact]
    public async Task Base_port_can_be_set_in_the_environment()
    {
        // Without a data directory, no node starts at the default port if the variable is ignored.
        _environment["DISTDB_BASE_PORT"] = "65535";
        var refused = StartProgram(DistDbProcess.Executable, ["cluster", "1", "--data", ""]);
        await ShouldExitAsync(refused, 2);
        refused.Errors.Should().Contain("65535 is too high");

        _environment["DISTDB_BASE_PORT"] = $"{_port}";
        (await RunAsync(DistDbProcess.Executable, "cluster", "0", "--", "printenv", "DISTDB_URL")).Should().Contain($"{UrlOf(0)}\n");
    }

    [Theory]
    [InlineData("INT")]
    [InlineData("TERM")]
    [InlineData("HUP")]
    public async Task Signal_to_the_process_group_stops_the_command_before_the_nodes(string signal)
    {
        // Like a terminal's foreground job, the launcher has its own group, and does not ignore signals.
        const string Command = """
            trap 'trap "" INT TERM HUP; until distdb shell -c "SELECT 6 * 7"; do :; done; exit 0' INT TERM HUP
            echo "group $PPID"
            while :; do sleep 0.1; done
            """;
        _environment["PATH"] = $"{Path.GetDirectoryName(DistDbProcess.Executable)}:{Environment.GetEnvironmentVariable("PATH")}";
        var launcher = StartProgram(
            "setsid",
            ["env", "--default-signal", DistDbProcess.Executable, "cluster", .. Arguments("0", "--", "sh", "-c", Command)]
        );
        await WaitForOutputAsync(launcher, "group ");

        await SignalAsync(signal, -int.Parse(launcher.Output.Split("group ")[1], CultureInfo.InvariantCulture));

        await ShouldExitAsync(launcher, 130);
        launcher.Output.Should().Contain("42").And.Contain("All nodes have stopped.");
        File.ReadAllText(LogOf(0)).Should().Contain(OrderlyStop);
    }

    [Fact]
    public async Task A_larger_n_grows_the_cluster_and_a_smaller_one_is_explained()
    {
        var distdb = DistDbProcess.Executable;
        await ShouldExitAsync(Start("0", "--", distdb, "shell", "-c", "CREATE TABLE t AS SELECT 'kept' AS a"), 0);

        var grown = Start("2", "--", distdb, "shell", "--url", UrlOf(2), "-c", "SELECT a FROM t");
        await ShouldExitAsync(grown, 0);
        grown.Output.Should().Contain("kept");

        var smaller = Start("1");
        await ShouldExitAsync(smaller, 1);
        smaller.Errors.Should().Contain("has the members 0, 1, 2").And.Contain("distdb members remove 2").And.Contain("--fresh");
        await ShouldExitAsync(Start("2", "--", distdb, "members", "remove", "2"), 0);
        await ShouldExitAsync(Start("1", "--", distdb, "shell", "-c", "INSERT INTO t VALUES ('two nodes')"), 0);

        var again = Start("2");
        await ShouldExitAsync(again, 1);
        again.Errors.Should().Contain("node-2 belongs to a node that was removed");
        Directory.Delete(Path.Combine(Data, "node-2"), recursive: true);
        await ShouldExitAsync(Start("2", "--", distdb, "shell", "--url", UrlOf(2), "-c", "SELECT a FROM t"), 0);
    }

    [Fact]
    public async Task Every_node_sees_all_others_as_ready_when_a_grown_cluster_is_announced()
    {
        await ShouldExitAsync(Start("0", "--", "true"), 0);

        await StartReadyAsync("1");

        using var http = new HttpClient();
        foreach (var id in (int[])[0, 1])
        {
            var nodes = JsonElement.Parse(await http.GetStringAsync(new Uri($"{UrlOf(id)}/cluster"))).GetProperty("nodes");
            nodes.EnumerateArray().Select(node => node.GetProperty("status").GetProperty("ready").GetBoolean()).Should().Equal(true, true);
        }
    }

    [Fact]
    public async Task Master_with_a_larger_n_says_that_the_other_nodes_are_no_members_yet()
    {
        await ShouldExitAsync(Start("0", "--", "true"), 0);

        var master = StartProgram(DistDbProcess.Executable, ["master", "2", .. Arguments("--data", Data)]);

        await WaitForOutputAsync(master, "not members 1, 2");
        master.Output.Should().Contain("node 0 of 1");
        var doctor = await FakeCluster.RunToolAsync("doctor", "--url", UrlOf(0));
        doctor.ExitCode.Should().Be(1);
        doctor.Output.Should().Contain("these nodes have not joined: 1, 2");
    }

    [Fact]
    public async Task Nodes_stop_in_order_if_the_launcher_is_killed()
    {
        var launcher = await StartReadyAsync("1");
        int[] nodes = [await ProcessOfAsync(0), await ProcessOfAsync(1)];

        launcher.Kill();

        await Wait.UntilAsync("the nodes have exited", () => !nodes.Any(IsRunning));
        File.ReadAllText(LogOf(0)).Should().Contain(OrderlyStop);
        File.ReadAllText(LogOf(1)).Should().Contain(OrderlyStop);
    }

    [Fact]
    public async Task Node_stops_without_errors_if_its_launcher_is_gone_before_its_start()
    {
        var log = _environment["DISTDB_LAUNCHER_LOG"] = Path.Combine(_folder, "node.log");

        // The input of this process is closed at once.
        var node = StartProgram(DistDbProcess.Executable, ["master", .. Arguments("0")]);

        await ShouldExitAsync(node, 0);
        (node.Errors + File.ReadAllText(log)).Should().NotContainAny("Exception", "crit:", "fail:");
    }

    [Fact]
    public async Task Node_that_does_not_stop_is_killed()
    {
        var launcher = await StartReadyAsync("0");
        var node = await ProcessOfAsync(0);
        await SignalAsync("STOP", node);

        launcher.Terminate();

        await ShouldExitAsync(launcher, 0);
        launcher.Errors.Should().Be("Node 0 did not stop within 20 s; killing it.\n");
        IsRunning(node).Should().BeFalse();
    }

    [Fact]
    public async Task Launcher_fails_when_all_nodes_have_exited()
    {
        var launcher = await StartReadyAsync("0");

        await SignalAsync("TERM", await ProcessOfAsync(0));

        await ShouldExitAsync(launcher, 1);
        launcher.Errors.Should().Contain("Node 0 exited unexpectedly (exit code 0)").And.EndWith("distdb: All nodes have exited.\n");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Cluster_creates_TLS_certificates_and_can_switch_back_to_HTTP()
    {
        var launcher = await StartReadyAsync("1", "--tls");
        var (folder, ca) = (Path.Combine(Data, "tls"), Path.Combine(Data, "tls", "ca.pem"));
        new DirectoryInfo(folder)
            .GetFiles()
            .Select(file => (file.Name, file.UnixFileMode))
            .Should()
            .BeEquivalentTo([("ca.pem", Private), ("node.pem", Private), ("node.key", Private)], "the key of the CA is not stored");
        var process = (await RunAsync("cat", Path.Combine(Data, "node-1", "node.lock"))).Trim();
        launcher
            .Output.Should()
            .Contain($"  export DISTDB_CA={ca}\n")
            .And.Contain($"  node 1  https://localhost:{_port + 1}  process {process}\n");

        await PostAsync($"https://localhost:{_port}", new { command = "exec", query = "CREATE TABLE t (a)" }, CertificateTrust.Read(ca));
        var example = launcher.Output.Split('\n').Single(line => line.StartsWith("  curl ", StringComparison.Ordinal));
        Prerequisites.Program("curl");
        (await RunAsync("sh", "-c", example + " --noproxy localhost")).Should().Contain("\"rows\":[[\"3.");
        launcher.Terminate();
        await ShouldExitAsync(launcher, 0);

        var secure = Start("1", "--tls", "--", "sh", "-c", "echo at $DISTDB_URL with $DISTDB_CA");
        await ShouldExitAsync(secure, 0);
        secure.Output.Should().Contain($"at https://127.0.0.1:{_port} with {ca}");

        var plain = Start("1", "--", "sh", "-c", "echo at $DISTDB_URL; exit 7");
        await ShouldExitAsync(plain, 7);
        plain.Output.Should().Contain($"at {UrlOf(0)}");
    }

    [Fact]
    public async Task Fresh_deletes_only_the_data_of_a_stopped_cluster()
    {
        var running = await StartReadyAsync("0");
        await PostAsync(UrlOf(0), new { command = "exec", query = "CREATE TABLE t (a)" });
        string[] foreign = [$"{Data}/node-notes/a", $"{Data}/logs/app.log", $"{Data}/tls/app.key"];
        foreach (var file in foreign)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(file)!);
            await File.WriteAllTextAsync(file, "");
        }

        var refused = StartProgram(DistDbProcess.Executable, ["cluster", "0", "--fresh", "--base-port", $"{_port + 1}"]);
        await ShouldExitAsync(refused, 1);
        refused.Errors.Should().Contain($"A running node uses {Data}/node-0;");
        running.Terminate();
        await ShouldExitAsync(running, 0);

        string[] read = ["--", DistDbProcess.Executable, "shell", "-c", "SELECT * FROM t"];
        await ShouldExitAsync(Start(["0", .. read]), 0);
        var fresh = Start(["0", "--fresh", .. read]);
        await ShouldExitAsync(fresh, 1);
        fresh.Errors.Should().Contain("no such table");
        foreign.Should().OnlyContain(file => File.Exists(file));
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Cluster_starts_again_on_other_ports()
    {
        await ShouldExitAsync(Start("2", "--", "true"), 0);

        // The tool reads each node at the address that the cluster has recorded.
        string[] arguments = ["cluster", "2", "--base-port", $"{FreePorts.Find(3)}", "--", DistDbProcess.Executable, "show-all"];
        await ShouldExitAsync(StartProgram(DistDbProcess.Executable, arguments), 0);
    }

    [Fact]
    public async Task Node_that_died_during_a_command_is_named()
    {
        const string KillNode = "pid=$(cat data/node-1/node.lock); kill -9 $pid; while [ -e /proc/$pid ]; do sleep 0.1; done; exit 7";

        var launcher = Start("1", "--", "sh", "-c", KillNode);

        await ShouldExitAsync(launcher, 7);
        launcher.Errors.Should().Be($"Node 1 exited while the command was running. Its log is {LogOf(1)}.\n");
    }

    [Fact]
    public async Task Command_is_found_like_in_a_shell()
    {
        File.Copy("/bin/false", Path.Combine(_folder, "true"));

        await ShouldExitAsync(Start("0", "--", "true"), 0);
        await ShouldExitAsync(Start("0", "--", "./true"), 1);
        var missing = Start("0", "--", "no-such-program");
        await ShouldExitAsync(missing, 127);
        missing.Errors.Should().Contain("no-such-program was not found");
    }

    [Theory]
    [InlineData("DISTDB_LOG_LEVEL", "--log-level is \"loud\"")]
    [InlineData("DISTDB_MAX_BODY", "DISTDB_MAX_BODY is \"loud\"")]
    public async Task Log_of_a_node_that_does_not_start_is_shown(string variable, string reason)
    {
        _environment[variable] = "loud";

        var launcher = Start("0");

        await ShouldExitAsync(launcher, 1);
        launcher.Errors.Should().StartWith($"Last lines of {LogOf(0)}:").And.Contain(reason).And.EndWith("Node 0 did not start.\n");
    }

    [Fact]
    public async Task Port_in_use_is_reported()
    {
        using var listener = new TcpListener(IPAddress.Loopback, _port + 1);
        listener.Start();

        var launcher = Start("1");

        await ShouldExitAsync(launcher, 1);
        launcher.Errors.Should().Contain($"port {_port + 1} is in use");
        Directory.Exists(Data).Should().BeFalse();
    }

    [Theory]
    [InlineData("needs <n>")]
    [InlineData("from 0 to 99, not 'two'", "two")]
    [InlineData("from 0 to 99, not '100'", "100")]
    [InlineData("Unknown argument 2", "1", "2")]
    [InlineData("Unknown argument 2", "1", "2", "--", "true")]
    [InlineData("--base-port", "1", "--base-port")]
    [InlineData("too high for 2 ports", "1", "--base-port", "65535")]
    [InlineData("--data requires a directory", "1", "--data", "")]
    [InlineData("\"--colour\" is unknown", "1", "--colour")]
    [InlineData("after -- is missing", "1", "--")]
    public async Task Invalid_arguments_are_explained(string reason, params string[] arguments)
    {
        var launcher = StartProgram(DistDbProcess.Executable, ["cluster", .. arguments]);

        await ShouldExitAsync(launcher, 2);
        launcher.Errors.Should().StartWith("distdb: ").And.Contain(reason).And.EndWith("See: distdb cluster --help\n");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Launcher_runs_as_an_assembly_of_dotnet()
    {
        var assembly = Path.Combine(AppContext.BaseDirectory, "distdb.dll");

        var launcher = StartProgram("dotnet", [assembly, "cluster", .. Arguments("1", "--", "distdb", "status")]);

        await ShouldExitAsync(launcher, 0);
    }

    /// <summary>The script writes to ./data, and must find the project from any folder.</summary>
    [Fact]
    [Trait("Suite", "large")]
    public async Task Script_builds_the_program_and_passes_all_arguments()
    {
        string[] command = ["sh", "-c", "printf '[%s]' \"$@\"; exit 7", "sh", "a b", "", "--help", "@file", "--"];

        var script = StartProgram("bash", [Repository.PathOf("run-cluster.sh"), .. Arguments(["0", "--", .. command])]);

        await ShouldExitAsync(script, 7);
        script.Output.Should().EndWith("[a b][][--help][@file][--]\n");
        Directory.Exists(Path.Combine(Data, "node-0")).Should().BeTrue();
    }

    /// <summary>A process without a parent may remain as a zombie, which has no program.</summary>
    private static bool IsRunning(int process) => File.Exists($"/proc/{process}/fd/0");

    private static async Task ShouldExitAsync(DistDbProcess process, int exitCode) =>
        (await process.WaitForExitAsync(_deadline)).Should().Be(exitCode, process.Output + process.Errors);

    private static async Task WaitForOutputAsync(DistDbProcess process, string text)
    {
        await Wait.UntilAsync(
            $"the launcher prints \"{text}\"",
            () => process.HasExited || process.Output.Contains(text, StringComparison.Ordinal),
            () => process.Output + process.Errors,
            _deadline
        );
        process.Output.Should().Contain(text, process.Errors);
    }

    private static async Task<JsonElement> PostAsync(string url, object body, CertificateTrust? trust = null)
    {
        var options = (trust ?? CertificateTrust.OfSystem).CreateClientOptions();
        using var http = new HttpClient(new SocketFailures(new SocketsHttpHandler { UseProxy = false, SslOptions = options }));
        using var response = await http.PostAsJsonAsync(new Uri($"{url}/query"), body);
        var answer = await response.Content.ReadAsStringAsync();
        response.StatusCode.Should().Be(HttpStatusCode.OK, answer);
        return JsonElement.Parse(answer);
    }

    private string UrlOf(int id) => $"http://127.0.0.1:{_port + id}";

    private string LogOf(int id) => Path.Combine(Data, "logs", $"node-{id}.log");

    private string[] Arguments(params string[] arguments) => ["--base-port", $"{_port}", .. arguments];

    private DistDbProcess Start(params string[] arguments) => StartProgram(DistDbProcess.Executable, ["cluster", .. Arguments(arguments)]);

    private async Task<DistDbProcess> StartReadyAsync(params string[] arguments)
    {
        var launcher = Start(arguments);
        await WaitForOutputAsync(launcher, LastAdvice);
        return launcher;
    }

    private DistDbProcess StartProgram(string program, string[] arguments)
    {
        var process = DistDbProcess.StartProgram(_folder, _environment, program, arguments);
        _launchers.Add(process);
        return process;
    }

    private async Task<string> RunAsync(string program, params string[] arguments)
    {
        var process = StartProgram(program, arguments);
        await ShouldExitAsync(process, 0);
        return process.Output;
    }

    /// <summary>Uses another program, because .NET does not open a locked file.</summary>
    private async Task<int> ProcessOfAsync(int id) =>
        int.Parse(await RunAsync("cat", Path.Combine(Data, $"node-{id}", "node.lock")), CultureInfo.InvariantCulture);

    /// <summary>Sends a signal to a process, or with a negative id, to a group.</summary>
    private Task<string> SignalAsync(string signal, int process) => RunAsync("bash", "-c", $"kill -s {signal} -- {process}");
}
