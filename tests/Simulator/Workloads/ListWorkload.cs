using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Host;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using DistDb.Tests.Checkers.Linearizability;
using DistDb.Tests.Checkers.Serializability;
using DistDb.Tests.Support;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>All kinds of transactions and reads on a few lists in one database. They must be strictly serializable.</summary>
internal sealed class ListWorkload(RandomCluster cluster) : Workload(cluster)
{
    private const int ClientCount = 4;

    private static readonly long[] _keys = [1, 2, 3, 4];

    private readonly string _database = cluster.Random.Pick(RandomCluster.Databases);
    private readonly List<Operation<ListTransaction>> _history = [];

    // The last acknowledged append, and its entry.
    private (ListStep.Append Step, LogIndex Index)? _latest;

    public override IReadOnlyList<string> Databases => [_database];

    public override IReadOnlyList<string> Schema => [ListSql.Schema];

    public override IEnumerable<Task> Start(CancellationToken stop) =>
        Enumerable.Range(0, ClientCount).Select(client => RepeatAsync(() => StepAsync($"client {client}"), 0.3, stop));

    public override async Task CheckAsync()
    {
        var invoked = Now;
        var last = await Cluster.QueryUntilDoneAsync(_database, ListSql.Read(_keys));
        _history.Add(new("last look", new(ReadsOf(_keys, last.Rows)), Outcome.Done, invoked, Now));
        var anomalies = SerializabilityChecker.Check(_history);
        Require(anomalies.Count == 0, string.Join('\n', anomalies));
    }

    private static ListStep.Read[] ReadsOf(long[] keys, RowSet rows) =>
        [.. keys.Zip(rows.Rows[0], (key, column) => ListSql.Parse(key, column.Text))];

    private async Task StepAsync(string client)
    {
        var invoked = Now;
        var (outcome, transaction) = await Random.Pick(WriteAsync, ReadAsync, InteractAsync, InteractAsync)();
        _history.Add(new(client, transaction, outcome, invoked, Now));
    }

    private async Task<(Outcome, ListTransaction)> WriteAsync()
    {
        var steps = ListSql.Draw(Random, _keys, appendProbability: 1, Cluster.NextNumber);
        var write = RandomCluster.Write(_database, [.. steps.Select(ListSql.Of)]);
        var result = await (Random.Next(2) == 0 ? SendWithKeyAsync(write) : SendAsync(write));
        _latest = result is WriteResult.Done done ? ((ListStep.Append)steps[^1], done.Index) : _latest;
        return (OutcomeOf(result), new(steps));
    }

    /// <summary>A strong read, or one that may be stale but must show the write whose index it names.</summary>
    private async Task<(Outcome, ListTransaction)> ReadAsync()
    {
        var latest = _latest;
        var consistency = Random.Pick<ReadConsistency>(
            Cluster.DrawLinearizable(),
            Cluster.DrawLinearizable(),
            new(MinIndex: latest?.Index ?? Cluster.SetUpAt),
            new(MinIndex: latest?.Index ?? Cluster.SetUpAt, StalenessMax: TimeSpan.FromMilliseconds(200))
        );
        if (await Cluster.QueryAsync(await Cluster.DrawProcessAsync(), _database, ListSql.Read(_keys), consistency) is not { } result)
        {
            return (Outcome.NotDone, new());
        }

        var reads = ReadsOf(_keys, result.Rows);
        Require(
            latest is not var (append, _) || reads.Any(read => read.Elements.Contains(append.Element)),
            $"A read with {consistency} lacks the acknowledged write {latest}."
        );
        return (Outcome.Done, new(reads) { IsStrict = consistency.IsStrong });
    }

