using DistDb.Data.Core;
using DistDb.Node.Backups.Recovery;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Host;
using DistDb.Node.Raft;
using DistDb.Node.Storage;
using DistDb.Node.Transport;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.Lanes.LeadershipWindowTests;

namespace DistDb.Tests.Scenarios.Cluster;

public sealed class ProtocolVersionTests
{
    private readonly HashSet<int> _postponing = [];

    [Scenario]
    public async Task New_cluster_uses_the_current_protocol_without_another_entry()
    {
        await using var cluster = await ScenarioCluster.StartAsync();

        SentBatches(cluster).Should().ContainSingle().Which.Protocol.Should().Be(ProtocolVersion.Current);
        cluster.Messages.Should().NotContainMatch("*protocol version*");
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task One_node_postpones_the_change_under_every_leader()
    {
        _postponing.Add(2);
        await using var cluster = await ScenarioCluster.StartAsync(OptionsOf);
        foreach (var leader in (int[])[1, 2, 0])
        {
            await cluster.ElectAsync(leader);
            await ShouldWaitAsync(cluster, "node 2 postpones the upgrade");
            Done(await cluster.InsertAsync(leader, $"before-{leader}"));
        }

        SentBatches(cluster).Should().OnlyContain(batch => batch.Protocol == ProtocolVersion.OldestPeer);
        var refused = await cluster[0].Writes.SubmitAsync(new CurrentOperation(), Caller.Node, default);
        refused.Should().BeOfType<WriteResult.NotDone>().Which.Failure.Detail.Should().Contain("node 2 postpones");

        _postponing.Clear();
        await cluster.StopAsync(2);
        await cluster.StartAsync(2);
        await UntilCurrentAsync(cluster);
        Done(await cluster.InsertAsync(1, "after"));
        await cluster.CheckAsync();
        SentBatches(cluster)[^1].Protocol.Should().Be(ProtocolVersion.Current);
        await cluster.UntilAsync(
            () => cluster.Messages.Any(message => message.StartsWith("The upgrade is complete", StringComparison.Ordinal)),
            "a node's next sweep has logged the change"
        );
    }

    /// <summary>The rule that shows the version is <see cref="EntryRules.HasExactTexts"/>.</summary>
    [Scenario]
    public async Task Interactive_transaction_follows_the_protocol_of_the_cluster_without_another_write()
    {
        _postponing.Add(2);
        await using var cluster = await ScenarioCluster.StartAsync(OptionsOf);
        (await InsertInvalidTextAsync()).Should().Be(SqlValueKind.Text);

        _postponing.Clear();
        await cluster.StopAsync(2);
        await cluster.StartAsync(2);
        await UntilCurrentAsync(cluster);

        (await InsertInvalidTextAsync()).Should().Be(SqlValueKind.Blob);

        async Task<SqlValueKind> InsertInvalidTextAsync()
        {
            using var transaction = cluster[0].Transactions.Open(new() { Mode = TransactionMode.Immediate, Client = "127.0.0.1" }, out _)!;
            var insert = ScenarioCluster.Sql("INSERT INTO w(token) VALUES (CAST(x'ff' AS TEXT)) RETURNING token");
            return (await transaction.RunAsync(insert, TimeSpan.FromMinutes(1), default)).Result!.Rows!.Rows[0][0].Kind;
        }
    }

    [Scenario]
    public async Task Absent_read_replica_delays_the_change_until_it_is_removed()
    {
        _postponing.Add(2);
        await using var cluster = await ScenarioCluster.StartAsync(OptionsOf);
        await cluster.JoinAsync(3, isReadReplica: true);
        await cluster.UntilAsync(() => cluster[3].Readiness.IsReady, "the read replica has joined");
        await cluster.StopAsync(3);
        _postponing.Clear();
        await cluster.StopAsync(2);
        await cluster.StartAsync(2);

        await ShouldWaitAsync(cluster, "node 3 is not connected");
        (await cluster[0].Members.RemoveAsync(new(3), Caller.Node, default)).Should().BeNull();

        await UntilCurrentAsync(cluster);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Snapshots_and_recovery_keep_the_protocol_although_the_node_postpones()
    {
        await using var cluster = await ScenarioCluster.StartAsync(node =>
            OptionsOf(node) with
            {
                Log = ScenarioCluster.Options.Log with { TailEntriesMax = 5, CheckpointEntries = 10 },
            }
        );
        for (var i = 0; cluster[0].Monitor.View.FirstLogIndex.Value < 10; i++)
        {
            Done(await cluster.InsertAsync(0, $"row-{i}"));
        }

        _postponing.Add(3);
        await cluster.JoinAsync(3);
        await UntilCurrentAsync(cluster);
        await cluster.CheckAsync();
        cluster.Messages.Should().ContainMatch("Installed a snapshot*");

        await Task.WhenAll(Enumerable.Range(0, 4).Select(cluster.StopAsync));
        var summary = ClusterRecovery.Recover(cluster.FolderOf(3), "http://node-3");
        await cluster.StartAsync(3);
        await cluster.UntilAsync(() => cluster[3].Topology.ClusterId == summary.NewClusterId, "the new cluster runs");
        cluster[3].Topology.Protocol.Should().Be(ProtocolVersion.Current);
    }

    [Scenario]
    public async Task Recovery_by_the_previous_release_is_applied_although_its_entries_have_no_version()
    {
        _postponing.Add(0);
        await using var cluster = await ScenarioCluster.StartAsync(OptionsOf);
        var id = Guid.NewGuid();
        await RecoverAsync(cluster, index => [
                new BootstrapCommand(id, Sqlite: null) { Protocol = ProtocolVersion.Unmarked },
                UnmarkedBatch(new() { Operation = new PromoteOperation(0) }) with
                {
                    Previous = index + 1,
                },
                UnmarkedBatch(new() { Operation = new CreateDatabaseOperation("new", IfNotExists: true) }) with
                {
                    Scope = new(DatabaseName.Cluster) { Others = ["new"] },
                    Previous = index + 2,
                },
            ]);

        await cluster.UntilAsync(() => cluster[0].Databases.Names.Contains("new"), "the entries are applied");
        cluster[0].Topology.Protocol.Should().Be(ProtocolVersion.OldestPeer);
    }

    [Scenario]
    public async Task Write_without_a_version_stops_the_node_instead_of_being_executed()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var write = new WriteCommand { Statements = [ScenarioCluster.Sql("CREATE TABLE old(v)")] };
        await RecoverAsync(cluster, _ => [UnmarkedBatch(write)]);

        (await cluster.FailureAsync(0)).Should().Match("*of the Raft log uses the protocol of DistDb 0.4*with DistDb 0.5.0*");
    }

    [Scenario]
    public async Task Operations_are_rejected_until_all_members_support_them()
    {
        await using var cluster = await ScenarioCluster.StartAsync();

        var result = await cluster[0]
            .Writes.WriteAsync(new() { Operation = new FutureOperation() }, TimeSpan.FromMinutes(1), null, default);

        result.Should().BeOfType<WriteResult.NotDone>().Which.Failure.Detail.Should().Contain("node 1 runs an older version");
    }

    [Fact]
    public void New_operations_declare_their_protocol_version() =>
        typeof(Operation)
            .Assembly.GetTypes()
            .Where(t => t.IsSubclassOf(typeof(Operation)) && t.GetProperty(nameof(Operation.Protocol))!.DeclaringType == typeof(Operation))
            .Should()
            .HaveCount(18, "the oldest peer has these, and older nodes would stop at any other");

    private static WriteBatch UnmarkedBatch(WriteCommand write) =>
        new(TimeMs: 1, Seed: 0, [new(write, default)]) { Protocol = ProtocolVersion.Unmarked };

    /// <summary>Makes node 0 the only member, appends the commands that follow its last index to its log, and starts it.</summary>
    private static async Task RecoverAsync(ScenarioCluster cluster, Func<long, LogCommand[]> commandsAfter)
    {
        await Task.WhenAll(Enumerable.Range(0, 3).Select(cluster.StopAsync));
        ClusterRecovery.Recover(cluster.FolderOf(0), "http://node-0");
        using (var log = RaftStorage.Open(cluster.FolderOf(0).RaftLogPath, new(0), new()))
        {
            foreach (var command in commandsAfter(log.LastIndex.Value))
            {
                log.Append(null, [new(log.LastIndex.Next, log.TermAt(log.LastIndex), EntryKind.Command, LogCommandCodec.Encode(command))]);
            }
        }

        await cluster.StartAsync(0);
    }

    private static Task UntilCurrentAsync(ScenarioCluster cluster) =>
        cluster.UntilAsync(
            () =>
                cluster.Running.All(node =>
                    node.Topology.Protocol == ProtocolVersion.Current && LogFormatOf(cluster, node) == LogHeader.NewestFormat
                ),
            "all nodes have changed"
        );

    private static async Task ShouldWaitAsync(ScenarioCluster cluster, string reason)
    {
        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(2));
        cluster.Messages.Should().ContainMatch($"The cluster stays on protocol version *{reason}*");
        foreach (var node in cluster.Running)
        {
            node.Topology.Protocol.Should().Be(ProtocolVersion.OldestPeer);
            node.Topology.UpgradeObstacle.Should().StartWith(reason);
            LogFormatOf(cluster, node).Should().Be(LogHeader.CompatibleFormat);
        }
    }

