using System.Diagnostics;
using System.Globalization;
using DistDb.Bench.Compare;
using DistDb.Data;
using DistDb.Node.Api.Admin;
using DistDb.Node.Api.Status;
using DistDb.Node.Database.Files;
using DistDb.Tools;
using DistDb.Tools.Bench;
using DistDb.Tools.Client;

namespace DistDb.Bench.Growth;

/// <summary>Fills a new cluster of three nodes, and measures pauses of writes and the use of resources in each case.</summary>
internal sealed class AvailabilityMeasurement : IAsyncDisposable
{
    private const int NodeCount = 3;
    private const int TablesPerTenant = 5;
    private const int RowsPerTenantTable = 20;
    private const int TenantsAtOnce = 16;

    /// <summary>The size of an imported row in the file, so that 2 GB are 15 million rows.</summary>
    private const int RowBytes = 133;
    private const int ValueBytes = 122;

    private static readonly TimeSpan _sampleInterval = TimeSpan.FromMilliseconds(100);

    private readonly ClusterClient _client = new(Timeout.InfiniteTimeSpan);
    private readonly ToolTable _results = new("size", "case", "result");
    private readonly string _folder;
    private readonly string _size;
    private readonly GrowthPlan _plan;
    private readonly TextWriter _progress;
    private readonly DistDbPeer _peer;

    private AvailabilityMeasurement(string folder, string size, GrowthPlan plan, TextWriter progress)
    {
        (_folder, _size, _plan, _progress) = (Directory.CreateDirectory(folder).FullName, size, plan, progress);
        _peer = new(folder, NodeCount);
    }

    private Uri Master => _peer.AddressOf(0);

    private static IEnumerable<int> Ids => Enumerable.Range(0, NodeCount);

