using DistDb.Data;
using DistDb.Data.Calls;
using DistDb.Tests.Support;
using Microsoft.EntityFrameworkCore;
using Answer = DistDb.Data.Calls.Answer;

namespace DistDb.Tests.System.EntityFramework;

/// <summary>A commit gets no response, so the client must find out its result.</summary>
public sealed class CommitFailureTests
{
    [Theory]
    [InlineData(true, "main", Traits = ["Suite", "large"])]
    [InlineData(true, "shop")]
    [InlineData(false, "shop", Traits = ["Suite", "large"])]
    public async Task SaveChanges_saves_each_row_once_if_the_leader_fails_during_the_commit(bool isCommitted, string database)
    {
        await using var cluster = await ProcessCluster.StartAsync();
        var leader = await cluster.FindLeaderAsync();
        var network = new RecordingTransport();
        await using var shop = await CreateAsync(network, cluster.Nodes.OrderBy(node => node != leader), database);
        OnCommit(network, async send =>
        {
            network.OnCall = null;
            if (isCommitted)
            {
                await send(null);
            }

            leader.Kill();
            throw RecordingTransport.Lost;
        });

        (await shop.SaveChangesAsync()).Should().Be(3);

        leader.IsRunning.Should().BeFalse();
        (await shop.Customers.Select(c => c.Orders.Count).ToListAsync()).Should().Equal(2);
        await cluster.RestartAsync(leader);
        await cluster.ConvergeAsync();
    }

    /// <summary>As behind a load balancer that repeats requests.</summary>
    [Fact]
    public async Task Another_node_does_not_report_a_committed_transaction_as_rolled_back()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        var network = new RecordingTransport();
        await using var shop = await CreateAsync(network, cluster.Nodes, "main");
        OnCommit(network, async send =>
        {
            network.OnCall = null;
            await send(cluster[0].Address);
            cluster[0].Kill();
            return await send(cluster[1].Address);
        });

        await shop.SaveChangesAsync();

        (await shop.Customers.Select(c => c.Orders.Count).ToListAsync()).Should().Equal(2);
    }

    [Fact]
    public async Task Commit_fails_if_another_write_has_used_its_id()
    {
        await using var cluster = await ProcessCluster.StartAsync(nodeCount: 0);
        var node = cluster.Master;
        await node.ExecAsync("CREATE TABLE t (a)");
        await node.PostAsync("""{"command":"exec","transaction":[{"query":"SELECT 1"}],"id":"late"}""");
        var begun = await node.PostAsync("/transactions", "{}");

        var commit = await node.PostAsync(
            $"/transactions/{begun.Json.GetProperty("id").GetString()}",
            """{"statements":[{"query":"INSERT INTO t VALUES (1)"}],"commit":true,"id":"late"}"""
        );

        commit.Text.Should().Contain("id_reused").And.Contain("rolled_back");
        (await node.StrongQueryAsync("SELECT count(*) FROM t")).Text.Should().Contain("[[0]]");
    }

    [Fact]
    public async Task Outcome_remains_unknown_if_no_node_responds()
    {
        await using var cluster = await ProcessCluster.StartAsync(nodeCount: 1);
        var network = new RecordingTransport();
        await using var shop = await CreateAsync(network, cluster.Nodes, "main");
        await using var transaction = await shop.Database.BeginTransactionAsync();
        await shop.SaveChangesAsync();
        ((DistDbConnection)shop.Database.GetDbConnection()).DefaultTimeout = 1;
        cluster[0].Kill();
        cluster[1].Kill();
        OnCommit(network, _ => throw RecordingTransport.Lost);

        var failure = await transaction.Awaiting(t => t.CommitAsync()).Should().ThrowAsync<DistDbException>();

        (failure.Which.Outcome, failure.Which.IsTransient).Should().Be((DistDbOutcome.Unknown, false));
    }

    /// <summary>Creates the tables, and a context with unsaved rows that need a transaction.</summary>
    private static async Task<Shop> CreateAsync(RecordingTransport network, IEnumerable<ProcessNode> nodes, string database)
    {
        var settings = $"Servers={string.Join(',', nodes.Select(node => node.Address))};Database={database};Command Timeout=120";
        await using (var creator = new Shop(new DbContextOptionsBuilder<Shop>().UseDistDb(settings).Options))
        {
            await creator.Database.EnsureCreatedAsync();
        }

        await using var source = network.CreateSource(settings);
        var shop = new Shop(new DbContextOptionsBuilder<Shop>().UseDistDb(source.CreateConnection()).Options);
        shop.Database.AutoTransactionBehavior = AutoTransactionBehavior.Always;
        shop.Customers.Add(new() { Name = "ann", Orders = { new(), new() } });
        return shop;
    }

    /// <summary>Lets a function receive the commits instead of the node.</summary>
    private static void OnCommit(RecordingTransport network, Func<Func<Uri?, Task<Answer>>, Task<Answer>> receive) =>
        network.OnCall = (call, send) => call.Kind == CallKind.Commit ? receive(send) : send(null);
}
