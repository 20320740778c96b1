using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Host;
using DistDb.Node.Lanes.Transactions;
using DistDb.Tests.Support;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// Transactions insert an invoice, and a line that refers to it by <c>last_insert_rowid()</c>. They overtake each other, so their invoices
/// get other ids than at first. The line and the commit's result must have the final one.
/// </summary>
internal sealed class RowidWorkload(RandomCluster cluster, string database) : Workload(cluster)
{
    private const int ClientCount = 2;

    private readonly Dictionary<long, long?> _toldIds = [];

    public override IReadOnlyList<string> Databases => [database];

    public override IReadOnlyList<string> Schema =>
        ["CREATE TABLE invoices(id INTEGER PRIMARY KEY, number)", "CREATE TABLE invoice_lines(number PRIMARY KEY, invoice) WITHOUT ROWID"];

    public override IEnumerable<Task> Start(CancellationToken stop) =>
        [.. Enumerable.Range(0, ClientCount).Select(_ => RepeatAsync(BillAsync, 0.3, stop))];

    public override async Task CheckAsync()
    {
        const string Query = "SELECT number, id, invoice FROM invoices LEFT JOIN invoice_lines USING (number)";
        foreach (var row in (await Cluster.QueryUntilDoneAsync(database, Query)).Rows.Rows)
        {
            var (number, id) = (row[0].Integer, row[1].Integer);
            Require(row[2].Equals(row[1]), $"The invoice {number} has the id {id}, but its line refers to {row[2]}.");
            Require(!_toldIds.Remove(number, out var told) || told == id, $"The invoice {number} has the id {id}, not {told}.");
        }

        Require(_toldIds.Count == 0, $"The invoices {string.Join(", ", _toldIds.Keys)} are lost.");
    }

    private async Task BillAsync()
    {
        var number = Cluster.NextNumber();
        var process = await Cluster.DrawProcessAsync();
        var result = await process.RequestAsync(node => RunAsync(node, number));
        Cluster.Judge(process, $"the invoice {number}", (result as WriteResult.NotDone)?.Failure, TransactionErrors);
        if (result is WriteResult.Done done)
        {
            Cluster.Count("invoice");
            _toldIds[number] = StatementResult.CountersAfter(done.Results)?.LastInsertRowid;
        }
    }

    private async Task<WriteResult> RunAsync(ClusterNode node, long number)
    {
        TransactionOptions options = new()
        {
            Database = database,
            Mode = Random.Pick(TransactionMode.Deferred, TransactionMode.Concurrent, TransactionMode.Immediate),
            Client = ClientAddress.Application,
            MinIndex = Cluster.SetUpAt,
            HidesIds = true,
        };
        string[] statements =
        [
            $"INSERT INTO invoices(number) VALUES ({number})",
            Random.Pick("SELECT 1", "SAVEPOINT s", "PRAGMA legacy_alter_table = ON"),
            $"INSERT INTO invoice_lines VALUES ({number}, last_insert_rowid())",
        ];
        var (limit, counters) = (Cluster.RequestTimeout, SessionCounters.Initial);
        using var transaction = node.Transactions.Open(options, out var refusal);
        var failure = refusal ?? await transaction!.BeginAsync(limit, default);
        foreach (var sql in statements.TakeWhile(_ => failure is null))
        {
            // A libSQL stream sends its settings without counters.
            var sent = Pragma.Parse(sql) is null ? counters : null;
            (var result, failure, _) = await transaction!.RunAsync(RandomCluster.Sql(sql) with { Counters = sent }, limit, default);
            counters = result?.Counters ?? counters;
            await Cluster.PauseAsync(0.03);
        }

        return failure is null ? await transaction!.CommitAsync(limit, default) : new WriteResult.NotDone(failure);
    }
}
