using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Host;
using DistDb.Node.Lanes.Transactions;
using DistDb.Tests.Support;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// A transaction sees a result, and one other write changes that before the commit, which must then fail. Random clients rarely produce
/// such a single conflict, and a second one would hide that the first was missed.
/// </summary>
internal sealed class ConflictWorkload(RandomCluster cluster) : Workload(cluster)
{
    /// <summary>Statements whose rows, count, error or rowid the rival changes. The number of the last round is in the table.</summary>
    private static readonly string[] _looks =
    [
        "SELECT max(round) FROM rounds",
        "SELECT 1, round FROM rounds ORDER BY round",
        "SELECT 1 FROM rounds WHERE round > LAST",
        "SELECT json(iif(max(round) = LAST, 'no JSON', 1)) FROM rounds",
        "UPDATE rounds SET round = round WHERE round >= LAST",
        "UPDATE rounds SET round = round RETURNING round",
        "INSERT INTO rounds(round) VALUES (0)",
    ];

    public override IReadOnlyList<string> Schema => ["CREATE TABLE rounds(id INTEGER PRIMARY KEY, round)", "CREATE TABLE winners(round)"];

    public override IEnumerable<Task> Start(CancellationToken stop) => [RepeatAsync(CompeteAsync, 0.2, stop)];

    private async Task CompeteAsync()
    {
        var (database, last) = (Random.Pick(RandomCluster.Databases), Cluster.NextNumber());
        var reset = await Cluster.PersistAsync(
            RandomCluster.Write(database, "DELETE FROM rounds", $"INSERT INTO rounds VALUES (1, {last})")
        );
        var isDeferred = Random.Next(3) > 0;
        TransactionOptions options = new()
        {
            Database = database,
            Mode = isDeferred ? TransactionMode.Deferred : TransactionMode.Concurrent,
            Client = ClientAddress.Application,
            MinIndex = reset.Index,
        };
        var look = Random.Pick(_looks).Replace("LAST", $"{last}");
        var rival = RandomCluster.Write(database, $"INSERT INTO rounds(round) SELECT round + 1 FROM rounds WHERE round = {last}");
        var process = await Cluster.DrawProcessAsync();
        var result = await process.RequestAsync(RunAsync);
        Cluster.Judge(process, look, (result as WriteResult.NotDone)?.Failure, TransactionErrors);
        Require(result is not WriteResult.Done, $"A {options.Mode} transaction was committed, although the result of {look} had changed.");
        Cluster.Count($"conflict: {(result as WriteResult.NotDone)?.Failure.Code}");

        async Task<WriteResult> RunAsync(ClusterNode node)
        {
            var limit = Cluster.RequestTimeout;
            using var transaction = node.Transactions.Open(options, out var refusal);
            var failure = refusal ?? await transaction!.BeginAsync(limit, default);

            // Null stands for the rival.
            List<string?> steps = [look, null];
            steps.Insert(Random.Pick(0, 1, 2, 2), $"INSERT INTO winners VALUES ({last})");
            steps.Insert(Random.Next(4), "SELECT count(*) FROM winners");
            foreach (var sql in steps.TakeWhile(_ => failure is null))
            {
                failure = sql is null
                    ? (await node.Writes.WriteAsync(rival, limit, null, default) as WriteResult.NotDone)?.Failure
                    : (await transaction!.RunAsync(RandomCluster.Sql(sql), limit, default)).Failure;
                failure = sql == look && failure?.Detail.Contains("malformed JSON", StringComparison.Ordinal) == true ? null : failure;
            }

            return failure is null ? await transaction!.CommitAsync(limit, default) : new WriteResult.NotDone(failure);
        }
    }
}
