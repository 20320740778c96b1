using DistDb.Tests.Support;
using Microsoft.EntityFrameworkCore;

namespace DistDb.Tests.System.EntityFramework;

/// <summary>The leader is killed between two commands of a transaction that EF has begun.</summary>
public sealed class LeaderFailureTests
{
    [Fact]
    [Trait("Suite", "large")]
    public async Task Migration_is_repeated_if_the_leader_fails_during_a_table_rebuild()
    {
        await using var cluster = await ProcessCluster.StartAsync();

        // The leader may be the master.
        var allowed = await cluster.Master.SendAsync(
            new(HttpMethod.Put, "/cluster/settings") { Content = new StringContent("""{"schema_changes":"forward"}""") }
        );
        allowed.IsOk.Should().BeTrue(allowed.Text);
        var leader = await cluster.FindLeaderAsync();

        // At this command, the old table has been dropped.
        await using var shop = OpenAndKillAt(cluster, leader, "RENAME TO");
        await shop.Database.MigrateAsync("Initial");
        await shop.Database.ExecuteSqlAsync($"INSERT INTO Customers VALUES (5, NULL, 1)");
        await shop.Database.ExecuteSqlAsync($"INSERT INTO Orders VALUES (6, 5, '1.0', '2026-12-21')");
        await cluster.ConvergeAsync();

        await shop.Database.MigrateAsync();

        leader.IsRunning.Should().BeFalse();
        (await shop.Database.GetPendingMigrationsAsync()).Should().BeEmpty();
        (await shop.Customers.Include(c => c.Orders).SingleAsync()).Should().Match<Customer>(c => c.Name == "" && c.Orders.Count == 1);
        await cluster.RestartAsync(leader);
        await cluster.ConvergeAsync();
    }

    [Theory]
    [InlineData(AutoTransactionBehavior.WhenNeeded, Traits = ["Suite", "large"])]
    [InlineData(AutoTransactionBehavior.Always)]
    public async Task SaveChanges_saves_each_row_once_if_the_leader_fails(AutoTransactionBehavior behavior)
    {
        await using var cluster = await ProcessCluster.StartAsync();
        var leader = await cluster.FindLeaderAsync();
        await using var shop = OpenAndKillAt(cluster, leader, "INSERT INTO \"Orders\"");
        await shop.Database.EnsureCreatedAsync();
        shop.Database.AutoTransactionBehavior = behavior;
        shop.Customers.Add(new() { Name = "ann", Orders = { new(), new() } });

        (await shop.SaveChangesAsync()).Should().Be(3);

        leader.IsRunning.Should().BeFalse();
        (await shop.Customers.Select(c => c.Orders.Count).ToListAsync()).Should().Equal(2);
    }

    private static Shop OpenAndKillAt(ProcessCluster cluster, ProcessNode victim, string command)
    {
        var servers = string.Join(',', cluster.Nodes.Select(node => node.Address));
        var options = new DbContextOptionsBuilder<Shop>().UseDistDb($"Servers={servers};Command Timeout=120");
        options.BeforeCommand(command, () =>
        {
            if (victim.IsRunning)
            {
                victim.Kill();
            }
        });
        return new(options.Options);
    }
}
