using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Host;
using DistDb.Tests.Support;
using DistDb.Tests.System.Cluster;
using DistDb.Tools;
using FluentAssertions.Execution;

namespace DistDb.Tests.System.Tools;

/// <summary>
/// Runs every option of every command on a cluster with TLS and tokens. It checks what the tools print, and that nodes start and report
/// their settings; <c>NodeOptionsTests</c> checks the values. This test fails until a new option is added here.
/// </summary>
public sealed class OptionTests : IDisposable
{
    /// <summary>Node options with a non-default value, and the text that the node logs about them at startup.</summary>
    private static readonly (string Option, string Value, string Shown)[] _nodeOptions =
    [
        ("--timeout", "9s", "--timeout 9 s"),
        ("--max-timeout", "2h", "--max-timeout 2 h"),
        ("--max-body", "16000001", "--max-body 15.3 MiB"),
        ("--max-requests", "4001", "--max-requests 4001"),
        ("--max-connections", "9001", "--max-connections 9001"),
        ("--max-connections-per-address", "9000", "--max-connections-per-address 9000"),
        ("--request-memory", "130000001", "--request-memory 124 MiB"),
        ("--max-pending", "9991", "--max-pending 9991"),
        ("--max-pending-bytes", "130000002", "--max-pending-bytes 124 MiB"),
        ("--max-outbox", "130000003", "--max-outbox 124 MiB"),
        ("--readers", "5", "--readers 5"),
        ("--max-result", "60000001", "--max-result 57.2 MiB"),
        ("--max-database", "900000001", "--max-database 858.3 MiB"),
        ("--statement-memory", "200000001", "--statement-memory 190.7 MiB"),
        ("--open-databases", "901", "--open-databases 901"),
        ("--compact-when", "25%", "--compact-when 25 %"),
        ("--extensions", "extensions", "extensions numbers "),
        ("--log-tail", "9002", "--log-tail 9002"),
        ("--log-tail-bytes", "60000002", "--log-tail-bytes 57.2 MiB"),
        ("--transaction-idle", "4s", "--transaction-idle 4 s"),
        ("--transaction-timeout", "29s", "--transaction-timeout 29 s"),
        ("--drain-timeout", "4s", "--drain-timeout 4 s"),
        ("--shutdown-delay", "1s", "--shutdown-delay 1 s"),
        ("--transaction-lifetime", "9m", "--transaction-lifetime 9 min"),
        ("--verify-every", "50m", "--verify-every 50 min"),
        ("--scrub-every", "3d", "--scrub-every 3 d"),
        ("--analyze-every", "55m", "--analyze-every 55 min"),
        ("--remove-dead-after", "2h", "--remove-dead-after 2 h"),
        ("--schema-changes", "forward", "--schema-changes forward"),
        ("--backup-to", "backups-{id}", "/backups-{id}"),
        ("--backup-every", "40m", "every 40 min"),
        ("--backup-keep", "11", "the last 11 are kept"),
        ("--backup-keep-age", "8d", "for 8 d"),
        ("--backup-key-file", "backup.key", "/backup.key"),
        ("--archive", "archive-{id}", "/archive-{id}"),
        ("--archive-every", "1s", "every 1 s"),
        ("--history", "90001", "--history 90001"),
        ("--history-age", "20d", "--history-age 20 d"),
        ("--changes-bytes", "16000003", "--changes-bytes 15.3 MiB"),
        ("--log-format", "json", "as json"),
        ("--log-level", "debug", "log debug"),
        ("--host", "127.0.0.1", "listening 127.0.0.1:"),
        ("--cluster-secret-file", "secret", "/secret"),
        ("--token-file", "token", "/token"),
    ];

    private readonly TestAuthority _authority = new();
    private readonly HashSet<string> _run = [];
    private ProcessCluster _cluster = null!;

    private string[] HostAndPort => ["--host", "localhost", "--base-port", $"{_cluster.BasePort}"];

    public void Dispose() => _authority.Dispose();

