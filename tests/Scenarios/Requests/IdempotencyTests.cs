using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Transport;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.Lanes.LeadershipWindowTests;

namespace DistDb.Tests.Scenarios.Requests;

/// <summary>A write that is repeated with the same idempotency key returns the first outcome, on any node and at any time.</summary>
public sealed class IdempotencyTests
{
    [Scenario]
    public async Task Repeated_idempotency_keys_return_the_first_outcome_on_every_node()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var first = Done(await cluster.InsertAsync(1, "x", id: "key"));
        for (var node = 0; node < 3; node++)
        {
            var again = Done(await cluster.InsertAsync(node, "x", id: "key"));
            again.Index.Should().Be(first.Index);
            again.Results.Should().Equal(first.Results);
        }

        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Duplicate_writes_in_one_batch_are_executed_once()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var gate = await Lanes.BatchTests.Gate.CloseAsync(cluster);
        var copies = Enumerable.Range(0, 6).Select(i => cluster.InsertAsync(i % 3, "x", id: "key")).ToArray();
        await gate.ForwardedAsync(4);
        await gate.PassOneAsync();
        await cluster.UntilAsync(() => cluster[0].Monitor.View.LastLogIndex == gate.Before + 2, "the batch is in the leader's log");
        copies.Should().NotContain(c => c.IsCompleted);
        gate.Open();
        foreach (var copy in copies)
        {
            Done(await copy).Index.Should().Be(gate.Before + 2);
        }

        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Writes_repeated_at_another_node_after_a_crash_are_executed_once()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var before = cluster[0].Monitor.View.LastLogIndex;
        cluster.Network.Drop(m => m.To == 0 && Accepts(m, before));
        _ = cluster.InsertAsync(0, "x", id: "key");
        await cluster.UntilAsync(() => cluster[1].Monitor.View.LastLogIndex > before, "a follower has the entry");
        await cluster.CrashAsync(0);
        await cluster.ElectAsync(1);
        Done(await cluster.InsertAsync(2, "x", id: "key")).Index.Should().Be(before.Next);
        await cluster.StartAsync(0);
        Done(await cluster.InsertAsync(0, "x", id: "key")).Index.Should().Be(before.Next);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Idempotency_keys_cannot_be_reused_for_a_different_write()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        Done(await cluster.InsertAsync(1, "x", id: "key"));
        Failed(await cluster.InsertAsync(2, "y", id: "key")).Code.Should().Be(FailureCode.IdReused);
        await cluster.ElectAsync(2);
        Failed(await cluster.InsertAsync(0, "z", id: "key")).Code.Should().Be(FailureCode.IdReused);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_lagging_node_responds_to_repeated_writes_after_applying_the_first_one()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        cluster.Network.Drop(m => m.To == 2 && HasEntries(m));
        var first = Done(await cluster.InsertAsync(0, "x", id: "key"));
        var again = cluster.InsertAsync(2, "x", id: "key");
        await cluster.UntilAsync(
            () => cluster.Network.Delivered.Any(m => m.To == 2 && m.Message is WriteDuplicate),
            "the leader's answer has arrived"
        );
        again.IsCompleted.Should().BeFalse();
        (await cluster.TokensAsync(2)).Should().BeEmpty();
        cluster.Network.Heal();
        Done(await again).Index.Should().Be(first.Index);
        (await cluster.TokensAsync(2)).Should().Equal("x");
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Repeated_writes_have_an_unknown_outcome_if_the_node_lags_too_long()
    {
        await using var cluster = await ScenarioCluster.StartAsync(node =>
            ScenarioCluster.Options with
            {
                RequestTimeout = TimeSpan.FromSeconds(node == 2 ? 1 : 60),
            }
        );
        cluster.Network.Drop(m => m.To == 2 && HasEntries(m));
        Done(await cluster.InsertAsync(0, "x", id: "key"));
        Failed(
            await cluster[2]
                .WriteAsync(
                    "main",
                    [ScenarioCluster.Sql("INSERT INTO w(token, k) VALUES (?, ?)", SqlValue.From("x"), SqlValue.Null)],
                    false,
                    "key",
                    default
                )
        )
            .Code.Should()
            .Be(FailureCode.OutcomeUnknown);
        await cluster.CheckAsync();
    }
}
