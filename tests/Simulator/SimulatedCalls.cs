using DistDb.Data;
using DistDb.Data.Calls;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;

namespace DistDb.Tests.Simulator;

/// <summary>
/// Connects the provider's <see cref="Cluster"/>, which decides about retries and outcomes, with simulated nodes. It carries only writes
/// without parameters and results. The provider leaves its context at each wait, so its tasks are completed without one: it then continues
/// on the same thread, and stays in the simulation.
/// </summary>
internal sealed class SimulatedCalls(RandomCluster cluster) : TimeProvider, ICallTransport
{
    private readonly List<Task> _attempts = [];

    public override long TimestampFrequency => cluster.Time.TimestampFrequency;

    /// <summary>Completes when no attempt is on its way, including those that their clients have given up.</summary>
    public Task Drained => Task.WhenAll(_attempts);

    /// <summary>Creates the state of a new client, with the current members in a random order.</summary>
    public Cluster Connect(HttpClient unused) =>
        new(
            [.. cluster.Random.Shuffled(cluster.Members).Select(machine => SimulatedCluster.AddressOf(machine.Id))],
            new(unused, token: null, given: [])
        )
        {
            Transport = this,
            Time = this,
            Random = cluster.Random,
        };

    /// <summary>Sends an attempt to a node, sometimes through a slow proxy. It goes on if its client stops waiting.</summary>
    /// <returns>The answer; null if there is none in time.</returns>
    public async Task<T?> AttemptAsync<T>(SimulatedMachine machine, Func<SimulatedProcess, Task<T?>> request)
        where T : class
    {
        var attempt = DeliverAsync();
        _attempts.RemoveAll(earlier => earlier.IsCompletedSuccessfully);
        _attempts.Add(attempt);

        // A client gives up a silent connection soon. While a proxy answers its pings, only the client's own timeout ends the wait.
        await Task.WhenAny(attempt, cluster.Loop.DelayAsync(TimeSpan.FromSeconds(cluster.Random.Pick(0.5, 0.5, 0.5, 3))));
        return attempt.IsCompleted && cluster.Random.Next(10) > 0 ? await attempt : null;

        async Task<T?> DeliverAsync()
        {
            await cluster.PauseAsync(cluster.Random.Next(4) == 0 ? 3 : 0.001);
            return machine.Node is null ? null : await request(machine.Process!);
        }
    }

    public Task<Answer> CallAsync(Uri server, Call call, CancellationToken cancellation)
    {
        var answer = new TaskCompletionSource<Answer>();
        cluster.Loop.Post(() => _ = cluster.FailFastAsync(AnswerAsync()));
        return answer.Task.WaitAsync(cancellation);

        async Task AnswerAsync()
        {
            var machine = cluster.Machines.Single(machine => SimulatedCluster.AddressOf(machine.Id) == server);
            var write = RandomCluster.Write(call.Database, [.. call.Statements.Select(statement => statement.Sql)]) with
            {
                IdempotencyKey = call.Id,
                IsTransaction = true,
            };
            var result = await AttemptAsync(machine, process =>
                cluster.WriteAsync(process, write, Node.Commands.FailureCode.Constraint, Node.Commands.FailureCode.IdReused)
            );
            WithoutContext(() =>
            {
                if (cancellation.IsCancellationRequested)
                {
                    cluster.Count("provider: its own timeout");
                }
                else if (result is WriteResult.Done { Index: var index })
                {
                    answer.SetResult(new([], index.Value));
                }
                else if (result is WriteResult.NotDone { Failure: var failure } && Problem.Of(failure.Code) is var (code, status, _))
                {
                    answer.SetException(NodeFailure.Of(server, new(code, status, failure.Detail)));
                }
                else
                {
                    answer.SetException(NodeFailure.Unreachable(server, "it is silent", mayBeDone: true));
                }
            });
        }
    }

    public override long GetTimestamp() => cluster.Time.GetTimestamp();

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        cluster.Time.CreateTimer(_ => WithoutContext(() => callback(state)), null, dueTime, period);

    private void WithoutContext(Action complete)
    {
        SynchronizationContext.SetSynchronizationContext(null);
        complete();
        cluster.Loop.RenewContext();
    }
}
