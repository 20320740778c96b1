using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Transport;
using DistDb.Tests.Simulator;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.Lanes.LeadershipWindowTests;

namespace DistDb.Tests.Scenarios.Lanes;

/// <summary>Writes of many clients in one log entry are committed together, but are otherwise independent.</summary>
public sealed class BatchTests
{
    private const string Endless =
        "INSERT INTO w(token) SELECT ? FROM (WITH RECURSIVE c(x) AS (VALUES(1) UNION ALL SELECT x + 1 FROM c) SELECT max(x) FROM c)";

    [Scenario]
    public async Task Waiting_writes_share_log_entries()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var before = cluster[0].Monitor.View.Counters;
        foreach (var result in await Task.WhenAll(Enumerable.Range(0, 300).Select(i => cluster.InsertAsync(i % 3, $"x{i}"))))
        {
            Done(result);
        }

        // Another node may have applied the entry and responded before this one.
        await cluster.UntilAsync(() => cluster[0].Monitor.View.Counters.Writes - before.Writes >= 300, "node 0 has counted them all");
        var after = cluster[0].Monitor.View.Counters;
        (after.Writes - before.Writes).Should().Be(300);
        (after.Batches - before.Batches).Should().BeLessThan(150);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Failures_within_a_batch_are_reported_after_it_is_committed()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var gate = await Gate.CloseAsync(cluster);
        var good = cluster.InsertAsync(0, "good", k: 1);
        var local = cluster.InsertAsync(0, "local", k: 1);
        var forwarded = cluster.InsertAsync(1, "forwarded", k: 1);
        await gate.ForwardedAsync(1);
        await gate.PassOneAsync();
        await cluster.UntilAsync(() => cluster[0].Monitor.View.LastLogIndex == gate.Before + 2, "the batch is in the leader's log");
        local.IsCompleted.Should().BeFalse("what it conflicts with is not committed");
        forwarded.IsCompleted.Should().BeFalse("what it conflicts with is not committed");
        gate.Open();
        Done(await good);
        Failed(await local).Code.Should().Be(FailureCode.Constraint);
        Failed(await forwarded).Code.Should().Be(FailureCode.Constraint);
        cluster[0].Monitor.View.CommitIndex.Should().Be(gate.Before + 2);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Failed_writes_are_executed_again_if_the_conflicting_write_was_lost()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var gate = await Gate.CloseAsync(cluster);
        var lost = cluster.InsertAsync(0, "lost", k: 1);
        var forwarded = cluster.InsertAsync(1, "forwarded", k: 1);
        cluster.Network.Drop(m =>
            m.From == 0 && m.Raft is AppendEntries { Entries: var entries } && entries.Any(e => e.Index > gate.Before + 1)
        );
        await gate.ForwardedAsync(1);
        await gate.PassOneAsync();
        await cluster.UntilAsync(() => cluster[0].Monitor.View.LastLogIndex == gate.Before + 2, "the batch is in the leader's log alone");
        cluster.Network.CutOff(0);
        await cluster.ElectAsync(1);
        Done(await forwarded);
        cluster.Network.Heal();
        Failed(await lost).Code.Should().Be(FailureCode.Constraint, "the other one came first after all");
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_deposed_leader_does_not_report_failures_based_on_outdated_data()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        Done(await cluster.InsertAsync(0, "first", k: 1));
        await cluster.SettleAsync();
        cluster.Network.CutOff(0);
        await cluster.ElectAsync(1);
        Done(await cluster.WriteAsync(1, "moved", "INSERT INTO w(token, k) VALUES (?, 2)"));
        (await cluster[1].WriteAsync("main", [ScenarioCluster.Sql("UPDATE w SET k = NULL WHERE k = 1")], false, null, default))
            .Should()
            .BeOfType<WriteResult.Done>();
        var write = cluster.InsertAsync(0, "second", k: 1);
        await cluster.UntilAsync(
            () => cluster.Network.Sent.Any(m => m.From == 0 && m.Raft is AppendEntries { ReadRound: > 0 }),
            "the old leader asks whether it still leads"
        );
        write.IsCompleted.Should().BeFalse();
        cluster.Network.Heal();
        Done(await write);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_rollback_within_a_batch_does_not_affect_other_writes()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        Done(await cluster.InsertAsync(0, "first", k: 1));
        var gate = await Gate.CloseAsync(cluster);
        var good = new[]
        {
            cluster.InsertAsync(0, "a", k: 2),
            cluster.InsertAsync(0, "once", id: "key"),
            cluster.InsertAsync(0, "once", id: "key"),
        };
        var culprits = new[]
        {
            cluster.WriteAsync(0, "b", "INSERT OR ROLLBACK INTO w(token, k) VALUES (?, 1)"),
            cluster.WriteAsync(0, "c", "INSERT OR ROLLBACK INTO w(token, k) VALUES (?, 2)"),
        };
        var bad = cluster.InsertAsync(0, "d", k: 2);
        var last = cluster.InsertAsync(0, "e", k: 3);
        await gate.PassOneAsync();
        gate.Open();
        foreach (var culprit in culprits)
        {
            Failed(await culprit).Code.Should().Be(FailureCode.Constraint);
        }

