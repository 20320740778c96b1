using System.Diagnostics;
using DistDb.Bench.Compare;
using DistDb.Node.Telemetry;
using DistDb.Tools;

namespace DistDb.Bench.Applications;

/// <summary>Measures a workload on one system, and checks its invariants.</summary>
/// <param name="application">The workload; its tables must exist.</param>
/// <param name="target">The system.</param>
/// <param name="network">Counts the round trips; no other load may use it at the same time.</param>
internal sealed class ApplicationLoad(Application application, Target target, DelayedNetwork network)
{
    /// <summary>Runs clients, each with one transaction at a time.</summary>
    /// <exception cref="ToolException">An invariant does not hold.</exception>
    public async Task<ApplicationSample> RunAsync(int clientCount, LoadTime load, CancellationToken cancellation)
    {
        await using var own = new Session(target);
        var doneBefore = await ValueAsync(own, application.DoneCount);
        var roundTripsBefore = network.RoundTripCount;
        var started = Stopwatch.GetTimestamp();
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        end.CancelAfter(load.WarmUp + load.Measured);
        var running = Task.WhenAll(Enumerable.Range(0, clientCount).Select(_ => Task.Run(RunClientAsync, CancellationToken.None)));
        await Task.WhenAll(running, application.DisturbAsync(own, end.Token));
        cancellation.ThrowIfCancellationRequested();

        var roundTrips = network.RoundTripCount - roundTripsBefore;
        var clients = await running;
        var done = clients.Sum(client => client.Done);
        foreach (var equals in application.Invariants.Append([application.DoneCount, $"{doneBefore + done}"]))
        {
            await CheckAsync(own, equals);
        }

        var latencies = new LatencyHistogram();
        Array.ForEach(clients, client => latencies.Add(client.Latencies));
        return new(
            application.Name,
            clientCount,
            target.Name,
            latencies.Count / load.Measured.TotalSeconds,
            latencies.Percentile(0.99).TotalMilliseconds,
            (double)clients.Sum(client => client.Retries) / done,
            (double)roundTrips / done
        );

        async Task<(long Done, long Retries, LatencyHistogram Latencies)> RunClientAsync()
        {
            await using var session = new Session(target);
            var measured = new LatencyHistogram();
            long count = 0;
            do
            {
                var begun = Stopwatch.GetTimestamp();
                await application.RunAsync(session, Random.Shared);
                count++;
                if (Stopwatch.GetElapsedTime(started) - load.WarmUp is { Ticks: >= 0 } time && time < load.Measured)
                {
                    measured.Add(Stopwatch.GetElapsedTime(begun));
                }
            } while (!end.IsCancellationRequested);
            return (count, session.RetryCount, measured);
        }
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
