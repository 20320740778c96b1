using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Host;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Requests.Transactions;
using DistDb.Tests.Checkers.Linearizability;
using DistDb.Tests.Support;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// Bursts of transactions on one node, which contend for the write lock (docs/design/transactions.md). Most append a row with a unique
/// number to a table, so each state of that table has its own sum. Whatever a client sees must be a state that the final table has passed
/// through, even if its transaction then fails or rolls back. A lock holder that reads on any node must see exactly the state before its
/// own row (docs/design/transactions.md).
/// </summary>
/// <param name="cluster">The cluster.</param>
/// <param name="database">The database for its tables.</param>
internal sealed class BurstWorkload(RandomCluster cluster, string database) : Workload(cluster)
{
    private const string ReadState = "SELECT count(*), ifnull(sum(number), 0), ifnull(max(number), 0) FROM links";

    private readonly List<(State State, string Reader)> _seen = [];
    private readonly List<(long Number, Outcome Outcome)> _appended = [];
    private readonly List<long> _conflicting = [];

    // The number of rows whose commit was acknowledged.
    private int _acknowledged;

    /// <summary>What a transaction does after it has read the state.</summary>
    public enum Kind
    {
        /// <summary>It appends a row with the state that it has seen, and commits.</summary>
        Append,

        /// <summary>It appends a row without having read anything, so that its results depend on no other transaction.</summary>
        AppendBlindly,

        /// <summary>Like <see cref="Append"/>, but its client reads outside of it, so the leader cannot compare that result.</summary>
        AppendAfterOtherRead,

        /// <summary>It only commits.</summary>
        Read,

        /// <summary>It appends a row, and rolls back.</summary>
        RollBack,

        /// <summary>It inserts the highest number again, which violates a constraint, and then appends.</summary>
        Duplicate,

        /// <summary>Its first commit violates a deferred foreign key. It then appends the missing row.</summary>
        ViolateForeignKey,
    }

    public override IReadOnlyList<string> Databases => [database];

    public override IReadOnlyList<string> Schema =>
        [
            "CREATE TABLE links(position INTEGER NOT NULL, number INTEGER PRIMARY KEY, seen_sum, time)",
            "CREATE TABLE referrers(number REFERENCES links DEFERRABLE INITIALLY DEFERRED)",
        ];

    public override IEnumerable<Task> Start(CancellationToken stop) => [RepeatAsync(BurstAsync, 0.6, stop)];

    public override async Task CheckAsync()
    {
        var sql = "SELECT position, number, seen_sum, unixepoch(time, 'subsec') FROM links ORDER BY position";
        var rows = (await Cluster.QueryUntilDoneAsync(database, sql)).Rows.Rows;
        List<State> states = [default];
        foreach (var (i, row) in rows.Index())
        {
            Require(
                row[0].Integer == i && (row[2] == SqlValue.Null || row[2].Integer == states[^1].Sum),
                $"The transaction {row[1]} was committed on other data than it has seen."
            );
            states.Add(new(i + 1, states[^1].Sum + row[1].Integer));
        }

        RequireTimeOrder([.. rows.Select(row => (row[1].Integer, row[3].Real))]);
        var numbers = rows.Select(row => row[1].Integer).ToHashSet();
        _seen.ForEach(read => Require(states.Contains(read.State), $"{read.Reader} has seen {read.State}, which was never committed."));
        _appended.ForEach(append => RequireCount(append.Outcome, numbers.Contains(append.Number) ? 1 : 0, $"transaction {append.Number}"));
        _conflicting.ForEach(number => Require(numbers.Contains(number), $"A constraint error came from the lost row {number}."));
    }

    /// <summary>Runs a transaction, and records what its client has seen.</summary>
    /// <returns>Null if the process was killed. A rollback that has succeeded counts as done.</returns>
    public async Task<WriteResult?> RunAsync(SimulatedProcess process, Member member)
    {
        var number = Cluster.NextNumber();
        var options = new TransactionOptions
        {
            Database = database,
            Client = ClientAddress.Application,
            Mode = TransactionMode.Immediate,
        };
        var acknowledged = _acknowledged;
        var result = await process.RequestAsync(async node =>
        {
            using var transaction = node.Transactions.Open(options, out var refusal);
            return (refusal ?? await transaction!.BeginAsync(Cluster.RequestTimeout, default)) is { } failure
                ? new WriteResult.NotDone(failure)
                : await RunAsync(node, transaction!, member, number, OnRead);
        });
        var error = (result as WriteResult.NotDone)?.Failure;
        Cluster.Judge(process, $"{member.Kind} {number}", error, [.. TransactionErrors, FailureCode.IdReused]);
        Require(error != TransactionJournal.Irreproducible, $"The transaction {number} has seen other data than the leader.");
        _appended.Add((number, member.Kind is Kind.Read or Kind.RollBack ? Outcome.NotDone : OutcomeOf(result)));
        _acknowledged += _appended[^1].Outcome == Outcome.Done ? 1 : 0;
        return result;

        void OnRead(State state)
        {
            Require(state.Count >= acknowledged, $"The transaction {number} has missed a commit that was acknowledged before it began.");
            _seen.Add((state, $"The transaction {number} ({member.Kind})"));
        }
    }

    /// <summary>Reads the state outside of a transaction.</summary>
    public async Task ReadAsync(SimulatedProcess process)
    {
        if (await Cluster.QueryAsync(process, database, ReadState, new(IsStrong: false, Cluster.SetUpAt)) is { Rows.Rows: [var row] })
        {
            _seen.Add((new(row[0].Integer, row[1].Integer), $"A read on node {process.Id}"));
        }
    }

