using DistDb.Data.Core;
using DistDb.Node.Lanes.Transactions;
using static DistDb.Tests.Scenarios.Lanes.LeadershipWindowTests;
using static DistDb.Tests.Scenarios.Lanes.LockContentionTests;

namespace DistDb.Tests.Scenarios.Cluster;

/// <summary>Leadership moves to a node whose transactions compete for the write lock, if hardly any other node writes.</summary>
public sealed class LeaderPlacementTests
{
    private int _commitCount;

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Leadership_follows_the_transactions_without_failing_any_and_without_flapping()
    {
        await using var cluster = await ScenarioCluster.StartAsync();

        await TransactAsync(cluster, node: 1, TransactionMode.Immediate);
        cluster[1].Replica.Cluster.Raft.Leadership.IsLeader.Should().BeTrue();
        await TransactAsync(cluster, node: 0, TransactionMode.Immediate);
        await TransactAsync(cluster, node: 1, TransactionMode.Immediate);

        cluster[0].Replica.Cluster.Raft.Leadership.IsLeader.Should().BeTrue("it has given up leadership only a moment ago");
        (await cluster.TokensAsync(2, isStrong: true)).Should().HaveCount(_commitCount).And.OnlyHaveUniqueItems();
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Leadership_stays_if_another_node_writes_too_or_no_transaction_needs_the_lock(bool hasLocks)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var before = cluster[0].Replica.Cluster.Raft.Leadership;

        await Task.WhenAll(
            TransactAsync(cluster, node: 1, hasLocks ? TransactionMode.Immediate : TransactionMode.Concurrent),
            hasLocks ? TransactAsync(cluster, node: 2, TransactionMode.Immediate, callerCount: 1) : Task.CompletedTask
        );

        cluster[0].Replica.Cluster.Raft.Leadership.Should().Be(before);
    }

    /// <summary>Each caller commits about 16 transactions a second, for two periods of the leader's count.</summary>
    private Task TransactAsync(ScenarioCluster cluster, int node, TransactionMode mode, int callerCount = 4)
    {
        var started = cluster.Time.GetTimestamp();
        return Task.WhenAll(Enumerable.Range(0, callerCount).Select(_ => CallAsync()));

        async Task CallAsync()
        {
            while (cluster.Time.GetElapsedTime(started) < TimeSpan.FromSeconds(10.5))
            {
                var pace = Task.Delay(TimeSpan.FromMilliseconds(60), cluster.Time);
                var options = new TransactionOptions { Mode = mode, Client = "127.0.0.1" };
                var number = ++_commitCount;
                using var transaction = await BeginAsync(
                    cluster[node],
                    options,
                    $"INSERT INTO w(rowid, token) VALUES ({number}, {number})"
                );
                Done(await transaction.CommitAsync(ScenarioCluster.Options.RequestTimeout, default));
                await pace;
            }
        }
    }
}
