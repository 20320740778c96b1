using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Host;
using DistDb.Node.Requests.Reads;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Scenarios.Database;

/// <summary>The query history contains every client write once and is identical on all nodes.</summary>
public sealed class QueryHistoryTests
{
    [Scenario]
    public async Task Client_writes_are_recorded_once_on_every_node()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await DoAsync(cluster[0], "main", "CREATE TABLE t(a UNIQUE)");
        for (var node = 0; node < 3; node++)
        {
            await DoAsync(cluster[node], "main", $"INSERT INTO t VALUES ({node}), ({node + 10})");
        }

        (await cluster[1].WriteAsync("main", [TestDatabase.Sql("INSERT INTO t VALUES (0)")], false, null, default))
            .Should()
            .BeOfType<WriteResult.NotDone>();
        for (var i = 0; i < 2; i++)
        {
            (await cluster[2].WriteAsync("main", [TestDatabase.Sql("UPDATE t SET a = a + 100 WHERE a < 3")], false, "once", default))
                .Should()
                .BeOfType<WriteResult.Done>();
        }

        string[] transaction = ["DELETE FROM t WHERE a = 10", "SELECT 1"];
        (await cluster[1].WriteAsync("main", [.. transaction.Select(s => TestDatabase.Sql(s))], true, null, default))
            .Should()
            .BeOfType<WriteResult.Done>();

        // The contacted node may apply the last write before the leader does.
        await cluster.SettleAsync();
        var rows = await ReadAsync(
            cluster,
            0,
            "SELECT node, client, \"database\", \"table\", operation, query, rows_affected FROM queries WHERE "
                + "\"table\" IS NOT 'w' ORDER BY id"
        );