    [Fact]
    public async Task All_command_line_options_work()
    {
        _authority.Issue();
        await using var cluster = _cluster = ProcessCluster.Create(2, NodeOptions, trust: _authority.Trust);
        await File.WriteAllTextAsync(Path.Combine(cluster.Folder, "secret"), "a secret that is long enough");
        await File.WriteAllTextAsync(Path.Combine(cluster.Folder, "token"), "a-token-that-is-long-enough");
        await File.WriteAllTextAsync(Path.Combine(cluster.Folder, "backup.key"), new string('7', 64));
        await TestExtension.CompileAsync(Path.Combine(cluster.Folder, "extensions"));
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        await ShouldStartWithOptionsAsync();

        using var all = new AssertionScope();

        // The first three commands write the data for the others.
        await ShouldPrintAsync(
            "shell --command \"CREATE TABLE items (id INTEGER PRIMARY KEY, name TEXT)\" --command \"INSERT INTO "
                + "items VALUES (1, 'lamp') RETURNING name\"",
            "lamp"
        );
        await File.WriteAllTextAsync(Path.Combine(cluster.Folder, "items.csv"), "id;name\n2;chair\n");
        await ShouldPrintAsync("import main {folder}/items.csv --table items --separator ; --text name", "1 rows.");
        await File.WriteAllTextAsync(Path.Combine(cluster.Folder, "photos.csv"), "photo\nAP8=\n");
        await ShouldPrintAsync("import main {folder}/photos.csv --table photos --base64 photo", "1 rows.");
        await File.WriteAllTextAsync(Path.Combine(cluster.Folder, "sales.csv"), "Sales\n1.200;01/02/2026;n/a\n;;\n");
        await ShouldPrintAsync(
            "import main {folder}/sales.csv --table sales --preview --encoding windows-1252 --skip 1 --header false --decimal , "
                + "--dates dmy --empty-rows true --key id --null n/a --type column3=REAL",
            "2026-02-01"
        );
        await ShouldPrintAsync("send-dummy --count 3 --concurrency 2 --to 1 --prefix option --retry-for 20", "3");
        await ShouldPrintAsync("shell --database main --consistency strong --command \"SELECT name FROM items\"", "chair");
        await ShouldPrintAsync("shell --command \"SELECT count(*) AS n FROM users WHERE username LIKE 'option%'\" --csv", "n\r\n6");
        (await RunAsync("shell --xlsx --command \"SELECT name FROM items\"")).Error.Should().Contain("redirect a workbook to a file");
        await ShouldPrintAsync("shell --databases m* --command \"SELECT name FROM items\"", "chair");
        await File.WriteAllTextAsync(Path.Combine(cluster.Folder, "1_notes.sql"), "CREATE TABLE notes (a)");
        await ShouldPrintAsync("migrate {folder} --databases main --baseline 0", "1 recorded");
        await ShouldPrintAsync("migrate {folder} --databases main --check", "1 would succeed");
        await ShouldPrintAsync("migrate {folder} --databases main --parallel 2 --keep-going", "1 migrated");
        await ShouldPrintAsync("migrate {folder} --databases main --status", "1_notes.sql");
        await ShouldPrintAsync("migrate {folder} --databases main --baseline 1", "1 recorded");
        await ShouldPrintAsync("status", "node");
        await ShouldPrintAsync("status --csv", ",");
        await ShouldPrintAsync("health", "ready");
        await ShouldPrintAsync("doctor", "All 3 nodes are up.");
        await ShouldPrintAsync("activity --csv", "id,database");
        (await RunAsync("activity --cancel r0-0")).Error.Should().Contain("it may have ended");
        await ShouldPrintAsync("outbox --csv --limit 5 --database main", "id,database");
        (await RunAsync("outbox --retry none --accept-keys --accept-schema")).Error.Should().Contain("committed or discarded");
        (await RunAsync("outbox --retry-all --take-over")).Error.Should().Contain("committed or discarded");
        (await RunAsync("outbox --discard-all")).Error.Should().Contain("committed or discarded");
        (await RunAsync("outbox --discard none")).Error.Should().Contain("committed or discarded");
        await ShouldFollowAsync("status --watch --interval 1", "\"nodes\"");
        await ShouldPrintAsync("show-all --rows 1 --database main --table items", "lamp");
        await ShouldFollowAsync("changes --database main --table items --from 1", "\"lamp\"");
        (await RunAsync("changes --database main --purge")).Error.Should().Contain("purged the change feed");
        await ShouldPrintAsync("promote 0", "master");
        await ShouldPrintAsync("settings --schema-changes master", "schema-changes: master");
        (await RunAsync("reset-time")).Error.Should().Contain("needs no reset");
        (await RunAsync("reset-time --json", HostAndPort)).Error.Should().Contain("needs no reset");
        await ShouldPrintAsync("members --csv", "https://127.0.0.1");
        await ShouldPrintAsync("members update 1 {node1} --csv", "{node1}");
        (await RunAsync("members remove 9 --abandon-outbox --csv")).Error.Should().Contain("Node 9 is not a member");
        (await RunAsync("members remove 9 --json", HostAndPort)).Error.Should().Contain("Node 9 is not a member");
        await ShouldPrintAsync("compact", "main: ");
        await ShouldPrintAsync("verify --repair", "identical");
        await ShouldPrintAsync("verify --keep 1 --database main", "Node 1 keeps its data.");
        await ShouldPrintAsync(
            "bench --mix insert=1,read=1 --clients 2 --duration 1 --warm-up 1 --through leader --strong --rows 10 "
                + "--value-bytes 10 --database main --csv",
            "insert"
        );
        await cluster.WaitUntilAsync("it is another second, by which the token is named", async () =>
            (await RunAsync("token init --cluster-secret-file {folder}/secret")).ExitCode == 0
        );
        await cluster.WaitUntilAsync("the same in JSON", async () =>
            (await RunAsync("token init --cluster-secret-file {folder}/secret --json", HostAndPort)) is (0, ['{', ..], _)
        );
        await ShouldPrintAsync("token create reader --role read --database main --expires 1h", "distdb");
        await ShouldPrintAsync("token list --csv", "reader");
        await ShouldPrintAsync("token revoke reader", "reader");
        await ShouldPrintAsync("backup main --to {folder}/main.db --allow-unencrypted", "main");
        await ShouldPrintAsync("backup main --to {folder}/main.db --force --consistency local --allow-unencrypted", "main");
        await ShouldPrintAsync("backup --to {folder}/all.tar --force --allow-unencrypted", "all.tar");
        await ShouldPrintAsync("restore renamed --source main --from {folder}/all.tar --replace --tokens", "renamed");
        await ShouldMoveAsync("renamed");
        await ShouldPrintAsync("backup main --to {folder}/secret.db --force --backup-key-file {folder}/backup.key", "secret.db");
        await ShouldPrintAsync("decrypt {folder}/secret.db --to {folder}/plain.db --backup-key-file {folder}/backup.key", "plain.db");
        await ShouldPrintAsync("restore copy --from {folder}/main.db", "copy");
        await cluster.WaitUntilAsync("the log is archived", async () =>
            (
                await RunAsync(
                    "restore copy --from {folder}/main.db --replace --at last --archive {folder}/archive-0 --extensions {folder}/extensions"
                        + " --backup-key-file {folder}/backup.key --allow-unencrypted"
                )
            ).ExitCode == ExitCode.Success
        );
        var timeline = $"{ArchiveSegment.List(Path.Combine(cluster.Folder, "archive-0")).First().TimelineId}"[..8];
        await ShouldPrintAsync($"restore copy --from {{folder}}/main.db --replace --timeline {timeline}", "copy");
        await ShouldPrintAsync(
            $"backup --check --from {{folder}}/main.db --archive {{folder}}/archive-0 --timeline {timeline}"
                + " --backup-key-file {folder}/backup.key --allow-unencrypted",
            "Everything is intact"
        );
        await ShouldPrintAsync("backup --check --replay --from {folder}/all.tar --extensions {folder}/extensions", "A test restore");
        await ShouldPrintAsync("import copy {folder}/main.db --replace --extensions {folder}/extensions", "copy");
        foreach (var shell in (string[])["bash", "zsh", "fish", "powershell"])
        {
            await ShouldPrintAsync($"completion {shell}", "[suggest:");
        }

        await ShouldPrintAsync("man", ".TH");
        await ShouldPrintAsync("init db.example.org --to {folder}/new --backup-to /backups", "--from /backups");
        await ShouldPrintAsync("init --add db1.example.org --to {folder}/new", "Wrote the files for node 1");
        await ShouldPrintAsync("init --renew --to {folder}/new", "Wrote new certificates");
        await ShouldPrintAsync("run --extract {folder}/hook", "DistDb.StartupHook.dll");
        await ShouldRunProgramAsync();
        await ShouldGiveUpAsync();
        await ShouldLaunchAsync();

        foreach (var id in (int[])[1, 0])
        {
            await ShouldLearnEverythingAgainAsync(id);
        }

        await ShouldRecoverAsync();

        // StatefulSetTests runs this option, which needs Kubernetes.
        _run.UnionWith(["master --stateful-set", "node --stateful-set"]);

        // These options share their code, and NodeOptionsTests has a case for each. So a new one needs no run here.
        _run.UnionWith(NodeTuning.Definitions.All.SelectMany(setting => (string[])[$"master {setting.Option}", $"node {setting.Option}"]));
        Options(DistDb.Program.CreateRoot(), "").Except(_run).Should().BeEmpty("each option is run above");
    }

