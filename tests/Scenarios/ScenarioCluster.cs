using DistDb.Data.Core;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Host;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Storage;
using DistDb.Tests.Simulator;
using DistDb.Tests.Support;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.Scenarios;

/// <summary>
/// The cluster of a <see cref="ScenarioAttribute"/>. The test triggers elections: the default timeouts are so long that there are no
/// others. <see cref="CheckAsync"/> checks the outcome of every write sent through this class.
/// </summary>
internal sealed class ScenarioCluster : SimulatedCluster
{
    private readonly Func<int, ReplicationOptions> _options;
    private readonly Func<int, DatabaseOptions> _databases;
    private readonly List<(string Token, Task<WriteResult> Result)> _writes = [];

    private ScenarioCluster(int size, Func<int, ReplicationOptions> options, Func<int, DatabaseOptions> databases)
    {
        (_options, _databases) = (options, databases);
        while (Size < size)
        {
            AddMachine();
        }
    }

    /// <summary>New at each call, or tests that run at the same time would share the memory budget of transactions.</summary>
    public static ReplicationOptions Options =>
        new()
        {
            Raft = new() { ElectionTimeoutTicksMin = 600, ElectionTimeoutTicksMax = 1000 },
            Log = new() { Storage = FaultyFile.Options },
            RequestTimeout = TimeSpan.FromSeconds(60),
            Writes = new() { ResendInterval = TimeSpan.FromMilliseconds(100) },

            // Transactions survive while a test holds messages back.
            Transactions = new() { LockSilence = TimeSpan.FromMinutes(1) },

            // Most tests should have no internal log entries.
            Maintenance = new() { VerifyInterval = TimeSpan.Zero },
        };

    public int Size => Machines.Count;

    /// <summary>A running node.</summary>
    public ClusterNode this[int node] => Machines[node].Node ?? throw new InvalidOperationException($"Node {node} is stopped.");

    /// <summary>Starts a cluster with node 0 as leader and the table <c>w(token, k UNIQUE)</c>.</summary>
    public static async Task<ScenarioCluster> StartAsync(
        Func<int, ReplicationOptions>? options = null,
        int size = 3,
        DatabaseOptions? databases = null,
        bool hasExtension = false,
        Func<int, LogArchiveOptions?>? archives = null
    )
    {
        var cluster = await FormAsync(options, size, databases, hasExtension, archives);
        (await cluster[0].WriteAsync("main", [Sql("CREATE TABLE w(token TEXT NOT NULL, k INTEGER UNIQUE)")], false, null, default))
            .Should()
            .BeOfType<WriteResult.Done>();
        await cluster.SettleAsync();
        return cluster;
    }

    /// <summary>Starts an empty cluster with node 0 as leader, and with the <see cref="NodeDependentExtension"/> if requested.</summary>
    public static async Task<ScenarioCluster> FormAsync(
        Func<int, ReplicationOptions>? options,
        int size = 3,
        DatabaseOptions? databases = null,
        bool hasExtension = false,
        Func<int, LogArchiveOptions?>? archives = null
    )
    {
        var shared = databases ?? new();
        var cluster = new ScenarioCluster(size, options ?? (_ => Options), node =>
            hasExtension ? shared with { Extensions = NodeDependentExtension.Create(node) } : shared
        );
        for (var node = 0; node < size; node++)
        {
            cluster.Machines[node].Archive = archives?.Invoke(node);
            await cluster.StartAsync(node);
        }

        await cluster.ElectAsync(0);
        await cluster.UntilAsync(
            () =>
                cluster.Running.All(n =>
                    (n.Readiness.IsReady || n.Readiness.AwaitsRestore)
                    && n.Topology.Membership.Members.All(m => m is { IsVoter: true, LogId: not 0 })
                ),
            "the membership is recorded, so that no more entries come by themselves"
        );
        return cluster;
    }

    public static Statement Sql(string sql, params SqlValue[] values) => new(sql, StatementParameters.FromPositional(values));

