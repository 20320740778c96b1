using System.Diagnostics;
using System.Net;
using System.Runtime;
using DistDb.Bench.Compare;

namespace DistDb.Bench.Breadth;

/// <summary>Starts the systems, and runs jobs on each of them in turn. Disposing stops the systems.</summary>
/// <param name="folder">The folder for all files; every user must be able to enter it.</param>
/// <param name="rounds">The results are the medians of this many runs.</param>
/// <param name="warmUpMax">The longest warm-up of a job on one system.</param>
/// <param name="cancellation">Cancels the benchmark.</param>
internal sealed class BreadthRun(string folder, int rounds, TimeSpan warmUpMax, CancellationToken cancellation) : IAsyncDisposable
{
    /// <summary>The runtime optimizes code in waves, which are at least 100 ms apart.</summary>
    private static readonly TimeSpan _quietTime = TimeSpan.FromMilliseconds(500);

    private readonly List<Peer> _servers = [];
    private int _trialCount;

    /// <param name="jobs">The jobs.</param>
    /// <param name="sizes">The numbers of rows.</param>
    /// <param name="seed">Selects the values of the rows.</param>
    /// <param name="hasPostgres">Whether PostgreSQL is measured too.</param>
    /// <exception cref="Tools.ToolException">A system does not start, or a job fails or has a wrong result.</exception>
    public async Task<List<JobResult>> RunAsync(IReadOnlyList<BreadthJob> jobs, IReadOnlyList<int> sizes, int seed, bool hasPostgres)
    {
        Console.Error.WriteLine("starting the systems, and loading the rows");
        Dataset[] datasets = [.. sizes.Select(size => new Dataset(size, seed, FolderOf($"rows-{size}")))];
        var postgres = hasPostgres ? await LoadAsync(await StartPostgresAsync(), datasets) : null;
        var file = await LoadAsync(new FileSite(FolderOf("file"), cancellation), datasets);

        List<JobResult> results = [];
        foreach (var group in jobs.GroupBy(job => job.IsEmbedded))
        {
            var distDb = await LoadAsync(await StartDistDbAsync(isEmbedded: group.Key), datasets);
            foreach (var (job, data) in group.SelectMany(job => datasets.Select(data => (job, data))))
            {
                if (job.NeedsWarmUp && data == datasets[0])
                {
                    await WarmUpAsync(job, data, [distDb, postgres, file]);
                }

                Console.Error.Write($"{job.Name}, {data.RowCount / job.Divisor}: ");
                var costs = await MeasureAsync(job, data, [distDb, postgres, file]);
                Console.Error.WriteLine(string.Join(", ", costs.Select(cost => cost is null ? "-" : $"{cost.Seconds:0.000} s")));
                results.Add(new(job, data.RowCount, costs[0]!, costs[1], costs[2]));
            }

            // Its periodic work would count as this process's time in the jobs of the other cluster.
            _servers.Remove(distDb.Servers!);
            await distDb.Servers!.DisposeAsync();
        }

        return results;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var servers in _servers)
        {
            await servers.DisposeAsync();
        }
    }

    private static async Task<Site> LoadAsync(Site site, Dataset[] datasets)
    {
        foreach (var data in datasets)
        {
            await site.LoadAsync(data);
        }

        await site.SettleAsync();
        return site;
    }

    private Task StartAsync(Peer servers)
    {
        _servers.Add(servers);
        return servers.StartAsync(cancellation);
    }

    private async Task<Site> StartPostgresAsync()
    {
        var servers = new PostgresPeer(FolderOf("postgresql"));
        await StartAsync(servers);
        return new PostgresSite(servers, FolderOf("postgresql"), cancellation);
    }

    private async Task<Site> StartDistDbAsync(bool isEmbedded)
    {
        var own = FolderOf(isEmbedded ? "embedded" : "distdb");
        var cluster = isEmbedded
            ? new DistDbPeer(own) { Route = port => port, RouteToEmbedded = port => new(IPAddress.Loopback, port) }
            : new DistDbPeer(own);
        await StartAsync(cluster);
        await cluster.ChooseLeaderAsync(isMaster: !isEmbedded, cancellation);
        return new DistDbSite(cluster, await cluster.PortsFromLeaderAsync(cancellation), own, cancellation);
    }

    /// <summary>Runs a job that writes once, and one that only reads until the runtime has optimized its code.</summary>
    private async Task WarmUpAsync(BreadthJob job, Dataset data, Site?[] sites)
    {
        foreach (var site in sites.OfType<Site>().Where(job.RunsOn))
        {
            if (job.Start != Start.Missing)
            {
                await MeasureAsync(job, NewTrial(site, data));
                continue;
            }

            var runAsync = await job.BeginAsync(NewTrial(site, data));
            var (total, quiet) = (Stopwatch.StartNew(), Stopwatch.StartNew());
            for (var compiled = JitInfo.GetCompilationTime(); quiet.Elapsed < _quietTime && total.Elapsed < warmUpMax; await runAsync())
            {
                if (JitInfo.GetCompilationTime() - compiled > _quietTime / 50)
                {
                    compiled = JitInfo.GetCompilationTime();
                    quiet.Restart();
                }
            }
        }
    }

    private Trial NewTrial(Site site, Dataset data) => new(site, data, $"work{++_trialCount}");

    private async Task<Cost?[]> MeasureAsync(BreadthJob job, Dataset data, Site?[] sites)
    {
        var runs = sites.OfType<Site>().ToDictionary(site => site, _ => new List<Cost>());
        for (var round = 0; round < rounds; round++)
        {
            foreach (var site in sites.OfType<Site>().Where(job.RunsOn))
            {
                runs[site].Add(await MeasureAsync(job, NewTrial(site, data)));
            }
        }

        return Array.ConvertAll(sites, site => site is null ? null : Cost.Summarize(runs[site]));
    }

    private static async Task<Cost> MeasureAsync(BreadthJob job, Trial trial)
    {
        var site = trial.Site;
        if (job.Start != Start.Missing)
        {
            await site.CreateAsync(trial.Work, job.Start == Start.Copy ? trial.Data.Database : null);
        }

        if (job.Start == Start.Table)
        {
            await site.ExecuteAsync(trial.Work, Dataset.CreateTable);
        }

        await (job.PrepareAsync?.Invoke(trial) ?? Task.CompletedTask);
        var runAsync = await job.BeginAsync(trial);
        await site.SettleAsync();
        PeerProcess[] nodes = site is DistDbSite ? [.. site.Servers!.Running] : [];
        Array.ForEach(nodes, node => node.ResetPeak());

        // Reading the servers' time takes milliseconds, so it is outside of the client's period.
        var serversBefore = site.Servers?.ProcessorTime;
        var (clientBefore, started) = (PeerProcess.OwnProcessorTime, Stopwatch.GetTimestamp());
        await runAsync();
        var (elapsed, client) = (Stopwatch.GetElapsedTime(started), PeerProcess.OwnProcessorTime - clientBefore);
        await site.SettleAsync();
        var cost = new Cost(
            elapsed.TotalSeconds,
            (client + (site.Servers?.ProcessorTime - serversBefore ?? TimeSpan.Zero)).TotalSeconds,
            nodes.Max(node => (long?)node.PeakBytes),
            job is CommandJob ? site.CommandBytes : null
        );

        await (job.CheckAsync?.Invoke(trial) ?? Task.CompletedTask);
        await site.DropAsync(trial.Work);
        return cost;
    }

    private string FolderOf(string name) => CompareCommand.FolderOf(folder, name);
}
