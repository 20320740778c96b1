using System.Text.RegularExpressions;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Documentation;

/// <summary>Stages each failure of docs/runbook.md, runs its commands, and expects its output.</summary>
public sealed partial class RunbookTests : IAsyncDisposable
{
    private const string ExampleActivity = "t1-5c0ffee";

    private static readonly Dictionary<string, string> _sections = Repository
        .Read("docs/runbook.md")
        .Split("\n## ")
        .Skip(1)
        .Where(section => section.Contains("```", StringComparison.Ordinal))
        .ToDictionary(section => section[..section.IndexOf('\n', StringComparison.Ordinal)]);

    /// <summary>Names the omitted sections instead of the others, so that a new section is staged in both forms.</summary>
    private static readonly string[] _onlyInLargeForm =
    [
        "A node is down",
        "No majority",
        "The master is down",
        "An application hangs at startup",
        "A database file is damaged",
        "No node has a good file",
        "The log is damaged",
        "Logs conflict",
        "All nodes are lost",
        "The admin token is lost",
    ];

    private readonly CancellationTokenSource _ended = new();
    private ProcessCluster _cluster = null!;
    private SmallDisk? _disk;
    private Task _background = Task.CompletedTask;
    private string _activity = ExampleActivity;

    public static TheoryData<string> Failures => [.. _sections.Keys.Except(TestSize.Of<string[]>(small: _onlyInLargeForm, large: []))];

    public async ValueTask DisposeAsync()
    {
        await _ended.CancelAsync();
        await _background;
        _disk?.Dispose();
        await (_cluster?.DisposeAsync() ?? default);
        _ended.Dispose();
    }

    [Theory]
    [MemberData(nameof(Failures))]
    public async Task The_commands_resolve_the_failure(string failure)
    {
        _cluster = ProcessCluster.Create(failure == "A disk is full" ? 0 : 2, _ => ["--timeout", "3s"]);
        if (failure == "A disk is full")
        {
            _disk = SmallDisk.Mount(_cluster.Master.Folder, kiB: 48 << 10);
        }

        _cluster.StartAll();
        await _cluster.WaitUntilReadyAsync();
        await WriteAsync("CREATE TABLE IF NOT EXISTS orders (id INTEGER PRIMARY KEY, article TEXT)");
        await WriteAsync("REPLACE INTO orders VALUES (1, 'tea')");
        await _cluster.ConvergeAsync();
        await StageAsync(failure);

        var steps = Steps().Matches(_sections[failure]);
        steps.Should().NotBeEmpty();
        foreach (Match step in steps)
        {
            await FollowAsync(step.Groups["command"].Value, [.. step.Groups["line"].Captures.Select(line => PatternOf(line.Value))]);
        }
    }

    /// <summary>Numbers and spaces may differ, and "..." stands for any text.</summary>
    private string PatternOf(string line) =>
        string.Join(
            ".*",
            line.Replace(ExampleActivity, _activity, StringComparison.Ordinal)
                .Split("...")
                .Select(part => Counts().Replace(Spaces().Replace(Regex.Escape(part.Trim()), @"\s+"), @"\d+"))
        );

    /// <summary>Runs a command. A tool is repeated until it prints the lines, because nodes need a moment to notice a failure.</summary>
    private async Task FollowAsync(string command, string[] patterns)
    {
        command = command
            .Replace(ExampleActivity, _activity, StringComparison.Ordinal)
            .Replace(":8080", $":{_cluster.BasePort}", StringComparison.Ordinal);
        var words = command.Split(' ');
        var node = words[1] is "master" or "node" ? _cluster[words[1] == "master" ? 0 : words[2][0] - '0'] : null;
        node?.Start(words.SkipWhile(word => !word.StartsWith("--", StringComparison.Ordinal)));
        var output = "";
        await Wait.UntilAsync(
            $"\"{command}\" prints {string.Join(", ", patterns)}",
            async () =>
            {
                output = node?.Current() ?? (await RunAsync(command)).Output;
                return patterns.All(pattern => Regex.IsMatch(output, pattern));
            },
            () => $"It has printed:\n{output}\n{_cluster.Logs}"
        );
        if (node is not null && !output.Contains("This node is ready", StringComparison.Ordinal) && patterns.Any(IsFatal))
        {
            await node.WaitForExitAsync();
        }

        static bool IsFatal(string pattern) => pattern.Contains("log", StringComparison.Ordinal);
    }

    private Task<(int ExitCode, string Output)> RunAsync(string command) =>
        BashCommand.RunAsync(
            _cluster.Folder,
            $"echo node 0 | {command.Replace("data/", "", StringComparison.Ordinal)}",
            ("DISTDB_BASE_PORT", $"{_cluster.BasePort}"),
            ("DISTDB_DATA", _cluster.Folder),
            ("DISTDB_URL", string.Join(',', _cluster.Nodes.Select(node => node.Address)))
        );

    /// <summary>Runs a statement that may be repeated, because the nodes' time limit is short.</summary>
    private Task WriteAsync(string sql) => _cluster.WaitUntilAsync(sql, async () => (await _cluster.Master.ExecAsync(sql)).IsOk);

    private async Task StopAsync(params int[] ids) => await Task.WhenAll(ids.Select(id => _cluster[id].StopAsync()));

