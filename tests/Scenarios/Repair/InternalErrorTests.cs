using System.Diagnostics;
using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Native;
using DistDb.Node.Lanes;
using DistDb.Node.Raft;
using DistDb.Node.Repair;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Requests.Transactions;
using DistDb.Node.Transport;
using DistDb.Tests.Simulator;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.TenantCluster;

namespace DistDb.Tests.Scenarios.Repair;

/// <summary>
/// A bug fails one statement, or stops one database. To inject one, a node's clock throws if a certain class reads it.
/// </summary>
public sealed class InternalErrorTests
{
    private const string Matches = "'a' REGEXP 'a'";
    private const string Increment = $"UPDATE t SET n = n + 1 WHERE {Matches}";
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(30);

    [ScenarioTheory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task A_bug_on_the_leader_fails_only_its_write(int node)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        Break(cluster, 0, typeof(RegexpFunction));
        var entries = cluster.Network.Hold(letter => letter.Message is RaftPeerMessage);
        var first = cluster.InsertAsync(node, "first");
        await PauseAsync(cluster);
        var before = cluster.InsertAsync(node, "before");
        var bad = cluster.WriteAsync(node, "bad", $"INSERT INTO w(token) VALUES (?), ({Matches})");
        var after = cluster.InsertAsync(node, "after");
        await PauseAsync(cluster);
        entries.Release();

        CodeOf(await bad).Should().Be(FailureCode.Internal);
        (await Task.WhenAll(first, before, after)).Should().AllBeOfType<WriteResult.Done>();
        cluster.Messages.Count(m => m.StartsWith("Internal error in", StringComparison.Ordinal)).Should().Be(2, "in its batch, and alone");
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task An_update_of_statistics_is_executed_again_as_it_was_requested()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        Break(cluster, 0, typeof(RegexpFunction));
        var entries = cluster.Network.Hold(letter => letter.Message is RaftPeerMessage);
        var first = cluster.InsertAsync(0, "first");
        await PauseAsync(cluster);
        var update = cluster[0].Writes.WriteAsync(StatisticsUpdate.Request("main", rowsMin: 0), _limit, null, default);
        var bad = cluster.WriteAsync(0, "bad", $"INSERT INTO w(token) VALUES (?), ({Matches})");
        await PauseAsync(cluster);
        entries.Release();

        CodeOf(await bad).Should().Be(FailureCode.Internal);
        (await Task.WhenAll(first, update)).Should().AllBeOfType<WriteResult.Done>();
    }

    [Scenario]
    public async Task A_bug_in_a_statement_ends_only_its_transaction()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var good = await BeginAsync(cluster, "INSERT INTO w(rowid, token) VALUES (-1, 'good')");
        using var bad = await BeginAsync(cluster, "INSERT INTO w(rowid, token) VALUES (-2, 'bad')");
        Break(cluster, 1, typeof(RegexpFunction));
        var other = cluster.InsertAsync(0, "other");
        await PauseAsync(cluster);

