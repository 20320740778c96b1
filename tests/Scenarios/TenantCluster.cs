using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Requests.Reads;
using DistDb.Tests.Support;

namespace DistDb.Tests.Scenarios;

/// <summary>Steps for scenarios with a few small databases and a short log.</summary>
internal static class TenantCluster
{
    public static IReadOnlyList<string> Names { get; } = ["a", "b", "c"];

    public static ReplicationOptions Options { get; } =
        ScenarioCluster.Options with
        {
            Maintenance = ScenarioCluster.Options.Maintenance with { VerifyInterval = TimeSpan.FromHours(1) },
            Log = ScenarioCluster.Options.Log with { TailEntriesMax = 10, CheckpointEntries = 5 },
        };

    /// <summary>Starts nodes with three databases, each with one row in <c>t(n)</c>. Node 0 leads.</summary>
    public static async Task<ScenarioCluster> StartAsync(ReplicationOptions? options = null, int size = 3, bool hasExtension = false)
    {
        var cluster = await ScenarioCluster.StartAsync(_ => options ?? Options, size, hasExtension: hasExtension);
        await cluster.ElectAsync(0);
        foreach (var name in Names)
        {
            await CreateAsync(cluster, name);
        }

        await cluster.SettleAsync();
        return cluster;
    }

    public static async Task StopAllAsync(ScenarioCluster cluster, Action<int> damage)
    {
        await cluster.SettleAsync();
        for (var node = 0; node < cluster.Size; node++)
        {
            await cluster.StopAsync(node);
            damage(node);
        }
    }

    public static async Task StartAllAsync(ScenarioCluster cluster)
    {
        await Task.WhenAll(Enumerable.Range(0, cluster.Size).Select(node => cluster.StartAsync(node)));
        await cluster.ElectAsync(0);
    }

    public static async Task CreateAsync(ScenarioCluster cluster, string name)
    {
        await ChangeAsync(cluster, new CreateDatabaseOperation(name, IfNotExists: false));
        await DoAsync(cluster, 0, name, "CREATE TABLE t AS SELECT 0 AS n");
    }

    public static async Task RecreateAsync(ScenarioCluster cluster, string name)
    {
        await ChangeAsync(cluster, new DropDatabaseOperation(name, IfExists: false));
        await CreateAsync(cluster, name);
    }

    /// <summary>Replaces a database with a backup of another.</summary>
    public static async Task RestoreAsync(ScenarioCluster cluster, string source, string name) =>
        (await TryRestoreAsync(cluster, source, name)).Should().BeOfType<WriteResult.Done>();

    public static async Task<WriteResult> TryRestoreAsync(ScenarioCluster cluster, string source, string name)
    {
        var backups = Directory.CreateDirectory(Path.Combine(cluster.Folder, "backups")).FullName;
        (await cluster[0].Backups.BackUpAsync(source, isStrong: true, backups, default)).Failure.Should().BeNull();
        var path = DatabaseFile.PathIn(backups, source);
        ImportedFile.Prepare(path, foreignKeys: true, cluster[0].Databases.Extensions, [], default).Should().BeNull();
        return await cluster[0].Loader.LoadAsync(path, name, replaces: true, foreignKeys: true, Caller.Node, null, default);
    }

    public static async Task ChangeAsync(ScenarioCluster cluster, Operation operation) =>
        (await cluster[0].Writes.SubmitAsync(operation, Caller.Node, default)).Should().BeOfType<WriteResult.Done>();

    public static async Task DoAsync(ScenarioCluster cluster, int node, string database, string sql) =>
        (await cluster[node].WriteAsync(database, [ScenarioCluster.Sql(sql)], false, null, default)).Should().BeOfType<WriteResult.Done>();

    public static async Task WriteAsync(ScenarioCluster cluster, int node, string database, int count = 1)
    {
        for (var i = 0; i < count; i++)
        {
            await DoAsync(cluster, node, database, "UPDATE t SET n = n + 1");
        }
    }