    /// <summary>Measures each size of the plan on its own cluster, and prints its results.</summary>
    /// <param name="folder">A folder that is created and deleted for each cluster.</param>
    public static async Task RunAsync(
        string folder,
        GrowthPlan plan,
        TextWriter progress,
        TextWriter output,
        CancellationToken cancellation
    )
    {
        foreach (var megabytes in plan.Megabytes)
        {
            await MeasureAsync($"{Report.Number(megabytes, "N0")} MB", m => m.ImportAsync(megabytes, cancellation)).ConfigureAwait(false);
        }

        foreach (var count in plan.Tenants)
        {
            await MeasureAsync($"{Report.Number(count, "N0")} tenants", m => m.CreateTenantsAsync(count, cancellation))
                .ConfigureAwait(false);
        }

        async Task MeasureAsync(string size, Func<AvailabilityMeasurement, Task> fill)
        {
            var measurement = new AvailabilityMeasurement(folder, size, plan, progress);
            await using (measurement.ConfigureAwait(false))
            {
                await measurement.RunCasesAsync(() => fill(measurement), cancellation).ConfigureAwait(false);
                measurement._results.Write(output, isCsv: false);
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _peer.DisposeAsync().ConfigureAwait(false);
        _client.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    private static string Seconds(TimeSpan time) => $"{Report.Number(time.TotalSeconds, "0.00")} s";

    /// <summary>The highest value that is seen until a task ends.</summary>
    private static async Task<long> PeakAsync(Task task, Func<long> sample)
    {
        var peak = sample();
        do
        {
            await task.WaitAsync(_sampleInterval).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            peak = Math.Max(peak, sample());
        } while (!task.IsCompleted);

        return peak;
    }

    private async Task RunCasesAsync(Func<Task> fill, CancellationToken cancellation)
    {
        await _peer.StartAsync(cancellation).ConfigureAwait(false);
        if (_plan.Cases.Contains(AvailabilityCase.Crash))
        {
            await RunCaseAsync("crash, empty", CrashAsync, cancellation).ConfigureAwait(false);
        }

        _progress.WriteLine($"{_size}: filling");
        await fill().ConfigureAwait(false);
        foreach (var chosen in _plan.Cases.Where(c => c != AvailabilityCase.Import).Order())
        {
            Func<CancellationToken, Task<string>> run = chosen switch
            {
                AvailabilityCase.Idle => IdleAsync,
                AvailabilityCase.Verify => VerifyAsync,
                AvailabilityCase.Backup => BackUpAsync,
                AvailabilityCase.Rolling => KillOneByOneAsync,
                AvailabilityCase.Crash => CrashAsync,
                _ => throw new UnreachableException(chosen.ToString()),
            };
            await RunCaseAsync(chosen.ToString().ToLowerInvariant(), run, cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>Runs a case when all nodes are up to date. A failure is a result too.</summary>
    private async Task RunCaseAsync(string name, Func<CancellationToken, Task<string>> run, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(_plan.CaseLimit);
        string result;
        try
        {
            var read = NodeRequest.Query("SELECT 1") with { Consistency = "strong" };
            foreach (var id in Ids)
            {
                await RetryAsync(() => _client.RunAsync(_peer.AddressOf(id), read, limit.Token), limit.Token).ConfigureAwait(false);
            }

            result = await run(limit.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            result = $"not finished within {Seconds(_plan.CaseLimit)}";
        }
        catch (Exception e) when (e is NodeFailure or ToolException)
        {
            result = $"failed: {e.Message}";
        }

        _results.Add(_size, name, result);
        _progress.WriteLine($"{_size}: {name}: {result}");
    }

    /// <summary>Repeats an idempotent request while the cluster is unavailable.</summary>
    private async Task RetryAsync(Func<Task> request, CancellationToken cancellation)
    {
        var started = Stopwatch.GetTimestamp();
        while (true)
        {
            try
            {
                await request().ConfigureAwait(false);
                return;
            }
            catch (NodeFailure) when (Stopwatch.GetElapsedTime(started) < _plan.CaseLimit)
            {
                await Task.Delay(_sampleInterval, cancellation).ConfigureAwait(false);
            }
        }
    }

    private Task CreateTenantsAsync(int count, CancellationToken cancellation)
    {
        var fill = NodeRequest.All([.. Enumerable.Range(0, TablesPerTenant).SelectMany(StatementsOf)]);
        var options = new ParallelOptions { MaxDegreeOfParallelism = TenantsAtOnce, CancellationToken = cancellation };
        return Parallel.ForAsync(0, count, options, async (i, token) =>
        {
            var name = string.Create(CultureInfo.InvariantCulture, $"tenant{i}");
            foreach (var request in new[] { NodeRequest.Exec($"CREATE DATABASE IF NOT EXISTS {name}"), fill with { Database = name } })
            {
                await RetryAsync(() => _client.RunAsync(Master, request, token), token).ConfigureAwait(false);
            }
        });

        static string[] StatementsOf(int table) =>
            [
                $"CREATE TABLE IF NOT EXISTS t{table} (id INTEGER PRIMARY KEY, value TEXT)",
                $"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {RowsPerTenantTable}) "
                    + $"INSERT OR IGNORE INTO t{table} SELECT i, hex(randomblob(16)) FROM n",
            ];
    }

    private async Task ImportAsync(int megabytes, CancellationToken cancellation)
    {
        var path = Path.Combine(_folder, "import.db");
        using (var connection = PlainSqlite.Open(path))
        {
            PlainSqlite.Run(connection, GrowthTable.Create);
            using var fill = connection.CreateCommand();
            fill.CommandText = GrowthTable.Fill;
            fill.Parameters.AddWithValue("?1", megabytes * 1_000_000L / RowBytes);
            fill.Parameters.AddWithValue("?2", new string('v', ValueBytes));
            await fill.ExecuteNonQueryAsync(cancellation).ConfigureAwait(false);
        }

        await RunCaseAsync("import", token => ImportAsync(path, token), cancellation).ConfigureAwait(false);
        File.Delete(path);
    }

    private async Task<string> ImportAsync(string path, CancellationToken cancellation)
    {
        var (before, fileBytes) = (DiskBytes(), new FileInfo(path).Length);
        var import = WhileWritingAsync(SendAsync, cancellation);
        var peak = await PeakAsync(import, DiskBytes).ConfigureAwait(false);
        var ratio = Report.Number((peak - before) / (double)fileBytes, "0.00");
        return $"{await import.ConfigureAwait(false)}, master's disk {ratio} times the file";

        long DiskBytes() => _peer.FilesOf(0).Values.Sum() + _peer.ProcessOf(0).DeletedFileBytes;

        async Task SendAsync()
        {
            var file = File.OpenRead(path);
            await using var _ = file.ConfigureAwait(false);
            await _client
                .SendAsync<RestoreAnswer>(Master, HttpMethod.Post, "/restore/imported", new UploadContent(file, _ => { }), cancellation)
                .ConfigureAwait(false);
        }
    }

    private async Task<string> IdleAsync(CancellationToken cancellation)
    {
        await Task.Delay(_plan.Load.WarmUp, cancellation).ConfigureAwait(false);
        var before = Ids.Select(id => _peer.ProcessOf(id).ProcessorTime).ToList();
        await Task.Delay(_plan.Load.Measured, cancellation).ConfigureAwait(false);
        var percent = Ids.Max(id => 100 * ((_peer.ProcessOf(id).ProcessorTime - before[id]) / _plan.Load.Measured));
        return $"{Report.Number(percent, "0.0")} % of a core on the busiest node";
    }

    private async Task<string> VerifyAsync(CancellationToken cancellation)
    {
        var outcome = "";
        var measured = await WatchAsync(CompareAsync, cancellation).ConfigureAwait(false);
        return $"{measured}, {outcome}";

        async Task CompareAsync()
        {
            try
            {
                outcome = (
                    await _client
                        .SendAsync<VerificationStatus>(Master, HttpMethod.Post, "/cluster/verify", new VerifyRequest(), cancellation)
                        .ConfigureAwait(false)
                ).Outcome;
            }
            catch (NodeFailure e)
            {
                outcome = $"failed: {e.Message}";
            }
        }
    }

    private Task<string> BackUpAsync(CancellationToken cancellation)
    {
        return WatchAsync(() => _client.GetBackupAsync(Master, null, "strong", DiscardAsync, cancellation), cancellation);

        static async Task<bool> DiscardAsync(HttpResponseMessage response, Stream body, Action progressed, CancellationToken token)
        {
            await body.CopyToAsync(Stream.Null, token).ConfigureAwait(false);
            return true;
        }
    }

    private Task<string> KillOneByOneAsync(CancellationToken cancellation) =>
        WhileWritingAsync(
            async () =>
            {
                var isReady = LoadConnection.Request("GET", "/health/ready", []);
                foreach (var id in Ids)
                {
                    _peer.Restart([id]);
                    await HttpLoad.UntilTakenAsync([_peer.AddressOf(id)], isReady, cancellation).ConfigureAwait(false);
                }
            },
            cancellation
        );

    private async Task<string> CrashAsync(CancellationToken cancellation)
    {
        _peer.Restart([.. Ids]);
        var probe = new WriteProbe(Ids.Select(_peer.AddressOf));
        await using var _ = probe.ConfigureAwait(false);
        return $"first write after {Seconds(await probe.MeasureAsync(cancellation).ConfigureAwait(false))}";
    }

    /// <summary>Like <see cref="WhileWritingAsync"/>, and adds the most open files and memory that any node had.</summary>
    private async Task<string> WatchAsync(Func<Task> action, CancellationToken cancellation)
    {
        var running = WhileWritingAsync(action, cancellation);
        var peaks = await Task.WhenAll(
                PeakAsync(running, () => Ids.Max(id => _peer.ProcessOf(id).OpenFileCount)),
                PeakAsync(running, () => Ids.Max(id => _peer.ProcessOf(id).ResidentBytes) >> 20)
            )
            .ConfigureAwait(false);
        return $"{await running.ConfigureAwait(false)}, {Report.Number(peaks[0], "N0")} open files, {Report.Number(peaks[1], "N0")} MiB";
    }

    /// <summary>Runs an action, and describes its duration and the longest pause of writes.</summary>
    private async Task<string> WhileWritingAsync(Func<Task> action, CancellationToken cancellation)
    {
        var probe = new WriteProbe(Ids.Select(_peer.AddressOf));
        await using var _ = probe.ConfigureAwait(false);
        await probe.MeasureAsync(cancellation).ConfigureAwait(false);
        var started = Stopwatch.GetTimestamp();
        await action().ConfigureAwait(false);
        var duration = Stopwatch.GetElapsedTime(started);

        // Followers may still be busy with the action.
        await Task.Delay(_plan.Load.WarmUp, cancellation).ConfigureAwait(false);
        return $"took {Seconds(duration)}, longest pause {Seconds(await probe.MeasureAsync(cancellation).ConfigureAwait(false))}";
    }
}
