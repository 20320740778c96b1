using DistDb.Node.Commands;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// Fills a table or a full-text index from a join without an order, between statements that only the leader compiles. The cluster checks
/// the result: a node that reports another hash fails the run, unless a fault has changed a file.
/// </summary>
internal sealed class ReportWorkload(RandomCluster cluster) : Workload(cluster)
{
    private readonly bool _hasVirtualTable = cluster.Random.Next(4) == 0;

    public override IReadOnlyList<string> Schema =>
        [
            "CREATE TABLE report_sizes AS SELECT value AS size FROM json_each('[1, 2]')",
            "CREATE TABLE report_items AS SELECT value AS item FROM json_each('[1, 2, 3, 4, 5, 6]')",
            "CREATE TABLE report_notes(id INTEGER PRIMARY KEY, parent REFERENCES report_notes ON DELETE CASCADE, note)",
            "CREATE TABLE report_points(point F32_BLOB(2))",
            "ANALYZE report_sizes",
            "ANALYZE report_items",
            // A virtual table rules out shared commits and early answers, which most runs must still have.
            _hasVirtualTable ? "CREATE VIRTUAL TABLE report USING fts5(line)" : "CREATE TABLE report(line)",
        ];

    public override IEnumerable<Task> Start(CancellationToken stop) => [RepeatAsync(WriteAsync, 1, stop)];

    private async Task WriteAsync()
    {
        var database = Random.Pick(RandomCluster.Databases);
        await SendAsync(
            RandomCluster.Write(database, "EXPLAIN QUERY PLAN CREATE INDEX unused ON report_sizes(size)"),
            FailureCode.BadRequest
        );
        await SendAsync(
            RandomCluster.Write(database, "DELETE FROM report", "INSERT INTO report SELECT size || item FROM report_sizes, report_items")
        );

        // Few different points make ties likely.
        await SendAsync(
            RandomCluster.Write(
                database,
                "CREATE INDEX IF NOT EXISTS report_near ON report_points(libsql_vector_idx(point))",
                "INSERT INTO report_points SELECT vector(json_array(size, random() % 3)) FROM report_sizes",
                "DELETE FROM report_points WHERE rowid IN (SELECT id FROM vector_top_k('report_near', '[1, 1]', 1))"
            ),
            FailureCode.NotMaster
        );

        // Each of these values must come from the entry, not from the connection or the machine.
        const string Note = "json_array(random(), hex(randomblob(2)), unixepoch('subsec'), last_insert_rowid(), changes())";
        await SendAsync(
            RandomCluster.Write(
                database,
                $"INSERT INTO report_notes(parent, note) SELECT max(id), {Note} FROM report_notes WHERE parent IS NULL",
                "DELETE FROM report_notes WHERE random() % 4 = 0"
            ) with
            {
                WithoutForeignKeys = Random.Next(3) == 0,
            }
        );
    }
}
