using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Transport;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.Lanes.LeadershipWindowTests;

namespace DistDb.Tests.Scenarios.Lanes;

/// <summary>Statements that take longer than the default limits.</summary>
public sealed class LongStatementTests
{
    private const string Endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";

    private static readonly TimeSpan _hour = TimeSpan.FromHours(1);

    [Scenario]
    public async Task Each_role_has_a_maximum()
    {
        await using var cluster = await ScenarioCluster.StartAsync(size: 1);
        var node = cluster[0];
        node.Timeouts.Of(null, Token(TokenRole.Admin)).Should().Be(node.Timeouts.Default);
        node.Timeouts.Of(TimeSpan.FromSeconds(1), Token(TokenRole.Read)).Should().Be(TimeSpan.FromSeconds(1));
        node.Timeouts.Of(_hour, Token(TokenRole.Write)).Should().Be(node.Timeouts.Default);
        node.Timeouts.Of(_hour, Token(TokenRole.Schema)).Should().Be(_hour);
        node.Timeouts.Of(100 * _hour, Token(TokenRole.Admin)).Should().Be(6 * _hour);
        node.Timeouts.Of(_hour, token: null).Should().Be(_hour);
        node.Timeouts.Of(_hour, Token(TokenRole.Schema, "tenant")).Should().Be(node.Timeouts.Default);

        static StoredToken Token(TokenRole role, params string[] databases) => new("token", role, databases, 0, null, new byte[32]);
    }

    [Scenario]
    public async Task A_leader_stops_a_write_if_it_is_replaced_or_stopped()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await cluster.SettleAsync();
        var before = cluster[0].Monitor.View.AppliedIndex;
        var endless = new WriteCommand { Statements = [ScenarioCluster.Sql($"{Endless} INSERT INTO w SELECT i, i FROM n WHERE i < 0")] };
        var write = cluster[2].Writes.WriteAsync(endless, _hour, null, default);
        await UntilReceivedAsync(0);

        await cluster.ElectAsync(1);
        await cluster.UntilAsync(() => cluster[0].Monitor.View.AppliedIndex > before, "the former leader applies entries");
        await UntilReceivedAsync(1);
        await cluster.StopAsync(2);
        await cluster.StopAsync(1);
        Failed(await write);

        Task UntilReceivedAsync(int node) =>
            cluster.UntilAsync(() => cluster.Network.Delivered.Any(l => l.To == node && l.Message is ForwardedWrite), "the write arrives");
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_statements_of_a_migration_do_not_count_towards_the_limits_of_its_transaction(bool isOnLeader)
    {
        var max = TimeSpan.FromSeconds(3);
        await using var cluster = await ScenarioCluster.StartAsync(_ =>
            ScenarioCluster.Options with
            {
                Transactions = ScenarioCluster.Options.Transactions with { Idle = max, Timeout = max },
            }
        );
        await cluster.SettleAsync();
        var mode = isOnLeader ? TransactionMode.Immediate : TransactionMode.ReadOnly;
        using var transaction = cluster[1].Transactions.Open(new() { Mode = mode, Client = "127.0.0.1" }, out _)!;
        (await transaction.BeginAsync(_hour, default)).Should().BeNull();

        var stopped = await transaction.RunAsync(ScenarioCluster.Sql($"{Endless} SELECT count(*) FROM n"), 1.1 * max, default);

        stopped.Failure.Should().Match<Failure>(f => f.Code == FailureCode.Timeout && f.Detail.Contains("timeout_ms"));
        (await transaction.RunAsync(ScenarioCluster.Sql("SELECT 1"), _hour, default)).Failure.Should().BeNull();
        Done(await transaction.CommitAsync(_hour, default));
    }
}