    private async Task<(Outcome, ListTransaction)> InteractAsync()
    {
        var mode = Random.Pick(Enum.GetValues<TransactionMode>());
        var plan = ListSql.Draw(Random, _keys, appendProbability: mode == TransactionMode.ReadOnly ? 0 : 0.5, Cluster.NextNumber);
        var process = await Cluster.DrawProcessAsync();
        var invoked = Now;
        List<ListStep> steps = [];
        var start = Cluster.Promises.Begin(process, _database);
        var result = await process.RequestAsync(node => RunAsync(node, mode, plan, steps));
        Cluster.Promises.CheckWrite(start, RandomCluster.Write(_database), steps.Any(step => step is ListStep.Append) ? result : null);
        Cluster.Judge(
            process,
            $"{mode} transaction: {string.Join(", ", steps)}",
            (result as WriteResult.NotDone)?.Failure,
            TransactionErrors
        );
        Cluster.Count($"transaction: {mode}, {OutcomeOf(result)}");

        if (result is null)
        {
            // A killed process may have read files that no longer count.
            return (Outcome.Unknown, new([.. steps.OfType<ListStep.Append>()]));
        }

        if (OutcomeOf(result) != Outcome.Done)
        {
            // A client may act on what it has read, even if its transaction then fails or is rolled back.
            _history.Add(new("unfinished transaction", new([.. CommittedReadsOf(steps)]), Outcome.Done, invoked, Now));
        }

        return (OutcomeOf(result), new(steps));
    }

    /// <summary>The reads of a transaction, without the elements that it has appended itself.</summary>
    private static IEnumerable<ListStep.Read> CommittedReadsOf(List<ListStep> steps) =>
        steps
            .OfType<ListStep.Read>()
            .Select(read => read with { Elements = [.. read.Elements.Except(steps.OfType<ListStep.Append>().Select(own => own.Element))] });

    /// <summary>Runs a transaction, and adds its appends and the results of its reads to <paramref name="steps"/>.</summary>
    private async Task<WriteResult> RunAsync(ClusterNode node, TransactionMode mode, ListStep[] plan, List<ListStep> steps)
    {
        var limit = Cluster.RequestTimeout;
        TransactionOptions options = new()
        {
            Database = _database,
            Mode = mode,
            Client = ClientAddress.Application,
            MinIndex = Cluster.SetUpAt,
            MayUseLease = Cluster.Settings.UsesLeases,
            IsStrong = true,
            LocksAtFirstWrite = mode == TransactionMode.Deferred && plan.Length % 2 == 0,
        };
        using var transaction = node.Transactions.Open(options, out var refusal);
        if ((refusal ?? await transaction!.BeginAsync(limit, isStatementNext: Random.Next(2) == 0, default)) is { } failure)
        {
            return new WriteResult.NotDone(failure);
        }

        foreach (var step in plan)
        {
            // Some clients forget their transaction for a while, and some undo a statement that would spoil the list.
            var pause = Cluster.Loop.Draw(TimeSpan.FromSeconds(Random.Next(50) == 0 ? 3 : 0.01));
            if (
                (mode == TransactionMode.Immediate || options.LocksAtFirstWrite)
                && pause.TotalSeconds > 0.1
                && Cluster.Loop.Now + pause > Cluster.HeldUntil
            )
            {
                Cluster.HeldUntil = Cluster.Loop.Now + pause;
            }

            await Cluster.Loop.DelayAsync(pause);
            string[] undone =
                step is ListStep.Append && Random.Next(8) == 0 ? ["SAVEPOINT s", "DELETE FROM lists", "ROLLBACK TO s", "RELEASE s"] : [];
            steps.AddRange(step is ListStep.Append ? [step] : []);
            StepOutcome outcome = default;
            foreach (var sql in undone.Append(ListSql.Of(step)))
            {
                if ((outcome = await transaction!.RunAsync(RandomCluster.Sql(sql), limit, default)).Failure is { } failed)
                {
                    return new WriteResult.NotDone(failed);
                }
            }

            steps.AddRange(step is ListStep.Read ? ReadsOf([step.Key], outcome.Result!.Rows!) : []);
        }

        return Random.Next(10) == 0
            ? new WriteResult.NotDone(new(FailureCode.Cancelled, "The client has rolled it back."))
            : await transaction!.CommitAsync(limit, default);
    }
}
