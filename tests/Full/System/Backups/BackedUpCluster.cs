using System.Text.Json;
using DistDb.Node.Backups;
using DistDb.Node.Cluster.Members;
using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Backups;

/// <summary>A cluster with tokens, scheduled backups and an archive, and what tests of restores do with it.</summary>
internal sealed class BackedUpCluster : IAsyncDisposable
{
    private BackedUpCluster(ProcessCluster processes, BackupPlace place) => (Processes, Place) = (processes, place);

    public ProcessCluster Processes { get; }

    public BackupPlace Place { get; }

    public ProcessNode Master => Processes.Master;

    /// <summary>The file with the admin's token.</summary>
    public string TokenFile => Path.Combine(Processes.Folder, "admin.token");

    /// <summary>Creates a cluster without starting it.</summary>
    /// <param name="place">Where it stores its backups and its archive.</param>
    /// <param name="nodeCount">The number of nodes in addition to the master.</param>
    /// <param name="options">Further options of all nodes.</param>
    public static BackedUpCluster Create(BackupPlace place, int nodeCount = 0, params string[] options)
    {
        var variables = place.Variables.Concat(Tenant.Environment).ToDictionary();
        var cluster = new BackedUpCluster(ProcessCluster.Create(nodeCount, _ => [.. place.NodeOptions, .. options], _ => variables), place);
        File.WriteAllText(cluster.TokenFile, GuardedCluster.Admin);
        foreach (var node in cluster.Processes.Nodes)
        {
            node.Authenticate(GuardedCluster.Admin);
        }

        return cluster;
    }

    /// <summary>Starts all nodes, and waits until they are ready.</summary>
    /// <param name="options">Options for this start.</param>
    public async Task StartAsync(params string[] options)
    {
        Processes.Nodes.ToList().ForEach(node => node.Start(options));
        await Processes.WaitUntilReadyAsync();
    }

    /// <summary>Kills all nodes.</summary>
    public void Kill() => Processes.Nodes.Where(node => node.IsRunning).ToList().ForEach(node => node.Kill());

    /// <summary>Sends a statement to the master. A read sees all acknowledged writes.</summary>
    public Task<Answer> SendAsync(string database, string query, string token = GuardedCluster.Admin) =>
        new Tenant(database, token).PostAsync(
            Master,
            "/query",
            query.StartsWith("SELECT", StringComparison.Ordinal)
                ? new
                {
                    command = "query",
                    database,
                    query,
                    consistency = "strong",
                }
                : new
                {
                    command = "exec",
                    database,
                    query,
                }
        );

    /// <summary>Runs a statement that must succeed.</summary>
    public async Task<Answer> RunAsync(string database, string query)
    {
        var answer = await SendAsync(database, query);
        answer.IsOk.Should().BeTrue(answer.Text);
        return answer;
    }

    /// <summary>The values in the table <c>t</c> of a database, separated by spaces.</summary>
    public async Task<string> ReadAsync(string database) =>
        (await RunAsync(database, "SELECT ifnull(group_concat(a, ' '), '') FROM (SELECT a FROM t ORDER BY rowid)")).Scalar.GetString()!;

    /// <summary>
    /// Creates a database whose table <c>t</c> has the tenant's name as its row, and returns a token for only that database.
    /// </summary>
    public async Task<string> CreateTenantAsync(string database, string tenant)
    {
        await RunAsync("main", $"CREATE DATABASE {database}");
        await RunAsync(database, $"CREATE TABLE t AS SELECT '{tenant}' AS a");
        return await CreateTokenAsync(database, tenant);
    }

    /// <summary>Creates a token for one database.</summary>
    public async Task<string> CreateTokenAsync(string database, string name)
    {
        var created = await Master.PostAsync("/tokens", $$"""{"name":"{{name}}","role":"write","databases":["{{database}}"]}""");
        created.IsOk.Should().BeTrue(created.Text);
        return created.Json.GetProperty("token").GetString()!;
    }

    /// <summary>The master's status.</summary>
    public async Task<JsonElement> StatusAsync() => (await Master.GetAsync("/status")).Json;

    /// <summary>The short id of the cluster's timeline.</summary>
    public async Task<string> TimelineAsync() => (await StatusAsync()).GetProperty("timeline").GetProperty("id").GetString()![..8];

    /// <summary>The last committed entry.</summary>
    public async Task<long> IndexAsync() => (await StatusAsync()).GetProperty("commit_index").GetInt64();

    /// <summary>Waits until the archive has all entries so far.</summary>
    public async Task WaitUntilArchivedAsync() => await Processes.WaitUntilArchivedAsync(await IndexAsync());

    /// <summary>Waits until the cluster's own timeline has a backup with all entries so far, and returns its name.</summary>
    public async Task<BackupName> WaitUntilBackedUpAsync()
    {
        var index = await IndexAsync();
        string? name = null;
        await Processes.WaitUntilAsync($"a backup has entry {index}", async () =>
        {
            var listed = await Master.GetAsync("/backups");
            name = (listed.IsOk ? listed.Json.GetProperty("backups").EnumerateArray() : Enumerable.Empty<JsonElement>())
                .Where(b => !b.GetProperty("is_of_other_cluster").GetBoolean() && b.GetProperty("index").GetInt64() >= index)
                .Select(b => b.GetProperty("name").GetString())
                .FirstOrDefault();
            return name is not null;
        });
        return BackupName.TryParse(name!)!;
    }

    /// <summary>Returns a time after all writes so far, and before all later ones.</summary>
    public static async Task<string> NowAsync()
    {
        var now = DateTimeOffset.UtcNow.AddMilliseconds(1);
        await Wait.UntilAsync("the time has passed", () => DateTimeOffset.UtcNow > now.AddMilliseconds(2));
        return $"{now:O}";
    }

    /// <summary>Runs <c>distdb</c> against the cluster.</summary>
    public Task<ToolResult> ToolAsync(params string[] arguments) =>
        Place.ToolAsync([.. arguments, "--url", $"{Master.Address}", "--token-file", TokenFile]);

    /// <summary>Runs <c>distdb</c> against the cluster, which must succeed.</summary>
    public async Task<ToolResult> RequireToolAsync(params string[] arguments)
    {
        var result = await ToolAsync(arguments);
        result.ExitCode.Should().Be(ExitCode.Success, result.Error);
        return result;
    }

    /// <summary>Copies the directories of all nodes, which must be stopped.</summary>
    /// <param name="from">The folder with the directories; null for the cluster's own.</param>
    /// <param name="to">The folder that gets them; null for the cluster's own.</param>
    /// <param name="asSnapshot">Whether the nodes cannot tell that their files are copies, as with a snapshot of a disk.</param>
    public void CopyDirectories(string? from = null, string? to = null, bool asSnapshot = true)
    {
        foreach (var name in Processes.Nodes.Select(node => Path.GetFileName(node.Folder)))
        {
            var (source, target) = (Path.Combine(from ?? Processes.Folder, name), Path.Combine(to ?? Processes.Folder, name));
            if (Directory.Exists(target))
            {
                Directory.Delete(target, recursive: true);
            }

            foreach (
                var file in Directory
                    .GetFiles(source, "*", SearchOption.AllDirectories)
                    .Where(f => Path.GetFileName(f) is not ("ballast" or "node.lock"))
                    .Except(asSnapshot ? Directory.GetFiles(source, CopyMark.Pattern) : [])
            )
            {
                var copy = Path.Combine(target, Path.GetRelativePath(source, file));
                Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
                File.Copy(file, copy);
            }
        }
    }

    public ValueTask DisposeAsync() => Processes.DisposeAsync();
}