    /// <summary>Starts a stopped node with its existing files.</summary>
    /// <param name="node">The node.</param>
    /// <param name="given">Addresses of other nodes that the operator specifies.</param>
    public Task StartAsync(int node, params IEnumerable<(int Node, string Address)> given)
    {
        var settings = SettingsFor(Size) with { GivenAddresses = given.ToDictionary(g => new NodeId(g.Node), g => new Uri(g.Address)) };
        return Machines[node].StartAsync(settings, OptionsOf(node), _databases(node));
    }

    /// <summary>Starts node 0 as with <c>master 0</c>, however many nodes have joined since.</summary>
    public Task StartFounderAsync(bool hasNewSecret = false) =>
        Machines[0].StartAsync(SettingsFor(1) with { HasNewSecret = hasNewSecret }, _options(0) with { Raft = new() }, _databases(0));

    /// <summary>Starts a stopped node as with <c>--join</c>, or a new one if this is the next id.</summary>
    public Task JoinAsync(int node, bool isReadReplica = false)
    {
        var settings = new ClusterSettings(new Dictionary<NodeId, Uri> { [new(node)] = AddressOf(node) })
        {
            IsJoining = true,
            IsReadReplica = isReadReplica,
        };
        return (node < Size ? Machines[node] : AddMachine()).StartAsync(settings, OptionsOf(node), _databases(node));
    }

    /// <summary>Kills a node's process.</summary>
    public Task CrashAsync(int node)
    {
        Machines[node].Kill();
        return Machines[node].Ended;
    }

    /// <summary>Stops a node gracefully.</summary>
    public Task StopAsync(int node) => Machines[node].StopAsync(drains: false);

    /// <summary>Sets the time of day of all nodes ahead of the correct one.</summary>
    public void ShiftClocks(TimeSpan offset)
    {
        foreach (var machine in Machines)
        {
            machine.Clock.Offset = offset;
        }
    }

    /// <summary>Deletes all files of a stopped node.</summary>
    public void Wipe(int node) => Directory.Delete(NodeFolder.PathOf(Folder, new(node)), recursive: true);

    /// <summary>The folder with a node's files.</summary>
    public NodeFolder FolderOf(int node) => new(Folder, new(node));

    public string[] SnapshotFiles(int node) =>
        Directory.GetFileSystemEntries(Path.Combine(NodeFolder.PathOf(Folder, new(node)), "snapshots"));

    /// <summary>Deletes the databases of a stopped node, but not its log.</summary>
    public void WipeDatabase(int node) => Directory.Delete(DatabaseFolder(node), recursive: true);

    /// <summary>Copies a node's databases. Nothing may be written at the same time.</summary>
    public void SaveDatabase(int node)
    {
        Directory.CreateDirectory(SavedDatabase(node));
        foreach (var file in Directory.GetFiles(DatabaseFolder(node)).Where(f => !f.EndsWith("-shm", StringComparison.Ordinal)))
        {
            File.Copy(file, Path.Combine(SavedDatabase(node), Path.GetFileName(file)), overwrite: true);
        }
    }

    /// <summary>Restores a stopped node's databases from the copy, like a power failure that loses data SQLite has not synced.</summary>
    public void LoseUnsynced(int node)
    {
        Directory.Delete(DatabaseFolder(node), recursive: true);
        Directory.Move(SavedDatabase(node), DatabaseFolder(node));
    }

    /// <summary>
    /// Makes one of the given nodes the leader, by injecting a transfer request that seems to come from another node. Tries the nodes in
    /// turn, because one with an incomplete log cannot win. If none succeeds, tries all nodes, because any leader brings the others up to
    /// date.
    /// </summary>
    public async Task ElectAsync(params int[] nodes)
    {
        long? askedAt = null;
        var turn = 0;
        await UntilAsync(
            () =>
            {
                if (nodes.Any(n => this[n].Monitor.View.Role == Role.Leader))
                {
                    return true;
                }

                if (askedAt is not { } at || Time.GetElapsedTime(at) > TimeSpan.FromMilliseconds(500))
                {
                    askedAt = Time.GetTimestamp();
                    var asked =
                        turn < 4 * nodes.Length ? nodes : [.. nodes, .. Enumerable.Range(0, Size).Where(n => Machines[n].Node is not null)];
                    var node = asked[turn++ % asked.Length];
                    var other = (node + 1) % Size;
                    Network.Inject(
                        new(
                            other,
                            node,
                            new Node.Transport.RaftPeerMessage(new TimeoutNow(new(other), new(node), this[node].Monitor.View.Term))
                        )
                    );
                }

                return false;
            },
            $"node {string.Join(" or ", nodes)} leads"
        );
    }

