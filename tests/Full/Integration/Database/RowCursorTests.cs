using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Reads;
using DistDb.Node.Engine;
using DistDb.Tests.Support.Sql;
using static DistDb.Tests.Support.Sql.TestDatabase;

namespace DistDb.Tests.Integration.Database;

/// <summary>Results that are too large to be buffered.</summary>
public sealed class RowCursorTests : IDisposable
{
    private const int RowCount = 50_000;
    private const string Many =
        "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 50000) SELECT n, NULL AS empty, 'text ' || n AS t FROM c";
    private static readonly TimeSpan _forEver = Timeout.InfiniteTimeSpan;
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(60);

    private readonly TestDatabase _database = new(new() { ResultBytesMax = 1_000_000, ReaderCount = 1 });

    public void Dispose() => _database.Dispose();

    [Fact]
    public async Task Rows_are_returned_in_order_and_the_connection_is_released()
    {
        var (first, rest) = await BeginAsync(Many);
        var rows = new List<SqlValue[]>(first.Rows);
        rows.Should().HaveCountLessThan(RowCount / 2);
        using (rest)
        {
            RowBatch batch;
            do
            {
                batch = rest.Next();
                batch.Failure.Should().BeNull();
                rows.AddRange(batch.Rows);
            } while (!batch.IsLast);
        }

        rows.Select(r => r[0].Integer).Should().Equal(Enumerable.Range(1, RowCount).Select(i => (long)i));
        rows[^1][2].Text.Should().Be($"text {RowCount}");
        first.Columns.Should().Equal("n", "empty", "t");
        first.Types.Should().Equal("INTEGER", "NULL", "TEXT");
        _database.Value("SELECT 1").Integer.Should().Be(1);
    }

    [Fact]
    public async Task Packed_rows_have_the_same_values_and_limits_as_other_buffered_rows()
    {
        const string Values = "n, n / 7.0, NULL, '', 'ż' || n, CAST(x'ff' AS TEXT), zeroblob(iif(n = 2500, 100000, n % 3))";
        var (plain, sql) = (new ReadLimits(_forEver) { RowsMax = long.MaxValue }, $"SELECT {Values} FROM ({Many}) LIMIT 4000");
        var packed = plain with { PacksRows = true };
        var expected = ((ReadOutcome.RowsRead)await QueryAsync(sql, plain)).Rows.Rows;

        var rows = ((ReadOutcome.RowsRead)await QueryAsync(sql, packed)).Rows.Rows;

        rows.Should().BeOfType<PackedRows>().And.Equal(expected, (one, other) => one.SequenceEqual(other));
        rows.Count.Should().Be(4000);
        rows[3999].Should().Equal(expected[3999]);
        ((ReadOutcome.Failed)await QueryAsync(Many, packed)).Failure.Code.Should().Be(FailureCode.TooLarge);
        ((ReadOutcome.Failed)await QueryAsync(sql, packed with { RowsMax = 3999 })).Failure.Code.Should().Be(FailureCode.TooLarge);
    }

    [Fact]
    public async Task All_rows_are_from_the_same_commit()
    {
        _database.Do("CREATE TABLE t(a)", $"INSERT INTO t SELECT t FROM ({Many})");
        var (first, rest) = await BeginAsync("SELECT a FROM t");
        _database.Do("DELETE FROM t");
        var count = first.Rows.Count;
        using (rest)
        {
            for (RowBatch batch = default; !batch.IsLast; count += batch.Rows.Count)
            {
                batch = rest.Next();
                batch.Failure.Should().BeNull();
            }
        }

        count.Should().Be(RowCount);
        _database.Value("SELECT count(*) FROM t").Integer.Should().Be(0);
    }

    [Fact]
    public async Task Unread_result_ends_with_a_timeout()
    {
        var (_, rest) = await BeginAsync(Many, new(TimeSpan.FromSeconds(1)));
        using (rest)
        {
            await StoppedAsync(rest.Stopped);
            var batch = rest.Next();
            batch.IsLast.Should().BeTrue();
            batch.Failure!.Code.Should().Be(FailureCode.Timeout);
        }

        _database.Value("SELECT 1").Integer.Should().Be(1);
    }

    [Fact]
    public async Task Disconnected_client_cancels_the_query()
    {
        using var client = new CancellationTokenSource();
        var (_, rest) = await BeginAsync(Many, new(_forEver), client.Token);
        using (rest)
        {
            await client.CancelAsync();
            rest.Stopped.IsCancellationRequested.Should().BeTrue();
            rest.Invoking(r => r.Next()).Should().Throw<OperationCanceledException>();
        }

        _database.Value("SELECT 1").Integer.Should().Be(1);
    }

