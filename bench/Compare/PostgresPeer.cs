using System.Globalization;
using DistDb.Node.Machine.Telemetry;
using DistDb.Tools;

namespace DistDb.Bench.Compare;

/// <summary>
/// PostgreSQL with a primary and two standbys. Each commit waits until one standby has flushed it to disk. The load generator is pgbench
/// with prepared statements.
/// </summary>
/// <param name="folder">Folder for the nodes' files; every user must be able to enter it.</param>
internal sealed class PostgresPeer(string folder) : Peer
{
    private const int ReadableRows = 1000;
    private const string User = "postgres";

    private readonly int _basePort = FreePorts.Find(ComparedNodeCount);
    private int _runs;

    public override string Name => "postgresql";

    /// <summary>The port of the node that accepts writes.</summary>
    public int PrimaryPort => _basePort;

    /// <summary>
    /// The folder of its programs: <c>POSTGRES_BIN</c>, or that of Debian's newest version. Otherwise they are found through the path.
    /// </summary>
    public static string Programs { get; } =
        Environment.GetEnvironmentVariable("POSTGRES_BIN") is { Length: > 0 } chosen ? chosen + "/"
        : Directory.Exists("/usr/lib/postgresql")
            ? Directory
                .EnumerateDirectories("/usr/lib/postgresql")
                .OrderBy(path => int.Parse(Path.GetFileName(path), CultureInfo.InvariantCulture))
                .Last() + "/bin/"
        : "";

    public override string? Describe(Job job) =>
        job switch
        {
            Job.Write => "prepared INSERT, quorum commit of one standby",
            Job.Read => "prepared SELECT by key",
            _ => null,
        };

    public override async Task StartAsync(CancellationToken cancellation)
    {
        await RunAsync("initdb", ["-D", DataOf(0), "-A", "trust", "--no-sync"], cancellation).ConfigureAwait(false);
        Start(0, "-c", "synchronous_standby_names=ANY 1 (s1,s2)", "-c", "wal_level=replica");
        await WaitUntilReadyAsync(0, cancellation).ConfigureAwait(false);
        for (var id = 1; id < NodeCount; id++)
        {
            await RunAsync("pg_basebackup", ["-h", "127.0.0.1", "-p", PortOf(0), "-D", DataOf(id), "-R", "--no-sync"], cancellation)
                .ConfigureAwait(false);
            Start(id, "-c", $"primary_conninfo=host=127.0.0.1 port={Route?.Invoke(PrimaryPort) ?? PrimaryPort} application_name=s{id}");
        }

        await Waiting
            .UntilAsync(
                "both standbys are streaming",
                async () =>
                    (
                        await SqlAsync("SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'", cancellation)
                            .ConfigureAwait(false)
                    ).Trim() == "2",
                Running,
                cancellation
            )
            .ConfigureAwait(false);
        await SqlAsync("CREATE TABLE bench_writes (id bigserial PRIMARY KEY, client int, value text)", cancellation).ConfigureAwait(false);
        await SqlAsync("CREATE TABLE bench_reads (id int PRIMARY KEY, value text)", cancellation).ConfigureAwait(false);
        await SqlAsync($"INSERT INTO bench_reads SELECT i, repeat('v', 100) FROM generate_series(1, {ReadableRows}) i", cancellation)
            .ConfigureAwait(false);
        await SqlAsync("VACUUM ANALYZE", cancellation).ConfigureAwait(false);
    }