    private static IEnumerable<string> Options(Command command, string path) =>
        command
            .Options.Where(option => !option.Recursive && !option.Hidden && option is not VersionOption)
            .Select(option => $"{path}{option.Name}")
            .Concat(command.Subcommands.SelectMany(below => Options(below, $"{path}{below.Name} ")));

    private IEnumerable<string> NodeOptions(int id) =>
        [
            .. _nodeOptions.SelectMany(o => (string[])[o.Option, Fill(o.Value, id)]),
            "--log-reads",
            "--allow-http",
            "--allow-unencrypted",
            .. _authority.Options,
        ];

    /// <summary><see cref="DiscoveryTests"/> checks their effects.</summary>
    private static string[] AddressOptions(ProcessNode node) =>
        ["--port", $"{node.Address.Port}", "--advertise", $"{node.Address}", "--dns-server", "127.0.0.1"];

    private static string Fill(string text, int id) =>
        text.Replace("{id}", id.ToString(CultureInfo.InvariantCulture), StringComparison.Ordinal);

    private async Task ShouldStartWithOptionsAsync()
    {
        foreach (var node in _cluster.Nodes)
        {
            Note([
                node.Id == 0 ? "master" : "node",
                .. node.Id == 0 ? Array.Empty<string>() : [$"{node.Id}"],
                "2",
                "--base-port",
                "1",
                "--data",
                "x",
                .. NodeOptions(node.Id),
            ]);
            foreach (var (option, _, shown) in _nodeOptions)
            {
                await Wait.ForAsync(() => node.Log.Should().Contain(Fill(shown, node.Id), option));
            }

            await Wait.ForAsync(() =>
                node
                    .Log.Should()
                    .Contain(_authority.CertificatePath)
                    .And.Contain(_authority.CaPath)
                    .And.Contain($"\"data {_cluster.Folder}".TrimStart('"'))
            );
        }

        // The read is recorded by a separate write, some time later.
        (await RunAsync("shell --command \"SELECT 'recorded read'\"")).ExitCode.Should().Be(0);
        await _cluster.WaitUntilAsync("--log-reads has recorded a read", async () =>
            (
                await RunAsync(
                    "shell --database history_query --command \"SELECT count(*) AS n FROM queries WHERE query = "
                        + "'SELECT ''recorded read'''\" --csv"
                )
            ).Output.Contains("\n1", StringComparison.Ordinal)
        );
    }

