using System.Globalization;
using System.Runtime.ExceptionServices;
using System.Text;
using System.Text.Json;
using DistDb.Node.Machine.Tls;

namespace DistDb.Tests.Support;

/// <summary>
/// A cluster of real processes on free loopback ports, with its files in a temporary folder. Disposing kills the processes and deletes the
/// folder.
/// </summary>
internal sealed class ProcessCluster : IAsyncDisposable
{
    private readonly DirectoryInfo _folder;
    private readonly List<ProcessNode> _nodes;

    private ProcessCluster(DirectoryInfo folder, int basePort, IEnumerable<ProcessNode> nodes)
    {
        _folder = folder;
        BasePort = basePort;
        _nodes = [.. nodes];
        _nodes.ForEach(node => node.Seen = Seen);
    }

    public IReadOnlyList<ProcessNode> Nodes => _nodes;

    public int BasePort { get; }

    public SeenIndex Seen { get; } = new();

    /// <summary>The folder with all nodes' files.</summary>
    public string Folder => _folder.FullName;

    /// <summary>Whether to keep the files after disposing, for troubleshooting.</summary>
    public bool KeepsFiles { get; set; }

    /// <summary>The node that may change the schema.</summary>
    public ProcessNode Master => Nodes[0];

    public ProcessNode this[int id] => Nodes[id];

    /// <summary>All files of all nodes.</summary>
    public IEnumerable<string> Files => _folder.EnumerateFiles("*", SearchOption.AllDirectories).Select(f => f.FullName);

    /// <summary>The logs of all nodes, for failure messages.</summary>
    public string Logs
    {
        get
        {
            var text = new StringBuilder();
            foreach (var node in Nodes)
            {
                text.Append(CultureInfo.InvariantCulture, $"--- node {node.Id} ---\n{node.Log}\n");
            }

            return text.ToString();
        }
    }

    /// <summary>Starts a master and <paramref name="nodeCount"/> other nodes, and waits until all are ready.</summary>
    public static async Task<ProcessCluster> StartAsync(int nodeCount = 2, params string[] options)
    {
        for (var attempt = 1; ; attempt++)
        {
            var cluster = Create(nodeCount, _ => options);
            try
            {
                cluster.StartAll();
                await cluster.WaitUntilReadyAsync();
                return cluster;
            }
            catch (InvalidOperationException)
                when (attempt < 5 && cluster.Logs.Contains(" is in use by another process", StringComparison.Ordinal))
            {
                // Another process took one of the ports before the node did.
                await cluster.DisposeAsync();
            }
            catch
            {
                await cluster.DisposeAsync();
                throw;
            }
        }
    }

