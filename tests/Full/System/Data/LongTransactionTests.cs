using System.Data;
using System.Runtime.CompilerServices;
using Dapper;
using DistDb.Data;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Data;

/// <summary>Transactions as frameworks use them: with pauses, large results, and locks that are taken late.</summary>
public sealed class LongTransactionTests(SharedCluster shared) : IClassFixture<SharedCluster>
{
    [Fact]
    public async Task Application_that_is_alive_keeps_its_transaction_while_a_writer_waits()
    {
        await using var cluster = await ProcessCluster.StartAsync(1, "--transaction-timeout", "1s");
        await using var connection = await OpenAsync(cluster, "main");
        await using var other = new DistDbConnection($"Servers={cluster.Master.Address};Command Timeout=120");
        await connection.ExecuteAsync("BEGIN; INSERT INTO t VALUES ('first')");
        var waiting = other.ExecuteAsync("INSERT INTO t VALUES ('waited')");
        await WaitUntilBlockedAsync(cluster);

        // Longer than both limits of a transaction that is in the way.
        await Task.Delay(TimeSpan.FromSeconds(6));

        await connection.ExecuteAsync("INSERT INTO t VALUES ('second'); COMMIT");
        await waiting;
        (await other.QueryAsync<string>("SELECT a FROM t")).Should().Equal("first", "second", "waited");
    }

    [Fact]
    public async Task Connection_that_the_application_has_lost_frees_its_database()
    {
        await using var other = await OpenAsync(shared.Cluster, "leaked");
        await Task.Run(Leak);

        var waiting = other.ExecuteAsync("INSERT INTO t VALUES ('waited')");
        await Wait.UntilAsync("the writer has the write lock", () =>
        {
            GC.Collect();
            return waiting.WaitAsync(TimeSpan.FromSeconds(1)).ContinueWith(_ => waiting.IsCompleted, TaskScheduler.Default);
        });

        await waiting;
        (await other.QueryAsync<string>("SELECT a FROM t")).Should().Equal("waited");

        [MethodImpl(MethodImplOptions.NoInlining)]
        void Leak()
        {
            var connection = new DistDbConnection(other.ConnectionString);
            connection.Open();
            connection.Execute("BEGIN; INSERT INTO t VALUES ('leaked')");
        }
    }

    [Fact]
    public async Task Results_in_a_transaction_can_be_large()
    {
        await using var connection = await OpenAsync(shared.Cluster, "pages");
        await connection.ExecuteAsync("INSERT INTO t SELECT zeroblob(500000) FROM json_each('[1,2,3,4,5,6,7,8,9]')");
        await using var transaction = await connection.BeginTransactionAsync();

        var pages = await connection.QueryAsync<byte[]>("SELECT t.a FROM t, (VALUES (1), (2), (3), (4))", transaction: transaction);
        var tooLarge = await FluentActions
            .Awaiting(() => connection.QueryAsync<byte[]>("SELECT t.a FROM t, t AS u, t AS v", transaction: transaction))
            .Should()
            .ThrowAsync<DistDbException>();
        var deleted = await connection.QueryAsync<byte[]>("DELETE FROM t RETURNING a", transaction: transaction);
        await transaction.CommitAsync();

        (pages.Sum(page => page.Length), deleted.Count()).Should().Be((18_000_000, 9));
        tooLarge.Which.Message.Should().Contain("bytes for a statement in an interactive transaction");
    }

    [Fact]
    public async Task ReadUncommitted_takes_the_write_lock_only_at_its_first_write()
    {
        await using var connection = await OpenAsync(shared.Cluster, "late_lock");
        await using var other = new DistDbConnection(connection.ConnectionString);
        await using var transaction = await connection.BeginTransactionAsync(IsolationLevel.ReadUncommitted);
        (await connection.ExecuteScalarAsync<int>("SELECT count(*) FROM t WHERE a = 'own'", transaction: transaction)).Should().Be(0);

        await other.ExecuteAsync("INSERT INTO t VALUES ('before')");
        await connection.ExecuteAsync("INSERT INTO t VALUES ('own')", transaction: transaction);
        var waiting = other.ExecuteAsync("INSERT INTO t VALUES ('own')");
        await WaitUntilBlockedAsync(shared.Cluster);
        await transaction.CommitAsync();

        await waiting;
        (await other.QueryAsync<string>("SELECT a FROM t")).Should().Equal("before", "own", "own");
    }

    private static Task WaitUntilBlockedAsync(ProcessCluster cluster) =>
        Wait.UntilAsync("the other write waits", async () =>
            (await cluster.Master.GetAsync("/activity")).Text.Contains("blocked_by\":\"", StringComparison.Ordinal)
        );

    private static async Task<DistDbConnection> OpenAsync(ProcessCluster cluster, string database)
    {
        (await cluster.Master.ExecAsync($"CREATE DATABASE IF NOT EXISTS {database}")).IsOk.Should().BeTrue();
        var connection = new DistDbConnection($"Servers={cluster[1].Address};Database={database};Command Timeout=120");
        await connection.OpenAsync();
        await connection.ExecuteAsync("CREATE TABLE t (a)");
        return connection;
    }
}
