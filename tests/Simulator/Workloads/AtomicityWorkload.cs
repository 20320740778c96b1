using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Host;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Requests.Transactions;
using DistDb.Tests.Checkers.Linearizability;
using DistDb.Tests.Support;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// Writes and transactions that insert numbers, and then fail or undo a part. What is undone must be neither in the table nor in its feed.
/// A transaction commits the random values that its client has seen, and its stage and its key tell the truth about the commit.
/// </summary>
internal sealed class AtomicityWorkload : Workload
{
    private const string Orphan = "INSERT INTO wholes VALUES (1, 2)";

    private readonly string _database;
    private readonly FeedWorkload _feed;
    private readonly Dictionary<long, Outcome> _outcomes = [];

    public AtomicityWorkload(RandomCluster cluster)
        : base(cluster)
    {
        _database = Random.Pick(RandomCluster.Databases);
        _feed = new(cluster, _database, "parts");
    }

    public override IReadOnlyList<string> Databases => [_database];

    public override IReadOnlyList<string> Schema =>
        [
            "CREATE TABLE parts(number INTEGER NOT NULL)",
            $"CREATE TABLE wholes(id INTEGER UNIQUE, parent REFERENCES wholes(id) {Random.Pick("", "DEFERRABLE INITIALLY DEFERRED")})",
        ];

    public override IEnumerable<Task> Start(CancellationToken stop) =>
        [
            RepeatAsync(WriteAsync, 0.5, stop),
            RepeatAsync(InteractAsync, 0.5, stop),
            RepeatAsync(InteractAsync, 0.5, stop),
            .. _feed.Start(stop),
        ];

    public override async Task CheckAsync()
    {
        var found = await Cluster.QueryUntilDoneAsync(_database, "SELECT number FROM parts ORDER BY rowid");
        List<long> rows = [.. found.Rows.Rows.Select(row => row[0].Integer)];
        var counts = rows.CountBy(number => number).ToDictionary();
        foreach (var number in _outcomes.Keys.Union(rows))
        {
            RequireCount(_outcomes.GetValueOrDefault(number, Outcome.NotDone), counts.GetValueOrDefault(number), $"the part {number}");
        }

        await _feed.CheckAsync(rows, found.Index.Value);
    }

    private static string Insert(long number) => $"INSERT INTO parts VALUES ({number})";

    private string FailHalfway(string conflict) => $"INSERT OR {conflict} INTO parts VALUES ({Cluster.NextNumber()}), (NULL)";

    /// <summary>Sends good and bad writes at once, so that they share an entry.</summary>
    private Task WriteAsync() => Task.WhenAll(SucceedAsync(), FailAsync(), SucceedAsync());

    private async Task SucceedAsync()
    {
        var number = Cluster.NextNumber();
        _outcomes[number] = OutcomeOf(await SendAsync(RandomCluster.Write(_database, Insert(number))));
    }

    private async Task FailAsync()
    {
        var first = RandomCluster.Sql(Insert(Cluster.NextNumber()));
        var failing = Random.Pick(
            RandomCluster.Sql(FailHalfway(Random.Pick("ABORT", "FAIL", "ROLLBACK"))),
            RandomCluster.Sql(Orphan),
            first with
            {
                ExpectedRows = Random.Pick(0, 2),
            }
        );
        var isAlone = failing.ExpectedRows is null && Random.Next(2) == 0;
        var write = RandomCluster.Write(_database) with { Statements = isAlone ? [failing] : [first, failing], IsTransaction = !isAlone };
        var result = await SendAsync(write, FailureCode.Constraint, FailureCode.UnexpectedRows);
        Require(result is not WriteResult.Done, $"The write {failing.Sql} has succeeded.");
    }

    private async Task InteractAsync()
    {
        var (process, key) = (await Cluster.DrawProcessAsync(), $"commit-{Cluster.NextNumber()}");
        List<long> numbers = [];
        var result = await process.RequestAsync(node => RunAsync(node, key, numbers));
        Cluster.Judge(process, key, (result as WriteResult.NotDone)?.Failure, TransactionErrors);
        var outcome = OutcomeOf(result);
        if (outcome == Outcome.Unknown || Random.Next(4) == 0)
        {
            var tombstone = RandomCluster.Write(_database, "SELECT 1") with { IsTransaction = true, IdempotencyKey = key };
            var found = await SendAsync(tombstone, FailureCode.IdReused) switch
            {
                WriteResult.Done => Outcome.NotDone,
                WriteResult.NotDone { Failure.Code: FailureCode.IdReused } => Outcome.Done,
                _ => outcome,
            };
            Require(outcome == found || outcome == Outcome.Unknown, $"The {key} was answered as {outcome}, but its key says {found}.");
            outcome = found;
        }

        Cluster.Count($"transaction with a key: {outcome}");
        numbers.ForEach(number => _outcomes[number] = outcome);
    }

    /// <summary>Runs a transaction, and adds the rows that its commit must keep to <paramref name="numbers"/>.</summary>
    private async Task<WriteResult> RunAsync(ClusterNode node, string key, List<long> numbers)
    {
        var limit = Cluster.RequestTimeout;
        TransactionOptions options = new()
        {
            Database = _database,
            Mode = Random.Pick(TransactionMode.Immediate, TransactionMode.Concurrent, TransactionMode.Deferred),
            Client = ClientAddress.Application,
            MinIndex = Cluster.SetUpAt,
        };
        using var transaction = node.Transactions.Open(options, out var refusal);
        if ((refusal ?? await transaction!.BeginAsync(limit, isStatementNext: true, default)) is { } failure)
        {
            return new WriteResult.NotDone(failure);
        }

        string[] kept = ["INSERT INTO parts VALUES (random()) RETURNING number"];
        string[] undone = Random.Pick<string[]>(
            [],
            [FailHalfway("ABORT")],
            ["SAVEPOINT a", Insert(Cluster.NextNumber()), "ROLLBACK TO a"],
            ["SAVEPOINT a", "SAVEPOINT b", Insert(Cluster.NextNumber()), "RELEASE b", "ROLLBACK TO a", "RELEASE a"]
        );
        foreach (var sql in Random.Shuffled([kept, kept, undone]).SelectMany(part => part))
        {
            var step = await transaction!.RunAsync(RandomCluster.Sql(sql), limit, default);
            if (step.Failure is { Code: not FailureCode.Constraint } failed)
            {
                return new WriteResult.NotDone(failed);
            }

            numbers.AddRange(step.Result?.Rows?.Rows.Select(row => row[0].Integer) ?? []);
        }

        // Some clients are impatient, and some send a rollback behind their commit.
        var commit = transaction!.CommitAsync(key, Random.Pick(limit, TimeSpan.FromMilliseconds(20)), default);
        await Task.WhenAny(commit, Cluster.PauseAsync(0.01));
        var isRolledBack = transaction.TryRollBack(reason: null);
        var result = await commit;
        Require(
            (OutcomeOf(result), transaction.Stage, isRolledBack)
                is
                    (Outcome.Done, TransactionStage.Committed, false)
                    or
                    (Outcome.NotDone, TransactionStage.RolledBack, _)
                    or
                    (Outcome.Unknown, TransactionStage.Unknown, false),
            $"The {key} was answered with {result}, but its transaction is {transaction.Stage}."
        );
        return result;
    }
}