    /// <summary>Writes <c>a</c> 50 times, and waits until nodes 0 and 1 lack the entries that node 2 needs next.</summary>
    public static async Task OutrunAsync(ScenarioCluster cluster)
    {
        var missed = cluster[0].Monitor.View.LastLogIndex.Next;
        await WriteAsync(cluster, 0, "a", count: 50);
        var last = cluster[0].Monitor.View.LastLogIndex;
        await cluster.UntilAsync(
            () => cluster.Running.Take(2).All(node => node.Monitor.View.FirstLogIndex > missed && node.Monitor.View.AppliedIndex >= last),
            "the logs are truncated"
        );
    }

    public static Task<QueryResult> QueryAsync(ScenarioCluster cluster, int node, string database) =>
        cluster[node]
            .Reads.QueryAsync(database, ScenarioCluster.Sql("SELECT n FROM t"), new(IsStrong: true), new(TimeSpan.FromSeconds(5)), default);

    /// <summary>Changes the files of a node while it is stopped. Node 0 leads afterwards.</summary>
    public static async Task ChangeStoppedAsync(ScenarioCluster cluster, int node, Action change)
    {
        await cluster.SettleAsync();
        await cluster.StopAsync(node);
        change();
        await cluster.StartAsync(node);
        await cluster.ElectAsync(0);
        await cluster.SettleAsync();
    }

    /// <summary>The first page of a table or index in a closed file.</summary>
    public static int RootOf(string path, string name)
    {
        using var connection = PlainSqlite.Open(path);
        return PlainSqlite.Read(connection, $"SELECT rootpage FROM sqlite_master WHERE name = '{name}'", row => row.GetInt32(0)).Single();
    }

    /// <summary>A local read of <c>b</c>.</summary>
    public static async Task<List<long>> ValuesAsync(ScenarioCluster cluster, int node, string sql) =>
        [
            .. (await cluster[node].QueryAsync("b", ScenarioCluster.Sql(sql), false, default, default))
                .Should()
                .BeOfType<QueryResult.Done>()
                .Subject.Rows.Rows.Select(row => row[0].Integer),
        ];

    /// <summary>Waits until all running nodes know that a database is under an alarm, and returns its reason.</summary>
    public static async Task<string> AwaitAlarmAsync(ScenarioCluster cluster, string database)
    {
        await cluster.UntilAsync(() => cluster.Running.All(node => node.Monitor.View.Alarms.ContainsKey(database)), "there is an alarm");
        return cluster.Running.First().Monitor.View.Alarms[database].Reason;
    }

    /// <summary>An operator chooses one node's file of a database.</summary>
    public static async Task KeepAsync(ScenarioCluster cluster, int node, string database) =>
        (await cluster[node].Verifications.KeepAsync(database, Caller.Node, default)).Should().BeOfType<VerifyAnswer.Done>();

    /// <summary>Waits until no running node has a suspect file, and requires the same single value on each.</summary>
    public static async Task RequireHealedAsync(ScenarioCluster cluster, string database, long value)
    {
        await Task.Delay(TimeSpan.FromSeconds(0.5), cluster.Time);
        await cluster.UntilAsync(
            () => cluster.Running.All(node => node is { Monitor.View: { Repair: null, Alarms.Count: 0 }, Readiness.IsReady: true }),
            "all nodes are healed"
        );
        foreach (var node in cluster.Running)
        {
            var found = (await QueryAsync(cluster, node.Id.Value, database)).Should().BeOfType<QueryResult.Done>().Subject;
            found.Rows.Rows.Select(row => row[0].Integer).Should().Equal([value], $"node {node.Id} has the good data");
        }

        var verified = await cluster.Running.First().Verifications.VerifyAsync(repairs: false, Caller.Node, default);
        verified.Should().BeOfType<VerifyAnswer.Done>().Which.Result.HasFindings.Should().BeFalse();
        cluster.ThrowIfAnyNodeFailed();
    }
}
