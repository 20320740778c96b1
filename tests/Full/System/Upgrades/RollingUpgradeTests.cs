using System.Collections.Concurrent;
using System.Data.Common;
using System.Runtime.Loader;
using Dapper;
using DistDb.Data;
using DistDb.Node.Commands;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Upgrades;

/// <summary>
/// Upgrades a cluster under load, which has tokens, backups and an archive, and clients of this release and the previous one.
/// <c>tests/run.sh upgrade</c> provides the previous release, and a next one: this build with a higher protocol version and log format.
/// </summary>
[Trait("Suite", "upgrade")]
public sealed class RollingUpgradeTests(ITestOutputHelper output)
{
    private const string Update = "UPDATE t SET r = vector('[1]') WHERE rowid = 1";

    private readonly ConcurrentQueue<string> _acknowledged = [];
    private volatile bool _isDone;

    /// <summary>How the programs of the nodes are replaced.</summary>
    public enum Procedure
    {
        /// <summary>Node by node: with a postponed upgrade, back again, and with a complete upgrade.</summary>
        Rolling,

        /// <summary>The same, but the leader is first, and each node stays down until it needs a snapshot from the other version.</summary>
        RollingWithSnapshots,

        /// <summary>After an orderly stop of all nodes.</summary>
        StopAll,

        /// <summary>After all nodes were killed.</summary>
        KillAll,
    }