    /// <summary>The program prints the variables that tell the startup hook how to connect.</summary>
    private async Task ShouldRunProgramAsync()
    {
        var options = Split("run --file app.db --database hooked --grace 600 --keywords Consistency=strong --token-file {folder}/token");
        string[] arguments = [.. options, .. HostAndPort, "--ca", _authority.CaPath, "--", "env"];
        Note(arguments);
        using var tool = DistDbProcess.Start(_cluster.Folder, new Dictionary<string, string>(), arguments);
        (await tool.WaitForExitAsync(TimeSpan.FromSeconds(60))).Should().Be(ExitCode.Failure);
        tool.Errors.Should().Contain("has not loaded DistDb", "it is no .NET program");
        tool.Output.Should().ContainAll("app.db", "hooked", _authority.CaPath, $":{_cluster[2].Address.Port}");
        tool.Output.Should().ContainEquivalentOf("Consistency=strong");
    }

    private async Task ShouldMoveAsync(string database)
    {
        var token = Path.Combine(_cluster.Folder, "token");
        await using var target = ProcessCluster.Create(0, _ => [.. _authority.Options, "--token-file", token], trust: _authority.Trust);
        target.StartAll();
        await target.WaitUntilReadyAsync();
        var move = $"move {database} --to {target.Master.Address} --to-token-file {{folder}}/token --to-ca {_authority.CaPath}";
        move += " --allow-downgrade";
        await ShouldPrintAsync($"{move} --cancel", "stays in this cluster");
        await ShouldPrintAsync($"{move} --address https://localhost:1", "has moved to https://localhost:1");
        (await RunAsync($"move {database} --take-back --force")).Error.Should().Contain("no longer has its file");
        await ShouldPrintAsync($"move {database} --forget", "neither");
    }

