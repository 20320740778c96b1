using System.Globalization;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Requests.Offline;
using DistDb.Tests.Checkers.Linearizability;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// All nodes compete offline for the same names, rows and keys. Of the writes that were promised the same, at most one is committed. The
/// others are conflicts, which block later writes, and are never committed once they are discarded.
/// </summary>
internal sealed class StockWorkload : Workload
{
    private readonly string _database;
    private readonly Dictionary<long, Sale> _sales = [];

    public StockWorkload(RandomCluster cluster, string database)
        : base(cluster)
    {
        _database = database;
        cluster.OutboxLost += node => _sales.Values.Where(sale => sale.Node == node).ToList().ForEach(sale => sale.IsLost = true);
    }

    public override IReadOnlyList<string> Databases => [_database];

    public override IReadOnlyList<string> Schema =>
        [
            "CREATE TABLE sales(number)",
            "CREATE TABLE labels(label PRIMARY KEY) WITHOUT ROWID",
            "CREATE TABLE invoices(id INTEGER PRIMARY KEY)",
            "CREATE TABLE shelf AS SELECT 0 AS taken",
        ];

    public override IEnumerable<Task> Start(CancellationToken stop) =>
        [.. Cluster.Members.Take(3).Select(machine => RepeatAsync(() => SellAsync(machine), 0.7, stop))];

    public override async Task CheckAsync()
    {
        await EmptyOutboxesAsync(_database, Retries);
        var found = await Cluster.QueryUntilDoneAsync(_database, "SELECT number FROM sales ORDER BY rowid");
        List<long> rows = [.. found.Rows.Rows.Select(row => row[0].Integer)];
        foreach (var (number, sale) in _sales)
        {
            RequireCount(sale.IsLost ? Outcome.Unknown : sale.Outcome, rows.Count(row => row == number), $"the sale {number}");
        }

        var twice = rows.Where(row => _sales[row].Prize is not null)
            .GroupBy(row => _sales[row].Prize)
            .FirstOrDefault(same => same.Count() > 1);
        Require(twice is null, $"The sales {string.Join(", ", twice?.ToList() ?? [])} have all got {twice?.Key}.");
        foreach (var own in rows.Where(row => _sales[row] is { Outcome: Outcome.Done, IsLost: false }).GroupBy(row => _sales[row].Node))
        {
            Require(
                Cluster.Settings.Replication.Offline.ContinuesAfterConflict || own.SequenceEqual(own.Order()),
                $"The sales of node {own.Key} were reordered: {string.Join(", ", own)}."
            );
        }
    }

    private Sale SaleOf(OfflineWrite write) => _sales[long.Parse(write.Id.Split('-')[1], CultureInfo.InvariantCulture)];

    private bool Retries(OfflineWrite conflict)
    {
        var retries = Random.Next(3) == 0;
        Cluster.Count($"sale: conflict {conflict.Conflict!.Failure.Code}");
        SaleOf(conflict).Outcome = retries ? SaleOf(conflict).Outcome : Outcome.NotDone;
        return retries;
    }

    private async Task SellAsync(SimulatedMachine machine)
    {
        if (machine.Node is not { } node || node.Monitor.View.AppliedIndex < Cluster.SetUpAt || Cluster.MayStop.Contains(machine.Id))
        {
            return;
        }

        // The outbox must refuse this for a write that may be on its way.
        var (process, outbox) = (machine.Process!, node.Offline.Outbox);
        foreach (var write in OfflineWritesOf(outbox, _database).Where(write => Random.Next(3) == 0 && !TokenWorkload.IsAbuse(write)))
        {
            if (outbox.Discard(_database, write.Id) is null)
            {
                Cluster.Count("sale: discarded");
                SaleOf(write).Outcome = process.IsRunning ? Outcome.NotDone : Outcome.Unknown;
            }
        }

        await (process.IsRunning ? SellAsync(process) : Task.CompletedTask);
    }

    private async Task SellAsync(SimulatedProcess process)
    {
        var (number, period) = (Cluster.NextNumber(), 1 + (int)Cluster.Loop.Now.TotalSeconds);
        var (sql, prizeOf) = Random.Pick<(string, Func<StatementResult, string?>)>(
            ("DELETE FROM labels WHERE false", _ => null),
            ("DELETE FROM labels WHERE false", _ => null),
            ($"INSERT INTO labels VALUES ({period})", _ => $"the label {period}"),
            ("INSERT INTO invoices DEFAULT VALUES", result => $"the invoice {result.LastInsertId}"),
            ($"UPDATE shelf SET taken = {period} WHERE taken < {period}", result => result.RowsAffected > 0 ? $"the shelf {period}" : null)
        );
        var sale = _sales[number] = new(process.Id);

        // If a first attempt may have reached the leader, the count of rows is only an estimate (docs/offline.md).
        var isExact = process.Node!.Offline.Writer.IsCutOff && !Cluster.Machines[process.Id].Clock.IsFrozen;
        var write = RandomCluster.Write(_database, $"INSERT INTO sales VALUES ({number})", sql) with { IdempotencyKey = $"sale-{number}" };
        var result = await Cluster.WriteOfflineAsync(process, write, FailureCode.Constraint);
        sale.Outcome = result is WriteResult.Tentative ? Outcome.Done : OutcomeOf(result);
        sale.Prize = result switch
        {
            WriteResult.Done done => prizeOf(done.Results[1]),
            WriteResult.Tentative tentative when isExact || sql.StartsWith("INSERT", StringComparison.Ordinal) => prizeOf(
                tentative.Results[1]
            ),
            _ => null,
        };
    }

    private sealed record Sale(int Node)
    {
        public Outcome Outcome { get; set; } = Outcome.Unknown;

        /// <summary>Whether its node's outbox is lost, with or without it.</summary>
        public bool IsLost { get; set; }

        /// <summary>What its client was told to have got; null for nothing.</summary>
        public string? Prize { get; set; }
    }
}