    /// <summary>Inserts a row with a unique token.</summary>
    public Task<WriteResult> InsertAsync(int node, string token, long? k = null, string? id = null) =>
        WriteAsync(node, token, "INSERT INTO w(token, k) VALUES (?, ?)", id, k is { } value ? SqlValue.From(value) : SqlValue.Null);

    /// <summary>Runs a statement that inserts one row, with the token as its first parameter.</summary>
    public Task<WriteResult> WriteAsync(int node, string token, string sql, string? id = null, params SqlValue[] values)
    {
        var result = this[node].WriteAsync("main", [Sql(sql, [SqlValue.From(token), .. values])], false, id, CancellationToken.None);
        _writes.Add((token, result));
        return result;
    }

    /// <summary>Reads all tokens from a node.</summary>
    public async Task<List<string>> TokensAsync(int node, bool isStrong = false, long minIndex = 0)
    {
        var result = await this[node]
            .QueryAsync("main", Sql("SELECT token FROM w ORDER BY token"), isStrong, new(minIndex), CancellationToken.None);
        return [.. result.Should().BeOfType<QueryResult.Done>().Subject.Rows.Rows.Select(row => row[0].Text)];
    }

    public async Task<List<string>> UserTablesAsync(int node)
    {
        var result = await this[node]
            .QueryAsync(
                "main",
                Sql("SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE '\\_distdb%' ESCAPE '\\' ORDER BY name"),
                false,
                default,
                default
            );
        return [.. result.Should().BeOfType<QueryResult.Done>().Subject.Rows.Rows.Select(row => row[0].Text)];
    }

    /// <summary>Waits until a node stops because of an expected error, and returns the error.</summary>
    public async Task<string> FailureAsync(int node)
    {
        var process = Machines[node].Process!;
        await process.Node!.Execution!.WaitAsync(TimeSpan.FromMinutes(1), Time);
        (process.Node.HasFailed, process.HasStoppedItself).Should().Be((true, true));
        var failure = Failures.Should().Contain(failure => failure.Node == node).Which;
        Failures.RemoveAll(failure => failure.Node == node);
        return failure.Text;
    }

    /// <summary>Files in a node's quarantine folder.</summary>
    public string[] QuarantineFiles(int node) =>
        Path.Combine(NodeFolder.PathOf(Folder, new(node)), "quarantine") is var folder && Directory.Exists(folder)
            ? Directory.GetFiles(folder, "*", SearchOption.AllDirectories)
            : [];

    /// <summary>Truncates a stopped node's database file.</summary>
    public void Truncate(int node, int bytes)
    {
        MergeLog(node);
        using var file = File.OpenWrite(DatabasePath(node));
        file.SetLength(bytes);
    }

    /// <summary>Overwrites the page with the given text in a stopped node's database.</summary>
    public void OverwritePage(int node, string text)
    {
        MergeLog(node);
        FilePages.Overwrite(DatabasePath(node), text);
    }

    /// <summary>Replaces the database file of a running node with another node's.</summary>
    public void ReplaceFile(int node, int byNodes)
    {
        var draft = DatabasePath(node) + ".draft";
        using (var content = PinnedDatabase.Open("main", DatabasePath(byNodes), index: null))
        {
            content.CopyTo(draft);
        }

        File.Move(draft, DatabasePath(node), overwrite: true);
    }

    /// <summary>Moves the content of SQLite's WAL to the database file.</summary>
    private void MergeLog(int node) => Tamper(node, "PRAGMA wal_checkpoint(TRUNCATE)");

