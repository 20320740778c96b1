using System.Diagnostics;
using DistDb.Tests.Checkers.Serializability;
using DistDb.Tests.Harness.Soak.Clients;
using DistDb.Tests.Harness.Soak.Workloads;
using DistDb.Tests.Support;

namespace DistDb.Tests.Harness.Soak;

/// <summary>
/// A soak run: clients use all nodes of a cluster of real processes while faults occur. Then all faults are repaired, and the replicas are
/// compared with the responses that the clients received. The first error ends the run, unless it is a pause of writes.
/// </summary>
internal sealed class SoakRun : IAsyncDisposable
{
    private static readonly TimeSpan _watchInterval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan _logInterval = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan _overtimeMax = TimeSpan.FromMinutes(4);
    private static readonly TimeSpan _overtimeRound = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan _convergenceTimeout = TimeSpan.FromMinutes(2);

    private readonly SoakOptions _options;
    private readonly Arena _arena;
    private readonly Findings _findings = new();
    private readonly Statistics _statistics;
    private readonly Nemesis _nemesis;
    private readonly List<ILane> _lanes = [];
    private readonly SoakContext _context;
    private readonly LongWriter _longWriter;
    private readonly OfflineClients _offline;
    private readonly ProviderClients _provider;

    private SoakRun(SoakOptions options, Arena arena)
    {
        _options = options;
        _arena = arena;
        _statistics = new(arena);
        _nemesis = new(arena, options, _findings);
        _context = new(options, arena, _findings, _statistics, new(arena));
        var random = new Random(options.Seed);
        var shared = new SharedDatabases(options);
        for (var i = 0; i < options.LanesPerWorkload; i++)
        {
            _lanes.Add(Lane(new RegisterWorkload(), shared));
            _lanes.Add(Lane(new ListWorkload(), shared));
            _lanes.Add(Lane(new BankWorkload(), shared));
            _lanes.Add(Lane(new SetWorkload(), shared));
        }

        _lanes.Add(Lane(new BankWorkload(), new OwnDatabases("Bank", _context)));
        _lanes.Add(Lane(new SetWorkload(), new OwnDatabases("Set", _context)));
        _longWriter = new(_context, random.Next());
        _offline = new(_context);
        _provider = new(_context);
        _lanes.Add(new TransactionLane(_context, random.Next()));

        Lane<TState, TCall> Lane<TState, TCall>(Workload<TState, TCall> workload, IDatabaseProvider housing)
            where TState : notnull => new(workload, housing, _context, random.Next());
    }

    /// <summary>Performs a run.</summary>
    /// <param name="options">The options.</param>
    /// <param name="progress">Receives status messages.</param>
    public static async Task<SoakReport> RunAsync(SoakOptions options, Action<string> progress)
    {
        var arena = await Arena.StartAsync(options.NodeCount, options.WritePauseMax);
        await using var run = new SoakRun(options, arena);
        return await run.RunAsync(progress);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var lane in _lanes)
        {
            lane.Dispose();
        }

