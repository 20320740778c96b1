using System.Security.Cryptography;
using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Host;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Requests.Transactions;
using static DistDb.Tests.Scenarios.Lanes.LeadershipWindowTests;

namespace DistDb.Tests.Scenarios.Master;

/// <summary>The steps of a move between two clusters, without the tool. The database <c>b</c> has one row in <c>t(n)</c>.</summary>
public sealed class DatabaseMoveTests
{
    private const string Address = "http://target:8080";
    private const string Increment = "UPDATE t SET n = n + 1 RETURNING n";
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(30);
    private static readonly Caller _client = new("127.0.0.1", null);

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task At_most_one_cluster_serves_the_database_after_each_step()
    {
        await using var source = await TenantCluster.StartAsync();
        await using var target = await ScenarioCluster.FormAsync(null);

        var id = await FreezeAsync(source, target);
        await RequireAsync(source, write: FailureCode.Moving, read: null);
        await RequireAsync(target, write: FailureCode.NoSuchDatabase, read: FailureCode.NoSuchDatabase);
        Done(await WriteAsync(source[1], database: "a"));

        await CopyAsync(source, target, id);
        await RequireAsync(source, write: FailureCode.Moving, read: null);
        await RequireAsync(target, write: FailureCode.Moving, read: FailureCode.Moving);

        Done(await StepAsync(source, id, MoveStep.Commit));
        await RequireAsync(source, write: FailureCode.Moved, read: FailureCode.Moved);
        await RequireAsync(target, write: FailureCode.Moving, read: FailureCode.Moving);

        Done(await StepAsync(target, id, MoveStep.Activate));
        await RequireAsync(target, write: null, read: null);

        Done(await DeleteAsync(source, id));
        await RequireAsync(source, write: FailureCode.Moved, read: FailureCode.Moved);
        source.Running.Should().OnlyContain(node => !node.Databases.Names.Contains("b"));
        Failed(await WriteAsync(source[2])).Address.Should().Be(Address);
        await TenantCluster.RequireHealedAsync(source, "a", 1);
        await TenantCluster.RequireHealedAsync(target, "b", 3);
    }

    [Scenario]
    public async Task Token_of_the_database_gets_its_address_while_a_node_deletes_the_file()
    {
        await using var source = await TenantCluster.StartAsync();
        await using var target = await ScenarioCluster.FormAsync(null, size: 1);
        await CreateTokenAsync(source, "admin");
        await CreateTokenAsync(source, "tenant", "b");
        var token = source[0].Tokens.Current!.For("b").Single();
        var id = await FreezeAsync(source, target);
        Done(await StepAsync(source, id, MoveStep.Commit, [token.Id]));
        await source.SettleAsync();

        var deletion = DeleteAsync(source, id);
        while (source.Running.Any(node => node.Databases.Names.Contains("b")))
        {
            source
                .Running.Select(node => node.Authority.Check(StoredToken.CallerOf("127.0.0.1", token), "b")?.Address)
                .Should()
                .AllBe(Address);
            await source.Loop.DelayAsync(TimeSpan.FromMilliseconds(1));
        }

        Done(await deletion);
    }

    [Scenario]
    public async Task Transaction_that_reaches_the_leader_while_it_deletes_the_file_gets_the_address()
    {
        await using var source = await TenantCluster.StartAsync();
        await using var target = await ScenarioCluster.FormAsync(null, size: 1);

        // This node does not learn of the move, so it leaves the refusal to the leader.
        using var late = source.Network.Hold(letter => letter is { To: 2, Raft: AppendEntries { Entries.Count: > 0 } });
        var id = await FreezeAsync(source, target);
        Done(await StepAsync(source, id, MoveStep.Commit));

        var deletion = DeleteAsync(source, id);
        List<Task<Failure?>> begins = [];
        while (source[0].Databases.Names.Contains("b"))
        {
            begins.Add(BeginAsync());
            await source.Loop.DelayAsync(TimeSpan.FromMilliseconds(1));
        }

        Done(await deletion);
        (await Task.WhenAll(begins)).Select(failure => failure?.Address ?? $"{failure}").Distinct().Should().Equal(Address);

        async Task<Failure?> BeginAsync()
        {
            using var transaction = source[2]
                .Transactions.Open(
                    new()
                    {
                        Database = "b",
                        Mode = TransactionMode.Immediate,
                        Client = _client.Client,
                    },
                    out _
                )!;
            return await transaction.BeginAsync(_limit, default);
        }
    }

