using System.Diagnostics;
using System.Net;
using System.Security.Cryptography;
using DistDb.Data;
using DistDb.Hosting;
using DistDb.Tools.Bench;
using DistDb.Tools.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace DistDb.Bench.Compare;

/// <summary>A DistDb cluster.</summary>
/// <param name="folder">Folder for the nodes' files.</param>
/// <param name="nodeCount">Number of nodes.</param>
internal sealed class DistDbPeer(string folder, int nodeCount = Peer.ComparedNodeCount) : HttpPeer(portsPerNode: 1, nodeCount)
{
    private static readonly TimeSpan _requestTimeout = TimeSpan.FromSeconds(30);

    private readonly ClusterClient _client = new(_requestTimeout);
    private IPEndPoint? _embeddedProxy;
    private IHost? _host;
    private Task _hostStart = Task.CompletedTask;

    public override string Name => "distdb";

    /// <summary>Further options for the nodes.</summary>
    public IReadOnlyList<string> Options { get; set; } = [];

    /// <summary>With this, node 0 runs in this process. It replaces the <see cref="Peer.Route"/> to that node.</summary>
    public Func<int, IPEndPoint>? RouteToEmbedded { get; init; }

    /// <summary>The node in this process, or null.</summary>
    public DistDbNode? Embedded => _host?.Services.GetRequiredService<DistDbNode>();

    private string SecretFile => Path.Combine(folder, "secret");

    /// <summary>The nodes' program.</summary>
    public string Executable { get; init; } = DefaultExecutable;

    /// <summary><c>NATIVE_DISTDB</c> if it is set, otherwise the build beside the benchmark.</summary>
    public static string DefaultExecutable =>
        Environment.GetEnvironmentVariable("NATIVE_DISTDB") is { Length: > 0 } native
            ? native
            : Path.Combine(AppContext.BaseDirectory, "distdb");

