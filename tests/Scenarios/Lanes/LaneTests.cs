using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Host;
using DistDb.Node.Lanes;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Requests.Reads;
using DistDb.Tests.Support;

namespace DistDb.Tests.Scenarios.Lanes;

/// <summary>A long write to <c>main</c> delays nothing else. It lasts as long as the test holds a write to its file.</summary>
public sealed class LaneTests
{
    private const string Other = "other";

    /// <summary>The row is larger than SQLite's cache, so its execution writes to the file.</summary>
    private const string LargeInsert = "INSERT INTO w VALUES ('large', zeroblob(6000000))";

    private const string Endless = "WITH RECURSIVE c(n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM c) INSERT INTO t SELECT max(n) FROM c";

    private static readonly TimeSpan _minute = TimeSpan.FromMinutes(1);

    [ScenarioTheory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Other_databases_are_written_and_read_on_a_node_that_executes_a_long_write(int busy)
    {
        await using var cluster = await StartAsync();
        var (write, hold) = await HoldAsync(cluster, busy);
        using (hold)
        {
            for (var node = 0; node < cluster.Size; node++)
            {
                await DoAsync(
                    cluster[node],
                    new()
                    {
                        Database = Other,
                        Statements = [Sql("INSERT INTO t VALUES (1)")],
                        Client = "::1",
                    }
                );
                (await ReadAsync(cluster[busy], Other, "SELECT count(*) FROM t")).Should().Be(node + 1);
            }

            (await ReadAsync(cluster[busy], "history_query", "SELECT count(*) FROM queries WHERE query LIKE '%VALUES (1)'")).Should().Be(3);
            (await cluster.TokensAsync(busy)).Should().BeEmpty("a local read does not wait");
            cluster[busy].Readiness.IsReady.Should().BeTrue();
        }

        (await write).Should().BeOfType<WriteResult.Done>();
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(0)]
    [InlineData(1)]
    public async Task The_cluster_changes_on_a_node_that_executes_a_long_write(int busy)
    {
        await using var cluster = await StartAsync();
        var (write, hold) = await HoldAsync(cluster, busy);
        using (hold)
        {
            await DoAsync(cluster[busy], new() { Operation = Token("admin", 0) });
            await DoAsync(cluster[busy], new() { Operation = Token("app", 1) });
            await DoAsync(cluster[busy], new() { Operation = new RevokeTokenOperation("app") });
            await DoAsync(cluster[0], new() { Operation = new CreateDatabaseOperation("main", IfNotExists: true) });
            await DoAsync(cluster[0], new() { Operation = new DropDatabaseOperation(Other, IfExists: false) });
            (await cluster[busy].Members.MoveAsync(new(2), "http://127.0.0.1:9", Caller.Node, default)).Should().BeNull();

            cluster[busy].Tokens.Current!.All.Select(token => token.Name).Should().Equal("admin");
            await cluster.UntilAsync(() => !cluster[busy].Databases.Names.Contains(Other), "the drop is applied");
        }

        (await write).Should().BeOfType<WriteResult.Done>();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_follower_that_replays_a_long_write_leads_the_other_databases_until_it_hands_over()
    {
        await using var cluster = await StartAsync();
        var (write, hold) = await HoldAsync(cluster, 1);
        using (hold)
        {
            await write;
            await cluster.CrashAsync(0);
            await cluster.ElectAsync(1);

            await DoAsync(cluster[2], new() { Database = Other, Statements = [Sql("INSERT INTO t VALUES (1)")] });
            cluster[1].Topology.Leader.Should().Be(cluster[1].Id);

            await DoAsync(cluster[2], new() { Statements = [Sql("DELETE FROM w WHERE 0")] });
            cluster[2].Topology.Leader.Should().Be(cluster[2].Id);
        }

        await cluster.StartAsync(0);
        (await cluster.TokensAsync(1, isStrong: true)).Should().Equal("large");
        await cluster.CheckAsync();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task The_log_is_truncated_while_databases_come_and_go()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ =>
            ScenarioCluster.Options with
            {
                Log = new() { TailEntriesMax = 50 },
            }
        );

        for (var i = 0; i < 40; i++)
        {
            await TenantCluster.ChangeAsync(cluster, new CreateDatabaseOperation($"idle_{i}", IfNotExists: false));
        }

        await cluster.Loop.DelayAsync(2 * CheckpointSchedule.IdleTime);
        for (var i = 0; i < 60; i++)
        {
            await TenantCluster.ChangeAsync(cluster, new CreateDatabaseOperation($"tenant_{i}", IfNotExists: false));
            await TenantCluster.ChangeAsync(cluster, new DropDatabaseOperation($"tenant_{i}", IfExists: false));
            await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(0.1));
        }

        cluster[0].Monitor.View.FirstLogIndex.Value.Should().BeGreaterThan(80);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task The_log_is_truncated_during_a_long_write_at_the_leader()
    {
        await using var cluster = await StartAsync(ScenarioCluster.Options with { Log = new() { TailEntriesMax = 5 } });
        var (write, hold) = await HoldAsync(cluster, 0);
        using (hold)
        {
            var before = cluster[0].Monitor.View.LastLogIndex;
            while (cluster[0].Monitor.View.FirstLogIndex <= before)
            {
                await DoAsync(cluster[0], new() { Database = Other, Statements = [Sql("INSERT INTO t VALUES (1)")] });
            }
        }

        (await write).Should().BeOfType<WriteResult.Done>();
        await cluster.CheckAsync();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_follower_that_crashes_in_a_long_write_applies_only_what_each_file_lacks()
    {
        await using var cluster = await StartAsync();
        var (write, hold) = await HoldAsync(cluster, 1);
        Task crash;
        using (hold)
        {
            await write;
            await DoAsync(cluster[1], new() { Database = Other, Statements = [Sql("INSERT INTO t VALUES (1)")] });
            var node = cluster[1];
            crash = cluster.CrashAsync(1);
            await cluster.UntilAsync(() => node.Writes.QueueAsync(new(), _minute).IsCompleted, "the node stops");
        }

        await crash;
        await cluster.StartAsync(1);

        (await ReadAsync(cluster[1], Other, "SELECT count(*) FROM t")).Should().Be(1);
        (await cluster.TokensAsync(1, isStrong: true)).Should().Equal("large");
        await cluster.CheckAsync();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_long_write_that_others_have_passed_is_stored_with_its_own_index()
    {
        await using var cluster = await StartAsync();
        var keyed = new WriteCommand
        {
            IsTransaction = true,
            IdempotencyKey = "once",
            Statements =
            [
                Sql("WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 3000) INSERT INTO w SELECT n, n FROM c"),
                Sql(LargeInsert),
            ],
        };
        var (write, hold) = await HoldAsync(cluster, 0, keyed);
        using (hold)
        {
            await DoAsync(cluster[0], new() { Database = Other, Statements = [Sql("INSERT INTO t VALUES (1)")] });
        }

        var index = (await write).Should().BeOfType<WriteResult.Done>().Which.Index;
        (await DoAsync(cluster[1], keyed)).Index.Should().Be(index);
        var verified = await cluster[0].Verifications.VerifyAsync(repairs: false, Caller.Node, default);
        verified.Should().BeOfType<VerifyAnswer.Done>().Which.Result.Outcome.Should().Be(VerificationOutcome.Equal);
    }

    [Scenario]
    public async Task A_long_write_fails_if_its_token_is_revoked_in_the_meantime()
    {
        await using var cluster = await StartAsync();
        await DoAsync(cluster[0], new() { Operation = Token("admin", 0) });
        await DoAsync(cluster[0], new() { Operation = Token("app", 1) });
        var (write, hold) = await HoldAsync(
            cluster,
            0,
            new()
            {
                Statements = [Sql(LargeInsert)],
                Client = "127.0.0.1",
                Token = "app",
                TokenId = StoredToken.IdOf(Token("app", 1).Hash.Span),
            }
        );
        using (hold)
        {
            await DoAsync(cluster[0], new() { Operation = new RevokeTokenOperation("app") });
        }

        (await write).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.Unauthorized);
        (await cluster.TokensAsync(0, isStrong: true)).Should().BeEmpty();
    }

    [Scenario]
    public async Task A_long_change_of_the_schema_fails_if_its_node_is_no_longer_the_master()
    {
        await using var cluster = await StartAsync();
        var create = new WriteCommand
        {
            IsTransaction = true,
            Statements = [Sql(LargeInsert), Sql("CREATE TABLE more(a)")],
            Client = "127.0.0.1",
        };
        var (write, hold) = await HoldAsync(cluster, 0, create);
        using (hold)
        {
            await DoAsync(cluster[0], new() { Operation = new PromoteOperation(1) });
        }

        (await write).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.NotMaster);
        (await cluster.UserTablesAsync(0)).Should().Equal("w");
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Dropping_a_database_interrupts_its_long_write()
    {
        await using var cluster = await StartAsync();
        var write = cluster[0]
            .Writes.WriteAsync(new() { Database = Other, Statements = [Sql(Endless)] }, TimeSpan.FromHours(1), null, default);
        await cluster.UntilAsync(() => cluster[0].Monitor.View.Queue is { PendingWrites: 1, LeaderWrites: 0 }, "the write runs");

        await DoAsync(cluster[0], new() { Operation = new DropDatabaseOperation(Other, IfExists: false) });

        (await write).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Detail.Should().Contain("is being dropped or restored");
        await cluster.CheckAsync();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_long_write_that_a_restore_interrupts_is_not_executed_on_the_restored_data()
    {
        await using var cluster = await StartAsync();
        var path = Path.Combine(Directory.CreateDirectory(cluster[0].TransferFolder.Path).FullName, "restored.db");
        using (var connection = PlainSqlite.Open(path))
        {
            // On this table, the statement would succeed at once.
            PlainSqlite.Run(connection, "CREATE TABLE t AS SELECT 1 AS a");
        }

        ImportedFile.Prepare(path, foreignKeys: true, SqliteExtensions.None, [], default).Should().BeNull();
        var whileEmpty = Sql(Endless.Replace("FROM c)", "FROM c WHERE NOT EXISTS (SELECT * FROM t))", StringComparison.Ordinal));
        var write = cluster[0]
            .Writes.WriteAsync(new() { Database = Other, Statements = [whileEmpty] }, TimeSpan.FromHours(1), null, default);
        await cluster.UntilAsync(() => cluster[0].Monitor.View.Queue is { PendingWrites: 1, LeaderWrites: 0 }, "the write runs");

        var restored = await cluster[0]
            .Loader.LoadAsync(path, Other, replaces: true, foreignKeys: true, new("127.0.0.1", null), asOf: null, default);

        restored.Should().BeOfType<WriteResult.Done>();
        (await write).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.Conflict);
        (await ReadAsync(cluster[0], Other, "SELECT count(*) FROM t")).Should().Be(1);
        await cluster.CheckAsync();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_rejected_or_repeated_drop_does_not_end_a_long_statement()
    {
        await using var cluster = await StartAsync();
        var drop = new WriteCommand { Operation = new DropDatabaseOperation(Other, IfExists: false), IdempotencyKey = "once" };
        await DoAsync(cluster[0], drop);
        await DoAsync(cluster[0], new() { Operation = new CreateDatabaseOperation(Other, IfNotExists: false) });
        await DoAsync(cluster[0], new() { Database = Other, Statements = [Sql("CREATE TABLE t(a)")] });
        using var transaction = cluster[0].Transactions.Open(new() { Database = Other, Mode = TransactionMode.Immediate }, out _)!;
        await transaction.BeginAsync(_minute, default);
        var statement = transaction.RunAsync(Sql(Endless), TimeSpan.FromHours(1), default);

        var rejected = await cluster[1].Writes.WriteAsync(drop with { IdempotencyKey = null, Client = "::1" }, _minute, null, default);
        await DoAsync(cluster[0], drop);

        rejected.Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.NotMaster);
        await Task.WhenAny(statement, cluster.Loop.DelayAsync(TimeSpan.FromMilliseconds(200)));
        statement.IsCompleted.Should().BeFalse();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Tokens_and_other_databases_do_not_wait_behind_a_drop_that_waits_for_a_long_write()
    {
        await using var cluster = await StartAsync();
        await DoAsync(cluster[0], new() { Operation = Token("old", 0) });
        await DoAsync(cluster[0], new() { Database = Other, Statements = [Sql("CREATE TABLE w(a, b)")] });
        await cluster.SettleAsync();

        using (var hold = DiskFault.Hold(cluster.FolderOf(1).DatabasePath(Other) + "-wal", FaultyCall.Write))
        {
            await DoAsync(cluster[0], new() { Database = Other, Statements = [Sql(LargeInsert)] });
            await cluster.UntilAsync(() => hold.HeldCount > 0, "the follower executes the write");
            await DoAsync(cluster[0], new() { Operation = new DropDatabaseOperation(Other, IfExists: false) });
            await DoAsync(cluster[0], new() { Operation = Token("new", 1) });
            await DoAsync(cluster[0], new() { Operation = Token("app", 2) with { Role = TokenRole.Read, Databases = ["main"] } });
            var revoked = await DoAsync(cluster[0], new() { Operation = new RevokeTokenOperation("old") });

            await cluster[1].Reads.QueryAsync("main", Sql("SELECT 1"), new(MinIndex: revoked.Index), new(_minute), default);
            cluster[1].Tokens.Current!.All.Select(token => token.Name).Should().Equal("app", "new");

            // The follower also answers changes of tokens, and a tenant's new token works there, but not for the old database.
            await DoAsync(cluster[0], new() { Operation = Token("next", 3) with { Role = TokenRole.Read, Databases = [Other] } });
            (await cluster[1].Tokens.ChangeAsync(Token("brief", 4), Caller.Node, default)).Should().BeOfType<WriteResult.Done>();
            (await cluster[1].Tokens.ChangeAsync(new RevokeTokenOperation("brief"), Caller.Node, default))
                .Should()
                .BeOfType<WriteResult.Done>();
            var callers = cluster[1].Tokens.Current!.All.ToDictionary(token => token.Name, token => StoredToken.CallerOf("::1", token));
            (await cluster[1].Reads.QueryAsync("main", Sql("SELECT 1"), default, new(_minute) { Caller = callers["app"] }, default))
                .Should()
                .BeOfType<QueryResult.Done>();
            (await cluster[1].Reads.QueryAsync(Other, Sql("SELECT 1"), default, new(_minute) { Caller = callers["next"] }, default))
                .Should()
                .BeOfType<QueryResult.NotDone>()
                .Which.Failure.Code.Should()
                .Be(FailureCode.NotReady);
            (await cluster[1].Tokens.ChangeAsync(new RevokeTokenOperation("next"), Caller.Node, default))
                .Should()
                .BeOfType<WriteResult.Done>();

            await cluster.CrashAsync(0);
            await cluster.ElectAsync(1);
            await DoAsync(cluster[1], new() { Statements = [Sql("DELETE FROM w")] });
        }

        await cluster.UntilAsync(
            () => cluster[1].Monitor.View.AppliedIndex == cluster[1].Monitor.View.CommitIndex,
            "the later entries are applied"
        );
        cluster[1].Tokens.Current!.All.Select(token => token.Name).Should().Equal("app", "new");
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_transaction_in_main_is_not_executed_again_because_of_other_entries()
    {
        await using var cluster = await StartAsync(ScenarioCluster.Options with { Log = new() { CheckpointEntries = 1 } });
        using var transaction = cluster[1].Transactions.Open(new() { Mode = TransactionMode.Immediate }, out _)!;
        await transaction.BeginAsync(_minute, default);
        (await transaction.RunAsync(Sql(LargeInsert), _minute, default)).Failure.Should().BeNull();

        // Repeating the statement would write to the file again.
        using (DiskFault.Hold(cluster.FolderOf(0).DatabasePath("main") + "-wal", FaultyCall.Write))
        {
            for (var i = 0; i < 5; i++)
            {
                await DoAsync(cluster[0], new() { Database = Other, Statements = [Sql("INSERT INTO t VALUES (1)")] });
                await DoAsync(cluster[0], new() { Operation = new CompareOperation(["main"], ChecksIndexes: false) });
                (await transaction.RunAsync(Sql("SELECT 1"), _minute, default)).Failure.Should().BeNull();
            }
        }

        (await transaction.CommitAsync(_minute, default)).Should().BeOfType<WriteResult.Done>();
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_transaction_that_waits_behind_a_long_write_is_told_that_it_did_not_begin()
    {
        await using var cluster = await StartAsync();
        var (write, hold) = await HoldAsync(cluster, 0);
        using (hold)
        {
            using var transaction = cluster[1].Transactions.Open(new() { Mode = TransactionMode.Immediate }, out _)!;

            (await transaction.BeginAsync(TimeSpan.FromMilliseconds(200), default))!.Code.Should().Be(FailureCode.Timeout);
        }

        (await write).Should().BeOfType<WriteResult.Done>();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_rollback_stops_the_running_statement_of_its_transaction()
    {
        await using var cluster = await StartAsync();
        var transaction = cluster[1].Transactions.Open(new() { Database = Other, Mode = TransactionMode.Immediate }, out _)!;
        await transaction.BeginAsync(_minute, default);
        var statement = transaction.RunAsync(Sql(Endless), TimeSpan.FromHours(1), default);
        var waiting = await cluster[0]
            .Writes.WriteAsync(new() { Database = Other, Statements = [Sql("DELETE FROM t")] }, TimeSpan.FromSeconds(1), null, default);
        waiting.Should().BeOfType<WriteResult.NotDone>();

        transaction.Dispose();

        (await statement).IsOver.Should().BeTrue();
        await DoAsync(cluster[0], new() { Database = Other, Statements = [Sql("DELETE FROM t")] });
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_backup_of_another_database_does_not_wait_for_a_long_write()
    {
        await using var cluster = await StartAsync();
        var (write, hold) = await HoldAsync(cluster, 1);
        using (hold)
        {
            await write;
            var index = (await DoAsync(cluster[1], new() { Database = Other, Statements = [Sql("INSERT INTO t VALUES (1)")] })).Index;
            var folder = Directory.CreateDirectory(cluster[1].TransferFolder.Path).FullName;

            var (backups, _) = await cluster[1].Backups.BackUpAsync(Other, isStrong: true, folder, default);

            backups.Should().ContainSingle().Which.Index.Should().BeGreaterThanOrEqualTo(index.Value);
        }
    }

    private static Statement Sql(string sql) => ScenarioCluster.Sql(sql);

    private static CreateTokenOperation Token(string name, byte hash) =>
        new(name, TokenRole.Admin, [], null, Enumerable.Repeat(hash, 32).ToArray(), MustBeFirst: false);

    private static async Task<ScenarioCluster> StartAsync(ReplicationOptions? options = null)
    {
        var cluster = await ScenarioCluster.StartAsync(_ => options ?? ScenarioCluster.Options);
        await DoAsync(cluster[0], new() { Operation = new CreateDatabaseOperation(Other, IfNotExists: false) });
        await DoAsync(cluster[0], new() { Database = Other, Statements = [Sql("CREATE TABLE t(a)")] });
        await cluster.SettleAsync();
        return cluster;
    }

    private static async Task<WriteResult.Done> DoAsync(ClusterNode node, WriteCommand write) =>
        (await node.Writes.WriteAsync(write, _minute, null, default)).Should().BeOfType<WriteResult.Done>().Which;

    private static async Task<long> ReadAsync(ClusterNode node, string database, string sql) =>
        (await node.Reads.QueryAsync(database, Sql(sql), new(IsStrong: true), new(_minute), default))
            .Should()
            .BeOfType<QueryResult.Done>()
            .Which.Rows.Rows[0][0]
            .Integer;

    /// <summary>Sends a write to the leader, and keeps a node in its execution.</summary>
    private static async Task<(Task<WriteResult> Write, DiskFault Hold)> HoldAsync(
        ScenarioCluster cluster,
        int node,
        WriteCommand? command = null
    )
    {
        var hold = DiskFault.Hold(cluster.FolderOf(node).DatabasePath("main") + "-wal", FaultyCall.Write);
        var write = cluster[0].Writes.WriteAsync(command ?? new() { Statements = [Sql(LargeInsert)] }, _minute, null, default);
        await cluster.UntilAsync(() => hold.HeldCount > 0, "the node executes the write");

        return (write, hold);
    }
}