    [Scenario]
    public async Task Lagging_node_does_not_refuse_a_feed_for_a_move_that_was_taken_back()
    {
        await using var source = await TenantCluster.StartAsync();
        await using var target = await ScenarioCluster.FormAsync(null, size: 1);
        var id = await FreezeAsync(source, target);
        Done(await StepAsync(source, id, MoveStep.Commit));
        await source.SettleAsync();
        (await source[2].Moves.FindRefusalAsync("b", passesFreeze: true, default))!.Code.Should().Be(FailureCode.Moved);
        var late = source.Network.Hold(letter => letter.To == 2);
        Done(await StepAsync(source, id, MoveStep.TakeBack));

        var refusal = source[2].Moves.FindRefusalAsync("b", passesFreeze: true, default);
        late.Release();

        (await refusal).Should().BeNull();
        await RequireAsync(source, write: null, read: null);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Lagging_node_does_not_send_a_strong_read_after_an_earlier_database_of_that_name()
    {
        await using var source = await TenantCluster.StartAsync();
        await using var target = await ScenarioCluster.FormAsync(null, size: 1);
        var id = await FreezeAsync(source, target);
        Done(await StepAsync(source, id, MoveStep.Commit));
        Done(await DeleteAsync(source, id));
        await source.SettleAsync();
        var late = source.Network.Hold(letter => letter.To == 2);
        Done(await StepAsync(source, id, MoveStep.Forget));
        await TenantCluster.CreateAsync(source, "b");

        var query = ScenarioCluster.Sql("SELECT n FROM t");
        var read = source[2].Reads.QueryAsync("b", query, new(IsStrong: true), new(_limit) { Caller = _client }, default);
        late.Release();

        (await read).Should().BeOfType<QueryResult.Done>();
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(1, false)]
    [InlineData(2, false)]
    [InlineData(3, true)]
    [InlineData(5, false)]
    [InlineData(8, true)]
    [InlineData(13, false)]
    public async Task Copy_has_exactly_the_acknowledged_writes_of_clients_that_race_the_freeze(int delayMs, bool changesLeader)
    {
        await using var source = await TenantCluster.StartAsync();
        await using var target = await ScenarioCluster.FormAsync(null, size: 1);
        source.Network.LatencyMax[1] = source.Network.LatencyMax[2] = TimeSpan.FromMilliseconds(3);
        var acknowledged = 0;
        var clients = Enumerable.Range(0, 6).Select(client => WriteUntilRefusedAsync(source[client % 3])).ToList();
        await Task.Delay(TimeSpan.FromMilliseconds(delayMs), source.Time);

        // Without the write lock, which the write freeze takes only if it can.
        var freeze = new MoveOperation("b", Guid.NewGuid(), MoveStep.Freeze)
        {
            OtherCluster = target[0].Topology.ClusterId,
            Address = Address,
        };
        Done(await source[0].Writes.SubmitAsync(freeze, Caller.Node, default));
        if (changesLeader)
        {
            await source.ElectAsync(1);
        }

        await CopyAsync(source, target, freeze.Id);
        Done(await StepAsync(target, freeze.Id, MoveStep.Activate));

        await Task.WhenAll(clients);
        (await ValueAsync(target)).Should().Be(acknowledged).And.Be(await ValueAsync(source));

        async Task WriteUntilRefusedAsync(ClusterNode node)
        {
            WriteResult result;
            while ((result = await WriteAsync(node)) is WriteResult.Done)
            {
                acknowledged++;
            }

            Failed(result).Code.Should().Be(FailureCode.Moving);
        }
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Copy_has_a_write_that_is_committed_after_the_freeze()
    {
        await using var source = await TenantCluster.StartAsync();
        await using var target = await ScenarioCluster.FormAsync(null, size: 1);
        var freezeIndex = source[0].Monitor.View.LastLogIndex.Next;
        var silence = source.Network.Drop(letter => letter.From == 0 && HasEntries(letter));
        var freeze = new MoveOperation("b", Guid.NewGuid(), MoveStep.Freeze)
        {
            OtherCluster = target[0].Topology.ClusterId,
            Address = Address,
        };
        var frozen = source[0].Writes.SubmitAsync(freeze, Caller.Node, default);
        await source.UntilAsync(() => source[0].Monitor.View.LastLogIndex == freezeIndex, "the freeze is proposed");
        var write = WriteAsync(source[0]);
        await source.UntilAsync(() => source[0].Monitor.View.LastLogIndex > freezeIndex, "the write is proposed");
        silence.Dispose();

        Done(await frozen).Index.Should().Be(freezeIndex);
        await CopyAsync(source, target, freeze.Id);

        Done(await write).Index.Should().Be(freezeIndex.Next);
        Done(await StepAsync(target, freeze.Id, MoveStep.Activate));
        (await ValueAsync(target)).Should().Be(1);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Writes_that_are_repeated_at_the_target_have_their_first_results_and_an_index_of_its_log()
    {
        await using var source = await TenantCluster.StartAsync();
        await using var target = await ScenarioCluster.FormAsync(null);
        await TenantCluster.WriteAsync(source, 0, "a", count: 30);
        var session = new NumberedId(Guid.NewGuid(), 1);
        string[] ids = ["plain", $"{session}", $"{session with { Number = 2 }}"];
        foreach (var id in ids)
        {
            Done(await WriteAsync(source[1], id));
        }

        await MoveAsync(source, target);

        foreach (var (id, value) in ((string, long)[])[(ids[0], 1), (ids[2], 3)])
        {
            var repeated = Done(await WriteAsync(target[2], id));
            repeated.Results[0].Rows!.Rows[0][0].Integer.Should().Be(value);
            repeated.Index.Value.Should().BeInRange(1, target[2].Monitor.View.AppliedIndex.Value);
        }

        Failed(await WriteAsync(target[2], ids[1])).Code.Should().Be(FailureCode.Conflict, "its session has a later write");
        Done(await WriteAsync(target[2], $"{session with { Number = 3 }}"));
        await TenantCluster.RequireHealedAsync(target, "b", 4);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Steps_need_the_id_and_the_state_of_the_current_move()
    {
        await using var source = await TenantCluster.StartAsync(size: 1);
        await using var target = await ScenarioCluster.FormAsync(null, size: 1);
        var first = await FreezeAsync(source, target);
        await CopyAsync(source, target, first);
        Conflict((await source[0].Moves.FreezeAsync("b", Guid.NewGuid(), "http://third", Caller.Node, default)).Result);
        Done(await StepAsync(source, first, MoveStep.Cancel));
        Done(await WriteAsync(source[0]));
        var second = await FreezeAsync(source, target);

        // The first copy lacks a write.
        Conflict(await StepAsync(source, first, MoveStep.Commit));
        Conflict(await StepAsync(source, first, MoveStep.Cancel));
        Conflict(await StepAsync(target, second, MoveStep.Activate));
        Conflict(await DeleteAsync(source, second));
        (await source[0].Moves.ExportAsync("b", first, NewPath(source), default))!.Code.Should().Be(FailureCode.Conflict);
        (await ImportAsync(target, await ExportAsync(source, second))).Failure!.Code.Should().Be(FailureCode.Conflict);

        Done(await DeleteAsync(target, first));
        await CopyAsync(source, target, second);
        Done(await StepAsync(source, second, MoveStep.Commit));
        Conflict(await StepAsync(source, second, MoveStep.Cancel));
        Conflict(await StepAsync(source, second, MoveStep.Forget));
        Done(await StepAsync(target, second, MoveStep.Activate));
        Conflict(await DeleteAsync(target, second));
        (await ValueAsync(target)).Should().Be(1);

        static void Conflict(WriteResult result) => Failed(result).Code.Should().Be(FailureCode.Conflict);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Name_cannot_be_dropped_restored_or_created_until_the_move_is_forgotten()
    {
        await using var source = await TenantCluster.StartAsync(size: 1);
        await using var target = await ScenarioCluster.FormAsync(null, size: 1);
        var id = await FreezeAsync(source, target);
        await RequireRefusalsAsync(source);
        await CopyAsync(source, target, id);
        await RequireRefusalsAsync(target);
        Done(await StepAsync(source, id, MoveStep.Commit));
        await RequireRefusalsAsync(source);
        Done(await DeleteAsync(source, id));
        await RequireRefusalsAsync(source);
        Failed(await source[0].Writes.SubmitAsync(new CreateDatabaseOperation("b", IfNotExists: true), _client, default))
            .Detail.Should()
            .Contain(Address);

        Done(await StepAsync(source, id, MoveStep.Forget));

        await TenantCluster.CreateAsync(source, "b");
        await RequireAsync(source, write: null, read: null);

        static async Task RequireRefusalsAsync(ScenarioCluster cluster)
        {
            var path = NewPath(cluster);
            using (var file = PlainSqlite.Open(path))
            {
                PlainSqlite.Run(file, "CREATE TABLE other(a)");
            }

            WriteResult[] results =
            [
                await cluster[0].Loader.LoadAsync(path, "b", replaces: true, foreignKeys: true, _client, asOf: null, default),
                await cluster[0].Writes.SubmitAsync(new DropDatabaseOperation("b", IfExists: true), _client, default),
                await cluster[0].Writes.SubmitAsync(new CreateDatabaseOperation("b", IfNotExists: false), _client, default),
                await cluster[0].Writes.SubmitAsync(new SaveQueryOperation(new("b", "late", "SELECT 1")), _client, default),
            ];
            results.Select(result => Failed(result).Code).Should().AllBeEquivalentTo(FailureCode.Conflict);
        }
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Own_tokens_and_saved_queries_move_and_a_revocation_during_the_copy_prevents_the_commit()
    {
        await using var source = await TenantCluster.StartAsync();
        await using var target = await ScenarioCluster.FormAsync(null);
        await CreateTokenAsync(source, "admin");
        await CreateTokenAsync(source, "own", "b");
        await CreateTokenAsync(source, "leaked", "b");
        await CreateTokenAsync(source, "shared", "a", "b");
        await CreateTokenAsync(target, "root");
        await CreateTokenAsync(target, "earlier", "b");
        await TenantCluster.ChangeAsync(source, new SaveQueryOperation(new("b", "all", "SELECT * FROM t")));
        await TenantCluster.ChangeAsync(source, new SaveQueryOperation(new("a", "other", "SELECT 1")));
        var id = await FreezeAsync(source, target);
        var tokens = await CopyAsync(source, target, id);

        await TenantCluster.ChangeAsync(source, new RevokeTokenOperation("leaked"));

        Failed(await StepAsync(source, id, MoveStep.Commit, tokens)).Detail.Should().Contain("revoked");
        Done(await StepAsync(source, id, MoveStep.Cancel));
        Done(await DeleteAsync(target, id));
        target[0].Tokens.Current!.All.Select(t => t.Name).Should().Equal("root");

        id = await MoveAsync(source, target);
        var own = source[0].Tokens.Current!.All.Single(t => t.Name == "own");
        foreach (var node in target.Running)
        {
            node.Tokens.Current!.All.Select(t => t.Name).Should().Equal("own", "root");
            (node.Tokens.Current.All[0].Id, node.Tokens.Current.All[0].ExpiresMs, node.Tokens.Current.All[0].Role)
                .Should()
                .Be((own.Id, own.ExpiresMs, own.Role));
            node.Databases.SavedQueries.Should().Equal(new SavedQuery("b", "all", "SELECT * FROM t"));
        }

        var tenant = StoredToken.CallerOf("127.0.0.1", own);
        Failed(await WriteAsync(source[1], caller: tenant)).Address.Should().Be(Address);
        Done(await WriteAsync(target[1], caller: tenant));
        Done(await StepAsync(source, id, MoveStep.Forget));
        source[0].Tokens.Current!.All.Select(t => $"{t.Name}:{string.Join(',', t.Databases)}").Should().Equal("admin:", "shared:a");
    }

    [Scenario]
    public async Task Token_whose_name_is_taken_at_the_target_prevents_the_arrival()
    {
        await using var source = await TenantCluster.StartAsync(size: 1);
        await using var target = await ScenarioCluster.FormAsync(null, size: 1);
        await CreateTokenAsync(source, "admin");
        await CreateTokenAsync(source, "app", "b");
        await CreateTokenAsync(target, "app");

        var (_, failure) = await ImportAsync(target, await ExportAsync(source, await FreezeAsync(source, target)));

        failure!.Detail.Should().Contain("\"app\" already exists");
        (await target[0].Moves.ReadAsync("b", default)).Should().Be((null, false, null));
    }

    [ScenarioTheory]
    [InlineData("UPDATE t SET n = 7", "differs from the source in t,")]
    [InlineData("DELETE FROM _distdb_requests", "differs from the source in _distdb_requests,")]
    [InlineData("PRAGMA user_version = 3", "differs from the source in _distdb_state,")]
    [InlineData("UPDATE _distdb_requests SET results = x'ff'", "is not the copy")]
    [InlineData("UPDATE _distdb_backup SET database = 'a'", "is not the copy")]
    [InlineData("DROP TABLE _distdb_move", "is not the copy")]
    public async Task Changed_copy_is_refused(string change, string expected)
    {
        await using var source = await TenantCluster.StartAsync(size: 1);
        await using var target = await ScenarioCluster.FormAsync(null, size: 1);
        Done(await WriteAsync(source[0], "key"));
        var path = await ExportAsync(source, await FreezeAsync(source, target));
        using (var file = PlainSqlite.Open(path))
        {
            PlainSqlite.Run(file, change);
        }

        (await ImportAsync(target, path)).Failure!.Detail.Should().Contain(expected);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Freeze_waits_for_the_transaction_with_the_write_lock_and_ends_the_others()
    {
        await using var source = await TenantCluster.StartAsync();
        await using var target = await ScenarioCluster.FormAsync(null, size: 1);
        using var locking = await BeginAsync(TransactionMode.Immediate, Increment);
        using var concurrent = await BeginAsync(TransactionMode.Concurrent, "INSERT INTO t VALUES (100)");
        using var reading = await BeginAsync(TransactionMode.ReadOnly, "SELECT * FROM t");

        var freeze = FreezeAsync(source, target);
        await Task.Delay(TimeSpan.FromSeconds(1), source.Time);
        freeze.IsCompleted.Should().BeFalse();
        Done(await locking.CommitAsync(_limit, default));
        var id = await freeze;

        Failed(await concurrent.CommitAsync(_limit, default)).Code.Should().Be(FailureCode.Moving);
        (await RunAsync(reading, "SELECT * FROM t")).Should().BeNull();
        await CopyAsync(source, target, id);
        Done(await StepAsync(source, id, MoveStep.Commit));
        await source.SettleAsync();
        (await RunAsync(reading, "SELECT * FROM t"))!.Address.Should().Be(Address);
        Done(await StepAsync(target, id, MoveStep.Activate));
        (await ValueAsync(target)).Should().Be(1);

        async Task<Transaction> BeginAsync(TransactionMode mode, string sql)
        {
            var transaction = source[1]
                .Transactions.Open(
                    new()
                    {
                        Database = "b",
                        Mode = mode,
                        Client = _client.Client,
                    },
                    out _
                )!;
            (await transaction.BeginAsync(_limit, default)).Should().BeNull();
            (await RunAsync(transaction, sql)).Should().BeNull();
            return transaction;
        }

        async Task<Failure?> RunAsync(Transaction transaction, string sql)
        {
            using var memory = source[1].Transactions.Limits.Memory.Open(null);
            return (await transaction.RunAsync(ScenarioCluster.Sql(sql), _limit, memory, default)).Failure;
        }
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task States_survive_crashes_of_all_nodes()
    {
        await using var source = await TenantCluster.StartAsync();
        await using var target = await ScenarioCluster.FormAsync(null);
        Done(await WriteAsync(source[0], "key"));
        var id = await FreezeAsync(source, target);
        await RestartAsync(source);
        await RequireAsync(source, write: FailureCode.Moving, read: null);
        await CopyAsync(source, target, id);
        await RestartAsync(target);
        await RequireAsync(target, write: FailureCode.Moving, read: FailureCode.Moving);
        Done(await StepAsync(source, id, MoveStep.Commit));
        Done(await StepAsync(target, id, MoveStep.Activate));
        Done(await DeleteAsync(source, id));
        await RestartAsync(source);
        await RestartAsync(target);

        await RequireAsync(source, write: FailureCode.Moved, read: FailureCode.Moved);
        Done(await WriteAsync(target[1], "key"));
        await TenantCluster.RequireHealedAsync(target, "b", 1);

        static async Task RestartAsync(ScenarioCluster cluster)
        {
            for (var node = 0; node < cluster.Size; node++)
            {
                await cluster.CrashAsync(node);
            }

            await TenantCluster.StartAllAsync(cluster);
            await cluster.SettleAsync();
        }
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Node_that_has_missed_the_move_learns_the_address_from_a_snapshot()
    {
        await using var source = await TenantCluster.StartAsync();
        await using var target = await ScenarioCluster.FormAsync(null, size: 1);
        await source.CrashAsync(2);
        await MoveAsync(source, target);
        await TenantCluster.OutrunAsync(source);

        await source.StartAsync(2);
        await TenantCluster.RequireHealedAsync(source, "a", 50);
        await source.ElectAsync(2);

        await RequireAsync(source, write: FailureCode.Moved, read: FailureCode.Moved);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Database_moves_back_and_a_discarded_return_keeps_the_address()
    {
        await using var source = await TenantCluster.StartAsync();
        await using var target = await ScenarioCluster.FormAsync(null);
        Done(await WriteAsync(source[0], "first"));
        await MoveAsync(source, target);
        Done(await WriteAsync(target[0], "second"));

        var id = await FreezeAsync(target, source);
        await CopyAsync(target, source, id);
        Done(await StepAsync(target, id, MoveStep.Cancel));
        Done(await DeleteAsync(source, id));
        await RequireAsync(source, write: FailureCode.Moved, read: FailureCode.Moved);

        await MoveAsync(target, source);
        await RequireAsync(target, write: FailureCode.Moved, read: FailureCode.Moved);
        Done(await WriteAsync(source[1], "first"));
        Done(await WriteAsync(source[1], "second"));
        await TenantCluster.RequireHealedAsync(source, "b", 2);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Waiting_offline_write_becomes_a_conflict_with_the_address()
    {
        await using var source = await TenantCluster.StartAsync();
        await using var target = await ScenarioCluster.FormAsync(null, size: 1);
        source.Network.CutOff(2);
        var write = new WriteCommand
        {
            Database = "b",
            Statements = [ScenarioCluster.Sql("INSERT INTO t VALUES (5)")],
            Caller = _client,
        };
        await source.UntilAsync(() => source[2].Offline.Writer.IsCutOff, "node 2 knows that it is alone");
        var id = (await source[2].Offline.Writer.WriteAsync(write, _limit, memory: null))
            .Should()
            .BeOfType<WriteResult.Tentative>()
            .Subject.Id;
        await MoveAsync(source, target, settles: false);

        source.Network.Heal();

        await source.UntilAsync(() => source[2].Offline.Outbox.Totals is { WaitingCount: 0, ConflictCount: 1 }, "it is a conflict");
        var conflict = source[2].Offline.Outbox.Find("b", id!)!.Conflict!.Failure;
        conflict.Code.Should().Be(FailureCode.Moved);
        conflict.Detail.Should().Contain(Address);
    }

    private static async Task<Guid> MoveAsync(ScenarioCluster source, ScenarioCluster target, bool settles = true)
    {
        var id = await FreezeAsync(source, target);
        Done(await StepAsync(source, id, MoveStep.Commit, await CopyAsync(source, target, id)));
        Done(await StepAsync(target, id, MoveStep.Activate));
        Done(await DeleteAsync(source, id));
        await (settles ? Task.WhenAll(source.SettleAsync(), target.SettleAsync()) : Task.CompletedTask);
        return id;
    }

    private static async Task<Guid> FreezeAsync(ScenarioCluster source, ScenarioCluster target)
    {
        var (id, result) = await source[0].Moves.FreezeAsync("b", target[0].Topology.ClusterId, Address, Caller.Node, default);
        Done(result);
        return id;
    }

    /// <summary>Returns the ids of the tokens.</summary>
    private static async Task<IReadOnlyList<string>> CopyAsync(ScenarioCluster source, ScenarioCluster target, Guid id)
    {
        var (tokens, failure) = await ImportAsync(target, await ExportAsync(source, id));
        failure.Should().BeNull();
        return tokens;
    }

    /// <summary>Uses a follower if there is one.</summary>
    private static async Task<string> ExportAsync(ScenarioCluster source, Guid id)
    {
        var path = NewPath(source);
        (await source[Math.Min(1, source.Size - 1)].Moves.ExportAsync("b", id, path, default)).Should().BeNull();
        return path;
    }

    private static Task<(IReadOnlyList<string> TokenIds, Failure? Failure)> ImportAsync(ScenarioCluster target, string path) =>
        target[0].Moves.ImportAsync("b", path, Caller.Node, [], default);

    private static string NewPath(ScenarioCluster cluster) =>
        Path.Combine(Directory.CreateDirectory(Path.Combine(cluster.Folder, $"{Guid.NewGuid():n}")).FullName, "file");

    private static Task<WriteResult> StepAsync(ScenarioCluster cluster, Guid id, MoveStep step, IReadOnlyList<string>? tokens = null) =>
        cluster[0].Writes.SubmitAsync(new MoveOperation("b", id, step) { TokenIds = tokens ?? [] }, Caller.Node, default);

    private static Task<WriteResult> DeleteAsync(ScenarioCluster cluster, Guid id) =>
        cluster[0].Writes.SubmitAsync(new DropDatabaseOperation("b", IfExists: false) { Move = id }, Caller.Node, default);

    /// <summary>Without databases, it is an admin token.</summary>
    private static Task CreateTokenAsync(ScenarioCluster cluster, string name, params string[] databases)
    {
        var (role, lifetimeMs) = databases is [] ? (TokenRole.Admin, (long?)null) : (TokenRole.Write, 3_600_000);
        var hash = RandomNumberGenerator.GetBytes(CreateTokenOperation.HashBytes);
        return TenantCluster.ChangeAsync(cluster, new CreateTokenOperation(name, role, databases, lifetimeMs, hash, MustBeFirst: false));
    }

    private static Task<WriteResult> WriteAsync(ClusterNode node, string? id = null, string database = "b", Caller? caller = null) =>
        node.Writes.WriteAsync(
            new()
            {
                Database = database,
                Statements = [ScenarioCluster.Sql(Increment)],
                IdempotencyKey = id,
                Caller = caller ?? _client,
            },
            _limit,
            memory: null,
            default
        );

    private static async Task<long> ValueAsync(ScenarioCluster cluster) =>
        (await TenantCluster.QueryAsync(cluster, 0, "b")).Should().BeOfType<QueryResult.Done>().Subject.Rows.Rows.Single()[0].Integer;

    /// <summary>Requires the same errors on each node for a client's write, local read and strong read; null for success.</summary>
    private static async Task RequireAsync(ScenarioCluster cluster, FailureCode? write, FailureCode? read)
    {
        await cluster.SettleAsync();
        foreach (var node in cluster.Running)
        {
            ((await WriteAsync(node) as WriteResult.NotDone)?.Failure.Code).Should().Be(write);
            foreach (var isStrong in (bool[])[false, true])
            {
                var query = ScenarioCluster.Sql("SELECT n FROM t");
                var result = await node.Reads.QueryAsync("b", query, new(isStrong), new(_limit) { Caller = _client }, default);
                ((result as QueryResult.NotDone)?.Failure.Code).Should().Be(read);
            }
        }
    }
}