    /// <summary>Runs a tool with a node's address, and again with --json, a host and a port.</summary>
    private async Task ShouldPrintAsync(string command, string expected)
    {
        var (exitCode, output, error) = await RunAsync(command);
        exitCode.Should().Be(ExitCode.Success, $"{command}: {error}");
        output.Should().Contain(FillIn(expected), command);

        var root = DistDb.Program.CreateRoot();
        var options = root.Parse(Split(command)).CommandResult.Command.Options.Select(option => option.Name).ToList();
        if (options.Contains("--json"))
        {
            (exitCode, output, error) = await RunAsync($"{Again(command)} --json", HostAndPort);
            exitCode.Should().Be(ExitCode.Success, $"{command} --json: {error}");
            CountJson(output).Should().BePositive($"{command} --json prints it");
        }
    }

    /// <summary>Counts the JSON values in a text. Throws if it contains anything else.</summary>
    private static int CountJson(string text)
    {
        var reader = new Utf8JsonReader(Encoding.UTF8.GetBytes(text), new JsonReaderOptions { AllowMultipleValues = true });
        var count = 0;
        while (reader.Read())
        {
            count += reader.CurrentDepth == 0 ? 1 : 0;
        }

        return count;
    }

    /// <summary>Changes a command so that it can run a second time.</summary>
    private static string Again(string command) =>
        command
            .Replace(" --csv", "", StringComparison.Ordinal)
            .Replace("CREATE TABLE items", "CREATE TABLE again", StringComparison.Ordinal)
            .Replace("VALUES (1,", "VALUES (5,", StringComparison.Ordinal)
            .Replace("token create reader", "token create other", StringComparison.Ordinal)
            .Replace("token revoke reader", "token revoke other", StringComparison.Ordinal)
            .Replace("/main.db --force", "/again.db --force", StringComparison.Ordinal)
            .Replace("backup main --to {folder}/main.db", "backup main --to {folder}/json.db", StringComparison.Ordinal)
            .Replace("--table items --sep", "--table more --sep", StringComparison.Ordinal)
            .Replace("restore copy", "restore copy2", StringComparison.Ordinal);