    [Fact]
    public async Task Replacing_the_file_does_not_wait_for_a_slow_client()
    {
        var (_, rest) = await BeginAsync(Many);
        var replaced = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var replacing = Task.Run(() => ReadPool.RunWhileClosed([_database.Readers], replaced.SetResult));
        await StoppedAsync(rest.Stopped);
        replaced.Task.IsCompleted.Should().BeFalse("the file is not touched while anybody reads it");
        rest.Next().Failure!.Code.Should().Be(FailureCode.Overloaded);
        rest.Dispose();
        await replacing.WaitAsync(_timeout);
        replaced.Task.IsCompleted.Should().BeTrue();

        var (_, later) = await BeginAsync(Many);
        using (later)
        {
            later.Next().Failure.Should().BeNull("later queries are not ended with it");
        }
    }

    [Fact]
    public async Task Error_after_the_first_rows_ends_the_result()
    {
        var (_, rest) = await BeginAsync($"SELECT iif(n = {RowCount}, abs(-9223372036854775808), t) FROM ({Many})");
        using (rest)
        {
            RowBatch batch;
            while (!(batch = rest.Next()).IsLast)
            {
                batch.Failure.Should().BeNull();
            }

            batch.Failure!.Code.Should().Be(FailureCode.SqlError);
        }
    }

    [Fact]
    public async Task Oversized_row_after_the_first_rows_ends_the_result()
    {
        var (_, rest) = await BeginAsync($"SELECT iif(n = 20000, zeroblob(2000000), t) FROM ({Many})");
        using (rest)
        {
            RowBatch batch;
            while (!(batch = rest.Next()).IsLast) { }

            batch.Failure!.Code.Should().Be(FailureCode.TooLarge);
        }
    }

    [Fact]
    public async Task Result_with_a_row_limit_is_complete_or_rejected()
    {
        const string Ten = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 10) SELECT n, zeroblob(60000) FROM c";
        (await QueryAsync(Ten, new(_forEver) { RowsMax = 10 }))
            .Should()
            .BeOfType<ReadOutcome.RowsRead>()
            .Which.Rows.Rows.Should()
            .HaveCount(10);
        var tooMany = (await QueryAsync(Ten, new(_forEver) { RowsMax = 9 })).Should().BeOfType<ReadOutcome.Failed>().Subject.Failure;
        tooMany.Code.Should().Be(FailureCode.TooLarge);
        tooMany.Detail.Should().Contain("9 rows").And.Contain("max_rows");
        var tooLarge = (await QueryAsync(Many, new(_forEver) { RowsMax = RowCount }))
            .Should()
            .BeOfType<ReadOutcome.Failed>()
            .Subject.Failure;
        tooLarge.Code.Should().Be(FailureCode.TooLarge);
        tooLarge.Detail.Should().Contain("--max-result");
    }

    [Fact]
    public async Task Buffered_rows_use_the_memory_budget_until_the_request_ends()
    {
        var budget = new MemoryBudget(150_000);
        using (var memory = budget.Open())
        {
            (await QueryAsync("SELECT zeroblob(100000)", new(_forEver) { Memory = memory })).Should().BeOfType<ReadOutcome.RowsRead>();
            budget.Taken.Should().BeInRange(100_000, 110_000);
            using var other = budget.Open();
            (await QueryAsync("SELECT zeroblob(100000)", new(_forEver) { Memory = other }))
                .Should()
                .BeOfType<ReadOutcome.Failed>()
                .Which.Failure.Code.Should()
                .Be(FailureCode.Overloaded);
        }

        budget.Taken.Should().Be(0);
    }

    private static async Task StoppedAsync(CancellationToken stopped) =>
        await FluentActions.Awaiting(() => Task.Delay(_timeout, stopped)).Should().ThrowAsync<OperationCanceledException>();

    private Task<ReadOutcome> QueryAsync(string sql, ReadLimits limits, CancellationToken client = default) =>
        _database.Readers.QueryAsync(Sql(sql), limits, client);

    private async Task<(RowSet First, RowCursor Cursor)> BeginAsync(
        string sql,
        ReadLimits? limits = null,
        CancellationToken client = default
    )
    {
        var begun = (await QueryAsync(sql, limits ?? new(_forEver), client)).Should().BeOfType<ReadOutcome.RowsBegun>().Subject;
        return (begun.First, begun.Rest);
    }
}