        var outcome = await bad.RunAsync(ScenarioCluster.Sql($"INSERT INTO w(token) VALUES ({Matches})"), _limit, default);
        (outcome.Failure?.Code, outcome.IsOver).Should().Be((FailureCode.Internal, true));
        (await other).Should().BeOfType<WriteResult.Done>();
        (await good.CommitAsync(_limit, default)).Should().BeOfType<WriteResult.Done>();
        await cluster.CheckAsync();
        (await cluster.TokensAsync(0)).Should().Equal("good", "other");
    }

    [Scenario]
    public async Task A_bug_in_a_commit_rolls_its_transaction_back()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var bad = await BeginAsync(cluster, $"INSERT INTO w(token) VALUES ({Matches})");
        Break(cluster, 0, typeof(RegexpFunction));
        CodeOf(await bad.CommitAsync(_limit, default)).Should().Be(FailureCode.Internal);
        await cluster.InsertAsync(0, "after");
        await cluster.CheckAsync();
        (await cluster.TokensAsync(0)).Should().Equal("after");
    }

    [Scenario]
    public async Task A_refused_commit_does_not_keep_the_lock_until_its_time_limit_if_the_refusal_is_lost()
    {
        var options = ScenarioCluster.Options with
        {
            Raft = new(),
            Transactions = new() { Idle = TimeSpan.FromSeconds(1) },
        };
        await using var cluster = await ScenarioCluster.StartAsync(_ => options);
        using var bad = await Lanes.LockContentionTests.BeginAsync(cluster[1], new() { Mode = TransactionMode.Immediate });
        (await bad.RunAsync(ScenarioCluster.Sql($"INSERT INTO w(token) VALUES ({Matches})"), _limit, default)).Failure.Should().BeNull();
        Break(cluster, 0, typeof(RegexpFunction));
        Task<WriteResult> commit;
        using (cluster.Network.Drop(letter => letter.To == 1))
        {
            commit = bad.CommitAsync(_limit, default);
            await PauseAsync(cluster);

            (await cluster.InsertAsync(0, "after").WaitAsync(TimeSpan.FromSeconds(3), cluster.Time)).Should().BeOfType<WriteResult.Done>();
        }

        CodeOf(await commit).Should().Be(FailureCode.Internal);
    }

    [Scenario]
    public async Task A_bug_in_a_function_reaches_the_caller_of_a_query()
    {
        await using var cluster = await StartAsync();
        Break(cluster, 1, typeof(RegexpFunction));
        var query = () => cluster[1].QueryAsync("a", ScenarioCluster.Sql($"SELECT {Matches} FROM t"), false, default, default);
        await query.Should().ThrowAsync<InjectedBugException>();
        await WriteAsync(cluster, 1, "a");
        await RequireHealedAsync(cluster, "a", 1);
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(typeof(RegexpFunction), new[] { 1 })]
    [InlineData(typeof(RegexpFunction), new[] { 1, 2 })]
    [InlineData(typeof(BatchExecutor), new[] { 0 }, nameof(BatchExecutor.Commit))]
    public async Task Nodes_that_cannot_apply_an_entry_copy_the_database(Type place, int[] nodes, string? method = null)
    {
        await using var cluster = await StartAsync();
        Array.ForEach(nodes, node => Break(cluster, node, place, method: method));
        CodeOf(await IncrementAsync(cluster, 1)).Should().Be(nodes.Contains(1) ? FailureCode.OutcomeUnknown : null);
        await RequireHealedAsync(cluster, "a", 1);
        Enumerable.Range(0, 3).Where(node => cluster.QuarantineFiles(node).Length > 0).Should().Equal(nodes);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_copy_that_cannot_catch_up_is_replaced_by_a_later_one()
    {
        await using var cluster = await StartAsync();
        Break(cluster, 2, typeof(RegexpFunction));
        var chunks = cluster.Network.Hold(letter => letter.Message is SnapshotChunk);
        await DoAsync(cluster, 0, "a", Increment);
        await cluster.UntilAsync(() => chunks.Count > 0, "the copy is made");
        await DoAsync(cluster, 0, "a", Increment);
        await PauseAsync(cluster);
        chunks.Release();
        await RequireHealedAsync(cluster, "a", 2);
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(1)]
    [InlineData(3)]
    public async Task If_no_node_can_apply_an_entry_all_keep_their_files_until_the_bug_is_fixed(int size)
    {
        await using var cluster = await StartWithStoppedDatabaseAsync(size);
        (await cluster[0].Verifications.KeepAsync("a", Caller.Node, default)).Should().BeOfType<VerifyAnswer.NotDone>();
        await RestartAllAsync(cluster);
        await RequireStoppedAsync(cluster);

        Array.ForEach([.. cluster.Machines], machine => machine.Clock.Reading = null);
        await RestartAllAsync(cluster);
        await RequireHealedAsync(cluster, "a", 1);
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(1, true)]
    [InlineData(1, false)]
    [InlineData(3, true)]
    [InlineData(3, false)]
    public async Task A_stopped_database_can_be_dropped_or_restored(int size, bool drops)
    {
        await using var cluster = await StartWithStoppedDatabaseAsync(size);
        await (drops ? RecreateAsync(cluster, "a") : RestoreAsync(cluster, "c", "a"));
        await RequireHealedAsync(cluster, "a", 0);
        await RestartAllAsync(cluster);
        await RequireHealedAsync(cluster, "a", 0);
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(2)]
    [InlineData(3)]
    public async Task A_restore_keeps_the_idempotency_keys_if_only_the_master_has_stopped_the_database(int size)
    {
        await using var cluster = await StartAsync(size: size);
        var write = () => cluster[0].WriteAsync("a", [ScenarioCluster.Sql(Increment)], false, "once", default);
        await (size == 3 ? cluster.StopAsync(2) : Task.CompletedTask);
        Break(cluster, 0, typeof(BatchExecutor), method: nameof(BatchExecutor.Commit));
        CodeOf(await write()).Should().BeNull();
        await Task.Delay(TimeSpan.FromSeconds(6), cluster.Time);
        cluster.Machines[0].Clock.Reading = null;

        // The master copies the other voter's file, because its bug explains the difference.
        await RequireHealedAsync(cluster, "a", 1);
        await RestoreAsync(cluster, "c", "a");
        await write();
        await RequireHealedAsync(cluster, "a", 0);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_node_starts_although_it_cannot_open_main()
    {
        await using var cluster = await StartAsync();
        await cluster.StopAsync(2);
        BreakOpening(cluster, 2, "OpenFiles");
        await cluster.StartAsync(2);
        cluster.Messages.Should().ContainMatch("Internal error in the database \"main\"*");
        await RequireHealedAsync(cluster, "a", 0);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_bug_in_the_query_history_stops_only_that_until_a_restart()
    {
        await using var cluster = await StartAsync();
        BreakOpening(cluster, 2, "Record");
        await WriteAsync(cluster, 2, "a", count: 30);
        await PauseAsync(cluster);
        await WriteAsync(cluster, 2, "a");
        cluster.Messages.Should().ContainSingle(m => m.StartsWith("Internal error in", StringComparison.Ordinal));
        cluster.Machines[2].Clock.Reading = null;
        await RestartAllAsync(cluster);
        await RequireHealedAsync(cluster, "a", 31);
    }

    [Scenario]
    public async Task A_bug_in_a_tentative_write_does_not_affect_the_next()
    {
        await using var cluster = await StartAsync();
        cluster.Network.CutOff(2);
        await cluster.UntilAsync(() => cluster[2].Offline.Writer.IsCutOff, "node 2 knows that it is cut off");
        var write = () =>
            cluster[2].Offline.Writer.WriteAsync(new() { Database = "a", Statements = [ScenarioCluster.Sql(Increment)] }, _limit, null);
        Break(cluster, 2, typeof(RegexpFunction));
        await write.Should().ThrowAsync<InjectedBugException>();
        cluster.Machines[2].Clock.Reading = null;
        (await write()).Should().BeOfType<WriteResult.Tentative>();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_bug_at_the_second_execution_of_an_entry_stops_the_database_until_it_has_a_copy()
    {
        await using var cluster = await StartAsync(ScenarioCluster.Options);
        await StopAllAsync(cluster, node => cluster.Tamper(node, $"DELETE FROM t WHERE {node} = 2", "a"));
        await StartAllAsync(cluster);
        Break(cluster, 2, typeof(DifferingEntries), method: "TryCommit");
        using (cluster.Network.Drop(letter => letter.Message is SnapshotChunk))
        {
            await WriteAsync(cluster, 0, "a");
            await cluster.UntilAsync(() => cluster[2].Monitor.View.Repair?.Reason.Contains("A bug") == true, "node 2 has stopped it");
            await WriteAsync(cluster, 2, "b");
        }

        await RequireHealedAsync(cluster, "a", 1);
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(0, true)]
    [InlineData(0, false)]
    [InlineData(1, true)]
    [InlineData(1, false)]
    public async Task Disk_errors_and_broken_invariants_still_stop_the_node(int node, bool isOfDisk)
    {
        await using var cluster = await StartAsync();
        Break(cluster, node, typeof(RegexpFunction), isOfDisk ? new IOException("fatal") : new InvariantViolationException("fatal"));
        await IncrementAsync(cluster, 0);
        (await cluster.FailureAsync(node)).Should().Contain("fatal");
    }

    private static void Break(ScenarioCluster cluster, int node, Type place, Exception? error = null, string? method = null) =>
        cluster.Machines[node].Clock.Reading = () =>
        {
            if (
                new StackTrace()
                    .GetFrames()
                    .Any(frame => frame.GetMethod() is { } m && m.DeclaringType == place && m.Name == (method ?? m.Name))
            )
            {
                throw error ?? new InjectedBugException();
            }
        };

    /// <summary>Injects a bug where a method asks for an open database.</summary>
    private static void BreakOpening(ScenarioCluster cluster, int node, string method) =>
        cluster.Machines[node].Clock.Reading = () =>
        {
            if (new StackTrace().GetFrames().Select(frame => frame.GetMethod()?.Name).ToHashSet().IsSupersetOf([method, "TryLease"]))
            {
                throw new InjectedBugException();
            }
        };

    /// <summary>Starts a cluster that has acknowledged a write to <c>a</c>, which no node can apply.</summary>
    private static async Task<ScenarioCluster> StartWithStoppedDatabaseAsync(int size)
    {
        var cluster = await StartAsync(size: size);
        Break(cluster, 0, typeof(BatchExecutor), method: nameof(BatchExecutor.Commit));
        for (var node = 1; node < size; node++)
        {
            Break(cluster, node, typeof(RegexpFunction));
        }

        await DoAsync(cluster, 0, "a", Increment);
        await PauseAsync(cluster);
        Break(cluster, 0, typeof(RegexpFunction));
        await RequireStoppedAsync(cluster);
        return cluster;
    }

    private static async Task RequireStoppedAsync(ScenarioCluster cluster)
    {
        await Task.Delay(TimeSpan.FromSeconds(6), cluster.Time);
        for (var node = 0; node < cluster.Size; node++)
        {
            await WriteAsync(cluster, node, "b", count: 12);
            (await QueryAsync(cluster, node, "b")).Should().BeOfType<QueryResult.Done>();
            CodeOf(await IncrementAsync(cluster, node)).Should().Be(FailureCode.Repairing);
            cluster[node].Monitor.View.Repair!.Step.Should().Contain("restore or drop");
            cluster[node].Readiness.IsReady.Should().BeTrue("no node is better off");
            cluster.QuarantineFiles(node).Should().BeEmpty();
        }
    }

    private static async Task RestartAllAsync(ScenarioCluster cluster)
    {
        await Task.WhenAll(Enumerable.Range(0, cluster.Size).Select(cluster.CrashAsync));
        await StartAllAsync(cluster);
    }

    private static async Task<Transaction> BeginAsync(ScenarioCluster cluster, string sql)
    {
        var transaction = cluster[1]
            .Transactions.Open(
                new()
                {
                    Mode = TransactionMode.Concurrent,
                    Client = "127.0.0.1",
                    Database = "main",
                },
                out _
            )!;
        (await transaction.BeginAsync(_limit, default)).Should().BeNull();
        (await transaction.RunAsync(ScenarioCluster.Sql(sql), _limit, default)).Failure.Should().BeNull();
        return transaction;
    }

    private static Task<WriteResult> IncrementAsync(ScenarioCluster cluster, int node) =>
        cluster[node].WriteAsync("a", [ScenarioCluster.Sql(Increment)], false, null, default);

    private static Task PauseAsync(ScenarioCluster cluster) => Task.Delay(TimeSpan.FromMilliseconds(200), cluster.Time);

    private static FailureCode? CodeOf(WriteResult result) => (result as WriteResult.NotDone)?.Failure.Code;
}
