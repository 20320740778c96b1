using DistDb.Data;
using DistDb.Data.Calls;
using DistDb.Data.Core;
using DistDb.Tools.Client;

namespace DistDb.Tools.ShowAll;

/// <summary>The replicas' responses to one query.</summary>
/// <param name="Answers">The responses; replicas that have failed are omitted.</param>
/// <param name="Refusals">Replicas that rejected the query, with the error.</param>
/// <param name="Agree">Whether all responses have the same content.</param>
/// <param name="AtOnePoint">Whether different responses are known to reflect the same log index, so that the difference is real.</param>
internal sealed record Reading(
    IReadOnlyList<(Replica Replica, RowsAnswer Answer)> Answers,
    IReadOnlyList<(Replica Replica, DistDbException Problem)> Refusals,
    bool Agree,
    bool AtOnePoint
);

/// <summary>
/// Reads the same data from several replicas at the same log index. While writes are being committed, replicas are at different indexes, so
/// a single mismatch proves nothing. Each read waits until all replicas have applied the highest index seen so far. A mismatch counts only
/// if the next read finds every replica still at that index: a response may include later entries than its index says, but none after the
/// index of a later response.
/// </summary>
internal sealed class ReplicaReader(ClusterClient client, IEnumerable<Replica> all, TimeSpan timeout) : IDisposable
{
    /// <summary>Maximum number of attempts during continuous writes; with the pauses, about two seconds.</summary>
    private const int AttemptsMax = 12;

    private static readonly TimeSpan _pauseMax = TimeSpan.FromMilliseconds(250);

    // Each replica is a cluster of its own for the provider, so that no other node answers in its place.
    private readonly Dictionary<Replica, Data.Cluster> _providers = all.ToDictionary(
        replica => replica,
        replica => client.CreateProviderCluster([replica.Address], retryTime: TimeSpan.Zero)
    );

    /// <summary>The lowest and highest log index of the responses used; (0, 0) before the first read.</summary>
    public (long Min, long Max) IndexRange { get; private set; }

    /// <summary>The highest log index seen on any replica; each read waits for it.</summary>
    public long HighestIndex { get; private set; }

    /// <summary>Sets the minimum log index for reads. A node must have applied it.</summary>
    public void WaitFor(long index) => HighestIndex = Math.Max(HighestIndex, index);

    /// <summary>Reads from all replicas. Sets <see cref="Replica.Failure"/> for a replica that cannot be read at all.</summary>
    public async Task<Reading> ReadAsync(
        IReadOnlyList<Replica> replicas,
        string database,
        Func<Replica, CallStatement> query,
        CancellationToken cancellation
    )
    {
        Reading? previous = null;
        for (var attempt = 0; ; attempt++)
        {
            var reading = await ReadOnceAsync(replicas, database, query, cancellation);
            if (reading.Agree || reading.Refusals.Count > 0)
            {
                return Use(reading);
            }

            if (previous is not null && OneIndex(previous) is { } index && index == OneIndex(reading))
            {
                return Use(previous with { AtOnePoint = true });
            }

            if (attempt == AttemptsMax - 1)
            {
                return Use(reading);
            }

            previous = reading;
            await Task.Delay(Pause(attempt), cancellation);
        }
    }

    /// <summary>Reads from one replica, at <see cref="HighestIndex"/> or later.</summary>
    /// <exception cref="DistDbException">The query failed, or the node did not respond.</exception>
    public async Task<RowsAnswer> QueryAsync(Replica replica, string database, CallStatement query, CancellationToken cancellation)
    {
        var call = new Call(CallKind.Query, [query with { Sql = OwnQuery.Prefix + query.Sql }])
        {
            Database = database,
            MinIndex = HighestIndex,
        };
        var answer = await _providers[replica].SendAsync(call, timeout, cancellation);
        return new(answer.Results[0].Columns!, answer.Results[0].Rows, answer.Index);
    }

    public void Dispose()
    {
        foreach (var provider in _providers.Values)
        {
            provider.Close();
        }
    }

    private async Task<Reading> ReadOnceAsync(
        IReadOnlyList<Replica> replicas,
        string database,
        Func<Replica, CallStatement> query,
        CancellationToken cancellation
    )
    {
        var outcomes = await Task.WhenAll(
            replicas.Where(replica => replica.Failure is null).Select(replica => SendAsync(replica, database, query(replica), cancellation))
        );
        var answers = outcomes.Where(outcome => outcome.Answer is not null).Select(outcome => (outcome.Replica, outcome.Answer!)).ToArray();
        var refusals = outcomes
            .Where(outcome => outcome.Problem is not null)
            .Select(outcome => (outcome.Replica, outcome.Problem!))
            .ToArray();
        foreach (var (_, answer) in answers)
        {
            WaitFor(answer.Index);
        }

        return new(answers, refusals, refusals.Length == 0 && answers.All(other => other.Item2.HasSameContent(answers[0].Item2)), false);
    }

    private async Task<(Replica Replica, RowsAnswer? Answer, DistDbException? Problem)> SendAsync(
        Replica replica,
        string database,
        CallStatement query,
        CancellationToken cancellation
    )
    {
        try
        {
            return (replica, await QueryAsync(replica, database, query, cancellation), null);
        }
        catch (DistDbException e) when (e.Code is ErrorCodes.SqlError or ErrorCodes.TooLarge or ErrorCodes.NoSuchDatabase)
        {
            // These errors are caused by the query; all others mean that the node failed.
            return (replica, null, e);
        }
        catch (DistDbException e)
        {
            replica.Failure = $"cannot be read: {e.Message.TrimEnd('.')}";
            return (replica, null, null);
        }
    }

    private Reading Use(Reading reading)
    {
        foreach (var (_, answer) in reading.Answers)
        {
            IndexRange =
                IndexRange == default
                    ? (answer.Index, answer.Index)
                    : (Math.Min(IndexRange.Min, answer.Index), Math.Max(IndexRange.Max, answer.Index));
        }

        return reading;
    }

    private static long? OneIndex(Reading reading)
    {
        var indexes = reading.Answers.Select(answer => answer.Answer.Index).Distinct().ToArray();
        return indexes.Length == 1 ? indexes[0] : null;
    }

    private static TimeSpan Pause(int attempt) =>
        TimeSpan.FromMilliseconds(Math.Min(_pauseMax.TotalMilliseconds, 10 * Math.Pow(2, attempt)));
}