    /// <summary>Starts a node on each of these systems, the master first, and waits until all are ready.</summary>
    /// <inheritdoc cref="Create" path="/param"/>
    public static async Task<ProcessCluster> StartOnAsync(TestSystem[] systems, string[]? options = null, CertificateTrust? trust = null)
    {
        var cluster = Create(systems.Length - 1, _ => options ?? [], id => systems[id].Environment, trust);
        try
        {
            cluster._nodes.ForEach(node => node.Executable = systems[node.Id].Executable);
            cluster.StartAll();

            // Under qemu, a start takes 20 s of processor time, which is more than a minute on a busy machine.
            await cluster.WaitUntilReadyAsync(TimeSpan.FromMinutes(5));
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    /// <summary>Creates a cluster without starting it.</summary>
    /// <param name="nodeCount">Number of nodes in addition to the master.</param>
    /// <param name="options">Additional arguments for each node.</param>
    /// <param name="environment">Environment variables of each node.</param>
    /// <param name="trust">The CA of the nodes' certificates, which the options specify; null for http.</param>
    public static ProcessCluster Create(
        int nodeCount,
        Func<int, IEnumerable<string>> options,
        Func<int, IReadOnlyDictionary<string, string>>? environment = null,
        CertificateTrust? trust = null
    )
    {
        var folder = Directory.CreateTempSubdirectory("distdb-cluster-");
        var basePort = FreePorts.Find(nodeCount + 1);
        return new(folder, basePort, [.. Enumerable.Range(0, nodeCount + 1).Select(CreateNode)]);

        ProcessNode CreateNode(int id)
        {
            var count = nodeCount.ToString(CultureInfo.InvariantCulture);
            string[] role = id == 0 ? ["master", count] : ["node", id.ToString(CultureInfo.InvariantCulture), count];
            string[] common = ["--base-port", basePort.ToString(CultureInfo.InvariantCulture), "--data", folder.FullName];
            return new(
                id,
                new(string.Create(CultureInfo.InvariantCulture, $"{(trust is null ? "http" : "https")}://127.0.0.1:{basePort + id}")),
                folder.FullName,
                [.. role, .. common, .. options(id)],
                environment?.Invoke(id) ?? new Dictionary<string, string>(),
                trust
            );
        }
    }

    /// <summary>Creates a cluster without nodes, and with one free port.</summary>
    public static ProcessCluster CreateEmpty() => new(Directory.CreateTempSubdirectory("distdb-cluster-"), FreePorts.Find(1), []);

    /// <summary>Adds a node with a new port, without starting it.</summary>
    /// <param name="id">An ID that no current node has.</param>
    /// <param name="options">Additional arguments, such as <c>--join</c>.</param>
    public ProcessNode Add(int id, params IEnumerable<string> options)
    {
        var first = FreePorts.Find(1);
        return Add(id, new($"http://127.0.0.1:{first}"), trust: null, ["--base-port", $"{first - id}", .. options]);
    }

    /// <summary>Adds a node whose options make it listen at <paramref name="address"/>, without starting it.</summary>
    public ProcessNode Add(
        int id,
        Uri address,
        CertificateTrust? trust,
        IEnumerable<string> options,
        IReadOnlyDictionary<string, string>? environment = null
    )
    {
        var node = new ProcessNode(
            id,
            address,
            _folder.FullName,
            ["node", $"{id}", "2", "--data", _folder.FullName, .. options],
            environment ?? new Dictionary<string, string>(),
            trust
        );
        node.Seen = Seen;
        _nodes.Add(node);
        return node;
    }

    /// <summary>Creates an https client for a running node. Disposing it does not stop the node.</summary>
    public ProcessNode Secured(int id, CertificateTrust trust) =>
        new(
            id,
            new UriBuilder(this[id].Address) { Scheme = Uri.UriSchemeHttps }.Uri,
            _folder.FullName,
            [],
            new Dictionary<string, string>(),
            trust
        )
        {
            Seen = Seen,
        };

    /// <summary>Removes a node that will not run again.</summary>
    public void Forget(ProcessNode node)
    {
        node.Dispose();
        _nodes.Remove(node);
    }

    public void StartAll()
    {
        foreach (var node in Nodes)
        {
            node.Start();
        }
    }

    /// <summary>Waits until every node is ready.</summary>
    /// <exception cref="InvalidOperationException">A node has exited.</exception>
    public Task WaitUntilReadyAsync(TimeSpan? limit = null) =>
        WaitUntilAsync(
            "all nodes are ready",
            async () =>
            {
                if (Nodes.FirstOrDefault(n => !n.IsRunning) is { } dead)
                {
                    throw new InvalidOperationException($"Node {dead.Id} has ended.\n{Logs}");
                }

                // At once, because a node's first response is slow on a busy machine.
                return (await Task.WhenAll(Nodes.Select(node => node.IsReadyAsync()))).All(isReady => isReady);
            },
            limit
        );

    /// <summary>Waits until the master's archive contains a log entry.</summary>
    public Task WaitUntilArchivedAsync(long index) =>
        WaitUntilAsync($"entry {index} is archived", async () =>
            (await Master.StatusAsync())?.GetProperty("archived_index").GetInt64() >= index
        );

    /// <summary>
    /// Writes, and waits until every running node has deleted the first write from its log, so that a node which is down needs a snapshot.
    /// Writing more than <c>--log-tail</c> is not enough: the log is truncated a moment later, and is kept if the node is back by then.
    /// </summary>
    /// <param name="count">The number of writes; more than twice <c>--log-tail</c>, so that a checkpoint follows a whole tail.</param>
    /// <param name="write">Commits the write with a number, from 0.</param>
    public async Task WriteBeyondLogTailAsync(int count, Func<int, Task> write)
    {
        await write(0);
        var missed = Seen.Index!.Value;
        for (var i = 1; i < count; i++)
        {
            await write(i);
        }

        await WaitUntilTruncatedAsync(missed);
    }

    /// <summary>Waits until every running node has deleted an entry from its log.</summary>
    public async Task WaitUntilTruncatedAsync(long index)
    {
        foreach (var node in Nodes.Where(node => node.IsRunning))
        {
            await WaitUntilAsync($"node {node.Id} has deleted entry {index}", async () =>
                (await node.StatusAsync())?.GetProperty("first_log_index").GetInt64() > index
            );
        }
    }

    /// <summary>Restarts a node and waits until it is ready.</summary>
    public async Task RestartAsync(ProcessNode node)
    {
        node.Start();
        await WaitUntilAsync($"node {node.Id} is ready", node.IsReadyAsync);
    }

    /// <summary>Returns the leader, after all running nodes agree on it.</summary>
    public async Task<ProcessNode> FindLeaderAsync()
    {
        ProcessNode? leader = null;
        await WaitUntilAsync("all running nodes follow one leader", async () =>
        {
            var leaders = new HashSet<int?>();
            foreach (var node in Nodes.Where(n => n.IsRunning))
            {
                var status = await node.StatusAsync();
                leaders.Add(status?.GetProperty("leader") is { ValueKind: JsonValueKind.Number } id ? id.GetInt32() : null);
            }

            leader = leaders.Count == 1 && leaders.Single() is { } only ? Nodes.FirstOrDefault(n => n.Id == only) : null;
            return leader is { IsRunning: true };
        });
        return leader!;
    }

    /// <summary>Starts all nodes of a new cluster, and makes sure that one of them is not the leader.</summary>
    public async Task StartWithFollowerAsync(ProcessNode follower)
    {
        StartAll();
        await WaitUntilReadyAsync();
        await follower.StopAsync();
        await FindLeaderAsync();
        await RestartAsync(follower);
    }

    /// <summary>
    /// Runs work that an election may rightly make fail, such as a transaction. A busy machine causes elections, so the work runs again if
    /// it has failed and the term has changed meanwhile, at most twice.
    /// </summary>
    /// <param name="work">Gets the number of its attempt, from 0.</param>
    public async Task WithinOneTermAsync(Func<int, Task> work)
    {
        for (var attempt = 0; ; attempt++)
        {
            var term = await TermAsync();
            if (await Record.ExceptionAsync(() => work(attempt)) is not { } failure)
            {
                return;
            }

            if (attempt == 2 || await TermAsync() == term)
            {
                ExceptionDispatchInfo.Throw(failure);
            }
        }

        async Task<long> TermAsync() => (await (await FindLeaderAsync()).StatusAsync())!.Value.GetProperty("term").GetInt64();
    }

    /// <summary>
    /// Removes a member. The cluster refuses that while the member's last report is a few seconds old, and until a new leader has heard
    /// from the voters that would remain. A busy machine causes both.
    /// </summary>
    public async Task RemoveAsync(ProcessNode through, int id)
    {
        Answer answer = null!;
        await Wait.UntilAsync(
            $"the cluster agrees to remove node {id}",
            async () => (answer = await through.DeleteAsync($"/cluster/members/{id}")).Code != "conflict",
            () => $"{answer?.Text}\n{Logs}"
        );
        answer.Status.Should().Be(200, answer.Text);
    }

    /// <summary>Waits until every running node reports these members, such as <c>0 1 (2)</c>, with learners in parentheses.</summary>
    public Task WaitForMembersAsync(string members) => WaitUntilAsync($"the members are {members}", async () =>
        {
            foreach (var node in Nodes.Where(n => n.IsRunning))
            {
                if (await node.StatusAsync() is not { } || await MembersAsync(node) != members)
                {
                    return false;
                }
            }

            return true;
        });

    private static async Task<string> MembersAsync(ProcessNode node)
    {
        var members = (await node.GetAsync("/cluster/members")).Json.GetProperty("members").EnumerateArray();
        return string.Join(
            ' ',
            members.Select(m => m.GetProperty("suffrage").GetString() == "voter" ? $"{m.GetProperty("id")}" : $"({m.GetProperty("id")})")
        );
    }

    /// <summary>Waits for a condition.</summary>
    /// <exception cref="TimeoutException">The condition was not met in time; the message contains the nodes' logs.</exception>
    public Task WaitUntilAsync(string condition, Func<Task<bool>> isTrue, TimeSpan? limit = null) =>
        Wait.UntilAsync(condition, isTrue, () => Logs, limit);

    public Task WaitUntilAsync(string condition, Func<bool> isTrue, TimeSpan? limit = null) =>
        WaitUntilAsync(condition, () => Task.FromResult(isTrue()), limit);

    /// <summary>Waits until every node is running and has applied all entries, and checks that all files have the same content.</summary>
    /// <returns>The hash of that content.</returns>
    public async Task<string> ConvergeAsync()
    {
        await WaitUntilAsync("every node has applied everything", async () =>
        {
            var positions = new HashSet<long?>();
            foreach (var node in Nodes)
            {
                var status = await node.StatusAsync();
                positions.Add(status?.GetProperty("applied_index").GetInt64());
                positions.Add(status?.GetProperty("last_log_index").GetInt64());

                // A node skips the entries of a database that it lacks.
                positions.UnionWith(status?.GetProperty("repair").ValueKind == JsonValueKind.Object ? [null] : []);
            }

            return positions.Count == 1 && positions.Single() is not null;
        });
        var hashes = Nodes.Select(n => ContentHash.Of(n.DatabasePath)).ToList();
        hashes.Should().AllBe(hashes[0], "all replicas have the same content");
        return hashes[0];
    }

    public ValueTask DisposeAsync()
    {
        foreach (var node in Nodes)
        {
            node.Dispose();
        }

        if (!KeepsFiles)
        {
            _folder.Delete(recursive: true);
        }

        return ValueTask.CompletedTask;
    }
}