    /// <summary>Runs a tool that continues until interrupted.</summary>
    private async Task ShouldFollowAsync(string command, string expected)
    {
        string[] connections = [$"--url {_cluster[1].Address} --timeout 20 --json", $"--host localhost --base-port {_cluster.BasePort}"];
        foreach (var connection in connections)
        {
            var all = $"{command} {connection} --ca {_authority.CaPath} --token-file token";
            Note(Split(all));
            var tool = DistDbProcess.Start(_cluster.Folder, new Dictionary<string, string>(), Split(all));
            await _cluster.WaitUntilAsync($"\"{all}\" prints what it should", () =>
            {
                if (tool is { HasExited: true, ExitCode: ExitCode.Unreachable })
                {
                    // On a busy machine, connecting may take longer than the tool's timeout.
                    tool.Dispose();
                    tool = DistDbProcess.Start(_cluster.Folder, new Dictionary<string, string>(), Split(all));
                }

                return tool.Output.Contains(
                        connection.Contains("--json", StringComparison.Ordinal) ? expected : "",
                        StringComparison.Ordinal
                    )
                    && tool.Output.Length > 0;
            });
            tool.HasExited.Should().BeFalse($"{all}: {tool.Errors}");
            tool.Dispose();
        }
    }

    /// <summary><see cref="ClusterToolTests"/> checks the other effects of the options.</summary>
    private async Task ShouldLaunchAsync()
    {
        var port = FreePorts.Find(1);
        var arguments = Split($"cluster 0 --base-port {port} --data launched --fresh --tls -- distdb members");
        Note(arguments);
        using var launcher = DistDbProcess.Start(_cluster.Folder, new Dictionary<string, string>(), arguments);
        (await launcher.WaitForExitAsync(TimeSpan.FromMinutes(2))).Should().Be(0, launcher.Errors);
        launcher.Output.Should().Contain($"https://127.0.0.1:{port}");
    }

    /// <summary>Runs tools against a server that accepts connections but never responds.</summary>
    private async Task ShouldGiveUpAsync()
    {
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        var url = $"http://{silent.LocalEndpoint}";
        string[] commands =
        [
            "shell -c .tables",
            "migrate {folder} --databases main",
            "run --file app.db --database main env",
            "status",
            "health",
            "show-all",
            "changes",
            "send-dummy",
            "promote 0",
            "settings",
            "reset-time",
            "members",
            "members remove 1",
            "members update 1 http://127.0.0.1:1",
            "verify",
            "compact",
            "bench",
            "token init",
            "token create x --role read",
            "token list",
            "token revoke x",
            "backup main --to {folder}/no.db",
            "restore x --from {folder}/main.db",
            "import x {folder}/main.db",
        ];
        var results = await Task.WhenAll(
            commands.Select(async command =>
            {
                var arguments = Split($"{command} --url {url} --timeout 1");
                Note(arguments);
                using var error = new StringWriter();
                var run = ToolRunner.InvokeAsync(DistDb.Program.CreateRoot(), arguments, new() { Output = TextWriter.Null, Error = error });
                return (Command: command, ExitCode: await run.WaitAsync(TimeSpan.FromSeconds(30)), Error: error.ToString());
            })
        );

        // Check sequentially, because an assertion scope is not thread-safe.
        foreach (var (command, exitCode, error) in results)
        {
            exitCode.Should().Be(ExitCode.Unreachable, $"{command}: {error}");
            error.Should().Contain("1 s", command);
        }
    }

