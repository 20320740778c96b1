using DistDb.Node.Cluster;
using DistDb.Node.Engine;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>Long and large writes and reads, which delay and displace those of the other workloads.</summary>
internal sealed class BulkWorkload(RandomCluster cluster) : Workload(cluster)
{
    private const int BlobBytes = 100_000;

    private readonly MemoryBudget _memory = new(1 << 20);

    public override IReadOnlyList<string> Schema =>
        ["CREATE TABLE bulk(id INTEGER PRIMARY KEY, content)", "CREATE INDEX bulk_id ON bulk(-id)"];

    public override IEnumerable<Task> Start(CancellationToken stop) => [RepeatAsync(WriteAsync, 2, stop), RepeatAsync(ReadAsync, 3, stop)];

    /// <summary>A query that takes about 5 ms of virtual time for each thousand, on a machine that is not slow.</summary>
    private static string CountTo(int count) =>
        $"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {count}) SELECT count(*) FROM n";

    private async Task WriteAsync()
    {
        var database = Random.Pick(RandomCluster.Databases);
        var write = Random.Next(5) switch
        {
            0 => RandomCluster.Write(database, $"INSERT INTO bulk(content) VALUES (({CountTo(Random.Pick(5_000, 30_000))}))"),
            1 => RandomCluster.Write(database, $"INSERT INTO bulk(content) VALUES (randomblob({BlobBytes})) RETURNING content"),
            2 => RandomCluster.Write(database, $"INSERT INTO bulk(content) VALUES ('{new string('x', BlobBytes)}')"),
            3 => RandomCluster.Write(
                database,
                $"INSERT INTO bulk(content) SELECT value FROM json_each('[{string.Join(',', new int[120])}]')"
            ),
            _ => RandomCluster.Write(database, "DELETE FROM bulk"),
        };
        var process = await Cluster.DrawProcessAsync();
        using var memory = _memory.Open();
        var result = await process.RequestAsync(node => node.Writes.WriteAsync(write, Cluster.RequestTimeout, memory, default));
        Cluster.Judge(process, "a long or large write", (result as WriteResult.NotDone)?.Failure);
        if (result is WriteResult.Done { Results: [{ Rows: { } rows }] })
        {
            Require(rows.Rows is [[{ Blob.Length: BlobBytes }]], "A large write has returned another result than its row.");
        }
    }

    private async Task ReadAsync()
    {
        var (sql, rowCount) = Random.Pick((CountTo(20_000), 1), ($"SELECT zeroblob({BlobBytes}) FROM json_each('[1, 2, 3, 4, 5, 6]')", 6));
        var process = await Cluster.DrawProcessAsync();
        if (await Cluster.QueryAsync(process, Random.Pick(RandomCluster.Databases), sql, new(MinIndex: Cluster.SetUpAt)) is { } result)
        {
            Require(result.Rows.Rows.Count == rowCount, $"{sql} has returned {result.Rows.Rows.Count} rows.");
        }
    }
}
