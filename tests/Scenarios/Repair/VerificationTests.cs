using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Transport;
using DistDb.Tests.Support;

namespace DistDb.Tests.Scenarios.Repair;

/// <summary>Damaged or modified replicas are detected, reported and repaired, while the cluster stays available.</summary>
public sealed class VerificationTests
{
    private static readonly ReplicationOptions _verified = ScenarioCluster.Options with
    {
        Maintenance = ScenarioCluster.Options.Maintenance with { VerifyInterval = TimeSpan.FromHours(1) },
    };
    private static readonly ReplicationOptions _shortLogs = _verified with
    {
        Log = _verified.Log with { TailEntriesMax = 20, CheckpointEntries = 10 },
    };

    [Scenario]
    public async Task Verification_succeeds_for_identical_replicas()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await InsertAsync(cluster, 0, "x", 20);
        foreach (var node in (int[])[0, 1, 2])
        {
            var result = await VerifyAsync(cluster, node);
            result.Outcome.Should().Be(VerificationOutcome.Equal);
            result.Nodes.Select(n => n.Health).Should().AllBeEquivalentTo(ComparisonVerdict.Healthy).And.HaveCount(3);
            result.Differences.Should().BeEmpty();
        }

        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Verification_reports_unreachable_nodes()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await cluster.CrashAsync(2);
        var result = await VerifyAsync(cluster, 1);
        result.Outcome.Should().Be(VerificationOutcome.Incomplete);
        result.Nodes.Single(n => n.Node == new NodeId(2)).Health.Should().Be(ComparisonVerdict.Silent);
    }

    [ScenarioTheory]
    [InlineData("UPDATE w SET k = -1 WHERE token = 'x3'", "w")]
    [InlineData("DELETE FROM w WHERE token = 'x3'", "w")]
    [InlineData("INSERT INTO w VALUES ('mine', 77)", "w")]
    [InlineData("DROP TABLE w", "sqlite_schema")]
    [InlineData("CREATE TABLE other(a)", "sqlite_schema")]
    [InlineData("INSERT INTO _distdb_settings VALUES ('master', 1)", "_distdb_settings", DatabaseName.Cluster)]
    public async Task Changes_to_the_files_of_a_stopped_node_are_detected_and_repaired(string change, string table, string file = "main")
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _verified);
        await InsertAsync(cluster, 0, "x", 10);
        await cluster.SettleAsync();
        await cluster.CrashAsync(2);
        cluster.Tamper(2, change, file);
        await cluster.StartAsync(2);
        await cluster.UntilAsync(() => cluster.QuarantineFiles(2).Length > 0, "the bad file is kept aside");
        await WaitUntilHealedAsync(cluster, 2);
        await Wait.ForAsync(() =>
            cluster.Messages.Should().Contain(m => m.Contains($"table {table}:"), string.Join("\n", cluster.Messages))
        );
        await InsertAsync(cluster, 2, "after", 3);
        await cluster.CheckAsync();
        (await VerifyAsync(cluster, 2)).Outcome.Should().Be(VerificationOutcome.Equal);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task What_a_node_has_reported_before_its_restart_does_not_confirm_its_files()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _verified);
        await cluster.ElectAsync(0);
        await InsertAsync(cluster, 0, "x", 10);
        await WaitUntilAllAreEqualAsync(cluster);
        var slow = cluster.Network.Drop(letter => letter is { From: 1, Message: ComparisonReply });
        var earlierCount = cluster.Network.Delivered.Count;
        var verification = VerifyAsync(cluster, 0);
        await cluster.UntilAsync(
            () =>
                cluster
                    .Network.Delivered.Skip(earlierCount)
                    .Any(l => l is { From: 2, Message: ComparisonReply { Stage: ComparisonStage.Done } }),
            "node 2 has reported"
        );

        await cluster.CrashAsync(2);
        cluster.Tamper(2, "CREATE TABLE other(a)");
        var requests = cluster.Network.Drop(letter => letter.Message is VerificationRequest);
        await cluster.StartAsync(2);
        await Task.Delay(TimeSpan.FromSeconds(2), cluster.Time);
        slow.Remove();
        (await verification).Outcome.Should().Be(VerificationOutcome.Equal);
        await Task.Delay(TimeSpan.FromSeconds(1), cluster.Time);
        requests.Remove();

        await cluster.UntilAsync(() => cluster.QuarantineFiles(2).Length > 0, "the bad file is found");
    }

    [Scenario]
    public async Task After_a_crash_of_all_nodes_nothing_waits_for_a_comparison()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _verified);
        await InsertAsync(cluster, 0, "x", 3);
        await cluster.SettleAsync();
        foreach (var node in (int[])[0, 1, 2])
        {
            await cluster.CrashAsync(node);
        }

        var held = cluster.Network.Hold(letter => letter.Message is VerificationMessage);
        await cluster.StartAsync(0);
        await cluster.StartAsync(1);
        await cluster.ElectAsync(0, 1);
        await InsertAsync(cluster, 1, "later", 1);
        (await cluster.TokensAsync(0, isStrong: true)).Should().HaveCount(4);
        await cluster.UntilAsync(() => cluster[0].Readiness.IsReady && cluster[1].Readiness.IsReady, "both are ready");

        held.Release();
        await cluster.StartAsync(2);
        await WaitUntilAllAreEqualAsync(cluster);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_leader_that_was_changed_while_stopped_is_repaired_and_the_others_are_kept()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _verified);
        await InsertAsync(cluster, 0, "x", 3);
        await cluster.SettleAsync();
        await cluster.CrashAsync(0);
        cluster.Tamper(0, "UPDATE w SET token = 'wrong' WHERE token = 'x1'");
        await cluster.StartAsync(0);
        await cluster.ElectAsync(0);

        await WaitUntilHealedAsync(cluster, 0);

        await InsertAsync(cluster, 0, "late", 2);
        cluster.QuarantineFiles(1).Concat(cluster.QuarantineFiles(2)).Should().BeEmpty();
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData("changed")]
    [InlineData("deleted")]
    [InlineData("changed, and the node crashes during the repair")]
    public async Task Only_the_bad_database_is_copied_while_writes_continue(string fault)
    {
        await using var cluster = await StartWithTenantsAsync(_verified, count: 3);
        await cluster.CrashAsync(2);
        if (fault == "deleted")
        {
            cluster.DeleteDatabase(2, "tenant1");
        }
        else
        {
            cluster.Tamper(2, "UPDATE t SET a = 'wrong'", "tenant1");
        }

        using (cluster.Network.Drop(letter => letter.Message is SnapshotRequest))
        {
            await cluster.StartAsync(2);
            await cluster.UntilAsync(
                () => cluster[2].Monitor.View.Repair?.Step.StartsWith("Requesting", StringComparison.Ordinal) == true,
                "it asks for a copy"
            );
            foreach (var database in (string[])["tenant0", "tenant1", "tenant2", "tenant1"])
            {
                await DoAsync(cluster, database, "INSERT INTO t VALUES (random())");
            }

            if (fault.Contains("crashes", StringComparison.Ordinal))
            {
                await cluster.CrashAsync(2);
                await cluster.StartAsync(2);
            }
        }

        await WaitUntilHealedAsync(cluster, 2);
        await DoAsync(cluster, "tenant1", "INSERT INTO t VALUES (random())");
        (await VerifyAsync(cluster, 2)).Outcome.Should().Be(VerificationOutcome.Equal);
        cluster
            .QuarantineFiles(2)
            .Select(Path.GetFileName)
            .Where(file => !file!.StartsWith("tenant1.db", StringComparison.Ordinal))
            .Should()
            .BeEmpty();
        Sent<SnapshotOffer>(cluster).Select(offer => offer.Database).Distinct().Should().Equal("tenant1");
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Two_nodes_that_need_copies_get_them_from_a_node_that_cannot_be_compared()
    {
        await using var cluster = await StartWithTenantsAsync(_verified, count: 2);
        foreach (var node in (int[])[0, 1, 2])
        {
            await cluster.CrashAsync(node);
        }

        cluster.DeleteDatabase(1, "tenant0");
        cluster.DeleteDatabase(2, "tenant1");
        await Task.WhenAll(Enumerable.Range(0, 3).Select(node => cluster.StartAsync(node)));
        await cluster.ElectAsync(0);

        await cluster.UntilAsync(() => cluster[1].Readiness.IsReady && cluster[2].Readiness.IsReady, "both are repaired");
        await Wait.UntilAsync("all are equal", async () => (await VerifyAsync(cluster, 0)).Outcome == VerificationOutcome.Equal);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_damaged_index_that_a_quick_check_misses_is_reported_and_repaired_on_request()
    {
        await using var cluster = await StartWithTenantsAsync(_verified, count: 1);
        await DoAsync(cluster, "tenant0", "CREATE INDEX i ON t(a)");
        await cluster.SettleAsync();
        await cluster.CrashAsync(2);

        // The index keeps its number of entries, because the quick check of SQLite 3.53.4 compares that.
        const string Redefine = "PRAGMA writable_schema = ON; UPDATE sqlite_master SET sql = 'CREATE INDEX i ON t";
        cluster.Tamper(2, $"{Redefine}(-a)' WHERE name = 'i'", "tenant0");
        cluster.Tamper(2, "REINDEX i", "tenant0");
        cluster.Tamper(2, $"{Redefine}(a)' WHERE name = 'i'", "tenant0");
        await cluster.StartAsync(2);
        await cluster.UntilAsync(
            () => cluster[2].Monitor.View.Verification?.Outcome == VerificationOutcome.Equal,
            "the quick check finds nothing"
        );
        var found = await VerifyAsync(cluster, 0);
        found.HealthOf(new(2)).Should().Be(ComparisonVerdict.Damaged);
        await Task.Delay(TimeSpan.FromSeconds(10), cluster.Time);

        cluster.QuarantineFiles(2).Should().BeEmpty("the operator has asked for a report only");
        await VerifyAsync(cluster, 0, repairs: true);
        await WaitUntilHealedAsync(cluster, 2);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_database_that_is_dropped_during_its_repair_needs_no_copy()
    {
        await using var cluster = await StartWithTenantsAsync(_verified, count: 2);
        await cluster.CrashAsync(2);
        cluster.Tamper(2, "UPDATE t SET a = 'wrong'", "tenant1");
        using (cluster.Network.Drop(letter => letter.Message is SnapshotRequest))
        {
            await cluster.StartAsync(2);
            await cluster.UntilAsync(() => cluster[2].Monitor.View.Repair?.QuarantineFolder is not null, "the repair begins");
            await DoAsync(cluster, "tenant1", "INSERT INTO t VALUES (2)");
            await ChangeAsync(cluster, new DropDatabaseOperation("tenant1", IfExists: false));
            await cluster.UntilAsync(() => cluster[2] is { Monitor.View.Repair: null, Readiness.IsReady: true }, "the repair is over");
        }

        (await VerifyAsync(cluster, 2)).Outcome.Should().Be(VerificationOutcome.Equal);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Equal_databases_cost_one_hash_each_and_details_are_only_sent_for_others()
    {
        await using var cluster = await StartWithTenantsAsync(ScenarioCluster.Options, count: 40);
        var equal = await VerifyAsync(cluster, 0);
        (equal.Outcome, equal.DatabaseCount).Should().Be((VerificationOutcome.Equal, 42));
        Sent<ComparisonReply>(cluster).Should().OnlyContain(reply => reply.Reports.Length < 31 * VerificationPlan.DatabasesMax);

        await cluster.CrashAsync(1);
        cluster.Tamper(1, "DELETE FROM t", "tenant7");
        cluster.Tamper(1, "DROP TABLE t", "tenant39");
        await cluster.StartAsync(1);
        await cluster.SettleAsync();

        var result = await VerifyAsync(cluster, 0);
        result
            .Differences.Select(d => (d.Database, d.Table))
            .Should()
            .BeEquivalentTo([("tenant39", "sqlite_schema"), ("tenant39", "t"), ("tenant7", "t")]);

        await VerifyAsync(cluster, 0, repairs: true);
        await Wait.UntilAsync("both are repaired", async () => (await VerifyAsync(cluster, 0)).Outcome == VerificationOutcome.Equal);
    }

    [Scenario]
    public async Task A_node_that_has_missed_a_comparison_is_asked_again_about_a_database_that_differs()
    {
        await using var cluster = await StartWithTenantsAsync(ScenarioCluster.Options, count: 1);
        await cluster.CrashAsync(1);
        cluster.Tamper(1, "DELETE FROM t", "tenant0");
        await cluster.StartAsync(1);
        await cluster.SettleAsync();
        await cluster.CrashAsync(2);
        var ended = cluster.Network.Hold(letter => letter.Message is ComparisonReply);
        var verification = VerifyAsync(cluster, 0);
        await cluster.UntilAsync(() => ended.Count > 4, "the coordinator has given up on node 2");
        await cluster.StartAsync(2);
        await cluster.UntilAsync(() => cluster[2].Readiness.IsReady, "node 2 is back");

        ended.Release();

        (await verification).HealthOf(new(1)).Should().Be(ComparisonVerdict.Differs);
    }

    [Scenario]
    public async Task Regular_verifications_skip_unchanged_databases()
    {
        var often = _verified with
        {
            Maintenance = new() { VerifyInterval = TimeSpan.FromMilliseconds(200), ScrubInterval = TimeSpan.Zero },
        };
        await using var cluster = await StartWithTenantsAsync(often, count: 5);
        await WaitForEmptyVerificationAsync();
        var before = cluster[0].Position.Acknowledged;

        await DoAsync(cluster, "tenant3", "INSERT INTO t VALUES (2)");
        await WaitForEmptyVerificationAsync();

        Sent<RaftPeerMessage>(cluster)
            .Select(m => m.Message)
            .OfType<AppendEntries>()
            .SelectMany(m => m.Entries)
            .Where(entry => entry.Index > before && entry.Kind == EntryKind.Command)
            .SelectMany(entry => ((WriteBatch)LogCommandCodec.Decode(entry.Data.Span)).Writes)
            .SelectMany(write => (write.Command.Operation as CompareOperation)?.Databases ?? [])
            .Where(name => name is not ("history_query" or DatabaseName.Cluster))
            .Distinct()
            .Should()
            .Equal("tenant3");

        Task WaitForEmptyVerificationAsync()
        {
            var after = cluster[0].Position.Acknowledged;
            return cluster.UntilAsync(
                () =>
                    cluster[0].Monitor.View.Verification is { Scope: VerificationScope.Changed, DatabaseCount: 0 } last
                    && last.FirstIndex > after + 1,
                "nothing is left to compare"
            );
        }
    }

    [Scenario]
    public async Task A_node_that_cannot_read_a_database_does_not_differ()
    {
        await using var cluster = await StartWithTenantsAsync(ScenarioCluster.Options, count: 1);
        await cluster.CrashAsync(2);
        await cluster.StartAsync(2);
        await cluster.SettleAsync();
        using var fault = DiskFault.Arm(cluster.FolderOf(2).DatabasePath("tenant0"), FaultyCall.Read);

        var result = await VerifyAsync(cluster, 0, repairs: true);

        result.Outcome.Should().Be(VerificationOutcome.Incomplete);
        result.Nodes[2].Problem.Should().Contain("could not read \"tenant0\"");
        cluster[2].Monitor.View.Repair.Should().BeNull();
    }

    [Scenario]
    public async Task Verification_without_a_majority_changes_nothing()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await InsertAsync(cluster, 0, "x", 5);
        await cluster.SettleAsync();
        foreach (var node in (int[])[1, 2])
        {
            await cluster.CrashAsync(node);
            cluster.Tamper(node, $"UPDATE w SET k = {node} WHERE token = 'x2'");
            await cluster.StartAsync(node);
        }

        await cluster.SettleAsync();
        var result = await VerifyAsync(cluster, 0, repairs: true);
        result.Outcome.Should().Be(VerificationOutcome.NoMajority);
        result.Nodes.Select(n => n.Health).Should().AllBeEquivalentTo(ComparisonVerdict.Undecided);
        result.Differences.Should().ContainSingle().Which.Table.Should().Be("w");
        await Wait.ForAsync(() => cluster.Messages.Should().Contain(m => m.Contains("no majority")));
        for (var node = 0; node < 3; node++)
        {
            cluster.QuarantineFiles(node).Should().BeEmpty();
            await cluster.UntilAsync(() => cluster[node].Monitor.View.Alarms.ContainsKey("main"), $"node {node} knows the alarm");
            (await cluster.TokensAsync(node)).Should().HaveCount(5);
        }
    }

    [Scenario]
    public async Task Manual_verification_repairs_replicas_only_on_request()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await InsertAsync(cluster, 0, "x", 5);
        await cluster.SettleAsync();
        await cluster.CrashAsync(1);
        cluster.Tamper(1, "DELETE FROM w WHERE token IN ('x1', 'x3')");
        await cluster.StartAsync(1);
        await cluster.SettleAsync();
        var found = await VerifyAsync(cluster, 2);
        found.Outcome.Should().Be(VerificationOutcome.Differs);
        found.Nodes.Single(n => n.Health == ComparisonVerdict.Differs).Node.Should().Be(new NodeId(1));
        found.Differences.Single().Table.Should().Be("w");
        await cluster.UntilAsync(() => cluster[1].Monitor.View.Verification is not null, "node 1 has the result");
        cluster[1].Monitor.View.Verification!.Differences.Should().BeEquivalentTo(found.Differences, "every node knows the result");
        cluster.QuarantineFiles(1).Should().BeEmpty();
        await VerifyAsync(cluster, 2, repairs: true);
        await WaitUntilHealedAsync(cluster, 1);
        cluster.QuarantineFiles(1).Should().NotBeEmpty();
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_damaged_leader_transfers_leadership_if_its_repair_takes_long()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await InsertAsync(cluster, 0, "x", 5);
        await cluster.SettleAsync();
        await cluster.CrashAsync(0);
        cluster.Tamper(0, "UPDATE w SET token = 'wrong' WHERE token = 'x1'");
        await cluster.StartAsync(0);
        await cluster.ElectAsync(0);
        using (cluster.Network.Drop(letter => letter.Message is SnapshotOffer))
        {
            await VerifyAsync(cluster, 1, repairs: true);
            await cluster.UntilAsync(() => cluster[0].Monitor.View.Role == Role.Follower, "another node leads");
            await InsertAsync(cluster, 1, "meanwhile", 3);
        }

        await WaitUntilHealedAsync(cluster, 0);
        await InsertAsync(cluster, 0, "after", 3);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_replica_with_different_results_is_repaired()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        (await cluster.InsertAsync(0, "x", k: 1)).Should().BeOfType<WriteResult.Done>();
        await cluster.SettleAsync();
        await cluster.CrashAsync(2);
        cluster.Tamper(2, "DELETE FROM w");
        await cluster.StartAsync(2);
        (await cluster[0].WriteAsync("main", [ScenarioCluster.Sql("UPDATE w SET k = k + 1")], false, null, default))
            .Should()
            .BeOfType<WriteResult.Done>();
        await WaitUntilHealedAsync(cluster, 2);
        await Wait.ForAsync(() => cluster.Messages.Should().Contain(m => m.Contains("has a different result than on the leader")));
        (await cluster.TokensAsync(2, isStrong: true)).Should().Equal("x");
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_node_under_repair_rejects_requests_and_continues_after_a_restart()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await InsertAsync(cluster, 0, "x", 5);
        await cluster.SettleAsync();
        await cluster.CrashAsync(2);
        cluster.Tamper(2, "DELETE FROM w");
        await cluster.StartAsync(2);
        await cluster.SettleAsync();
        using (var offers = cluster.Network.Drop(letter => letter.Message is SnapshotOffer))
        {
            await VerifyAsync(cluster, 0, repairs: true);
            await cluster.UntilAsync(() => cluster[2].Monitor.View.Repair?.QuarantineFolder is not null, "the node is without a database");
            cluster[2].Readiness.IsReady.Should().BeFalse();
            Refused(await cluster[2].QueryAsync("main", ScenarioCluster.Sql("SELECT 1"), false, default, default));
            (await cluster[2].WriteAsync("main", [ScenarioCluster.Sql("DELETE FROM w")], false, null, default))
                .Should()
                .BeOfType<WriteResult.NotDone>()
                .Which.Failure.Code.Should()
                .Be(FailureCode.Repairing);
            await cluster.CrashAsync(2);
            await cluster.StartAsync(2);
            cluster[2].Monitor.View.Repair!.Reason.Should().Contain("missing");
            Refused(await cluster[2].QueryAsync("main", ScenarioCluster.Sql("SELECT 1"), true, default, default));
            await InsertAsync(cluster, 1, "meanwhile", 3);
        }

        await WaitUntilHealedAsync(cluster, 2);
        cluster.QuarantineFiles(2).Should().Contain(f => f.EndsWith(".db", StringComparison.Ordinal));
        await cluster.CheckAsync();

        static void Refused(QueryResult result)
        {
            var failure = result.Should().BeOfType<QueryResult.NotDone>().Which.Failure;
            failure.Code.Should().Be(FailureCode.Repairing);
            failure.Detail.Should().Contain("being replaced");
        }
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Missing_and_outdated_databases_are_replaced()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _shortLogs);
        cluster.SaveDatabase(2);
        await InsertAsync(cluster, 0, "x", 100);
        await cluster.UntilAsync(
            () => cluster[1].Monitor.View.FirstLogIndex > new LogIndex(20) && cluster[2].Monitor.View.FirstLogIndex > new LogIndex(20),
            "the logs are cut"
        );
        await cluster.CrashAsync(1);
        cluster.WipeDatabase(1);
        await cluster.StartAsync(1);
        await WaitUntilHealedAsync(cluster, 1);
        await Wait.ForAsync(() => cluster.Messages.Should().Contain(m => m.Contains("is missing")));
        await cluster.CrashAsync(2);
        cluster.LoseUnsynced(2);
        await cluster.StartAsync(2);
        await WaitUntilHealedAsync(cluster, 2);
        await Wait.ForAsync(() => cluster.Messages.Should().Contain(m => m.Contains("older copy")));
        cluster.QuarantineFiles(2).Should().NotBeEmpty();
        await InsertAsync(cluster, 1, "after", 3);
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [InlineData(0)]
    [InlineData(100)]
    [InlineData(4096)]
    [InlineData(3 * 4096)]
    public async Task Truncated_database_files_are_replaced(int bytes)
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _shortLogs);
        await InsertAsync(cluster, 0, "x", 100);
        await cluster.UntilAsync(() => cluster[2].Monitor.View.FirstLogIndex > new LogIndex(20), "the log is cut");
        await cluster.CrashAsync(2);
        cluster.Truncate(2, bytes);
        await cluster.StartAsync(2);
        await WaitUntilHealedAsync(cluster, 2);
        await cluster.CheckAsync();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Overwritten_pages_are_reported_with_their_table()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _verified);
        (
            await cluster[0]
                .WriteAsync(
                    "main",
                    [
                        ScenarioCluster.Sql(
                            "WITH RECURSIVE c(n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM c WHERE n < 2000) INSERT "
                                + "INTO w SELECT 'row ' || n, n FROM c"
                        ),
                    ],
                    false,
                    null,
                    default
                )
        )
            .Should()
            .BeOfType<WriteResult.Done>();
        await cluster.SettleAsync();
        await cluster.CrashAsync(2);
        cluster.OverwritePage(2, "row 1234");

        // The wrong checksum starts a repair at once, which would replace the file before the comparison has read the rest.
        var chunks = cluster.Network.Hold(letter => letter.Message is SnapshotChunk);
        await cluster.StartAsync(2);
        await Wait.ForAsync(() =>
            cluster
                .Messages.Should()
                .Contain(m => m.Contains("node 2 is damaged") && m.Contains("table w: node 2 cannot read it completely"))
        );
        chunks.Release();
        await WaitUntilHealedAsync(cluster, 2);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Queries_that_detect_damage_start_a_repair()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        (
            await cluster[0]
                .WriteAsync(
                    "main",
                    [
                        ScenarioCluster.Sql(
                            "WITH RECURSIVE c(n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM c WHERE n < 2000) INSERT "
                                + "INTO w SELECT 'row ' || n, n FROM c"
                        ),
                    ],
                    false,
                    null,
                    default
                )
        )
            .Should()
            .BeOfType<WriteResult.Done>();
        await cluster.SettleAsync();
        await cluster.CrashAsync(2);
        cluster.OverwritePage(2, "row 1234");
        await cluster.StartAsync(2);
        await cluster.SettleAsync();
        (await cluster[2].QueryAsync("main", ScenarioCluster.Sql("SELECT token FROM w NOT INDEXED"), false, default, default))
            .Should()
            .BeOfType<QueryResult.NotDone>()
            .Which.Failure.Code.Should()
            .Be(FailureCode.Repairing);
        await WaitUntilHealedAsync(cluster, 2);
        (await cluster.TokensAsync(2)).Should().HaveCount(2001);
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Replaced_files_of_a_running_node_are_not_used(bool isRead)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await InsertAsync(cluster, 0, "x", 5);
        await cluster.SettleAsync();
        await cluster.TokensAsync(2);
        cluster.ReplaceFile(2, byNodes: 1);
        if (isRead)
        {
            (await cluster[2].QueryAsync("main", ScenarioCluster.Sql("SELECT * FROM w"), true, default, default))
                .Should()
                .BeOfType<QueryResult.NotDone>()
                .Which.Failure.Code.Should()
                .Be(FailureCode.Repairing);
        }
        else
        {
            await InsertAsync(cluster, 0, "y", 1);
        }

        await WaitUntilHealedAsync(cluster, 2);
        await Wait.ForAsync(() => cluster.Messages.Should().Contain(m => m.Contains("deleted or replaced")));
        await InsertAsync(cluster, 2, "after", 3);
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task Damage_on_all_nodes_fails_only_the_affected_statements(int size)
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _verified with { Raft = new() }, size);
        (await cluster[0].WriteAsync("main", [ScenarioCluster.Sql("CREATE INDEX i ON w(k)")], false, null, default))
            .Should()
            .BeOfType<WriteResult.Done>();
        await InsertAsync(cluster, 0, "x", 3);
        await cluster.SettleAsync();
        int[] nodes = [.. Enumerable.Range(0, size)];
        foreach (var node in nodes)
        {
            await cluster.CrashAsync(node);
            cluster.Tamper(
                node,
                "PRAGMA writable_schema = ON; UPDATE sqlite_master SET sql = 'CREATE INDEX i ON w(token)' WHERE name = 'i'"
            );
        }

        await Task.WhenAll(nodes.Select(node => cluster.StartAsync(node)));

        // Test each node twice, because each of these writes could make a node replace its files.
        foreach (var node in nodes.Concat(nodes))
        {
            (await WriteAsync(node, "DELETE FROM w WHERE length(token) > 0"))
                .Should()
                .BeOfType<WriteResult.NotDone>()
                .Which.Failure.Detail.Should()
                .Contain("damaged")
                .And.Contain("REINDEX");
            await InsertAsync(cluster, node, $"after {node} ", 1);
        }

        nodes.Should().OnlyContain(node => cluster[node].Monitor.View.Repair == null);
        (await VerifyAsync(cluster, 0)).Outcome.Should().Be(VerificationOutcome.Equal);
        (await WriteAsync(0, "REINDEX")).Should().BeOfType<WriteResult.Done>();
        (await WriteAsync(0, "DELETE FROM w WHERE length(token) > 0")).Should().BeOfType<WriteResult.Done>();

        Task<WriteResult> WriteAsync(int node, string sql) =>
            cluster[node].WriteAsync("main", [ScenarioCluster.Sql(sql)], false, null, default);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Nodes_that_start_together_share_one_verification()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _verified, size: 5);
        await WaitUntilAllAreEqualAsync(cluster);
        var held = cluster.Network.Hold(letter => letter.Message is VerificationRequest);
        foreach (var node in (int[])[3, 4])
        {
            await cluster.CrashAsync(node);
            await cluster.StartAsync(node);
        }

        await cluster.UntilAsync(
            () => cluster[3].Readiness.IsReady && cluster[4].Readiness.IsReady && cluster[0].Monitor.View.VerificationProgress is null,
            "both are up"
        );
        var before = cluster[0].Monitor.View.LastLogIndex;
        held.Release();

        await cluster.UntilAsync(
            () => cluster[3].Monitor.View.Verification?.Index > before && cluster[4].Monitor.View.Verification?.Index > before,
            "both are compared"
        );
        await cluster.SettleAsync();
        Sent<VerificationNotice>(cluster)
            .Select(notice => VerificationCodec.DecodeResult(notice.Result.Span, default))
            .First(result => result.FirstIndex > before)
            .Outcome.Should()
            .Be(VerificationOutcome.Equal);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_leader_does_not_wait_for_a_comparison_with_a_node_that_has_lost_its_files()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _shortLogs);
        await cluster.UntilAsync(() => cluster[0].Topology.Membership.Members.All(m => m.LogId != 0), "all logs are recorded");
        await cluster.SettleAsync();
        var behind = cluster[1].Monitor.View.LastLogIndex;
        await cluster.CrashAsync(1);
        await InsertAsync(cluster, 0, "x", 100);
        await cluster.UntilAsync(() => cluster[0].Monitor.View.FirstLogIndex > behind + 20, "node 1 will need a snapshot");
        await cluster.CrashAsync(2);
        await cluster.CrashAsync(0);
        cluster.Wipe(2);

        await Task.WhenAll(Enumerable.Range(0, 3).Select(node => cluster.StartAsync(node)));
        await cluster.ElectAsync(0);

        await cluster.UntilAsync(
            () => Enumerable.Range(0, 3).All(node => cluster[node].Readiness.IsReady),
            "all nodes have the data again"
        );
        await cluster.CheckAsync();
    }

    /// <summary>The connections of a frozen process stay open.</summary>
    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_leader_does_not_wait_for_a_comparison_with_a_node_that_does_not_respond()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _shortLogs);
        await cluster.SettleAsync();
        var behind = cluster[1].Monitor.View.LastLogIndex;
        await cluster.CrashAsync(1);
        await InsertAsync(cluster, 0, "x", 100);
        await cluster.UntilAsync(() => cluster[0].Monitor.View.FirstLogIndex > behind + 20, "node 1 will need a snapshot");
        await cluster.CrashAsync(0);

        using (cluster.Network.Drop(letter => letter.From == 2 || letter.To == 2))
        {
            await Task.WhenAll(cluster.StartAsync(0), cluster.StartAsync(1));
            await cluster.ElectAsync(0);
            await cluster.UntilAsync(() => cluster[1].Monitor.View.LastLogIndex > behind + 20, "node 1 has a snapshot");
        }

        await cluster.CheckAsync();
    }

    /// <summary>Starts a cluster with the databases tenant0 and so on, each with one row in <c>t(a)</c>.</summary>
    private static async Task<ScenarioCluster> StartWithTenantsAsync(ReplicationOptions options, int count)
    {
        var cluster = await ScenarioCluster.StartAsync(_ => options);
        for (var i = 0; i < count; i++)
        {
            await ChangeAsync(cluster, new CreateDatabaseOperation($"tenant{i}", IfNotExists: false));
            await DoAsync(cluster, $"tenant{i}", "CREATE TABLE t AS SELECT 1 AS a");
        }

        await cluster.SettleAsync();
        return cluster;
    }

    private static async Task ChangeAsync(ScenarioCluster cluster, Operation operation) =>
        (await cluster[0].Writes.WriteAsync(new WriteCommand { Operation = operation }, cluster[0].Timeouts.Default, null, default))
            .Should()
            .BeOfType<WriteResult.Done>();

    private static async Task DoAsync(ScenarioCluster cluster, string database, string sql) =>
        (await cluster[0].WriteAsync(database, [ScenarioCluster.Sql(sql)], false, null, default)).Should().BeOfType<WriteResult.Done>();

    private static List<T> Sent<T>(ScenarioCluster cluster) => [.. cluster.Network.Sent.Select(letter => letter.Message).OfType<T>()];

    private static Task WaitUntilAllAreEqualAsync(ScenarioCluster cluster) =>
        cluster.UntilAsync(
            () => Enumerable.Range(0, cluster.Size).All(n => cluster[n].Monitor.View.Verification?.Outcome == VerificationOutcome.Equal),
            "all are compared"
        );

    private static async Task<VerificationResult> VerifyAsync(ScenarioCluster cluster, int node, bool repairs = false) =>
        (await cluster[node].Verifications.VerifyAsync(repairs, Caller.Node, default).WaitAsync(TimeSpan.FromSeconds(60), cluster.Time))
            .Should()
            .BeOfType<VerifyAnswer.Done>()
            .Subject.Result;

    private static Task WaitUntilHealedAsync(ScenarioCluster cluster, int node) =>
        cluster.UntilAsync(
            () =>
                cluster.QuarantineFiles(node).Length > 0 | cluster.Messages.Any(m => m.Contains("the copy is installed"))
                && cluster[node].Monitor.View.Repair is null
                && cluster[node].Monitor.View.Verification is { } v
                && v.Nodes.Single(n => n.Node == new NodeId(node)).Health == ComparisonVerdict.Healthy,
            $"node {node} is healed and verified"
        );

    private static async Task InsertAsync(ScenarioCluster cluster, int node, string prefix, int count)
    {
        for (var i = 0; i < count; i++)
        {
            (await cluster.InsertAsync(node, $"{prefix}{i}")).Should().BeOfType<WriteResult.Done>();
        }
    }
}
