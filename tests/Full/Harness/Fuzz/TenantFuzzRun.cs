using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.Json;
using DistDb.Tests.Support;
using DistDb.Tests.System;

namespace DistDb.Tests.Harness.Fuzz;

/// <summary>
/// Sends <see cref="HostileSession"/>s to three real nodes on small disks, while a second tenant works on each node, and a third one
/// sends writes whose results depend on the node. No node may exit, the second tenant must get no error, and memory must stay below the
/// bound of docs/configuration.md.
/// </summary>
internal sealed class TenantFuzzRun
{
    /// <summary>The database of the third tenant.</summary>
    public const string Divergent = "divergent";

    private const int PeriodLength = 24;
    private const int PeriodKindCount = 3;
    private const long MiB = 1 << 20;
    private const long RequestMemory = 32 * MiB;
    private const long StatementMemory = 32 * MiB;
    private const long PendingBytes = 16 * MiB;

    /// <summary>The documented bound for these settings, with two databases that are written, and at most 400 busy connections.</summary>
    private const long MemoryBytesMax =
        (400 * MiB)
        + (10 * RequestMemory)
        + (4 * PendingBytes)
        + (4 * StatementMemory)
        + (2 * (StatementMemory + (64 * MiB)))
        + (400 * MiB / 4);

    private readonly ProcessCluster _cluster;
    private readonly TenantFuzzOptions _options;
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly ConcurrentDictionary<string, int> _answers = new();
    private readonly ConcurrentQueue<string> _findings = new();
    private int _next;

    private TenantFuzzRun(ProcessCluster cluster, TenantFuzzOptions options) => (_cluster, _options) = (cluster, options);

    private bool GoesOn => _clock.Elapsed < _options.Duration && _cluster.Nodes.All(node => node.IsRunning);

    /// <param name="options">The options.</param>
    /// <param name="progress">Receives a line from time to time.</param>
    public static async Task<FuzzReport> RunAsync(TenantFuzzOptions options, Action<string> progress)
    {
        var settings =
            $"--timeout 4s --transaction-idle 3s --max-body {HostileSession.BodyBytesMax} --max-result {16 * MiB} "
            + $"--request-memory {RequestMemory} --statement-memory {StatementMemory} --max-pending-bytes {PendingBytes} "
            + $"--max-database {16 * MiB} --changes-bytes {4 * MiB} --log-tail-bytes {8 * MiB} --verify-every 0 --extensions extensions "
            + TenantOperator.Settings;
        List<SmallDisk> disks = [];
        var environments = Enumerable.Range(0, 3).Select(_ => Tenant.Environment.ToDictionary()).ToList();
        await using var cluster = ProcessCluster.Create(2, _ => settings.Split(' '), id => environments[id]);
        try
        {
            foreach (var node in cluster.Nodes)
            {
                disks.Add(SmallDisk.Mount(node.Folder, options.DiskMiB << 10));
                node.Authenticate(GuardedCluster.Admin);

                // So that sorting and temporary tables compete with the databases for the disk.
                environments[node.Id]["SQLITE_TMPDIR"] = node.Folder;
                environments[node.Id][TestExtension.OtherMachine] = $"{node.Id}";
            }

            await TestExtension.CompileAsync(Path.Combine(cluster.Folder, "extensions"));
            cluster.StartAll();
            await cluster.WaitUntilReadyAsync();
            var (hostile, second) = (await Tenant.CreateAsync(cluster, "hostile"), await Tenant.CreateAsync(cluster, "second"));
            var report = await new TenantFuzzRun(cluster, options).RunAsync(
                hostile,
                second,
                await Tenant.CreateAsync(cluster, Divergent),
                progress
            );
            if (!report.IsClean)
            {
                cluster.KeepsFiles = true;
                var path = Path.Combine(cluster.Folder, "nodes.log");
                await File.WriteAllTextAsync(path, cluster.Logs);
                progress($"{path} is kept.");
            }

            return report;
        }
        finally
        {
            disks.ForEach(disk => disk.Dispose());
        }
    }

