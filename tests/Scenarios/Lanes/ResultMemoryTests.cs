using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Engine;

namespace DistDb.Tests.Scenarios.Lanes;

/// <summary>Memory for a write's result is reserved before the write is executed. Without enough memory, it is rejected.</summary>
public sealed class ResultMemoryTests
{
    private const int RowBytes = 100_000;
    private const string Insert = "INSERT INTO w(token) VALUES (?) RETURNING token, zeroblob(100000)";

    /// <param name="node">The node that receives the writes; node 0 is the leader.</param>
    [ScenarioTheory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Writes_are_rejected_if_there_is_not_enough_memory_for_the_result(int node)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var budget = new MemoryBudget(5 * RowBytes / 2);
        using var first = budget.Open();
        Rows(await WriteAsync(cluster, node, first, "a")).Should().ContainSingle().Which[1].Blob.Length.Should().Be(RowBytes);
        var one = budget.Taken;
        one.Should().BeInRange(RowBytes, RowBytes + 200);
        using (var second = budget.Open())
        {
            Rows(await WriteAsync(cluster, node, second, "b")).Should().ContainSingle();
            budget.Taken.Should().Be(2 * one);
            using var third = budget.Open();
            var refused = (await WriteAsync(cluster, node, third, "c")).Should().BeOfType<WriteResult.NotDone>().Which.Failure;
            refused.Code.Should().Be(FailureCode.Overloaded);
            refused.Detail.Should().Contain("Nothing was done; try again");
            budget.Taken.Should().Be(2 * one);

            // Of the memory that is reserved in advance, a request keeps only what its result needs.
            (await WriteAsync(cluster, node, third, "small", "INSERT INTO w(token) VALUES (?) RETURNING token"))
                .Should()
                .BeOfType<WriteResult.Done>();
            budget.Taken.Should().BeInRange((2 * one) + 1, (2 * one) + 100);
        }

        using var fourth = budget.Open();
        (await WriteAsync(cluster, node, fourth, "c")).Should().BeOfType<WriteResult.Done>("there is room again");
        (await cluster.TokensAsync(node, isStrong: true)).Should().Equal("a", "b", "c", "small");
        var tooMuch = await cluster[node]
            .Writes.WriteAsync(
                new() { Statements = [ScenarioCluster.Sql("DELETE FROM w RETURNING token, zeroblob(100000)")] },
                ScenarioCluster.Options.RequestTimeout,
                budget.Open(),
                default
            );
        tooMuch
            .Should()
            .BeOfType<WriteResult.NotDone>()
            .Which.Failure.Should()
            .Match<Failure>(f => f.Code == FailureCode.Overloaded && f.Detail.Contains("return fewer rows or columns"));
        (await cluster.TokensAsync(node)).Should().HaveCount(4);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Memory_is_reserved_for_all_results_of_a_transaction_and_for_repeated_writes()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var budget = new MemoryBudget(3 * RowBytes);
        var write = new WriteCommand
        {
            Statements =
            [
                ScenarioCluster.Sql(Insert, SqlValue.From("a")),
                ScenarioCluster.Sql("SELECT token, zeroblob(100000) FROM w"),
                ScenarioCluster.Sql("SELECT count(*) FROM w"),
            ],
            IsTransaction = true,
            IdempotencyKey = "once",
        };
        using (var share = budget.Open())
        {
            for (var i = 0; i < 2; i++)
            {
                var done = (await cluster[2].Writes.WriteAsync(write, ScenarioCluster.Options.RequestTimeout, share, default))
                    .Should()
                    .BeOfType<WriteResult.Done>()
                    .Subject;
                done.Results.Select(r => r.Rows!.Rows.Count).Should().Equal(1, 1, 1);
                if (i == 0)
                {
                    budget.Taken.Should().BeInRange(2 * RowBytes, (2 * RowBytes) + 400);
                    (await cluster[2].Writes.WriteAsync(write, ScenarioCluster.Options.RequestTimeout, budget.Open(), default))
                        .Should()
                        .BeOfType<WriteResult.NotDone>()
                        .Which.Failure.Code.Should()
                        .Be(FailureCode.Overloaded, "two such answers are more than there is room for");
                    share.Dispose();
                }
            }
        }

        (await cluster.TokensAsync(2)).Should().Equal("a");
        budget.Taken.Should().Be(0);
    }

    private static Task<WriteResult> WriteAsync(
        ScenarioCluster cluster,
        int node,
        MemoryReservation memory,
        string token,
        string sql = Insert
    ) =>
        cluster[node]
            .Writes.WriteAsync(
                new() { Statements = [ScenarioCluster.Sql(sql, SqlValue.From(token))] },
                ScenarioCluster.Options.RequestTimeout,
                memory,
                default
            );

    private static IReadOnlyList<SqlValue[]> Rows(WriteResult result) =>
        result.Should().BeOfType<WriteResult.Done>().Which.Results.Single().Rows!.Rows;
}
