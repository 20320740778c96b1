using System.Collections.Concurrent;
using System.Diagnostics;
using DistDb.Tests.Support;
using DistDb.Tests.System;

namespace DistDb.Tests.Harness.Endurance;

/// <summary>
/// Runs an <see cref="EnduranceLoad"/> on three real nodes with tokens, backups and an archive, and watches their resources. The soak test
/// cannot find a slow leak, because it kills each node every few minutes.
/// </summary>
internal sealed class EnduranceRun
{
    private const int SampleCount = 240;
    private const int SamplesPerLine = 10;
    private const long MiB = 1 << 20;

    /// <summary>The share of an activity's steps that may fail. On a busy machine, an election now and then ends some requests.</summary>
    private const double FailuresMax = 0.02;

    private readonly ProcessCluster _cluster;
    private readonly TimeSpan _duration;
    private readonly Action<string> _print;
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly ConcurrentQueue<string> _findings = [];

    private EnduranceRun(ProcessCluster cluster, TimeSpan duration, Action<string> print) =>
        (_cluster, _duration, _print) = (cluster, duration, print);

    private bool AreNodesRunning => _cluster.Nodes.All(node => node.IsRunning);

    /// <param name="duration">How long the load lasts. In less than an hour, the disk may still be filling up to its limits.</param>
    /// <param name="print">Receives the progress, each failed step, and the tables of results.</param>
    /// <returns>The problems that were found.</returns>
    public static async Task<IReadOnlyCollection<string>> RunAsync(TimeSpan duration, Action<string> print)
    {
        // The nodes run in the cluster's folder. With the default limits, their files would rightly grow for hours.
        const string Settings =
            "--backup-to backups --backup-every 5m --backup-keep 3 --archive archive --archive-prune "
            + "--history 5000 --changes-bytes 1048576 --log-tail 10000 --clock-offset-file clock";
        await using var cluster = ProcessCluster.Create(2, _ => Settings.Split(' '), _ => Tenant.Environment);
        foreach (var node in cluster.Nodes)
        {
            node.Authenticate(GuardedCluster.Admin);
        }

        await AdvanceClocksAsync(cluster, count: 0);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        var load = await EnduranceLoad.CreateAsync(cluster);
        var run = new EnduranceRun(cluster, duration, print);
        try
        {
            await Task.WhenAll([
                run.WatchAsync(),
                run.RepeatAsync("clock", pause: 0.25, (_, count) => AdvanceClocksAsync(cluster, count)),
                .. load.Activities.Select(a => Task.Run(() => run.RepeatAsync(a.Name, a.Pause, a.Step))),
            ]);
            await run.CheckNodesAsync();
        }
        catch (Exception e)
        {
            run._findings.Enqueue(e.ToString());
        }

        if (!run._findings.IsEmpty)
        {
            cluster.KeepsFiles = true;
            await File.WriteAllTextAsync(Path.Combine(cluster.Folder, "nodes.log"), cluster.Logs);
            print($"The nodes' files and nodes.log are kept in {cluster.Folder}");
        }

        return run._findings;
    }

    /// <summary>
    /// Idempotency keys are kept for a day, and that is no setting. At most a minute of a jump counts, so a day passes in small steps.
    /// </summary>
    private static async Task AdvanceClocksAsync(ProcessCluster cluster, long count)
    {
        var path = Path.Combine(cluster.Folder, "clock");
        await File.WriteAllTextAsync(path + ".new", $"{count * 40 * TimeSpan.MillisecondsPerSecond}");
        File.Move(path + ".new", path, overwrite: true);
    }

    private static long SizeInMiB(string folder) =>
        Directory.Exists(folder)
            // A file that was deleted since it was listed no longer exists.
            ? new DirectoryInfo(folder).EnumerateFiles("*", SearchOption.AllDirectories).Sum(file => file.Exists ? file.Length : 0) / MiB
            : 0;

    private async Task RepeatAsync(string name, double pause, Func<ProcessNode, long, Task> step)
    {
        var (count, failures) = (0, 0);
        for (; _clock.Elapsed < _duration && AreNodesRunning; count++)
        {
            try
            {
                await step(_cluster[count % _cluster.Nodes.Count], count);
            }
            catch (Exception e)
            {
                failures++;
                _print($"{_clock.Elapsed:hh\\:mm\\:ss}  {name} has failed: {e.Message.Split('\n')[0]}");
            }

            await Task.Delay(TimeSpan.FromSeconds(Math.Clamp((_duration - _clock.Elapsed).TotalSeconds, 0, pause)));
        }

        _print($"{name}: {count} times, {failures} failed");
        if (failures > count * FailuresMax)
        {
            _findings.Enqueue($"{name} has failed {failures} of {count} times.");
        }
    }

    private async Task WatchAsync()
    {
        List<Gauge> gauges =
        [
            .. _cluster.Nodes.Select(node => new Gauge($"node {node.Id}, memory in MiB", 16, () => node.MemoryBytes / MiB)),
            .. _cluster.Nodes.Select(node => new Gauge($"node {node.Id}, handles", 16, () => node.HandleCount)),
            .. _cluster.Nodes.Select(node => new Gauge($"node {node.Id}, disk in MiB", 16, () => SizeInMiB(node.Folder))),
            new("backups in MiB", 16, () => SizeInMiB(Path.Combine(_cluster.Folder, "backups"))),
            new("archive in MiB", 16, () => SizeInMiB(Path.Combine(_cluster.Folder, "archive"))),
        ];
        _print($"The columns: {string.Join("; ", gauges.Select(gauge => gauge.Name))}");
        using var timer = new PeriodicTimer(_duration / SampleCount);
        for (var i = 0; i < SampleCount; i++)
        {
            if (!AreNodesRunning)
            {
                return;
            }

            var line = string.Concat(gauges.Select(gauge => $"{gauge.Sample(), 6}"));
            if (i % SamplesPerLine == 0)
            {
                _print($"{_clock.Elapsed:hh\\:mm\\:ss}{line}");
            }

            await timer.WaitForNextTickAsync();
        }

        _print($"The median of each quarter of the run, and the maximum:\n{string.Join('\n', gauges)}");
        foreach (var gauge in gauges.Where(gauge => gauge.KeepsGrowing))
        {
            _findings.Enqueue($"This keeps growing: {gauge.Name}.");
        }
    }

    private async Task CheckNodesAsync()
    {
        _cluster.Nodes.Where(node => !node.IsRunning).Select(node => node.Id).Should().BeEmpty("no node may end by itself");
        (await _cluster.Master.VerifyAsync(repair: false)).Text.Should().Contain("\"outcome\":\"equal\"");
        _cluster.Nodes.SelectMany(node => node.QuarantineFiles).Should().BeEmpty("no replica may have needed a repair");
    }
}