    private static long LogFormatOf(ScenarioCluster cluster, ClusterNode node)
    {
        var copy = Path.Combine(cluster.Folder, "log-copy");
        File.Copy(cluster.FolderOf(node.Id.Value).RaftLogPath, copy, overwrite: true);
        using var file = new DiskFile(copy);
        return LogHeader.Read(file).Format;
    }

    private static List<WriteBatch> SentBatches(ScenarioCluster cluster) =>
        [
            .. cluster
                .Network.Sent.SelectMany(letter => letter.Message is RaftPeerMessage(AppendEntries append) ? append.Entries : [])
                .Where(entry => entry.Kind == EntryKind.Command)
                .DistinctBy(entry => entry.Index)
                .Select(entry => LogCommandCodec.Decode(entry.Data.Span))
                .OfType<WriteBatch>(),
        ];

    private ReplicationOptions OptionsOf(int node) =>
        ScenarioCluster.Options with
        {
            Maintenance = ScenarioCluster.Options.Maintenance with { PostponesUpgrade = _postponing.Contains(node) },
        };

    private sealed record CurrentOperation : Operation
    {
        public override int Protocol => ProtocolVersion.Current;
    }

    private sealed record FutureOperation : Operation
    {
        public override int Protocol => ProtocolVersion.Current + 1;
    }
}
