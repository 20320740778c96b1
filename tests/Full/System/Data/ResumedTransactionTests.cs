using System.Text.RegularExpressions;
using Dapper;
using DistDb.Data;
using DistDb.Data.Calls;
using DistDb.Data.Core;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Data;

/// <summary>The provider takes an open transaction to another node when its own is killed (docs/design/transactions.md).</summary>
[Collection(nameof(AloneInProcess))]
public sealed class ResumedTransactionTests
{
    [Fact]
    public async Task It_survives_with_its_values_errors_and_savepoints_even_while_the_application_pauses()
    {
        await using var cluster = await StartAsync();
        await using var connection = await OpenAsync(cluster);
        await using var transaction = await connection.BeginTransactionAsync();
        byte[] blob = [1];
        var row = await connection.QuerySingleAsync<(long Id, long Random, string At)>(
            "INSERT INTO t(n, b) VALUES (random(), @blob) RETURNING id, n, strftime('%f')",
            new { blob }
        );
        blob[0] = 2;
        await connection.Awaiting(c => c.ExecuteAsync("INSERT INTO t(id) VALUES (1)")).Should().ThrowAsync<DistDbException>();
        await transaction.SaveAsync("s");
        await connection.ExecuteAsync("DELETE FROM t");
        var origin = await FindOriginAsync(cluster);
        var other = cluster.Nodes.First(node => node != origin);
        var waiting = other.ExecAsync("INSERT INTO t(n) VALUES (0)");

        origin.Kill();
        await cluster.WaitUntilAsync("the provider has resumed it by itself", async () =>
        {
            var metrics = await Task.WhenAll(cluster.Nodes.Except([origin]).Select(node => node.GetAsync("/metrics")));
            return metrics.Any(answer => answer.Text.Contains("distdb_transaction_resumptions_total{outcome=\"resumed\"} 1"));
        });

        waiting.IsCompleted.Should().BeFalse("the transaction has its lock back");
        await transaction.RollbackAsync("s");
        await transaction.CommitAsync();
        (await waiting).Status.Should().Be(200);
        (await connection.QueryAsync<(long, long, string?)>("SELECT id, n, nullif(hex(b), '') FROM t"))
            .Should()
            .Equal((row.Id, row.Random, "01"), (row.Id + 1, 0, null));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Without_the_lock_it_continues_only_if_its_results_are_equal(bool changesResult)
    {
        await using var cluster = await StartAsync();
        await using var connection = await OpenAsync(cluster);
        await connection.ExecuteAsync("BEGIN CONCURRENT");
        (await connection.ExecuteScalarAsync<long>("SELECT count(*) FROM t WHERE n = 1")).Should().Be(0);
        var origin = await FindOriginAsync(cluster);
        (await cluster[0].ExecAsync($"INSERT INTO t(n) VALUES ({(changesResult ? 1 : 2)})")).Status.Should().Be(200);

        origin.Kill();

        var error = await Record.ExceptionAsync(() => connection.ExecuteAsync("INSERT INTO t(n) VALUES (1); COMMIT"));
        ((error as DistDbException)?.Code, error is null).Should().Be((changesResult ? ErrorCodes.TransactionLost : null, !changesResult));
        await using var check = await OpenAsync(cluster);
        (await check.ExecuteScalarAsync<long>("SELECT count(*) FROM t WHERE n = 1")).Should().Be(1);
    }

    [Fact]
    public async Task A_ticket_is_valid_only_unchanged_and_for_its_own_database_and_mode()
    {
        await using var cluster = await StartAsync();
        await using var connection = await OpenAsync(cluster);
        await connection.ExecuteAsync("CREATE DATABASE other");
        var begin = new Call(CallKind.Begin, [new("SELECT 1", [])])
        {
            Database = "main",
            Mode = TransactionMode.Concurrent,
            Options = CallOptions.Resumable,
        };
        var ticket = (await SendAsync(begin)).Point!.Ticket;
        var resume = begin with { Transaction = ticket };

        (await SendAsync(resume)).Point.Should().NotBeNull();
        (await SendAsync(begin with { Options = default })).Point.Should().BeNull("clients of 0.6 could not read it");
        Call[] invalid =
        [
            resume with
            {
                Transaction = $"{ticket[..25]}{(ticket[25] == 'A' ? 'B' : 'A')}{ticket[26..]}",
            },
            resume with
            {
                Transaction = "x",
            },
            resume with
            {
                Database = "other",
            },
            resume with
            {
                Mode = TransactionMode.Immediate,
            },
        ];
        foreach (var call in invalid)
        {
            (await this.Awaiting(_ => SendAsync(call)).Should().ThrowAsync<DistDbException>()).WithMessage("The ticket belongs to*");
        }

        Task<DistDb.Data.Calls.Answer> SendAsync(Call call) => connection.Cluster.SendAsync(call, TimeSpan.FromSeconds(30), default);
    }

    private static async Task<ProcessCluster> StartAsync()
    {
        var cluster = await ProcessCluster.StartAsync(2);
        (await cluster.Master.ExecAsync("CREATE TABLE t(id INTEGER PRIMARY KEY, n, b)")).Status.Should().Be(200);
        return cluster;
    }

    private static async Task<DistDbConnection> OpenAsync(ProcessCluster cluster)
    {
        var connection = new DistDbConnection($"Servers={string.Join(',', cluster.Nodes.Select(node => node.Address))}");
        await connection.OpenAsync();
        return connection;
    }

    /// <summary>The node that runs the only open transaction.</summary>
    private static async Task<ProcessNode> FindOriginAsync(ProcessCluster cluster)
    {
        var activity = await cluster[0].GetAsync("/activity");
        return cluster[int.Parse(Regex.Match(activity.Text, "\"transaction\".*?\"node\":([0-9])").Groups[1].Value, null)];
    }
}