    /// <summary>Starts a cluster in a temporary folder, runs a measurement on it, and deletes it.</summary>
    public static async Task UseTemporaryAsync(Func<DistDbPeer, Task> measure, CancellationToken cancellation, params string[] options)
    {
        var folder = Directory.CreateTempSubdirectory("distdb-bench-");
        try
        {
            var peer = new DistDbPeer(folder.FullName) { Options = options };
            await using (peer.ConfigureAwait(false))
            {
                await peer.StartAsync(cancellation).ConfigureAwait(false);
                await measure(peer).ConfigureAwait(false);
            }
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    public override string? Describe(Job job) =>
        job switch
        {
            Job.Write => "exec INSERT, JSON over HTTP",
            Job.Read => "query by key, leased",
            Job.StrongRead => "query by key, strong",
            _ => null,
        };

    /// <summary>Runs an operation that only DistDb supports, through the leader.</summary>
    public Task<Sample> RunAsync(Operation operation, int clients, LoadTime load, CancellationToken cancellation) =>
        RunAsync(client => Workload.RequestsOf(operation, client), throughFollower: false, clients, load, cancellation);

    /// <summary>Runs a load of arbitrary requests through the leader; each client repeats its own list of requests.</summary>
    public Task<Sample> RunAsync(Func<int, byte[][]> requestsOf, int clients, LoadTime load, CancellationToken cancellation) =>
        RunAsync(requestsOf, throughFollower: false, clients, load, cancellation);

    /// <summary>Executes a statement and waits until every node has applied it.</summary>
    public async Task ExecuteAsync(NodeRequest statement, CancellationToken cancellation)
    {
        await _client.RunAsync(AddressOf(0), statement, cancellation).ConfigureAwait(false);
        for (var id = 0; id < NodeCount; id++)
        {
            await _client.RunAsync(AddressOf(id), NodeRequest.Query("SELECT 1"), cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>Returns the ports of all nodes, beginning with the leader's.</summary>
    public async Task<int[]> PortsFromLeaderAsync(CancellationToken cancellation)
    {
        var leader = await FindLeaderAsync(cancellation).ConfigureAwait(false);
        return [.. Enumerable.Range(leader, NodeCount).Select(id => BasePort + (id % NodeCount))];
    }

    /// <summary>Whether node 0 is the leader.</summary>
    public async Task<bool> DoesMasterLeadAsync(CancellationToken cancellation) => await FindLeaderAsync(cancellation) == 0;

    /// <summary>Causes elections until node 0 leads, or until another node does.</summary>
    public async Task ChooseLeaderAsync(bool isMaster, CancellationToken cancellation)
    {
        while (await FindLeaderAsync(cancellation) is var leader && (leader == 0) != isMaster)
        {
            if (leader == 0 && Embedded is { Running: { } node })
            {
                await node.Replica.Cluster.Raft.TransferLeadershipAsync();
            }
            else
            {
                Restart([leader]);
            }

            await WaitUntilReadyAsync(cancellation);
        }
    }

    /// <summary>Returns the files of a node.</summary>
    /// <param name="id">The node.</param>
    /// <returns>The size of each file in bytes, by path.</returns>
    public IReadOnlyDictionary<string, long> FilesOf(int id)
    {
        var own = FolderOf(id);

        // Exists reads the size, so a file may be deleted at any time.
        return own.EnumerateFiles("*", SearchOption.AllDirectories)
            .Where(file => file.Exists)
            .DistinctBy(file => file.FullName)
            .ToDictionary(file => Path.GetRelativePath(own.FullName, file.FullName), file => file.Length);
    }

    /// <summary>Deletes all files of a stopped node.</summary>
    public void DeleteFilesOf(int id) => FolderOf(id).Delete(recursive: true);

    /// <summary>The current process of a node.</summary>
    public PeerProcess ProcessOf(int id) => Nodes[id]!;

    /// <summary>Kills nodes with <c>kill -9</c>, and then starts them again without waiting for them.</summary>
    public void Restart(int[] ids)
    {
        Array.ForEach(ids, id => Nodes[id]!.Dispose());
        Array.ForEach(ids, Start);
    }

    /// <summary>Kills all nodes, and starts them with other <see cref="Options"/>.</summary>
    public Task RestartWithAsync(IReadOnlyList<string> options, CancellationToken cancellation)
    {
        Options = options;
        Restart([.. Enumerable.Range(0, NodeCount)]);
        return WaitUntilReadyAsync(cancellation);
    }

    /// <summary>Waits until all nodes have applied what any of them has committed. Unlike a read, this does not hurry them.</summary>
    public Task WaitUntilAppliedAsync(CancellationToken cancellation) =>
        Waiting.UntilAsync(
            "DistDb's nodes have applied the log",
            async () =>
            {
                var nodes = await Task.WhenAll(
                    Enumerable.Range(0, NodeCount).Select(id => _client.GetStatusAsync(AddressOf(id), cancellation))
                );
                return nodes.Min(node => node.AppliedIndex) >= nodes.Max(node => node.CommitIndex);
            },
            Running,
            timeout: TimeSpan.FromMinutes(2),
            pause: TimeSpan.FromMilliseconds(200),
            cancellation
        );

    /// <summary>Kills a follower with <c>kill -9</c> and restarts it.</summary>
    /// <returns>The time from its start until it serves requests.</returns>
    public async Task<TimeSpan> RestartFollowerAsync(CancellationToken cancellation)
    {
        var id = (await FindLeaderAsync(cancellation).ConfigureAwait(false) + 1) % NodeCount;
        Restart([id]);
        var started = Stopwatch.GetTimestamp();
        await HttpLoad
            .UntilTakenAsync([AddressOf(id)], LoadConnection.Request("GET", "/health/ready", []), cancellation)
            .ConfigureAwait(false);
        return Stopwatch.GetElapsedTime(started);
    }

    public override async ValueTask DisposeAsync()
    {
        await (_host?.StopAsync() ?? Task.CompletedTask);
        _host?.Dispose();
        await base.DisposeAsync().ConfigureAwait(false);
        _client.Dispose();
        await _hostStart;
    }

    protected override void Start(int id)
    {
        if (RouteToEmbedded is not null && id == 0)
        {
            StartEmbedded();
            return;
        }

        string[] secret = RouteToEmbedded is not null ? ["--cluster-secret-file", SecretFile] : [];
        string[] role = id == 0 ? ["master", Text(NodeCount - 1)] : ["node", Text(id), Text(NodeCount - 1)];
        string[] peers = Route is null
            ? []
            : ["--peers", string.Join(',', Enumerable.Range(0, NodeCount).Select(n => $"{n}={RoutedAddressOf(n)}"))];
        Nodes[id] = PeerProcess.Start(
            Path.Combine(folder, $"node-{id}.log"),
            null,
            Executable,
            [.. role, "--base-port", Text(BasePort), "--data", Path.Combine(folder, "data"), .. peers, .. secret, .. Options]
        );
    }

    protected override async Task PrepareAsync(CancellationToken cancellation) =>
        await Workload
            .PrepareAsync(_client, await _client.GetClusterAsync(AddressOf(0), cancellation).ConfigureAwait(false), cancellation)
            .ConfigureAwait(false);

    protected override byte[][] RequestsOf(Job job, int client) => Workload.RequestsOf(Enum.Parse<Operation>(job.ToString()), client);

    protected override async Task<int> FindLeaderAsync(CancellationToken cancellation)
    {
        int? leader = null;
        await Waiting
            .UntilAsync(
                "DistDb has a leader",
                async () => (leader = (await _client.GetClusterAsync(AddressOf(0), cancellation).ConfigureAwait(false)).Leader) is not null,
                Running,
                cancellation
            )
            .ConfigureAwait(false);
        return leader!.Value;
    }

    protected override Task WaitUntilReadyAsync(CancellationToken cancellation) =>
        Waiting.UntilAsync(
            "DistDb's nodes are ready",
            async () =>
            {
                try
                {
                    for (var id = 0; id < NodeCount; id++)
                    {
                        if (!(await _client.GetStatusAsync(AddressOf(id), cancellation).ConfigureAwait(false)).Ready)
                        {
                            return false;
                        }
                    }

                    return true;
                }
                catch (NodeFailure)
                {
                    return false;
                }
            },
            Running,
            cancellation
        );

    private DirectoryInfo FolderOf(int id) => new(Path.Combine(folder, "data", $"node-{id}"));

    private string RoutedAddressOf(int id) =>
        $"http://{(id == 0 ? _embeddedProxy : null) ?? new(IPAddress.Loopback, Route!(BasePort + id))}";

    private void StartEmbedded()
    {
        _embeddedProxy = RouteToEmbedded!(BasePort);
        File.WriteAllText(SecretFile, RandomNumberGenerator.GetHexString(64));
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddDistDb(options =>
        {
            options.Nodes = [.. Enumerable.Range(0, NodeCount).Select(RoutedAddressOf)];
            options.Listen = "127.0.0.1";
            (options.DataFolder, options.ClusterSecret) = (Path.Combine(folder, "data"), File.ReadAllText(SecretFile));
        });
        _host = builder.Build();
        _hostStart = _host.StartAsync();
    }
}