    /// <summary>Appends a row with a single statement.</summary>
    public async Task AppendAsync(SimulatedProcess process)
    {
        var number = Cluster.NextNumber();
        _appended.Add((number, OutcomeOf(await Cluster.WriteAsync(process, RandomCluster.Write(database, AppendSql(number, null))))));
        _acknowledged += _appended[^1].Outcome == Outcome.Done ? 1 : 0;
    }

    private static string AppendSql(long number, long? seenSum) =>
        $"INSERT INTO links VALUES ((SELECT count(*) FROM links), {number}, {seenSum?.ToString(null, null) ?? "NULL"}, "
        + "strftime('%F %H:%M:%f'))";

    private async Task BurstAsync()
    {
        var process = await Cluster.DrawProcessAsync();
        var members = Enumerable
            .Range(0, Random.Next(2, 6))
            .Select(_ => new Member(
                Random.Pick(
                    Kind.Append,
                    Kind.Append,
                    Kind.AppendAfterOtherRead,
                    Random.Pick(Enum.GetValues<Kind>()),
                    Random.Pick(Enum.GetValues<Kind>())
                )
            )
            {
                Key = Random.Pick(
                    null,
                    $"burst-{Cluster.NextNumber()}",
                    $"burst-{Cluster.NextNumber()}",
                    Random.Next(8) == 0 ? "used" : null
                ),
                BeforeEnd = () => Random.Pick(() => Cluster.PauseAsync(Random.Pick(0, 0, 0.01, 0.2)), () => ReadAsync(process))(),
            });
        await Task.WhenAll([
            .. members.Select(member => RunAsync(process, member)),
            Random.Next(3) == 0 ? AppendAsync(process) : Task.CompletedTask,
        ]);
    }

    /// <summary>Reads the state as another connection of a lock holder, on any node.</summary>
    private async Task<StepOutcome> ReadElsewhereAsync(ClusterNode own)
    {
        var other = Random.Pick(Cluster.Members) is { Node: not null, Process: var process } ? process : null;

        // A node that is frozen or cut off keeps this client waiting, and the client rightly keeps its lock meanwhile.
        var isElsewhere = other is not null && other.Node != own;
        Cluster.WaitingHolderCount += isElsewhere ? 1 : 0;
        var result = await (other is null ? ReadAsync(own) : other.RequestAsync(ReadAsync)!);
        if (isElsewhere)
        {
            Cluster.WaitingHolderCount--;
            Cluster.HeldUntil = Cluster.Loop.Now;
        }

        return result is QueryResult.Done { Rows: var rows }
            ? new(new(0, 0, rows), null)
            : new(null, (result as QueryResult.NotDone)?.Failure ?? NodeAvailability.Stopping);

        Task<QueryResult> ReadAsync(ClusterNode node) => Cluster.ReadAsync(node, database, ReadState, Cluster.DrawLinearizable());
    }

    private async Task<WriteResult> RunAsync(ClusterNode node, Transaction transaction, Member member, long number, Action<State> onRead)
    {
        var limit = Cluster.RequestTimeout;
        var step = member.Kind switch
        {
            Kind.AppendBlindly => default,
            Kind.AppendAfterOtherRead => await ReadElsewhereAsync(node),
            _ => await ExecuteAsync(ReadState),
        };
        var row = step.Result?.Rows!.Rows[0];
        if (row is not null)
        {
            onRead(new(row[0].Integer, row[1].Integer));
        }

        await member.AfterRead();
        if (member.Kind == Kind.Duplicate && row?[2].Integer is > 0 and var highest)
        {
            step = await ExecuteAsync(AppendSql(highest, null));
            Require(step.Failure is not null, $"The number {highest} was inserted twice.");
            if (step is { Failure.Code: FailureCode.Constraint, IsOver: false })
            {
                _conflicting.Add(highest);
                step = default;
            }
        }
        else if (member.Kind == Kind.ViolateForeignKey && step.Failure is null)
        {
            step = await ExecuteAsync($"INSERT INTO referrers VALUES ({number})");
            var refusal = step.Failure ?? (await transaction.CommitAsync(limit, default) as WriteResult.NotDone)?.Failure;
            Require(refusal is not null, $"The transaction {number} was committed with a violated foreign key.");
            step = new(null, refusal!.Code == FailureCode.Constraint ? null : refusal);
        }

        if (member.Kind != Kind.Read && step.Failure is null)
        {
            step = await ExecuteAsync(AppendSql(number, row?[1].Integer) + (row is null ? "" : " RETURNING time, random()"));
        }

        if (step.Failure is { } failure)
        {
            return new WriteResult.NotDone(failure);
        }

        await member.BeforeEnd();
        return member.Kind == Kind.RollBack ? new WriteResult.Done(default, []) : await transaction.CommitAsync(member.Key, limit, default);

        Task<StepOutcome> ExecuteAsync(string sql) => transaction.RunAsync(RandomCluster.Sql(sql), limit, default);
    }

    /// <summary>A transaction of a burst.</summary>
    public sealed record Member(Kind Kind)
    {
        /// <summary>The idempotency key of its commit, or null.</summary>
        public string? Key { get; init; }

        /// <summary>What its client does after it has read the state.</summary>
        public Func<Task> AfterRead { get; init; } = () => Task.CompletedTask;

        /// <summary>What its client does before the commit or rollback.</summary>
        public Func<Task> BeforeEnd { get; init; } = () => Task.CompletedTask;
    }

    /// <summary>The number of rows, and the sum of their numbers.</summary>
    private readonly record struct State(long Count, long Sum);
}