    private async Task StageAsync(string failure)
    {
        switch (failure)
        {
            case "A node is down":
                _cluster[2].Kill();
                break;
            case "No majority":
                _cluster[1].Kill();
                _cluster[2].Kill();
                await _cluster.WaitUntilAsync("node 0 knows it", async () => !await _cluster.Master.IsReadyAsync());
                break;
            case "The majority is lost":
                await StopAsync(0, 1, 2);
                Directory.Delete(_cluster[1].Folder, recursive: true);
                break;
            case "The master is down":
                _cluster.Master.Kill();
                break;
            case "An application hangs at startup":
                await WriteAsync("CREATE TABLE IF NOT EXISTS __EFMigrationsLock (Id INTEGER PRIMARY KEY, Timestamp TEXT)");
                await WriteAsync("REPLACE INTO __EFMigrationsLock VALUES (1, '2026-01-01 12:00:00')");
                break;
            case "Writes are blocked":
                await BlockAsync();
                break;
            case "A disk is full":
                await WriteAsync("CREATE DATABASE IF NOT EXISTS scratch");
                await _cluster.WaitUntilAsync("the disk is full", async () =>
                    (
                        await RunAsync("""distdb shell --database scratch -c "CREATE TABLE t$RANDOM AS SELECT zeroblob(4000000)" """)
                    ).Output.Contains("The disk of node 0", StringComparison.Ordinal)
                );
                break;
            case "A database file is damaged":
                await StopAsync(2);
                await File.WriteAllBytesAsync(_cluster[2].DatabasePath, [.. Enumerable.Repeat((byte)7, 8192)]);
                break;
            case "No node has a good file":
                await WriteAsync("CREATE DATABASE IF NOT EXISTS shop");
                await FollowAsync("distdb backup --to all.tar", ["Saved"]);
                await _cluster.ConvergeAsync();
                await StopAsync(0, 1, 2);
                _cluster.Nodes.ToList().ForEach(node => File.Delete(node.PathOf("shop")));
                _cluster.StartAll();
                break;
            case "Nodes disagree":
                await StopAsync(0, 1, 2);
                FilePages.ChangeWithChecksums(_cluster[0].DatabasePath, "UPDATE orders SET article = 'coffee'");
                FilePages.ChangeWithChecksums(_cluster[2].DatabasePath, "UPDATE orders SET article = 'cocoa'");
                _cluster.StartAll();
                break;
            case "The log is damaged":
                await StopAsync(2);
                await File.WriteAllBytesAsync(Path.Combine(_cluster[2].Folder, "raft.db"), [.. Enumerable.Repeat((byte)7, 65536)]);
                break;
            case "Logs conflict":
                await LoseWritesAsync();
                break;
            case "All nodes are lost":
                await FollowAsync("mkdir -p backups; distdb backup --to backups", ["Saved"]);
                await StopAsync(0, 1, 2);
                _cluster.Nodes.ToList().ForEach(node => Directory.Delete(node.Folder, recursive: true));
                break;
            case "The admin token is lost":
                await FollowAsync("distdb token init", ["created"]);
                break;
            default:
                throw new InvalidOperationException($"The runbook has the section \"{failure}\", which this test does not stage.");
        }
    }

    /// <summary>Opens a transaction that keeps its database, while another client tries to write.</summary>
    private async Task BlockAsync()
    {
        var begun = await _cluster[1].PostAsync("/transactions", """{"mode":"immediate","keep_alive":true}""");
        var path = $"/transactions/{begun.Json.GetProperty("id").GetString()}";
        _activity = (await _cluster[1].GetAsync("/activity")).Json.GetProperty("activity")[0].GetProperty("id").GetString()!;
        _background = Task.WhenAll(KeepAliveAsync(), WriteAgainAsync());

        async Task KeepAliveAsync()
        {
            while (!_ended.IsCancellationRequested && (await _cluster[1].PostAsync(path, """{"keep_alive":true}""")).IsOk)
            {
                await Task.Delay(200);
            }
        }

        async Task WriteAgainAsync()
        {
            while (!_ended.IsCancellationRequested && !(await _cluster[2].ExecAsync("DELETE FROM orders")).IsOk) { }
        }
    }

    /// <summary>The example in the runbook, until node 1 is about to start.</summary>
    private async Task LoseWritesAsync()
    {
        await StopAsync(0, 1, 2);
        (await RunAsync("cp -a node-0 yesterday")).ExitCode.Should().Be(0);
        await ContinueWithAsync(1);
        await StopAsync(0, 1);

        // A node cannot recognize a disk snapshot, which is like a copy without its mark.
        (await RunAsync("rm -r node-0 yesterday/identity-* && mv yesterday node-0")).ExitCode.Should().Be(0);
        await ContinueWithAsync(2);

        async Task ContinueWithAsync(int id)
        {
            _cluster.Master.Start();
            _cluster[id].Start();
            await _cluster.WaitUntilAsync("both are ready", async () =>
                await _cluster.Master.IsReadyAsync() && await _cluster[id].IsReadyAsync()
            );
            for (var i = 0; i < 5 * id; i++)
            {
                await WriteAsync($"REPLACE INTO orders VALUES ({(10 * id) + i}, 'lost')");
            }

            await _cluster.WaitUntilAsync("the other node has the writes", async () => (await _cluster[id].QueryAsync("SELECT 1")).IsOk);
        }
    }

    [GeneratedRegex(@"^\$ (?<command>.*)\n(?:(?!\$ |```)(?<line>.*)\n)*", RegexOptions.Multiline)]
    private static partial Regex Steps();

    [GeneratedRegex(@"(\\ )+")]
    private static partial Regex Spaces();

    [GeneratedRegex(@"(?<=(entry|term)\\s\+)\d+")]
    private static partial Regex Counts();
}
