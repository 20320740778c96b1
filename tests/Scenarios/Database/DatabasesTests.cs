using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Host;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Requests.Reads;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Scenarios.Database;

/// <summary>Several databases on several nodes.</summary>
public sealed class DatabasesTests
{
    [Scenario]
    public async Task Databases_are_created_and_dropped_on_all_nodes()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        (await ChangeAsync(cluster[1], new CreateDatabaseOperation("books", false))).Should().Be(FailureCode.NotMaster);
        (await ChangeAsync(cluster[0], new CreateDatabaseOperation("books", false))).Should().BeNull();
        (await ChangeAsync(cluster[0], new CreateDatabaseOperation("books", false))).Should().Be(FailureCode.Conflict);
        await DoAsync(cluster[0], "books", "CREATE TABLE t(a)");
        for (var node = 0; node < 3; node++)
        {
            await DoAsync(cluster[node], "books", "INSERT INTO t VALUES (random())");
        }

        (await WriteAsync(cluster[1], "films", "CREATE TABLE t(a)"))
            .Should()
            .BeOfType<WriteResult.NotDone>()
            .Which.Failure.Code.Should()
            .Be(FailureCode.NoSuchDatabase);
        await ShouldBeEqualAsync(cluster);
        cluster[2].Databases.Names.Should().Equal("books", "history_query", "main");

        (await ChangeAsync(cluster[0], new DropDatabaseOperation("books", false))).Should().BeNull();
        await ShouldBeEqualAsync(cluster);
        cluster[2].Databases.Names.Should().Equal("history_query", "main");
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Databases_survive_crashes_and_are_included_in_snapshots()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await ChangeAsync(cluster[0], new CreateDatabaseOperation("a", false));
        await DoAsync(cluster[0], "a", "CREATE TABLE t(a)");
        await cluster.CrashAsync(1);
        await cluster.CrashAsync(2);
        await cluster.StartAsync(1);
        await DoAsync(cluster[0], "a", "INSERT INTO t VALUES (random())");
        await ChangeAsync(cluster[0], new CreateDatabaseOperation("b", false));
        await DoAsync(cluster[0], "b", "CREATE TABLE t(a)");
        cluster.Wipe(2);
        await cluster.StartAsync(2);
        await cluster.UntilAsync(() => cluster[2].Readiness.IsReady, "the emptied node is taken in again");
        await DoAsync(cluster[2], "b", "INSERT INTO t VALUES (random())");
        await ShouldBeEqualAsync(cluster);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Changed_rows_in_additional_databases_are_detected_and_repaired()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await ChangeAsync(cluster[0], new CreateDatabaseOperation("a", false));
        await DoAsync(cluster[0], "a", "CREATE TABLE t(id INTEGER PRIMARY KEY, v)");
        await DoAsync(cluster[0], "a", "INSERT INTO t VALUES (1, 'right'), (2, 'right')");
        await ShouldBeEqualAsync(cluster);
        await cluster.CrashAsync(1);
        cluster.Tamper(1, "UPDATE t SET v = 'wrong' WHERE id = 2", "a");
        await cluster.StartAsync(1);
        await cluster.UntilAsync(() => cluster[1].Readiness.IsReady, "the node is back");

        var answer = await cluster[0].Verifications.VerifyAsync(repairs: true, Caller.Node, default);

        var difference = answer.Should().BeOfType<VerifyAnswer.Done>().Subject.Result.Differences.Should().ContainSingle().Subject;
        (difference.Database, difference.Table).Should().Be(("a", "t"));
        await cluster.UntilAsync(
            () => cluster.QuarantineFiles(1).Length > 0 && cluster[1].Monitor.View.Repair is null,
            "the node is healed"
        );
        await ShouldBeEqualAsync(cluster);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Queries_during_create_and_drop_return_rows_or_no_such_database()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var end = new CancellationTokenSource();
        Task[] readers =
        [
            .. Enumerable
                .Range(0, 4)
                .Select(_ =>
                    cluster
                        .Machines[0]
                        .Process!.Runtime.Run(async () =>
                        {
                            while (!end.IsCancellationRequested)
                            {
                                var result = await cluster[0]
                                    .QueryAsync(
                                        "a",
                                        TestDatabase.Sql("SELECT count(*) FROM sqlite_schema"),
                                        isStrong: false,
                                        LogIndex.Zero,
                                        default
                                    );
                                (result is QueryResult.Done or QueryResult.NotDone { Failure.Code: FailureCode.NoSuchDatabase })
                                    .Should()
                                    .BeTrue($"{result}");
                                await cluster.Loop.DelayAsync(TimeSpan.FromMilliseconds(1));
                            }
                        })
                ),
        ];
        for (var i = 0; i < 30 && !readers.Any(r => r.IsCompleted); i++)
        {
            (await ChangeAsync(cluster[0], new CreateDatabaseOperation("a", false))).Should().BeNull(string.Join('\n', cluster.Messages));
            (await ChangeAsync(cluster[0], new DropDatabaseOperation("a", false))).Should().BeNull(string.Join('\n', cluster.Messages));
        }

        end.Cancel();
        await Task.WhenAll(readers);
        cluster[0].Monitor.View.Repair.Should().BeNull();
    }

    private static Task<WriteResult> WriteAsync(ClusterNode node, string database, string sql) =>
        node.WriteAsync(database, [TestDatabase.Sql(sql)], isTransaction: false, idempotencyKey: null, default);

    private static async Task DoAsync(ClusterNode node, string database, string sql) =>
        (await WriteAsync(node, database, sql)).Should().BeOfType<WriteResult.Done>(because: sql);

    private static async Task<FailureCode?> ChangeAsync(ClusterNode node, Operation operation) =>
        await node.Writes.WriteAsync(new WriteCommand { Operation = operation }, node.Timeouts.Default, null, default)
            is WriteResult.NotDone { Failure.Code: var code }
            ? code
            : null;

    private static async Task ShouldBeEqualAsync(ScenarioCluster cluster)
    {
        await cluster.SettleAsync();
        var result = (await cluster[0].Verifications.VerifyAsync(repairs: false, Caller.Node, default))
            .Should()
            .BeOfType<VerifyAnswer.Done>()
            .Subject.Result;
        result.Outcome.Should().Be(VerificationOutcome.Equal, string.Join("; ", result.Differences));
    }
}
