using DistDb.Data;
using DistDb.Data.Calls;
using DistDb.Node.Api.Hrana;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Tests.Checkers.Linearizability;
using DistDb.Tests.Support;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// Withdrawals from a purse that is often empty, through the provider's retries and through libSQL's batches with a key. Attempts are
/// delayed and overtake each other. After a client has a final answer, no earlier attempt may take effect.
/// </summary>
internal sealed class RetryWorkload(RandomCluster cluster) : Workload(cluster)
{
    private const string Withdraw = "UPDATE purse SET coins = coins - 1";

    private static readonly HttpClient _unused = new();

    /// <summary>
    /// TEST succeeds while the gate is open. A step with "?" runs only if the step before it has succeeded, and one with "!" only if it has
    /// not. <see cref="RepeatableBatch"/> accepts all of these.
    /// </summary>
    private static readonly string[] _shapes =
    [
        "TEST;WRITE?",
        "TEST;WRITE!",
        "TEST;WRITE",
        "TEST;BEGIN;WRITE;COMMIT",
        "TEST;BEGIN?;WRITE?;COMMIT?",
        "TEST;BEGIN?;WRITE?;ROLLBACK?",
        "BEGIN;TEST;WRITE?;COMMIT",
        "BEGIN;TEST;WRITE;COMMIT",
        "BEGIN;WRITE;TEST;COMMIT?;ROLLBACK!",
        "BEGIN;TEST;ROLLBACK?;WRITE?",
        "BEGIN;TEST;COMMIT?;WRITE?",
    ];

    private readonly string _database = cluster.Random.Pick(RandomCluster.Databases);
    private readonly SimulatedCalls _calls = new(cluster);

    // What the clients were told about the row of each branch.
    private readonly Dictionary<(long Number, string Branch), Outcome> _outcomes = [];

    private delegate Task<IReadOnlyList<HranaOutcome>> Attempt(HranaStream stream, HranaRequest request);

    public override IReadOnlyList<string> Databases => [_database];

    public override IReadOnlyList<string> Schema =>
        [
            "CREATE TABLE purse(coins CHECK (coins >= 0))",
            "INSERT INTO purse VALUES (0)",
            "CREATE TABLE branches(number, branch)",
            "CREATE TABLE gate AS SELECT 1 AS text",
        ];

    public override IEnumerable<Task> Start(CancellationToken stop) =>
        [
            RepeatAsync(CallAsync, 0.2, stop),
            RepeatAsync(SendBatchAsync, 0.4, stop),
            RepeatAsync(RepeatAfterAnswerAsync, 0.4, stop),
            RepeatAsync(FillOrEmptyAsync, 0.3, stop),
        ];

    public override async Task CheckAsync()
    {
        await _calls.Drained;
        var found = await Cluster.QueryUntilDoneAsync(_database, "SELECT number, branch FROM branches");
        var counts = found.Rows.Rows.CountBy(row => (Number: row[0].Integer, Branch: row[1].Text)).ToDictionary();
        foreach (var (row, outcome) in _outcomes)
        {
            RequireCount(outcome, counts.GetValueOrDefault(row), $"{row} in {_database}");
        }

        var twice = counts.Keys.CountBy(row => row.Number).FirstOrDefault(batch => batch.Value > 1);
        Require(twice.Value == 0, $"Both branches of the batch {twice.Key} were applied.");
    }

    private static string Insert(long number, string branch) => $"INSERT INTO branches VALUES ({number}, '{branch}')";

    private static HranaStep Step(HranaCondition? condition, string sql) => new(condition, new(RandomCluster.Sql(sql), WantRows: false));

    private async Task FillOrEmptyAsync() =>
        await SendAsync(RandomCluster.Write(_database, $"UPDATE purse SET coins = {Random.Pick(0, 0, 5)}"));

    private async Task CallAsync()
    {
        var number = Cluster.NextNumber();
        var call = new Call(CallKind.Batch, [new(Withdraw, []), new(Insert(number, "call"), [])])
        {
            Database = _database,
            Id = $"call-{number}",
        };
        try
        {
            await _calls.Connect(_unused).SendAsync(call, TimeSpan.FromSeconds(Random.Pick(0.4, 5, 5)), CancellationToken.None);
            _outcomes[(number, "call")] = Outcome.Done;
        }
        catch (DistDbException e)
        {
            _outcomes[(number, "call")] = e.Outcome == DistDbOutcome.NotDone ? Outcome.NotDone : Outcome.Unknown;
        }

        Cluster.Count($"provider: {_outcomes[(number, "call")]}");
    }

