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
/// Bursts of clients that take their transactions to another node when theirs fails, as the .NET provider does
/// (docs/design/transactions.md). Each appends the length of a chain to that chain. Some have read it on another connection, so that no
/// result of their own shows an outdated value.
/// </summary>
/// <param name="cluster">The cluster.</param>
/// <param name="database">The database for its table.</param>
internal sealed class TakeOverWorkload(RandomCluster cluster, string database) : Workload(cluster)
{
    private const string Count = "SELECT count(*) FROM taken";

    private readonly List<(long Number, long? Value, Outcome Outcome)> _transactions = [];

    /// <summary>Whether it runs once in a cluster without other faults, and kills a node itself.</summary>
    public bool IsTrial { get; init; }

    public override IReadOnlyList<string> Databases => [database];

    public override IReadOnlyList<string> Schema => [.. IsTrial ? FileDamage.Schema : [], "CREATE TABLE taken(number, seen, value, time)"];

    public override IEnumerable<Task> Start(CancellationToken stop) => [IsTrial ? SurviveAsync() : RepeatAsync(BurstAsync, 0.5, stop)];

    public override async Task CheckAsync()
    {
        var rows = (await Cluster.QueryUntilDoneAsync(database, "SELECT number, seen, value, time FROM taken ORDER BY rowid")).Rows.Rows;
        Require(rows.Index().All(row => row.Item[1].Integer == row.Index), "A client has resumed its transaction on other data.");
        RequireTimeOrder([.. rows.Select(row => (row[0].Integer, row[3].Real))]);
        var found = rows.ToLookup(row => row[0].Integer, row => row[2].Integer);
        foreach (var (number, value, outcome) in _transactions)
        {
            RequireCount(outcome, found[number].Count(), $"the resumable transaction {number}");
            Require(found[number].All(stored => stored == value), $"The transaction {number} has another row than it has seen.");
        }
    }

    /// <summary>
    /// Kills a node while its transaction has the write lock, and a writer on another node waits. The cluster must have no
    /// other faults. Then the transaction must not fail.
    /// </summary>
    private async Task SurviveAsync()
    {
        var origin = Random.Pick(Cluster.Members);
        var other = Random.Pick(Cluster.Members.Except([origin]).ToList());
        var (process, waiting, crash) = (origin.Process!, Task.CompletedTask, Task.CompletedTask);
        var outcome = await RunAsync(process, TransactionMode.Immediate, readsElsewhere: false, CrashAsync);
        await Task.WhenAll(waiting, crash);
        Require(outcome == Outcome.Done, "A transaction has not survived its node.");

        async Task CrashAsync()
        {
            waiting = Cluster.WriteAsync(other.Process!, RandomCluster.Write(database, AppendSql(0, $"({Count})")));
            await Cluster.PauseAsync(0.01);
            origin.Kill();
            crash = origin.Ended;
        }
    }

    private static string AppendSql(long number, string seen) =>
        $"INSERT INTO taken VALUES ({number}, {seen}, random(), unixepoch('subsec')) RETURNING value";

    private async Task BurstAsync()
    {
        var process = await Cluster.DrawProcessAsync();
        await Task.WhenAll(
            Enumerable
                .Range(0, Random.Next(1, 4))
                .Select(_ =>
                    Random.Pick(TransactionMode.Immediate, TransactionMode.Immediate, TransactionMode.Deferred, TransactionMode.Concurrent)
                )
                .Select(mode =>
                    RunAsync(process, mode, mode == TransactionMode.Immediate && Random.Next(3) == 0, () =>
                        Cluster.PauseAsync(Random.Pick(0, 0.2))
                    )
                )
        );
    }

    private async Task<Outcome> RunAsync(SimulatedProcess process, TransactionMode mode, bool readsElsewhere, Func<Task>? beforeCommit)
    {
        var number = Cluster.NextNumber();
        var options = new TransactionOptions
        {
            Database = database,
            Client = ClientAddress.Application,
            MinIndex = Cluster.SetUpAt,
            Mode = mode,
            LocksAtFirstWrite = mode == TransactionMode.Deferred && Random.Next(2) == 0,
            Duration = TimeSpan.FromSeconds(2),
            WantsTickets = true,
        };
        var client = new Client(Cluster, process, options);
        var seen = await client.RunAsync(readsElsewhere ? "SELECT 0" : Count);
        if (seen is not null && readsElsewhere)
        {
            var read = await Cluster.QueryAsync(client.Process, database, Count, new(IsStrong: true));
            seen = read?.Rows.Rows[0][0].Integer;
        }

        var value = seen is null ? null : await client.RunAsync(AppendSql(number, $"{seen}"));
        await (value is null ? Task.CompletedTask : beforeCommit?.Invoke() ?? Task.CompletedTask);
        var outcome = value is null ? Outcome.NotDone : await client.CommitAsync($"taken-{number}");
        await client.RollBackAsync();
        _transactions.Add((number, value, outcome));
        return outcome;
    }