    private async Task<FuzzReport> RunAsync(Tenant hostile, Tenant second, Tenant divergent, Action<string> progress)
    {
        var admin = new TenantOperator(_cluster, hostile, Count, Find);
        List<HttpClient> http =
        [
            .. _cluster.Nodes.Select(node => new HttpClient(
                new SocketFailures(new SocketsHttpHandler { UseProxy = false, MaxResponseDrainSize = 0 })
            )
            {
                BaseAddress = node.Address,
            }),
        ];
        try
        {
            await Task.WhenAll([
                .. Enumerable.Range(0, _options.LaneCount).Select(_ => Task.Run(() => AttackAsync(admin, http))),
                .. _cluster.Nodes.Select(node => Task.Run(() => WorkAsync(second, node))),
                Task.Run(() => DivergeAsync(divergent)),
                Task.Run(() => OperateAsync(admin)),
                Task.Run(() => WatchAsync(progress)),
            ]);
        }
        finally
        {
            http.ForEach(client => client.Dispose());
        }

        try
        {
            await CheckClusterAsync(progress);
        }
        catch (Exception e) when (e is TimeoutException or HttpRequestException or OperationCanceledException)
        {
            Find($"in the end: {e.Message.Split('\n')[0]}");
        }

        return new(_options.Seed, _answers.Values.Sum(), _answers.ToDictionary(), [.. _findings]);
    }

    private async Task AttackAsync(TenantOperator admin, IReadOnlyList<HttpClient> http)
    {
        var names = _options.Sessions.Count > 0 ? _options.Sessions : [.. HostileSession.Names];
        while (GoesOn)
        {
            var position = Interlocked.Increment(ref _next);
            var random = new Random(unchecked((_options.Seed * 1_000_003) + position));

            // Each period has only a few kinds. With all at once, slow reads would hold the token's readers, and little else would run.
            var period = new Random(unchecked(_options.Seed + (position / PeriodLength)));
            var name = period.GetItems<string>([.. names], PeriodKindCount)[random.Next(PeriodKindCount)];
            await new HostileSession(admin.Hostile, http, random, Report).SendAsync(name);

            void Report(int status, string code)
            {
                Count(code);
                if (status == 500)
                {
                    Find($"session {position} ({name}) got the status 500");
                }
            }
        }
    }

    /// <summary>Writes and reads in each protocol, with values that do not fit into the free bytes of a request.</summary>
    private async Task WorkAsync(Tenant tenant, ProcessNode node)
    {
        var row = $"rowid = {node.Id}";
        for (var round = 0; GoesOn; round++)
        {
            var value = $"{round}".PadRight(round % 4 == 0 ? 100_000 : 10, '.');
            try
            {
                Require(await tenant.RunAsync(node, $"REPLACE INTO t(rowid, a) VALUES ({node.Id}, ?)", value));
                Require(await tenant.RunAsync(node, $"SELECT a FROM t WHERE {row}"), $"[[\"{value}\"]]");
                var begun = await tenant.BeginAsync(node, "immediate", [$"UPDATE t SET a = -{round} WHERE {row}"]);
                Require(await tenant.ContinueAsync(node, Require(begun), new { commit = true }));
                begun = await tenant.BeginAsync(node, "read_only", [$"SELECT a FROM t WHERE {row}"]);
                Require(await tenant.ContinueAsync(node, Require(begun, $"[[{-round}]]"), new { rollback = true }));
                var pipeline = Tenant.Pipeline([$"UPDATE t SET a = a + 1 WHERE {row}", $"SELECT a FROM t WHERE {row}"]);
                Require(await tenant.PostAsync(node, tenant.PipelinePath, pipeline), $"\"value\":\"{1 - round}\"");
                Require(await node.GetAsync("/health/live"));
                Count("second tenant's rounds");
            }
            catch (Exception e) when (e is HttpRequestException or OperationCanceledException or InvalidDataException)
            {
                Find($"the second tenant, at node {node.Id}: {e.Message}");
            }

            await Task.Delay(100);
        }

        static Answer Require(Answer answer, string expected = "") =>
            answer.IsOk
            && answer.Text.Contains(expected, StringComparison.Ordinal)
            && !answer.Text.Contains("\"error\"", StringComparison.Ordinal)
                ? answer
                : throw new InvalidDataException($"{answer.Status} {answer.Text[..Math.Min(answer.Text.Length, 600)]}");
    }

