using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Lanes.Transactions;
using DistDb.Tests.Checkers.Linearizability;
using DistDb.Tests.Support;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// Slow transactions, so that most new leaders have to resume one (docs/design/transactions.md). Each appends to a chain what it has seen
/// of that chain. So the rows show whether the transactions were serializable, complete, and committed once, with the values that their
/// clients were told.
/// </summary>
internal sealed class ResumptionWorkload(RandomCluster cluster) : Workload(cluster)
{
    private const string Count = "SELECT count(*) FROM chain";

    private readonly string _database = cluster.Random.Pick(RandomCluster.Databases);
    private readonly List<(long Number, List<long> Values, Outcome Outcome)> _transactions = [];

    public override IReadOnlyList<string> Databases => [_database];

    public override IReadOnlyList<string> Schema => ["CREATE TABLE chain(number, seen, value)"];

    public override IEnumerable<Task> Start(CancellationToken stop) =>
        [RepeatAsync(StepAsync, 0.05, stop), RepeatAsync(StepAsync, 0.05, stop)];

    public override async Task CheckAsync()
    {
        var rows = (await Cluster.QueryUntilDoneAsync(_database, "SELECT number, seen, value FROM chain ORDER BY rowid")).Rows.Rows;
        Require(rows.Index().All(row => row.Item[1].Integer == row.Index), "A transaction was committed on other data than it has seen.");
        var found = rows.ToLookup(row => row[0].Integer, row => row[2].Integer);
        foreach (var (number, values, outcome) in _transactions)
        {
            RequireCount(outcome, found.Contains(number) ? 1 : 0, $"the transaction {number}");
            Require(
                !found.Contains(number) || found[number].SequenceEqual(values),
                $"The transaction {number} has other rows than it has seen."
            );
        }
    }

    /// <summary>
    /// Replaces the leader while a transaction has the write lock and a writer waits for it. The cluster must have no other faults. Then
    /// neither may fail.
    /// </summary>
    /// <param name="origin">The node of the transaction's client.</param>
    /// <param name="replaceLeader">Ends when another node leads.</param>
    public async Task SurviveAsync(SimulatedProcess origin, Func<Task> replaceLeader)
    {
        Task? waiting = null;
        var isReplaced = false;
        var result = await TransactAsync(origin, NewOptions() with { Mode = TransactionMode.Immediate }, async () =>
        {
            waiting = SendAsync(RandomCluster.Write(_database, $"INSERT INTO chain SELECT 0, ({Count}), 0"));
            await Cluster.PauseAsync(0.01);
            isReplaced = true;
            await replaceLeader();
        });
        await (waiting ?? Task.CompletedTask);
        Require(!isReplaced || result is WriteResult.Done, $"A transaction has not survived a change of the leader: {result}");
    }

    private async Task StepAsync()
    {
        var mode = Random.Pick(TransactionMode.Immediate, TransactionMode.Deferred, TransactionMode.Concurrent);
        var options = NewOptions() with { Mode = mode, LocksAtFirstWrite = mode == TransactionMode.Deferred && Random.Next(2) == 0 };
        await TransactAsync(await Cluster.DrawProcessAsync(), options with { Duration = TimeSpan.FromMilliseconds(500) }, () =>
            Cluster.PauseAsync(0.05)
        );
    }

    private TransactionOptions NewOptions() =>
        new()
        {
            Database = _database,
            Client = ClientAddress.Application,
            MinIndex = Cluster.SetUpAt,
        };

    private async Task<WriteResult?> TransactAsync(SimulatedProcess process, TransactionOptions options, Func<Task> inTheMiddle)
    {
        var (number, limit) = (Cluster.NextNumber(), Cluster.RequestTimeout);
        List<long> values = [];
        var result = await process.RequestAsync(async node =>
        {
            using var transaction = node.Transactions.Open(options, out var refusal);
            var step = (refusal ?? await transaction!.BeginAsync(limit, default)) is { } failure
                ? new StepOutcome(null, failure)
                : await transaction!.RunAsync(RandomCluster.Sql(Count), limit, default);
            var (seen, term) = (step.Result?.Rows!.Rows[0][0].Integer, node.Monitor.View.Term);
            for (var count = Random.Next(1, 4); step.Failure is null && values.Count < count; )
            {
                var sql = $"INSERT INTO chain VALUES ({number}, {seen + values.Count}, random()) RETURNING value";
                step = await transaction!.RunAsync(RandomCluster.Sql(sql), limit, default);
                values.AddRange(step.Result is { } inserted ? [inserted.Rows!.Rows[0][0].Integer] : []);
                await (values.Count == 1 && step.Failure is null ? inTheMiddle() : Task.CompletedTask);
            }

            var ended = step.Failure is null ? await transaction!.CommitAsync(limit, default) : new WriteResult.NotDone(step.Failure);
            if (node.Monitor.View.Term > term && values.Count > 0)
            {
                Cluster.Count($"resumed transaction: {OutcomeOf(ended)}");
            }

            return ended;
        });
        Cluster.Judge(process, $"chain {number}", (result as WriteResult.NotDone)?.Failure, TransactionErrors);
        _transactions.Add((number, values, OutcomeOf(result)));
        return result;
    }
}