    /// <summary>Keeps the statements of one transaction, and its last ticket.</summary>
    private sealed class Client(RandomCluster cluster, SimulatedProcess process, TransactionOptions options)
    {
        private readonly List<string> _statements = [];
        private Transaction? _transaction;
        private (TransactionTicket? Ticket, UInt128? Digest) _point;

        public SimulatedProcess Process { get; private set; } = process;

        private TimeSpan Limit => cluster.RequestTimeout;

        /// <returns>The first value of its result; null if the transaction has failed.</returns>
        public async Task<long?> RunAsync(string sql)
        {
            var result = await SendAsync(async transaction =>
                await transaction.RunAsync(RandomCluster.Sql(sql), Limit, default) is var step && step.Failure is { } failure
                    ? new WriteResult.NotDone(failure)
                    : new WriteResult.Done(default, [step.Result!])
            );
            if (result is not WriteResult.Done { Results: [{ Rows.Rows: [[var value]] }] })
            {
                return null;
            }

            _statements.Add(sql);
            return value.Integer;
        }

        public async Task<Outcome> CommitAsync(string key)
        {
            var first = Process;
            var result = await SendAsync(transaction => transaction.CommitAsync(key, Limit, default));
            var outcome = result is WriteResult.NotDone { Failure.Code: FailureCode.IdReused } ? Outcome.Done : OutcomeOf(result);
            if (outcome == Outcome.Done || Process == first)
            {
                return outcome;
            }

            // The key tells whether the first attempt has succeeded, or makes sure that it never will.
            await RollBackAsync();
            var tombstone = RandomCluster.Write(options.Database, "SELECT 1") with { IsTransaction = true, IdempotencyKey = key };
            return await cluster.WriteAsync(await cluster.DrawProcessAsync(), tombstone, FailureCode.IdReused) switch
            {
                WriteResult.Done => Outcome.NotDone,
                WriteResult.NotDone { Failure.Code: FailureCode.IdReused } => Outcome.Done,
                _ => Outcome.Unknown,
            };
        }

        public async Task RollBackAsync() =>
            await Process.RequestAsync(_ =>
            {
                _transaction?.Dispose();
                return Task.FromResult("");
            });

        /// <summary>Sends a request. If its node fails, resumes the transaction on another one, and sends it again.</summary>
        private async Task<WriteResult?> SendAsync(Func<Transaction, Task<WriteResult>> request)
        {
            var result = await TrySendAsync(request);
            for (var count = 0; count < 2 && !Process.IsRunning && result is not WriteResult.Done && _point.Ticket is not null; count++)
            {
                (Process, _transaction) = (await cluster.DrawProcessAsync(), null);
                result = await TrySendAsync(request);
                cluster.Count($"transaction resumed by its client: {OutcomeOf(result)}");
            }

            return result;
        }

        private async Task<WriteResult?> TrySendAsync(Func<Transaction, Task<WriteResult>> request)
        {
            (TransactionTicket?, UInt128?) point = default;
            var result = await Process.RequestAsync(async node =>
            {
                var refusal = _transaction is null ? await BeginAsync(node) : null;
                var answer = refusal is null ? await request(_transaction!) : new WriteResult.NotDone(refusal);
                point = (_transaction?.CreateTicket(), _transaction?.Digest);
                return answer;
            });
            _point = result is WriteResult.Done ? point : _point;
            cluster.Judge(
                Process,
                "resumable transaction",
                (result as WriteResult.NotDone)?.Failure,
                [.. TransactionErrors, FailureCode.IdReused]
            );
            return result;
        }

        private async Task<Failure?> BeginAsync(ClusterNode node)
        {
            _transaction = node.Transactions.Open(options with { Resumes = _point.Ticket }, out var failure);
            failure ??= await _transaction!.BeginAsync(Limit, default);
            foreach (var sql in _statements)
            {
                failure ??= (await _transaction!.RunAsync(RandomCluster.Sql(sql), Limit, default)).Failure;
            }

            return failure
                ?? (
                    _statements.Count == 0 || _transaction!.Digest == _point.Digest
                        ? null
                        : new(FailureCode.TransactionLost, "Other results.")
                );
        }
    }
}
