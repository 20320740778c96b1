using System.Data;
using Dapper;
using DistDb.Data;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Data;

/// <summary><see cref="DistDbBulkCopy"/>: which rows are in the table afterwards.</summary>
public sealed class BulkCopyTests(SharedNode shared) : IClassFixture<SharedNode>, IAsyncLifetime
{
    private readonly RecordingTransport _calls = new();
    private DistDbConnection _connection = null!;

    public async ValueTask InitializeAsync()
    {
        _connection = await _calls.CreateSource($"Servers={shared.Cluster.Master.Address};Command Timeout=120").OpenConnectionAsync();
        await _connection.ExecuteAsync(
            """DROP TABLE IF EXISTS "my items"; CREATE TABLE "my items" (value, "the id" UNIQUE, other DEFAULT 7)"""
        );
        _calls.Take();
    }

    public async ValueTask DisposeAsync() => await _connection.DisposeAsync();

    [Fact]
    public async Task Rows_arrive_once_and_in_order_in_bounded_batches_although_an_answer_is_lost()
    {
        await using var reader = await _connection.ExecuteReaderAsync(
            """
            WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 100001)
            SELECT i AS "the id", iif(i BETWEEN 1000 AND 1100, zeroblob(200000), 'Zoë ' || i) AS value FROM n
            """
        );
        using var copy = new DistDbBulkCopy(_connection) { DestinationTableName = "my items", NotifyAfter = 30_000 };
        List<long> progress = [];
        copy.DistDbRowsCopied += (_, e) => progress.Add(e.RowsCopied);
        _calls.LoseNextAnswer();

        await copy.WriteToServerAsync(reader);

        (copy.RowsCopied, await CountAsync("""rowid = "the id" AND other = 7 AND value IN ('Zoë ' || rowid, zeroblob(200000))"""))
            .Should()
            .Be((100_001, 100_001));
        progress.Select(rows => rows / 30_000).Should().Equal(1, 2, 3);
        _calls.Take().Max(sent => sent.Call.Statements.Sum(s => Node.Commands.WriteSize.Of(s.Values))).Should().BeLessThan(3 << 20);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_failed_batch_ends_the_copy(bool isInTransaction)
    {
        var transaction = isInTransaction ? _connection.BeginTransaction() : null;
        using var rows = Rows([.. Enumerable.Range(1, 3400), 1, .. Enumerable.Range(5000, 2000)]);
        using var copy = new DistDbBulkCopy(_connection, transaction) { DestinationTableName = "my items", BatchSize = 1200 };

        var failure = await copy.Awaiting(c => c.WriteToServerAsync(rows)).Should().ThrowAsync<DistDbException>();
        transaction?.Rollback();

        failure.WithMessage("UNIQUE*rows 2401 to 3600*").Which.Code.Should().Be("constraint");
        (copy.RowsCopied, await CountAsync()).Should().Be((2400, isInTransaction ? 0 : 2400));
    }

    [Fact]
    public async Task The_count_is_right_if_the_source_fails_or_a_handler_aborts()
    {
        using var rows = Rows([.. Enumerable.Range(1, 50)]);
        rows.Rows[25]["value"] = new Uri("http://localhost");
        using var copy = new DistDbBulkCopy(_connection)
        {
            DestinationTableName = "my items",
            BatchSize = 10,
            NotifyAfter = 1,
        };

        copy.Invoking(c => c.WriteToServer(rows)).Should().Throw<InvalidOperationException>().WithMessage("*\"value\" is a System.Uri*");
        (copy.RowsCopied, await CountAsync()).Should().Be((20, 20));

        using var more = Rows([.. Enumerable.Range(100, 50)]);
        copy.DistDbRowsCopied += (_, e) => e.Abort = true;
        await copy.Awaiting(c => c.WriteToServerAsync(more)).Should().ThrowAsync<OperationCanceledException>();
        (copy.RowsCopied, await CountAsync()).Should().Be((10, 30));
    }

    [Fact]
    public async Task Mappings_choose_the_columns_and_a_transaction_commits_all_rows()
    {
        using var rows = Rows(1, 2, 3);
        rows.AcceptChanges();
        rows.Rows[1].Delete();
        await using var transaction = _connection.BeginTransaction();
        using var copy = new DistDbBulkCopy(_connection, transaction)
        {
            DestinationTableName = "my items",
            BatchSize = 1,
            ColumnMappings = { { "THE ID", "other" }, { 0, "value" } },
        };

        await copy.WriteToServerAsync(rows);
        await transaction.CommitAsync();

        (await _connection.QueryAsync<(int, int?, int)>("""SELECT * FROM "my items" """)).Should().Equal((1, null, 1), (3, null, 3));
    }

    [Theory]
    [InlineData("missing", "other", "*no column \"missing\"*")]
    [InlineData("the id", "VALUE", "*Several columns*")]
    public void Wrong_mappings_send_nothing(string source, string destination, string message)
    {
        using var rows = Rows(1);
        using var copy = new DistDbBulkCopy(_connection)
        {
            DestinationTableName = "my items",
            ColumnMappings = { { "value", "value" }, { source, destination } },
        };

        copy.Invoking(c => c.WriteToServer(rows)).Should().Throw<InvalidOperationException>().WithMessage(message);
        _calls.Take().Should().BeEmpty();
    }

    private static DataTable Rows(params int[] ids)
    {
        var rows = new DataTable { Columns = { { "the id", typeof(int) }, { "value", typeof(object) } } };
        Array.ForEach(ids, id => rows.Rows.Add(id, DBNull.Value));
        return rows;
    }

    private Task<long> CountAsync(string condition = "true") =>
        _connection.ExecuteScalarAsync<long>($"""SELECT count(*) FROM "my items" WHERE {condition}""");
}