    /// <summary>The results are all different, or one node differs. Such a write may fail, but only for its own database.</summary>
    private async Task DivergeAsync(Tenant tenant)
    {
        var random = new Random(_options.Seed);
        while (GoesOn)
        {
            var value = random.GetItems<string>(["steady()", "steady()", "steady() = 42", "steady() = 43", "steady() = 44"], 1)[0];
            try
            {
                var answer = await tenant.RunAsync(_cluster[random.Next(3)], $"REPLACE INTO t(rowid, a) VALUES (1, {value})");
                Count(answer.IsOk ? "divergent write" : "divergent write, refused");
                await (answer.IsOk || random.Next(3) > 0 ? Task.CompletedTask : EndAlarmAsync(_cluster[random.Next(3)]));
            }
            catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
            {
                Find($"the third tenant: {e.Message}");
            }

            await Task.Delay(random.Next(1000));
        }
    }

    /// <summary>If the third tenant's database is under an alarm, an operator chooses a node's file. Returns whether it was.</summary>
    private async Task<bool> EndAlarmAsync(ProcessNode node)
    {
        if ((await node.StatusAsync())?.GetProperty("alarms") is not { ValueKind: JsonValueKind.Array } alarms)
        {
            return false;
        }

        if (alarms.EnumerateArray().Any(alarm => alarm.GetProperty("database").GetString() != Divergent))
        {
            Find($"another tenant's database is under an alarm: {alarms}");
        }

        var answer = await node.PostAsync("/cluster/verify", $$"""{"keep":"{{Divergent}}"}""");
        Count(answer.IsOk ? "operator's choice" : "operator's choice, refused");
        return true;
    }

    private async Task OperateAsync(TenantOperator admin)
    {
        while (GoesOn)
        {
            try
            {
                await admin.RunRoundAsync();
            }
            catch (Exception e) when (e is TimeoutException or InvalidOperationException)
            {
                Find($"the operator: {e.Message.Split('\n')[0]}");
            }
        }
    }

    private async Task WatchAsync(Action<string> progress)
    {
        for (var second = 1; GoesOn; second++)
        {
            await Task.Delay(TimeSpan.FromSeconds(1));
            if (second % 30 == 0 && GoesOn)
            {
                var memory = string.Join(", ", _cluster.Nodes.Select(node => node.MemoryBytes / MiB));
                progress($"{_clock.Elapsed.TotalSeconds:F0} s: {_next} sessions, {_findings.Count} findings, {memory} MiB");
            }
        }
    }

    private async Task CheckClusterAsync(Action<string> progress)
    {
        foreach (var node in _cluster.Nodes)
        {
            // The repairs of the third tenant's database are logged as errors.
            foreach (var line in FuzzRun.ErrorsOf(node, ignored: Divergent))
            {
                Find($"node {node.Id} logged: {line}");
            }

            if (!node.IsRunning)
            {
                Find($"node {node.Id} has ended");
                continue;
            }

            progress($"node {node.Id} used at most {node.PeakMemoryBytes / MiB} MiB; the bound is {MemoryBytesMax / MiB} MiB");
            if (node.PeakMemoryBytes > MemoryBytesMax)
            {
                Find($"node {node.Id} used {node.PeakMemoryBytes / MiB} MiB");
            }
        }

        if (!_cluster.Nodes.All(node => node.IsRunning))
        {
            return;
        }

        // Memory that is never returned would let a token starve itself, and after enough sessions all others.
        foreach (var node in _cluster.Nodes)
        {
            await _cluster.WaitUntilAsync($"node {node.Id} has released the memory of all requests", async () =>
                await Tenant.MeasureAsync(node, "distdb_request_memory_bytes") == 0
            );
        }

        await _cluster.WaitUntilAsync("the nodes have repaired all databases", async () =>
            !await EndAlarmAsync(_cluster.Master)
            && (await Task.WhenAll(_cluster.Nodes.Select(node => node.StatusAsync()))).All(status =>
                status?.GetProperty("repair").ValueKind == JsonValueKind.Null
            )
        );
        var verified = await _cluster.Master.VerifyAsync(repair: false);
        if (!verified.IsOk || verified.Json.GetProperty("outcome").GetString() != "equal")
        {
            Find($"the replicas differ: {verified.Text}");
        }
    }

    private void Count(string answer) => _answers.AddOrUpdate(answer, 1, (_, count) => count + 1);

    private void Find(string finding) => _findings.Enqueue($"{DateTime.UtcNow:HH:mm:ss} {finding}");
}
