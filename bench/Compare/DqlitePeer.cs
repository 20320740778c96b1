using System.Diagnostics;
using System.Net.Sockets;
using DistDb.Node.Machine.Telemetry;
using DistDb.Tools;
using static DistDb.Bench.Compare.DqliteConnection;

namespace DistDb.Bench.Compare;

/// <summary>A dqlite cluster of three voters, with the tables of <see cref="Workload"/>. Only its leader serves clients.</summary>
/// <param name="folder">Folder for the nodes' files.</param>
/// <param name="electionTimeoutMs">The shortest election timeout; null for the default.</param>
internal sealed class DqlitePeer(string folder, int? electionTimeoutMs) : ElectingPeer(portsPerNode: 1)
{
    private const int RowCount = 1000;

    /// <summary>The id of a connection's first database, and of its first statement.</summary>
    private const int First = 0;

    // The word before a statement's parameters has their count in its lowest byte, and then their types.
    private const int OneInteger = 0x01_01;
    private const int IntegerAndText = 0x03_01_02;

    private static readonly string _value = new('v', 100);
    private static readonly byte[] _open = Request(Kind.Open, "bench", 0, "volatile");

    public override string Name => "dqlite";

    public override string? Describe(Job job) =>
        job switch
        {
            Job.Write => "INSERT INTO bench_writes (client, value) VALUES (?, ?)",
            Job.Read => "SELECT id, value FROM bench_reads WHERE id = ?",
            _ => null,
        };

    public override async Task<Sample> RunAsync(Job job, bool throughFollower, int clients, LoadTime load, CancellationToken cancellation)
    {
        var (leader, clock, all) = (await FindLeaderAsync(cancellation), Stopwatch.StartNew(), new LatencyHistogram());
        var errorCount = 0;
        Array.ForEach(await Task.WhenAll(Enumerable.Range(0, clients).Select(RunClientAsync)), all.Add);
        return new(
            all.Count / load.Measured.TotalSeconds,
            all.Percentile(0.5).TotalMilliseconds,
            all.Percentile(0.99).TotalMilliseconds,
            errorCount
        );

        async Task<LatencyHistogram> RunClientAsync(int client)
        {
            using var connection = new DqliteConnection();
            var (request, latencies) = (await PrepareAsync(connection, leader, job, client, cancellation), new LatencyHistogram());
            while (clock.Elapsed is var sentAt && sentAt < load.WarmUp + load.Measured)
            {
                try
                {
                    if ((await connection.SendAsync(request, cancellation)).Length < _value.Length && job == Job.Read)
                    {
                        throw new ToolException("A read of dqlite has not found its row.", ExitCode.Failure);
                    }
                }
                catch (IOException e) when (e.Message == "dqlite: checkpoint in progress")
                {
                    // dqlite occasionally refuses a write for this reason. It counts as an error instead of ending the comparison.
                    Interlocked.Increment(ref errorCount);
                    continue;
                }

                if (sentAt >= load.WarmUp)
                {
                    latencies.Add(clock.Elapsed - sentAt);
                }
            }

            return latencies;
        }
    }

    protected override void Start(int id)
    {
        var program = Environment.GetEnvironmentVariable("DQLITE_NODE")
            ?? throw new ToolException("DQLITE_NODE is not set. Use bench/compare.sh, which builds a node of dqlite.", ExitCode.Failure);
        var own = Directory.CreateDirectory(Path.Combine(folder, Text(id))).FullName;
        string[] timeout = electionTimeoutMs is { } ms ? [Text(ms)] : [];

        // The node with the id 1 founds the cluster.
        Nodes[id] = PeerProcess.Start(own + ".log", null, program, [Text(id + 1), AddressOf(id).Authority, own, .. timeout]);
    }

    protected override async Task PrepareAsync(CancellationToken cancellation)
    {
        const int Voter = 0;
        using var connection = new DqliteConnection();
        await connection.ConnectAsync(BasePort + await FindLeaderAsync(cancellation), cancellation);
        for (var id = 1; id < NodeCount; id++)
        {
            await connection.SendAsync(Request(Kind.Add, id + 1, AddressOf(id).Authority), cancellation);
            await connection.SendAsync(Request(Kind.Assign, id + 1, Voter), cancellation);
        }

        var script = $"""
            CREATE TABLE bench_writes (id INTEGER PRIMARY KEY, client INTEGER, value TEXT);
            CREATE TABLE bench_reads (id INTEGER PRIMARY KEY, value TEXT);
            WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n LIMIT {RowCount})
            INSERT INTO bench_reads SELECT i, '{_value}' FROM n
            """;
        await connection.SendAsync(_open, cancellation);
        await connection.SendAsync(Request(Kind.ExecSql, First, script), cancellation);
    }

    protected override Task WaitUntilReadyAsync(CancellationToken cancellation) =>
        Waiting.UntilAsync(
            "dqlite's nodes answer",
            async () => !(await ReadLeadersAsync(cancellation)).Contains(null),
            Running,
            cancellation
        );

    protected override Task WaitUntilFollowsAsync(int id, CancellationToken cancellation) =>
        Waiting.UntilAsync(
            "dqlite's node has a leader",
            async () => (await ReadLeadersAsync(cancellation))[id] >= 0,
            Running,
            cancellation
        );

    protected override async Task<int> FindLeaderAsync(CancellationToken cancellation)
    {
        int? leader = null;
        await Waiting.UntilAsync(
            "dqlite has a leader",
            async () => (leader = (await ReadLeadersAsync(cancellation)).Where((named, id) => named == id).FirstOrDefault()) is not null,
            Running,
            cancellation
        );
        return leader!.Value;
    }

    protected override async Task<bool> TryWriteAsync(int id, CancellationToken cancellation)
    {
        using var connection = new DqliteConnection();
        await connection.SendAsync(await PrepareAsync(connection, id, Job.Write, client: 0, cancellation), cancellation);
        return true;
    }

    /// <summary>Connects to a node and prepares a statement. Returns the request that executes it.</summary>
    private async Task<byte[]> PrepareAsync(DqliteConnection connection, int id, Job job, int client, CancellationToken cancellation)
    {
        await connection.ConnectAsync(BasePort + id, cancellation);
        await connection.SendAsync(_open, cancellation);
        await connection.SendAsync(Request(Kind.Prepare, First, Describe(job)!), cancellation);
        return job == Job.Write
            ? Request(Kind.Exec, First, IntegerAndText, client, _value)
            : Request(Kind.Query, First, OneInteger, client % RowCount);
    }

    /// <summary>The leader that each node knows: -1 for none, and null if the node does not listen yet.</summary>
    private Task<int?[]> ReadLeadersAsync(CancellationToken cancellation)
    {
        return Task.WhenAll(Enumerable.Range(BasePort, NodeCount).Select(ReadAsync));

        async Task<int?> ReadAsync(int port)
        {
            using var connection = new DqliteConnection();
            try
            {
                await connection.ConnectAsync(port, cancellation);
            }
            catch (SocketException)
            {
                return null;
            }

            return (await connection.SendAsync(Request(Kind.Leader, 0), cancellation)).Span[0] - 1;
        }
    }
}