        Failed(await bad).Code.Should().Be(FailureCode.Constraint);
        Done(await last);
        foreach (var write in good)
        {
            Done(await write);
        }

        Done(await good[1]).Index.Should().Be(Done(await good[2]).Index);
        await cluster.CheckAsync();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_timeout_within_a_batch_does_not_affect_other_writes()
    {
        await using var cluster = await ScenarioCluster.StartAsync(node =>
            ScenarioCluster.Options with
            {
                RequestTimeout = node == 0 ? TimeSpan.FromSeconds(3) : TimeSpan.FromSeconds(60),
            }
        );
        var gate = await Gate.CloseAsync(cluster);
        var before = cluster.InsertAsync(1, "before");
        await gate.ForwardedAsync(1);
        var slow = cluster.WriteAsync(0, "slow", Endless);
        var after = cluster.InsertAsync(1, "after");
        await gate.ForwardedAsync(2);
        await gate.PassOneAsync();
        gate.Open();
        Failed(await slow).Code.Should().Be(FailureCode.Timeout);
        Done(await before);
        Done(await after);
        Done(await cluster.InsertAsync(2, "later"));
        await cluster.CheckAsync();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Idempotency_keys_of_rolled_back_writes_are_discarded()
    {
        await using var cluster = await ScenarioCluster.StartAsync(node =>
            ScenarioCluster.Options with
            {
                RequestTimeout = TimeSpan.FromSeconds(
                    node switch
                    {
                        0 => 3,
                        1 => 1.5,
                        _ => 60,
                    }
                ),
            }
        );
        var gate = await Gate.CloseAsync(cluster);
        _ = cluster.InsertAsync(1, "once", id: "key");
        await gate.ForwardedAsync(1);
        var copy = cluster.InsertAsync(2, "once", id: "key");
        await gate.ForwardedAsync(2);

        // The endless write rolls back the whole batch. The first write has then timed out and is not executed again, so the second one is
        // no longer a duplicate.
        _ = cluster.WriteAsync(0, "slow", Endless);
        await gate.PassOneAsync();
        gate.Open();
        Done(await copy);
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Named_parameters_work_at_every_node(int origin)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var values = StatementParameters.FromNamed([
            new(":t", SqlValue.From("x")),
            new("@k", SqlValue.From(1)),
            new("$::k", SqlValue.From(2)),
        ]);
        (await cluster[origin].WriteAsync("main", [new("INSERT INTO w(token, k) VALUES (:t, @k + $::k)", values)], false, null, default))
            .Should()
            .BeOfType<WriteResult.Done>();
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_single_slow_statement_times_out()
    {
        await using var cluster = await ScenarioCluster.StartAsync(node =>
            ScenarioCluster.Options with
            {
                RequestTimeout = node == 1 ? TimeSpan.FromSeconds(1) : TimeSpan.FromSeconds(60),
            }
        );
        Failed(await cluster.WriteAsync(1, "slow", Endless)).Code.Should().Be(FailureCode.Timeout);
        Done(await cluster.InsertAsync(0, "later"));
        await cluster.CheckAsync();
    }

    /// <summary>
    /// Prevents the leader (node 0) from committing a first write, so that the following writes are collected in one batch.
    /// </summary>
    internal sealed class Gate
    {
        private readonly ScenarioCluster _cluster;
        private readonly SimulatedNetwork.Rule _first;
        private SimulatedNetwork.Rule? _second;

        private Gate(ScenarioCluster cluster)
        {
            _cluster = cluster;
            Before = cluster[0].Monitor.View.LastLogIndex;
            _first = cluster.Network.Hold(m => m.To == 0 && Accepts(m, Before));
        }

        /// <summary>The last index before the first write.</summary>
        public LogIndex Before { get; }

        public static async Task<Gate> CloseAsync(ScenarioCluster cluster)
        {
            await cluster.SettleAsync();
            var gate = new Gate(cluster);
            _ = cluster.InsertAsync(0, "gate");
            await cluster.UntilAsync(() => cluster[0].Monitor.View.LastLogIndex > gate.Before, "the gate's entry is in the log");
            return gate;
        }

        /// <summary>
        /// Waits until the leader has received this many writes from other nodes. Its own clients' writes arrive immediately.
        /// </summary>
        public Task ForwardedAsync(int count) =>
            _cluster.UntilAsync(
                () =>
                    _cluster.Network.Delivered.Select(m => m.Message).OfType<ForwardedWrite>().Select(m => m.Command.Id).Distinct().Count()
                    == count,
                $"{count} writes were forwarded"
            );

        /// <summary>Lets the first entry be committed, and blocks the next one.</summary>
        public async Task PassOneAsync()
        {
            _second = _cluster.Network.Hold(m => m.To == 0 && Accepts(m, Before.Next));
            _first.Release();
            await _cluster.UntilAsync(() => _cluster[0].Position.Acknowledged > Before, "the first entry is applied");
        }

        public void Open() => _second!.Release();
    }
}