        rows.Should()
            .Equal(
                "0|127.0.0.1|main|t|CREATE TABLE|CREATE TABLE t(a UNIQUE)|0",
                "0|127.0.0.1|main|t|INSERT|INSERT INTO t VALUES (0), (10)|2",
                "1|127.0.0.1|main|t|INSERT|INSERT INTO t VALUES (1), (11)|2",
                "2|127.0.0.1|main|t|INSERT|INSERT INTO t VALUES (2), (12)|2",
                "2|127.0.0.1|main|t|UPDATE|UPDATE t SET a = a + 100 WHERE a < 3|3",
                "1|127.0.0.1|main||TRANSACTION|DELETE FROM t WHERE a = 10;\nSELECT 1|1"
            );
        var all = await ReadAsync(cluster, 0, "SELECT * FROM queries");
        for (var node = 1; node < 3; node++)
        {
            (await ReadAsync(cluster, node, "SELECT * FROM queries")).Should().Equal(all);
        }
    }

    [Scenario]
    public async Task The_query_history_is_read_only_and_survives_restarts_and_snapshots()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await DoAsync(cluster[0], "main", "CREATE TABLE t(a)");
        var refused = await cluster[1].WriteAsync("history_query", [TestDatabase.Sql("DELETE FROM queries")], false, null, default);
        refused.Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.Forbidden);
        await cluster.CrashAsync(2);
        await DoAsync(cluster[1], "main", "INSERT INTO t VALUES (1)");
        cluster.Wipe(2);
        await cluster.StartAsync(2);
        await cluster.UntilAsync(
            () => cluster[2].Readiness.IsReady && cluster[2].Position.Acknowledged >= cluster[0].Position.Acknowledged,
            "the emptied node is back"
        );
        (await ReadAsync(cluster, 2, "SELECT * FROM queries")).Should().Equal(await ReadAsync(cluster, 0, "SELECT * FROM queries"));
    }

    [Scenario]
    public async Task A_single_node_recreates_a_missing_query_history()
    {
        await using var cluster = await ScenarioCluster.StartAsync(size: 1);
        await DoAsync(cluster[0], "main", "CREATE TABLE t(a)");
        await cluster.CrashAsync(0);
        cluster.DeleteDatabase(0, "history_query");
        await cluster.StartAsync(0);
        await cluster.UntilAsync(() => cluster[0].Readiness.IsReady, "the node is back");
        await Wait.ForAsync(() => cluster.Messages.Should().Contain(m => m.Contains("It was recreated")));
        await DoAsync(cluster[0], "main", "INSERT INTO t VALUES (1)");
        (await ReadAsync(cluster, 0, "SELECT query FROM queries ORDER BY id"))[^1].Should().Be("INSERT INTO t VALUES (1)");
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task The_query_history_is_limited_and_can_be_disabled()
    {
        await using (
            var few = await ScenarioCluster.StartAsync(
                _ => ScenarioCluster.Options with { Writes = ScenarioCluster.Options.Writes with { HistoryRowsMax = 5 } },
                size: 1
            )
        )
        {
            await DoAsync(few[0], "main", "CREATE TABLE t(a)");
            for (var i = 0; i < 12; i++)
            {
                await DoAsync(few[0], "main", $"INSERT INTO t VALUES ({i})");
            }

            (await ReadAsync(few, 0, "SELECT query FROM queries ORDER BY id"))
                .Should()
                .Equal(Enumerable.Range(7, 5).Select(i => $"INSERT INTO t VALUES ({i})"));
        }

        await using var none = await ScenarioCluster.StartAsync(
            _ => ScenarioCluster.Options with { Writes = ScenarioCluster.Options.Writes with { HistoryRowsMax = 0 } },
            size: 1
        );
        await DoAsync(none[0], "main", "CREATE TABLE t(a)");
        (await ReadAsync(none, 0, "SELECT query FROM queries")).Should().BeEmpty();
    }

    [Scenario]
    public async Task Expired_history_rows_are_deleted()
    {
        await using var cluster = await ScenarioCluster.StartAsync(
            _ =>
                ScenarioCluster.Options with
                {
                    Writes = ScenarioCluster.Options.Writes with { HistoryAgeMax = TimeSpan.FromMilliseconds(1) },
                },
            size: 1
        );
        await DoAsync(cluster[0], "main", "CREATE TABLE t(a)");
        await Wait.UntilAsync("the oldest row is gone", async () =>
        {
            await DoAsync(cluster[0], "main", "INSERT INTO t VALUES (1)");
            return (await ReadAsync(cluster, 0, "SELECT 1 FROM queries WHERE operation = 'CREATE TABLE'")).Count == 0;
        });
    }

    [Scenario]
    public async Task Reads_are_recorded_if_enabled_except_for_reads_of_the_history()
    {
        await using var cluster = await ScenarioCluster.StartAsync(n =>
            ScenarioCluster.Options with
            {
                Writes = ScenarioCluster.Options.Writes with { RecordsReads = n == 1 },
            }
        );
        cluster[1].Recorder.Add("10.0.0.1", null, "history_query", "SELECT * FROM queries");
        cluster[1].Recorder.Add("10.0.0.1", null, "main", "SELECT 7");
        cluster[2].Recorder.Add("10.0.0.2", null, "main", "SELECT 8");
        await Wait.UntilAsync("the read is recorded", async () =>
            (await ReadAsync(cluster, 0, "SELECT 1 FROM queries WHERE operation = 'SELECT'")).Count == 1
        );
        (await ReadAsync(cluster, 0, "SELECT node, client, query FROM queries WHERE operation = 'SELECT'"))
            .Should()
            .Equal("1|10.0.0.1|SELECT 7");

        cluster[1].Recorder.Add("10.0.0.3", null, "main", "SELECT 9".PadRight(20_000));
        const string Long = "SELECT query FROM queries WHERE client = '10.0.0.3'";
        await Wait.UntilAsync("the long read is recorded", async () => (await ReadAsync(cluster, 0, Long)).Count == 1);
        var parts = (await ReadAsync(cluster, 0, Long)).Single().Split(" ... ");
        parts.Should().HaveCount(2).And.EndWith($"({20_000 - parts[0].Length} more characters)");
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Queries_and_transactions_do_not_wait_for_a_long_write_beyond_their_time_limit()
    {
        const string Slow =
            "INSERT INTO t WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1e9) SELECT max(i) FROM n";
        await using var cluster = await ScenarioCluster.StartAsync(size: 1);
        var node = cluster[0];
        await DoAsync(node, "main", "CREATE TABLE t(a)");
        for (var i = 0; i < 20; i++)
        {
            await DoAsync(node, "main", "INSERT INTO t VALUES (1)");
        }

        var write = node.Writes.WriteAsync(new() { Statements = [TestDatabase.Sql(Slow)] }, TimeSpan.FromSeconds(3), memory: null, default);
        await cluster.UntilAsync(() => node.Monitor.View.Queue.LeaderWrites == 0, "the write is being executed");

        var query = TestDatabase.Sql("SELECT 1 FROM queries");
        var result = await node.Reads.QueryAsync(
            "history_query",
            query,
            new(IsStrong: false, default),
            new(TimeSpan.FromSeconds(0.1)),
            default
        );
        using var transaction = node.Transactions.Open(new() { Database = "history_query", Mode = TransactionMode.ReadOnly }, out _)!;
        var refusal = await transaction.BeginAsync(TimeSpan.FromSeconds(0.1), default);

        // If the history was committed just before the write, they do not wait at all.
        write.IsCompleted.Should().BeFalse();
        refusal?.Code.Should().Be(FailureCode.Timeout);
        (result as QueryResult.NotDone)?.Failure.Code.Should().Be(FailureCode.Timeout);
        await write;
    }

    private static async Task DoAsync(ClusterNode node, string database, string sql) =>
        (await node.WriteAsync(database, [TestDatabase.Sql(sql)], isTransaction: false, idempotencyKey: null, default))
            .Should()
            .BeOfType<WriteResult.Done>(because: sql);

    private static async Task<IReadOnlyList<string>> ReadAsync(ScenarioCluster cluster, int node, string sql)
    {
        var index = cluster[0].Position.Acknowledged;
        var result = await cluster[node].QueryAsync("history_query", TestDatabase.Sql(sql), isStrong: false, index, default);
        return
        [
            .. result
                .Should()
                .BeOfType<QueryResult.Done>()
                .Subject.Rows.Rows.Select(row =>
                    string.Join(
                        '|',
                        row.Select(v =>
                            v.Kind == SqlValueKind.Null ? ""
                            : v.Kind == SqlValueKind.Text ? v.Text
                            : $"{v.Integer}"
                        )
                    )
                ),
        ];
    }
}