        await _arena.DisposeAsync();
        _findings.Dispose();
    }

    private async Task<SoakReport> RunAsync(Action<string> progress)
    {
        var started = Stopwatch.GetTimestamp();
        try
        {
            await RunToTheEndAsync(progress, started);
        }
        catch (OperationCanceledException) when (!_findings.IsEmpty)
        {
            // Cancelled because an error was found.
        }
        catch (Exception e)
        {
            _findings.Add(FindingKind.Unexpected, e.ToString());
        }

        // Only now, so that one run finds all pauses.
        foreach (var pause in _arena.Pauses.TooLong)
        {
            _findings.Add(FindingKind.WritesPaused, pause.ToString());
        }

        _arena.MoveLogs();
        _arena.Cluster.KeepsFiles = !_findings.IsEmpty;
        return new(
            _options,
            Stopwatch.GetElapsedTime(started),
            _nemesis.Counts,
            _statistics,
            _arena.Pauses.Longest,
            [.. _findings.All],
            _findings.IsEmpty ? null : _arena.Cluster.Folder
        );
    }

    private async Task RunToTheEndAsync(Action<string> progress, long started)
    {
        _arena.Log($"seed {_options.Seed}, {_options.NodeCount} nodes, {_options.Duration}");
        await CreateSharedAsync();

        using var watchEnd = new CancellationTokenSource();
        var watching = WatchAsync(progress, started, watchEnd.Token);
        try
        {
            for (var left = _options.Duration; left > TimeSpan.Zero && _findings.IsEmpty; left -= _options.RoundMax)
            {
                await RunRoundAsync(left < _options.RoundMax ? left : _options.RoundMax);
                await CompareAsync();
            }

            while (
                _findings.IsEmpty
                && _nemesis.Counts.Values.Sum() < _options.FaultCountMin
                && Stopwatch.GetElapsedTime(started) < _options.Duration + _overtimeMax
            )
            {
                await RunRoundAsync(_overtimeRound);
                await CompareAsync();
            }

            foreach (var lane in _lanes)
            {
                await lane.RecheckAllAsync();
            }
        }
        finally
        {
            await watchEnd.CancelAsync();
            await watching;
        }
    }

    /// <summary>Creates the permanent databases and their tables.</summary>
    private async Task CreateSharedAsync()
    {
        long index = 0;
        await ChangeAsync(new(false, (WriteProbe.Schema, [])));
        await CreateAsync(LongWriter.Database, LongWriter.Schema);
        await CreateAsync(TransactionLane.Database, ListSql.Schema);
        await CreateAsync(OfflineClients.Database, OfflineClients.Schema);
        await CreateAsync(ProviderClients.Database, ProviderClients.Schema);
        foreach (var database in _options.Databases)
        {
            if (database != "main")
            {
                await ChangeAsync(new(false, ($"CREATE DATABASE \"{database}\"", [])));
            }

            foreach (
                var sql in (IEnumerable<string>)
                    [
                        .. new RegisterWorkload().Schema,
                        .. new ListWorkload().Schema,
                        .. new BankWorkload().Schema,
                        .. new SetWorkload().Schema,
                    ]
            )
            {
                await ChangeAsync(new(false, (sql, [])) { Database = database });
            }
        }

        // Wait, because clients start with local reads on any node.
        await _arena.Cluster.WaitUntilAsync("every node has the tables", async () =>
        {
            var nodes = await Task.WhenAll(_arena.Cluster.Nodes.Select(n => n.StatusAsync()));
            return nodes.All(status => status?.GetProperty("applied_index").GetInt64() >= index);
        });

        async Task CreateAsync(string database, params IReadOnlyList<string> schema)
        {
            await ChangeAsync(new(false, ($"CREATE DATABASE {database}", [])));
            foreach (var sql in schema)
            {
                await ChangeAsync(new(false, (sql, [])) { Database = database });
            }

            _context.Created(database);
        }

        async Task ChangeAsync(SqlRequest request)
        {
            var answer = await _arena.Cluster.Master.PostAsync(request.Body(id: null, isStrong: false));
            answer.IsOk.Should().BeTrue(answer.Text);
            index = answer.Index;
        }
    }

    /// <summary>Runs clients and faults for some time, then stops the faults, then the clients.</summary>
    private async Task RunRoundAsync(TimeSpan duration)
    {
        using var faultsEnd = CancellationTokenSource.CreateLinkedTokenSource(_findings.Any);
        using var clientsEnd = CancellationTokenSource.CreateLinkedTokenSource(_findings.Any);
        _statistics.Resume();
        _arena.Pauses.SetClientsRunning(true);
        var probes = Task.WhenAll(Enumerable.Range(0, _arena.NodeCount).Select(n => WriteProbe.RunAsync(_arena, n, clientsEnd.Token)));
        var clients = Task.WhenAll(
            _lanes
                .Select(l => Task.Run(() => l.RunAsync(clientsEnd.Token)))
                .Append(_longWriter.RunAsync(clientsEnd.Token))
                .Append(_offline.RunAsync(clientsEnd.Token))
                .Append(_provider.RunAsync(clientsEnd.Token))
        );
        faultsEnd.CancelAfter(duration);
        var faults = _nemesis.RunAsync(faultsEnd.Token);

        // If one of them fails, stop the other; the exception is rethrown below.
        await Task.WhenAny(faults, clients);
        await faultsEnd.CancelAsync();
        try
        {
            await faults;
            if (_findings.IsEmpty)
            {
                await HealAsync();
            }
        }
        finally
        {
            _arena.Pauses.SetClientsRunning(false);
            await clientsEnd.CancelAsync();
            await Task.WhenAll(clients, probes);
        }
    }

    /// <summary>Waits until the cluster works again after all faults have ended.</summary>
    private async Task HealAsync()
    {
        _arena.Log("all faults are over");
        await _arena.Cluster.WaitUntilReadyAsync();
        var done = DoneCount();
        await _arena.Cluster.WaitUntilAsync("clients write again", () => DoneCount() > done + 100 || !_findings.IsEmpty);

        int DoneCount() => _statistics.Counts.Where(c => c.Key.Outcome == Checkers.Linearizability.Outcome.Done).Sum(c => c.Value);
    }

    private async Task CompareAsync()
    {
        if (!_findings.IsEmpty)
        {
            return;
        }

        try
        {
            await _offline.CheckAsync();
            await _provider.CheckAsync();

            // A file that was modified shortly before the end may still be damaged, so wait until the cluster itself reports identical
            // replicas.
            _arena.Log("comparing replicas");
            await _arena.Cluster.WaitUntilAsync("the cluster finds its replicas equal", _arena.IsEqualAsync, _convergenceTimeout);
            await _arena.Cluster.ConvergeAsync().WaitAsync(_convergenceTimeout);
            await _arena.Cluster.WaitUntilAsync("all nodes have recorded the history, which they do later", () =>
                _arena.Cluster.Nodes.Select(node => ContentHash.Of(node.PathOf("history_query"))).Distinct().Count() == 1
            );
            CompareFiles();
            await _longWriter.CheckAsync();
        }
        catch (Exception e) when (e is TimeoutException or Xunit.Sdk.XunitException)
        {
            _findings.Add(FindingKind.Divergent, e.Message);
        }
    }

    /// <summary>Checks that all nodes have the same databases with the same content, and no files of dropped databases.</summary>
    private void CompareFiles()
    {
        string[] expected =
        [
            .. _context
                .Databases.Concat(["history_query", "_distdb_cluster"])
                .Select(name => name.ToLowerInvariant())
                .Order(StringComparer.Ordinal),
        ];
        foreach (var node in _arena.Cluster.Nodes)
        {
            var there = node.DatabaseFiles.Select(f => f.Split(".db")[0]).Distinct().Order(StringComparer.Ordinal);
            if (!there.SequenceEqual(expected))
            {
                _findings.Add(
                    FindingKind.WrongDatabases,
                    $"There should be {string.Join(' ', expected)}; node {node.Id} has the files {string.Join(' ', node.DatabaseFiles)}."
                );
                return;
            }
        }

        foreach (var name in expected)
        {
            var hashes = _arena.Cluster.Nodes.Select(n => ContentHash.Of(n.PathOf(name)));
            hashes.Distinct().Should().ContainSingle($"all replicas have the same content in {name}");
        }
    }

    /// <summary>Detects nodes that exit by themselves, saves their output, and reports the progress.</summary>
    private async Task WatchAsync(Action<string> progress, long started, CancellationToken end)
    {
        var lastLog = Stopwatch.GetTimestamp();
        while (!end.IsCancellationRequested)
        {
            await Task.Delay(_watchInterval, end).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            foreach (var node in _arena.EndedByThemselves())
            {
                _findings.Add(
                    FindingKind.Unexpected,
                    $"Node {node.Id} ended by itself, as node-{node.Id}.log tells. It printed last:\n{node.Current()}"
                );
                return;
            }

            await _arena.CheckHealthAsync();
            if (Stopwatch.GetElapsedTime(lastLog) > _logInterval)
            {
                lastLog = Stopwatch.GetTimestamp();
                _arena.MoveLogs();
                progress(
                    $"{Stopwatch.GetElapsedTime(started):hh\\:mm\\:ss}  {_nemesis.Counts.Values.Sum()} faults, "
                        + $"{_statistics.Counts.Values.Sum()} operations, "
                        + $"{_statistics.CheckedCount} histories checked, {_arena.Pauses.TooLong.Count} long pauses; "
                        + $"now: {_arena.ActiveFaults}"
                );
            }
        }
    }
}