    private async Task ShouldLearnEverythingAgainAsync(int id)
    {
        var node = _cluster[id];
        string[] options =
        [
            "--rebuild",
            "--join",
            _cluster[2].Address.GetLeftPart(UriPartial.Authority),
            "--peers",
            $"{id}={node.Address.GetLeftPart(UriPartial.Authority)}",
            .. AddressOptions(node),
            "--read-replica",
            "--archive-prune",
            "--continue-after-conflict",
            "--postpone-upgrade",
            "--restore-from",
            "ignored",
            "--at",
            "7",
            "--timeline",
            "5f1c07d2",
        ];
        (await node.StopAsync()).Should().Be(0);
        node.Start(options);
        Note([id == 0 ? "master" : "node", .. id == 0 ? Array.Empty<string>() : ["1"], "2", .. options]);
        await _cluster.WaitUntilReadyAsync();
        Directory.GetDirectories(Path.Combine(node.Folder, "quarantine")).Should().NotBeEmpty("its old files were put aside");
        node.Current()
            .Should()
            .Contain("read replica, never votes")
            .And.Contain("pruned with the backups")
            .And.Contain("ignored on timeline 5f1c07d2 to entry 7");

        (await node.StopAsync()).Should().Be(0);
        node.Start();
        await _cluster.WaitUntilAsync($"node {id} votes again", () =>
            node.Current().Contains("Cluster members: 0, 1, 2 ", StringComparison.Ordinal)
        );
        await _cluster.WaitUntilReadyAsync();
    }

    private async Task ShouldRecoverAsync()
    {
        foreach (var node in _cluster.Nodes)
        {
            (await node.StopAsync()).Should().Be(0);
        }

        string[] arguments =
        [
            "recover",
            "2",
            "2",
            .. AddressOptions(_cluster[2]),
            "--force",
            "--yes",
            "--data",
            _cluster.Folder,
            "--host",
            "127.0.0.1",
            "--base-port",
            $"{_cluster.BasePort}",
            "--peers",
            $"2={_cluster[2].Address.GetLeftPart(UriPartial.Authority)}",
        ];
        Note(arguments);
        using var tool = DistDbProcess.Start(_cluster.Folder, new Dictionary<string, string>(), arguments);
        (await tool.WaitForExitAsync(TimeSpan.FromSeconds(60))).Should().Be(0, tool.Output + tool.Errors);
        await _cluster.RestartAsync(_cluster[2]);
        (await RunAsync("members", "--url", $"{_cluster[2].Address}"))
            .Output.Should()
            .Contain(_cluster[2].Address.GetLeftPart(UriPartial.Authority));
    }

    private Task<(int ExitCode, string Output, string Error)> RunAsync(string command) =>
        RunAsync(command, "--url", $"{_cluster.Master.Address}", "--timeout", "20");

    private async Task<(int ExitCode, string Output, string Error)> RunAsync(string command, params string[] connection)
    {
        var arguments = Split(command);
        if (DistDb.Program.CreateRoot().Parse(arguments).CommandResult.Command.Options.Any(option => option.Name == "--url"))
        {
            arguments = [.. arguments, .. connection, "--ca", _authority.CaPath, "--token-file", Path.Combine(_cluster.Folder, "token")];
        }

        Note(arguments);
        using var output = new StringWriter();
        using var error = new StringWriter();
        var exitCode = await ToolRunner.InvokeAsync(DistDb.Program.CreateRoot(), arguments, new() { Output = output, Error = error });
        return (exitCode, output.ToString(), error.ToString());
    }

    private string[] Split(string command) => [.. CommandLineParser.SplitCommandLine(FillIn(command))];

    private string FillIn(string text) =>
        text.Replace("{folder}", _cluster.Folder, StringComparison.Ordinal)
            .Replace("{node1}", _cluster[1].Address.GetLeftPart(UriPartial.Authority), StringComparison.Ordinal);

    /// <summary>Records the options of a command line.</summary>
    private void Note(IReadOnlyList<string> arguments)
    {
        var parsed = DistDb.Program.CreateRoot().Parse(arguments);
        var path = string.Concat(CommandsOf(parsed.CommandResult).Reverse().Select(name => $"{name} "));
        lock (_run)
        {
            _run.UnionWith(
                parsed
                    .CommandResult.Children.OfType<OptionResult>()
                    .Where(option => !option.Implicit)
                    .Select(option => path + option.Option.Name)
            );
        }
    }

    private static IEnumerable<string> CommandsOf(CommandResult command)
    {
        for (var one = command; one is { Command: not RootCommand }; one = one.Parent as CommandResult)
        {
            yield return one.Command.Name;
        }
    }
}
