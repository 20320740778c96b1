using System.Diagnostics;
using DistDb.Bench.Compare;
using DistDb.Node.Machine.Telemetry;
using DistDb.Tools;

namespace DistDb.Bench.Applications;

/// <summary>Measures a workload on one system, and checks its invariants.</summary>
/// <param name="application">The workload; its tables must exist.</param>
/// <param name="target">The system.</param>
internal sealed class ApplicationLoad(Application application, Target target)
{
    /// <summary>Whether each transaction or request opens its own connection. By default, a client keeps one.</summary>
    public bool ConnectsForEachRun { get; init; }

    /// <summary>Runs clients, each with one transaction at a time.</summary>
    /// <exception cref="ToolException">An invariant does not hold.</exception>
    public async Task<ApplicationSample> RunAsync(int clientCount, LoadTime load, CancellationToken cancellation)
    {
        await using var own = new Session(target);
        var doneBefore = application.DoneCount is null ? 0 : await ValueAsync(own, application.DoneCount);
        var started = Stopwatch.GetTimestamp();
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        end.CancelAfter(load.WarmUp + load.Measured);
        var busy = ProcessorLoad.MeasureAsync(target.Servers, load, cancellation);
        var running = Task.WhenAll(Enumerable.Range(0, clientCount).Select(_ => Task.Run(RunClientAsync, CancellationToken.None)));
        await Task.WhenAll(running, busy, application.DisturbAsync(own, end.Token));
        cancellation.ThrowIfCancellationRequested();

        var clients = await running;
        var done = clients.Sum(client => client.Done);
        string[][] counted = application.DoneCount is { } doneCount
            ?
            [
                [doneCount, $"{doneBefore + done}"],
            ]
            : [];
        foreach (var equals in application.Invariants.Concat(counted))
        {
            await CheckAsync(own, equals);
        }

        await application.CleanUpAsync(own);
        var latencies = new LatencyHistogram();
        Array.ForEach(clients, client => latencies.Add(client.Latencies));
        var perSecond = clients.Sum(client => client.Measured) * application.OperationsPerRun / load.Measured.TotalSeconds;
        var p99Ms = latencies.Percentile(0.99).TotalMilliseconds;
        return ApplicationSample.Of(application.Name, clientCount, target.Name, perSecond, p99Ms, await busy) with
        {
            Retries = (double)clients.Sum(client => client.Retries) / done,
        };

        async Task<(long Done, double Measured, long Retries, LatencyHistogram Latencies)> RunClientAsync()
        {
            await using var session = new Session(target);
            var times = new LatencyHistogram();
            var (count, measured) = (0L, 0.0);
            do
            {
                var begun = Stopwatch.GetElapsedTime(started);
                await application.RunAsync(session, Random.Shared);
                if (ConnectsForEachRun)
                {
                    await session.CloseAsync();
                }

                var ended = Stopwatch.GetElapsedTime(started);
                count++;
                if (MeasuredShare(begun, ended, load) is > 0 and var share)
                {
                    measured += share;
                    times.Add(ended - begun);
                }
            } while (!end.IsCancellationRequested);
            return (count, measured, session.RetryCount, times);
        }
    }

    /// <summary>
    /// Returns the part of a run, from 0 to 1, that lies in the measured period. A bulk load can take a second, so counting only whole runs
    /// would turn a small difference into two runs against three.
    /// </summary>
    private static double MeasuredShare(TimeSpan begun, TimeSpan ended, LoadTime load)
    {
        var inside = Math.Min(ended.Ticks, (load.WarmUp + load.Measured).Ticks) - Math.Max(begun.Ticks, load.WarmUp.Ticks);
        return inside > 0 ? (double)inside / (ended - begun).Ticks : 0;
    }

    private static Task<long> ValueAsync(Session session, string expression) => session.NumberAsync($"SELECT ({expression})");

    private async Task CheckAsync(Session session, string[] equals)
    {
        var expected = await ValueAsync(session, equals[0]);
        foreach (var other in equals.Skip(1))
        {
            if (await ValueAsync(session, other) is var value && value != expected)
            {
                throw new ToolException(
                    $"{target.Name} violates an invariant of {application.Name}: ({equals[0]}) is {expected}, but ({other}) is {value}.",
                    ExitCode.Failure
                );
            }
        }
    }
}
