using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Requests.Transactions;
using DistDb.Tests.Support;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.Scenarios.Lanes;

/// <summary>All clocks were a year ahead during some writes, and an operator resets the log's time.</summary>
public sealed class TimeResetTests
{
    private const string Stamp = "INSERT INTO t VALUES (unixepoch()) RETURNING n";

    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(30);

    [Scenario]
    public async Task The_wrong_time_returns_neither_with_a_former_leader_nor_with_a_restart()
    {
        await using var cluster = await StartAheadAsync();
        await cluster.ElectAsync(1);
        await RequireStampAsync(cluster, "a", daysAhead: 365);

        await TenantCluster.ChangeAsync(cluster, new ResetTimeOperation());

        await RequireStampAsync(cluster, "a", daysAhead: 0);
        await cluster.ElectAsync(0);
        await RequireStampAsync(cluster, "a", daysAhead: 0);

        // The file of "b" still has the wrong time.
        await TenantCluster.StopAllAsync(cluster, _ => { });
        await TenantCluster.StartAllAsync(cluster);
        await RequireStampAsync(cluster, "c", daysAhead: 0);
        (await cluster[0].Writes.SubmitAsync(new ResetTimeOperation(), Caller.Node, default))
            .Should()
            .BeOfType<WriteResult.NotDone>()
            .Which.Failure.Detail.Should()
            .Contain("needs no reset");
    }

    [Scenario]
    public async Task A_node_that_gets_the_reset_with_a_snapshot_does_not_bring_the_wrong_time_back()
    {
        await using var cluster = await StartAheadAsync();
        await cluster.CrashAsync(2);
        await TenantCluster.ChangeAsync(cluster, new ResetTimeOperation());
        await TenantCluster.OutrunAsync(cluster);

        await cluster.StartAsync(2);
        await cluster.SettleAsync();
        await cluster.ElectAsync(2);

        await RequireStampAsync(cluster, "b", daysAhead: 0);
    }

    [ScenarioTheory]
    [InlineData(nameof(TransactionMode.Immediate))]
    [InlineData(nameof(TransactionMode.Concurrent))]
    public async Task A_transaction_from_before_the_reset_cannot_commit_its_time(string mode)
    {
        await using var cluster = await StartAheadAsync();
        using var before = await BeginAsync(cluster, Enum.Parse<TransactionMode>(mode));

        await TenantCluster.ChangeAsync(cluster, new ResetTimeOperation());

        (await before.CommitAsync(_limit, default)).Should().BeOfType<WriteResult.NotDone>();
        using var after = await BeginAsync(cluster, Enum.Parse<TransactionMode>(mode));
        (await after.CommitAsync(_limit, default)).Should().BeOfType<WriteResult.Done>();
        var newest = await TenantCluster.ValuesAsync(cluster, 1, "SELECT n FROM t ORDER BY rowid DESC LIMIT 1");
        DaysAhead(cluster, newest[0]).Should().Be(0);
    }

    [Scenario]
    public async Task Keys_changes_and_the_history_get_a_time_at_which_they_can_expire()
    {
        await using var cluster = await StartAheadAsync();

        await TenantCluster.ChangeAsync(cluster, new ResetTimeOperation());

        // A new leader looks for expired records at once, also in a database that gets no write.
        await cluster.ElectAsync(1);
        await cluster.UntilAsync(() => Read("b", "SELECT max(time_ms) / 1000 FROM _distdb_requests") == 0, "the key has a new time");
        Read("b", "SELECT max(time_ms) / 1000 FROM _distdb_changes").Should().Be(0);
        await cluster.SettleAsync();
        var history = await cluster[2]
            .QueryAsync("history_query", ScenarioCluster.Sql("SELECT unixepoch(max(time)) FROM queries"), true, default, default);
        DaysAhead(cluster, history.Should().BeOfType<QueryResult.Done>().Subject.Rows.Rows[0][0].Integer).Should().Be(0);
        (await cluster[1].WriteAsync("b", [ScenarioCluster.Sql(Stamp)], false, "b", default))
            .Should()
            .BeOfType<WriteResult.Done>()
            .Which.Results[0]
            .Rows!.Rows[0][0]
            .Integer.Should()
            .Match(time => DaysAhead(cluster, time) == 365, "the repetition gets the first result");

        long Read(string database, string sql)
        {
            var path = Path.Combine(cluster.FolderOf(1).DatabasesPath, $"{database}.db");
            using var connection = new SqliteConnection($"Data Source={path};Mode=ReadOnly;Pooling=False");
            connection.Open();
            using var command = new SqliteCommand(sql, connection);
            return DaysAhead(cluster, (long)command.ExecuteScalar()!);
        }
    }

    private static async Task<ScenarioCluster> StartAheadAsync()
    {
        var cluster = await TenantCluster.StartAsync();
        await ShiftAsync(TimeSpan.FromDays(365));
        foreach (var database in TenantCluster.Names)
        {
            (await cluster[0].WriteAsync(database, [ScenarioCluster.Sql(Stamp)], false, database, default))
                .Should()
                .BeOfType<WriteResult.Done>();
        }

        await ShiftAsync(TimeSpan.Zero);
        return cluster;

        async Task ShiftAsync(TimeSpan offset)
        {
            cluster.ShiftClocks(offset);
            await cluster.UntilAsync(
                () => cluster.Running.All(node => (node.AgreedTime.GetUtcNow() - cluster.Time.GetUtcNow() - offset).Duration().Days == 0),
                "all nodes know the clocks"
            );
            await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(1));
        }
    }

    private static async Task<Transaction> BeginAsync(ScenarioCluster cluster, TransactionMode mode)
    {
        var transaction = cluster[1]
            .Transactions.Open(
                new()
                {
                    Database = "b",
                    Mode = mode,
                    Client = "127.0.0.1",
                },
                out _
            )!;
        (await transaction.BeginAsync(_limit, isStatementNext: true, default)).Should().BeNull();
        (await transaction.RunAsync(ScenarioCluster.Sql(Stamp), _limit, default)).Failure.Should().BeNull();
        return transaction;
    }

    private static async Task RequireStampAsync(ScenarioCluster cluster, string database, int daysAhead)
    {
        var result = await cluster[1].WriteAsync(database, [ScenarioCluster.Sql(Stamp)], false, null, default);
        DaysAhead(cluster, result.Should().BeOfType<WriteResult.Done>().Subject.Results[0].Rows!.Rows[0][0].Integer).Should().Be(daysAhead);
    }

    private static long DaysAhead(ScenarioCluster cluster, long seconds) =>
        (long)Math.Round((seconds - cluster.Time.GetUtcNow().ToUnixTimeSeconds()) / 86_400.0);
}
