using Dapper;
using DistDb.Data;
using DistDb.Data.Calls;
using DistDb.Tests.Support;
using Microsoft.EntityFrameworkCore;

namespace DistDb.Tests.System.Data;

/// <summary>Concurrent transactions through the provider, against a node's process.</summary>
public sealed class ConcurrentTransactionTests(SharedNode shared) : IClassFixture<SharedNode>, IAsyncLifetime
{
    private const string Read = "SELECT value FROM t WHERE id = 1";

    private readonly RecordingTransport _requests = new();
    private DistDbConnection _connection = null!;
    private DistDbConnection _other = null!;

    private string Settings => $"Servers={shared.Cluster.Master.Address};Transaction Mode=concurrent";

    public async ValueTask InitializeAsync()
    {
        _connection = await _requests.CreateSource(Settings).OpenConnectionAsync();
        _other = await new DistDbDataSource(Settings).OpenConnectionAsync();
        await _other.ExecuteAsync("DROP TABLE IF EXISTS t; CREATE TABLE t(id INTEGER PRIMARY KEY, value); INSERT INTO t VALUES (1, 0)");
        _requests.Take();
    }

    public async ValueTask DisposeAsync()
    {
        await _connection.DisposeAsync();
        await _other.DisposeAsync();
    }

    [Theory]
    [InlineData(DistDbTransactionMode.Immediate, 1)]
    [InlineData(DistDbTransactionMode.Deferred, 0)]
    [InlineData(DistDbTransactionMode.Concurrent, 0)]
    public async Task A_transaction_has_begun_even_if_its_first_command_fails(DistDbTransactionMode mode, int requestsToBegin)
    {
        await using var transaction = await _connection.BeginTransactionAsync(mode);
        _requests.Take().Should().HaveCount(requestsToBegin, "only the write lock is taken before the first command");
        await _connection
            .Awaiting(c => c.ExecuteAsync("UPDATE t SET value = 5; INSERT INTO t VALUES (1, 1)", transaction: transaction))
            .Should()
            .ThrowAsync<DistDbException>();
        await transaction.CommitAsync();

        _requests.Take().Should().HaveCount(2);
        (await _other.ExecuteScalarAsync<long>(Read)).Should().Be(5);
    }

    [Fact]
    public async Task Inserts_do_not_conflict_and_the_connection_has_the_final_rowid()
    {
        await using var transaction = await _connection.BeginTransactionAsync();
        await _connection.ExecuteAsync("INSERT INTO t(value) VALUES ('own')", transaction: transaction);
        await _other.ExecuteAsync("INSERT INTO t(value) VALUES ('other')");

        await transaction.CommitAsync();

        (await _connection.ExecuteScalarAsync<string>("SELECT value FROM t WHERE id = last_insert_rowid()")).Should().Be("own");
    }

    [Fact]
    public async Task The_helper_repeats_conflicts_and_then_takes_the_write_lock()
    {
        var attemptCount = 0;

        await _connection.RunInTransactionAsync(async transaction =>
        {
            var value = await _connection.ExecuteScalarAsync<long>(Read, transaction: transaction);
            if (++attemptCount <= 3)
            {
                await _other.ExecuteAsync("UPDATE t SET value = value + 10");
            }

            await _connection.ExecuteAsync("UPDATE t SET value = @value + 1", new { value }, transaction);
        });

        _requests
            .Take()
            .Where(r => r.Call.Kind == CallKind.Begin)
            .Select(r => r.Call.Mode.ToString())
            .Should()
            .Equal("Concurrent", "Concurrent", "Concurrent", "Immediate");
        (await _other.ExecuteScalarAsync<long>(Read)).Should().Be(31);
        (await shared.Cluster.Master.GetAsync("/metrics")).Text.Should().Contain("distdb_transaction_conflicts_total{database=\"main\"}");
    }

    [Fact]
    public async Task The_execution_strategy_of_EF_repeats_a_conflict()
    {
        await using var context = new DbContext(new DbContextOptionsBuilder().UseDistDb(Settings).Options);
        var attemptCount = 0;

        await context
            .Database.CreateExecutionStrategy()
            .ExecuteAsync(async () =>
            {
                await using var transaction = await context.Database.BeginTransactionAsync();
                var value = await context.Database.SqlQueryRaw<long>("SELECT value AS Value FROM t").SingleAsync();
                if (++attemptCount == 1)
                {
                    await _other.ExecuteAsync("UPDATE t SET value = 10");
                }

                await context.Database.ExecuteSqlAsync($"UPDATE t SET value = {value + 1}");
                await transaction.CommitAsync();
            });

        (await _other.ExecuteScalarAsync<long>(Read)).Should().Be(11);
    }
}