    [Theory]
    [InlineData(Procedure.Rolling, false)]
    [InlineData(Procedure.RollingWithSnapshots, false)]
    [InlineData(Procedure.StopAll, false)]
    [InlineData(Procedure.KillAll, false)]
    [InlineData(Procedure.Rolling, true)]
    [InlineData(Procedure.RollingWithSnapshots, true)]
    public async Task No_request_fails_during_an_upgrade_and_a_downgrade(Procedure procedure, bool isToNextRelease)
    {
        var isRolling = procedure is Procedure.Rolling or Procedure.RollingWithSnapshots;
        var needsSnapshots = procedure is Procedure.RollingWithSnapshots;
        var (previous, upgraded, upgradedProtocol) = isToNextRelease
            ? (DistDbProcess.Executable, ProgramIn("NEXT_DISTDB"), ProtocolVersion.Current + 1)
            : (ProgramIn("PREVIOUS_DISTDB"), DistDbProcess.Executable, ProtocolVersion.Current);

        // As the changelog says, the nodes of 0.7 run without group commit during the upgrade.
        string[] previousOptions = isToNextRelease ? [] : ["--group-commit", "0ms"];
        var settings =
            $"--backup-to backups --backup-every 5s --archive archive --archive-every 1s{(needsSnapshots ? " --log-tail 100" : "")}";
        await using var cluster = ProcessCluster.Create(2, _ => settings.Split(' '), _ => Tenant.Environment);
        foreach (var node in cluster.Nodes)
        {
            node.Executable = previous;
            node.Authenticate(GuardedCluster.Admin);
            node.Start(previousOptions);
        }

        await cluster.WaitUntilReadyAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t (key, r DEFAULT (random()), at DEFAULT CURRENT_TIMESTAMP)"))
            .Status.Should()
            .Be(200);
        (await cluster.Master.ExecAsync("CREATE VIRTUAL TABLE words USING fts5(text)")).Status.Should().Be(200);
        var token = (await RunToolAsync(cluster, previous, "token create application --role write")).Trim();
        await RunToolAsync(cluster, previous, "backup main --to before.db");
        var oldProvider = new AssemblyLoadContext("previous").LoadFromAssemblyPath(
            Path.Combine(Path.GetDirectoryName(ProgramIn("PREVIOUS_DISTDB"))!, "DistDb.Data.dll")
        );
        var oldConnection = oldProvider.GetType(typeof(DistDbConnection).FullName!)!;
        List<Task> clients = [];
        var mixCount = 0;
        StartClients("old", text => (DbConnection)Activator.CreateInstance(oldConnection, text + "Strong")!);
        if (isToNextRelease)
        {
            StartClients("new", text => new DistDbConnection(text + "Leased"));
        }

        try
        {
            await (isRolling ? UpgradeOneByOneAsync() : UpgradeAtOnceAsync());
            await WaitForProtocolAsync(cluster, upgradedProtocol);

            // The changelog upgrades the clients after the last node.
            if (!isToNextRelease)
            {
                StartClients("new", text => new DistDbConnection(text + "Leased"));
            }

            (await cluster.Master.ExecAsync(Update)).Status.Should().Be(200);
            await RunToolAsync(cluster, previous, "backup --to after.tar");
            await ContinueAsync();
        }
        finally
        {
            _isDone = true;
            await Task.WhenAll(clients);
        }

        var rows = (await cluster.Master.StrongQueryAsync("SELECT key FROM t")).Json.GetProperty("rows").EnumerateArray();
        rows.Select(r => r[0].GetString()).Order().Should().Equal(_acknowledged.Order());
        cluster.Nodes.SelectMany(n => n.QuarantineFiles).Should().BeEmpty("no replica had to be repaired");
        output.WriteLine($"{_acknowledged.Count} writes and as many strong reads succeeded.");
        await CheckRestoresAsync(cluster, upgraded);
        await CheckRefusalsAsync(cluster, previous, upgraded);

        void StartClients(string kind, Func<string, DbConnection> connect)
        {
            foreach (var node in cluster.Nodes)
            {
                var servers = string.Join(',', cluster.Nodes.OrderBy(n => n != node).Select(n => n.Address));
                clients.Add(Task.Run(() => UseAsync(connect($"Servers={servers};Token={token};Consistency="), $"{kind}-{node.Id}")));
            }
        }

        async Task UpgradeOneByOneAsync()
        {
            await ReplaceAllAsync(upgraded, "--postpone-upgrade");
            await WaitForProtocolAsync(cluster, upgradedProtocol - 1);
            (await cluster.Master.GetAsync("/cluster")).Text.Should().Contain("is not complete, because node 0 postpones the upgrade");
            await ReplaceAllAsync(previous, previousOptions);
            await ReplaceAllAsync(upgraded);
        }

        async Task UpgradeAtOnceAsync()
        {
            await ContinueAsync();
            if (procedure is Procedure.StopAll)
            {
                (await Task.WhenAll(cluster.Nodes.Select(node => node.StopAsync()))).Should().AllBeEquivalentTo(0);
            }

            foreach (var node in cluster.Nodes)
            {
                if (node.IsRunning)
                {
                    node.Kill();
                }

                node.Executable = upgraded;
            }

            cluster.StartAll();
            await cluster.WaitUntilReadyAsync();
            await ContinueAsync();
        }

        async Task ReplaceAllAsync(string executable, params string[] options)
        {
            var leader = await cluster.FindLeaderAsync();
            foreach (var node in cluster.Nodes.OrderByDescending(n => (n == leader) == needsSnapshots))
            {
                (await cluster.Master.ExecAsync(Update)).Status.Should().Be(200);
                (await node.StopAsync()).Should().Be(0);
                if (needsSnapshots)
                {
                    var status = await (await cluster.FindLeaderAsync()).StatusAsync();
                    await cluster.WaitUntilTruncatedAsync(status!.Value.GetProperty("last_log_index").GetInt64() + 1);
                }

                node.Executable = executable;
                node.Start(options);
                await cluster.WaitUntilAsync($"node {node.Id} is ready", node.IsReadyAsync);
                await ContinueAsync();
                await Wait.ForAsync(() =>
                    node.Current().Contains("Installed a snapshot", StringComparison.Ordinal).Should().Be(needsSnapshots)
                );
                await ChangeSchemaAsync(cluster, $"mix{mixCount++}");
            }
        }

        async Task ContinueAsync()
        {
            var count = _acknowledged.Count + 50;
            await cluster.WaitUntilAsync("writes continue", () => _acknowledged.Count >= count || clients.Any(c => c.IsFaulted));
            await CheckAsync(cluster);
        }
    }

    private static string ProgramIn(string variable) =>
        Environment.GetEnvironmentVariable(variable) ?? throw Prerequisites.Missing("tests/run.sh upgrade");