    public override async Task<Sample> RunAsync(Job job, bool throughFollower, int clients, LoadTime load, CancellationToken cancellation)
    {
        var run = Directory.CreateDirectory(Path.Combine(folder, string.Create(CultureInfo.InvariantCulture, $"pgbench-{++_runs}")));
        run.UnixFileMode |= UnixFileMode.OtherRead | UnixFileMode.OtherWrite | UnixFileMode.OtherExecute;
        var script = Path.Combine(run.FullName, "script.sql");
        await File.WriteAllTextAsync(
                script,
                job == Job.Write
                    ? $"INSERT INTO bench_writes (client, value) VALUES (:client_id, '{new string('v', 100)}');\n"
                    : $"\\set id random(1, {ReadableRows})\nSELECT id, value FROM bench_reads WHERE id = :id;\n",
                cancellation
            )
            .ConfigureAwait(false);
        var seconds = (int)Math.Ceiling((load.WarmUp + load.Measured).TotalSeconds);
        var prefix = Path.Combine(run.FullName, "log");
        await RunAsync(
                "pgbench",
                [
                    "-h",
                    "127.0.0.1",
                    "-p",
                    PortOf(0),
                    "-n",
                    "-M",
                    "prepared",
                    "-f",
                    script,
                    "-c",
                    Text(clients),
                    "-j",
                    Text(Math.Min(clients, Environment.ProcessorCount)),
                    "-T",
                    Text(seconds),
                    "-l",
                    $"--log-prefix={prefix}",
                    "postgres",
                ],
                cancellation
            )
            .ConfigureAwait(false);
        var sample = Read(run, load);
        run.Delete(recursive: true);
        return sample;
    }

    /// <summary>
    /// Parses pgbench's log. Each line is a transaction: client, number, latency in microseconds, script, and end time in seconds and
    /// microseconds. The first transactions end when all clients are connected, which can take seconds.
    /// </summary>
    private static Sample Read(DirectoryInfo run, LoadTime load)
    {
        var transactions = run.EnumerateFiles("log.*")
            .SelectMany(file => File.ReadLines(file.FullName))
            .Select(line => line.Split(' '))
            .Select(fields =>
                (
                    Ended: TimeSpan.FromSeconds(Number(fields[4])) + TimeSpan.FromMicroseconds(Number(fields[5])),
                    Latency: TimeSpan.FromMicroseconds(Number(fields[2]))
                )
            )
            .ToList();
        var begin = transactions.Min(t => t.Ended) + load.WarmUp;
        var latencies = new LatencyHistogram();
        transactions.Where(t => t.Ended >= begin && t.Ended < begin + load.Measured).ToList().ForEach(t => latencies.Add(t.Latency));
        return new(
            latencies.Count / load.Measured.TotalSeconds,
            latencies.Percentile(0.50).TotalMilliseconds,
            latencies.Percentile(0.99).TotalMilliseconds,
            0
        );

        static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);
    }

    private static Task<string> RunAsync(string program, IEnumerable<string> arguments, CancellationToken cancellation) =>
        PeerProcess.RunAsync(User, Programs + program, arguments, cancellation);

    private Task<string> SqlAsync(string sql, CancellationToken cancellation) =>
        RunAsync(
            "psql",
            ["-h", "127.0.0.1", "-p", PortOf(0), "-X", "-A", "-t", "-v", "ON_ERROR_STOP=1", "-c", sql, "postgres"],
            cancellation
        );

    private string DataOf(int id) => Path.Combine(folder, string.Create(CultureInfo.InvariantCulture, $"p{id}"));

    private string PortOf(int id) => Text(_basePort + id);

    private void Start(int id, params IEnumerable<string> settings) =>
        Nodes[id] = PeerProcess.Start(
            Path.Combine(folder, string.Create(CultureInfo.InvariantCulture, $"postgres-{id}.log")),
            User,
            Programs + "postgres",
            [
                "-D",
                DataOf(id),
                "-p",
                PortOf(id),
                "-c",
                "listen_addresses=127.0.0.1",
                "-c",
                $"unix_socket_directories={DataOf(id)}",
                "-c",
                "max_connections=600",
                .. settings,
            ]
        );

    private Task WaitUntilReadyAsync(int id, CancellationToken cancellation) =>
        Waiting.UntilAsync(
            "PostgreSQL accepts connections",
            async () =>
            {
                try
                {
                    await RunAsync("pg_isready", ["-h", "127.0.0.1", "-p", PortOf(id)], cancellation).ConfigureAwait(false);
                    return true;
                }
                catch (ToolException)
                {
                    return false;
                }
            },
            Running,
            cancellation
        );
}