    /// <summary>Deletes a database of a stopped node.</summary>
    public void DeleteDatabase(int node, string database) => DatabaseFile.Delete(Path.Combine(DatabaseFolder(node), $"{database}.db"));

    /// <inheritdoc cref="FilePages.ChangeWithChecksums"/>
    public void Tamper(int node, string sql, string database = "main") =>
        FilePages.ChangeWithChecksums(DatabaseFile.PathIn(DatabaseFolder(node), database), sql);

    /// <summary>Waits until the cluster <see cref="SimulatedCluster.IsSettled"/>.</summary>
    public async Task SettleAsync()
    {
        await UntilAsync(() => IsSettled() && !Running.Any(node => node.Monitor.View.Repair is { CatchingUp: true }), "all nodes agree");

        // The last write may have been answered before it was committed to the files.
        await Task.WhenAll(Running.Select(n => n.Position.WaitForAsync(null, n.Position.Acknowledged, default)));
    }

    /// <summary>
    /// Restores the network and compares every response with every replica: successful writes must exist exactly once, failed ones must not
    /// exist, and all replicas must be identical.
    /// </summary>
    public async Task CheckAsync()
    {
        Network.Heal();
        foreach (var (token, result) in _writes)
        {
            await UntilAsync(() => result.IsCompleted, $"write {token} is answered");
        }

        await SettleAsync();
        var copies = Running.ToDictionary(node => node, node => CopyDatabase(node, "main", LibraryOf(node)));
        foreach (var (node, copy) in copies)
        {
            var rows = Tokens(copy);
            foreach (var token in _writes.GroupBy(w => w.Token))
            {
                var count = rows.GetValueOrDefault(token.Key);
                var results = token.Select(w => w.Result.Result).ToArray();
                if (results.Any(r => r is WriteResult.Done))
                {
                    count.Should().Be(1, $"node {node.Id} has write {token.Key}, which was answered as done");
                }
                else if (results.All(r => r is WriteResult.NotDone { Failure.Code: not FailureCode.OutcomeUnknown }))
                {
                    count.Should().Be(0, $"node {node.Id} does not have write {token.Key}, which was answered as not done");
                }
                else
                {
                    count.Should().BeLessThanOrEqualTo(1, $"node {node.Id} has write {token.Key} at most once");
                }
            }
        }

        copies.Values.Select(ContentHash.Of).Distinct().Should().ContainSingle("replicas are the same");
        copies.Values.Select(ContentHash.OfChanges).Distinct().Should().ContainSingle("those who follow changes are told the same by all");
        ThrowIfAnyNodeFailed();
    }

    protected override string Describe() => $"{base.Describe()}\n{string.Join('\n', Timeline.Lines)}";

    private static Dictionary<string, int> Tokens(string path)
    {
        using var connection = new SqliteConnection($"Data Source={path};Mode=ReadOnly;Pooling=False");
        connection.Open();
        using var command = connection.CreateCommand();
        command.CommandText = "SELECT token, count(*) FROM w GROUP BY token";
        using var reader = command.ExecuteReader();
        var tokens = new Dictionary<string, int>();
        while (reader.Read())
        {
            tokens.Add(reader.GetString(0), reader.GetInt32(1));
        }

        return tokens;
    }

    private SqliteLibrary LibraryOf(ClusterNode node) =>
        OptionsOf(node.Id.Value).SqliteLibraries.First(library => library.Version == node.Databases.SqliteVersion);

    /// <summary>A single node must start its own election, so it uses the normal timeouts.</summary>
    private ReplicationOptions OptionsOf(int node) => Size > 1 ? _options(node) : _options(node) with { Raft = new() };

    private string DatabaseFolder(int node) => Path.Combine(Folder, $"node-{node}", "databases");

    private string DatabasePath(int node) => Path.Combine(DatabaseFolder(node), "main.db");

    private string SavedDatabase(int node) => Path.Combine(Folder, $"saved-{node}");
}