    /// <summary>Schema statements must have the same effect on the nodes of both versions.</summary>
    private static async Task ChangeSchemaAsync(ProcessCluster cluster, string name)
    {
        string[] statements =
        [
            $"CREATE TABLE {name} (id INTEGER PRIMARY KEY, text)",
            $"CREATE TABLE IF NOT EXISTS {name} (other)",
            $"CREATE INDEX {name}_by_text ON {name} (text)",
            $"CREATE TRIGGER {name}_words AFTER INSERT ON {name} BEGIN INSERT INTO words VALUES (new.text); END",
            $"INSERT INTO {name} (text) VALUES ('{name}')",
        ];
        foreach (var sql in statements)
        {
            (await cluster.Master.ExecAsync(sql)).Status.Should().Be(200, sql);
        }

        await CheckAsync(cluster);
    }

    private static async Task WaitForProtocolAsync(ProcessCluster cluster, int version)
    {
        foreach (var node in cluster.Nodes)
        {
            await cluster.WaitUntilAsync($"node {node.Id} uses protocol {version}", async () =>
                (await node.StatusAsync())?.GetProperty("versions").GetProperty("protocol").GetInt32() == version
            );
        }
    }

    /// <summary>After the upgrade, the previous version can neither use a member's folder nor join, and its attempts do no harm.</summary>
    private static async Task CheckRefusalsAsync(ProcessCluster cluster, string previous, string upgraded)
    {
        var member = cluster[2];
        (await member.StopAsync()).Should().Be(0);
        member.Executable = previous;
        member.Start();
        (await member.WaitForExitAsync()).Should().NotBe(0);
        member.Log.Should().Contain("Nothing was changed; use the version that wrote it");
        member.Executable = upgraded;
        await cluster.RestartAsync(member);
        await CheckAsync(cluster);

        var joiner = cluster.Add(3, "--join", cluster.Master.Address.ToString());
        joiner.Executable = previous;
        joiner.Start();
        await cluster.WaitUntilAsync("the joining node logs the reason", () =>
            joiner.Log.Contains("cannot be downgraded, but node 3 supports only", StringComparison.Ordinal)
        );
    }

    private static async Task CheckAsync(ProcessCluster cluster)
    {
        await cluster.WaitUntilAsync("the replicas are equal", async () =>
            (await cluster.Master.VerifyAsync(repair: false)).Text.Contains("\"outcome\":\"equal\"", StringComparison.Ordinal)
        );
        foreach (var node in cluster.Nodes)
        {
            (await node.GetAsync("/cluster")).Status.Should().Be(200, "nodes understand each other's reports");
        }
    }

    private static async Task<string> RunToolAsync(ProcessCluster cluster, string executable, string command)
    {
        using var tool = DistDbProcess.StartProgram(
            cluster.Folder,
            Tenant.Environment,
            executable,
            [.. command.Split(' '), "--url", $"{cluster.Master.Address}"]
        );
        (await tool.WaitForExitAsync(TimeSpan.FromMinutes(2))).Should().Be(0, $"{command}: {tool.Errors}");
        return tool.Output;
    }

    /// <summary>The previous version's backup and the newest scheduled one each give all rows, with the archive of both versions.</summary>
    private async Task CheckRestoresAsync(ProcessCluster cluster, string upgraded)
    {
        var last = (await cluster.Master.ExecAsync(Update)).Json.GetProperty("index").GetInt64();
        await cluster.WaitUntilAsync("the log is archived, and there is a scheduled backup", async () =>
            (await cluster.Master.StatusAsync())?.GetProperty("archived_index").GetInt64() >= last
            && Directory.GetFiles(Path.Combine(cluster.Folder, "backups"), "*.list").Length > 0
        );
        foreach (var backup in (string[])["backups --source main", "before.db"])
        {
            await RunToolAsync(cluster, upgraded, $"restore copy --replace --from {backup} --archive archive --at {last}");
            var count = await new Tenant("copy", GuardedCluster.Admin).RunAsync(cluster.Master, "SELECT count(DISTINCT key) FROM t");
            count.Rows.Should().Be($"[[{_acknowledged.Count}]]");
        }
    }

    private async Task UseAsync(DbConnection client, string name)
    {
        await using var connection = client;
        await connection.OpenAsync();
        for (var i = 0; !_isDone; i++)
        {
            var key = $"{name}-{i}";
            var row = await connection.ExecuteScalarAsync<long>("INSERT INTO t (key) VALUES (@key) RETURNING rowid", new { key });
            _acknowledged.Enqueue(key);
            (await connection.ExecuteScalarAsync<string>("SELECT key FROM t WHERE rowid = @row", new { row })).Should().Be(key);
        }
    }
}