    /// <summary>Withdraws, alone or in a transaction, and then records in one of two branches whether that has succeeded.</summary>
    private async Task SendBatchAsync()
    {
        var number = Cluster.NextNumber();
        HranaStep[] steps =
            Random.Next(2) == 0
                ?
                [
                    Step(null, Withdraw),
                    Step(new HranaCondition.Ok(0), Insert(number, "ok")),
                    Step(new HranaCondition.Error(0), Insert(number, "error")),
                ]
                :
                [
                    Step(null, "BEGIN IMMEDIATE"),
                    Step(new HranaCondition.Ok(0), Withdraw),
                    Step(new HranaCondition.Ok(1), Insert(number, "ok")),
                    Step(new HranaCondition.Ok(2), "COMMIT"),
                    Step(new HranaCondition.Not(new HranaCondition.Ok(3)), "ROLLBACK"),
                    Step(new HranaCondition.Error(1), Insert(number, "error")),
                ];
        (_outcomes[(number, "ok")], _outcomes[(number, "error")]) = (Outcome.Unknown, Outcome.Unknown);
        for (var count = 0; count < 5; count++)
        {
            var outcomes = await _calls.AttemptAsync(Random.Pick(Cluster.Members), process =>
                ExecuteAsync(process, (stream, request) => stream.ExecuteAsync(steps, request), $"batch-{number}")
            );
            if (outcomes is [_, ..] && outcomes.All(outcome => outcome.Failure?.Code is null or "SQLITE_CONSTRAINT"))
            {
                var isRefused = outcomes.Any(outcome => outcome.Failure is not null);
                _outcomes[(number, "ok")] = isRefused ? Outcome.NotDone : Outcome.Done;
                _outcomes[(number, "error")] = isRefused ? Outcome.Done : Outcome.NotDone;
                Cluster.Count($"libSQL batch: {(isRefused ? "error" : "ok")}");
                return;
            }
        }
    }

    /// <summary>Repeats a batch or script after its final answer, on data that leads the other way. That must change nothing.</summary>
    private async Task RepeatAfterAnswerAsync()
    {
        var (number, shape, isOpen) = (Cluster.NextNumber(), Random.Pick(_shapes), Random.Next(2) == 0);
        var script = shape
            .Replace("TEST", Random.Pick("SELECT json(text) FROM gate", "UPDATE gate SET text = json(text)"))
            .Replace("WRITE", Insert(number, "repeated"));
        List<HranaStep> steps =
        [
            .. script
                .Split(';')
                .Select(
                    (sql, i) =>
                        Step(
                            sql[^1] switch
                            {
                                '?' => new HranaCondition.Ok(i - 1),
                                '!' => new HranaCondition.Not(new HranaCondition.Ok(i - 1)),
                                _ => null,
                            },
                            sql.TrimEnd('?', '!')
                        )
                ),
        ];
        Attempt attempt = steps.TrueForAll(step => step.Condition is null)
            ? async (stream, request) => [new(null, await stream.ExecuteSequenceAsync(script, request))]
            : (stream, request) => stream.ExecuteAsync(steps, request);
        _outcomes[(number, "repeated")] = Outcome.Unknown;
        if (await AttemptAsync(isOpen) is [_, ..] outcomes && outcomes.All(outcome => outcome.Failure?.Code is null or "SQLITE_ERROR"))
        {
            var found = await Cluster.QueryUntilDoneAsync(_database, $"SELECT 1 FROM branches WHERE number = {number}");
            _outcomes[(number, "repeated")] = found.Rows.Rows.Count > 0 ? Outcome.Done : Outcome.NotDone;
            Cluster.Count($"libSQL request, repeated after its {(isOpen ? "success" : "error")}");
        }

        await AttemptAsync(!isOpen);

        async Task<IReadOnlyList<HranaOutcome>?> AttemptAsync(bool opens)
        {
            await SendAsync(RandomCluster.Write(_database, $"UPDATE gate SET text = '{(opens ? "1" : "no JSON")}'"));
            Cluster.Timeline.AddDetail([], () => ("client", $"{script}, with the gate {(opens ? "open" : "closed")}"));
            return await ExecuteAsync(await Cluster.DrawProcessAsync(), attempt, $"batch-{number}");
        }
    }

    /// <returns>No outcomes if the whole request is rejected.</returns>
    private Task<IReadOnlyList<HranaOutcome>?> ExecuteAsync(SimulatedProcess process, Attempt execute, string key) =>
        process.RequestAsync(async node =>
        {
            using var store = new StreamStore(Cluster.Settings.Replication.Transactions);
            using var memory = new MemoryBudget(1 << 20).Open();
            _ = DatabaseName.TryParse(_database, out var database);
            using var stream = new HranaStream(node.CreateHranaBackend(), store, database!, token: null, Baton.Initial);
            var request = new HranaRequest(ClientAccess.Application, ClientAddress.Application, ShownToken: null, memory, default)
            {
                Key = key,
            };
            try
            {
                var outcomes = await execute(stream, request);
                await stream.SettleAsync(request);
                return outcomes;
            }
            catch (RequestRejectedException)
            {
                return [];
            }
        });
}
