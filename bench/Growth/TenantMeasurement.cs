using System.Diagnostics;
using System.Globalization;
using System.Security.Cryptography;
using DistDb.Bench.Compare;
using DistDb.Data;
using DistDb.Node.Api.Admin;
using DistDb.Node.Commands;
using DistDb.Tools;
using DistDb.Tools.Client;
using Microsoft.Data.Sqlite;

namespace DistDb.Bench.Growth;

/// <summary>The cases of a <see cref="TenantMeasurement"/>, in the order in which they run.</summary>
internal enum TenantCase
{
    /// <summary>The second scheduled backup, after writes to one database in a hundred, and a restore of one database from it.</summary>
    Backup,

    /// <summary>A migration of all databases, of which a fifth may be open.</summary>
    Migrate,

    /// <summary>New tokens beside 9,000 others. Later requests need a token.</summary>
    Token,

    /// <summary>A second node joins. The first one has no majority without it afterwards.</summary>
    Join,
}

/// <summary>
/// Measures an operator's tasks on one node with many databases, which is restarted for each case. It works with release 0.4.0 too.
/// Disposing kills the nodes and deletes their files.
/// </summary>
/// <param name="executable">The program of the nodes and the tools.</param>
/// <param name="progress">Gets each result at once, because a run takes minutes.</param>
internal sealed class TenantMeasurement(string executable, int databaseCount, TextWriter progress, CancellationToken cancellation)
    : IDisposable
{
    private const int StoredTokenCount = 9000;
    private const int NewTokenCount = 100;
    private const int TailEntries = 100;
    private const string Update = "UPDATE t SET i = i + 1 WHERE rowid = 1";

    private static readonly TimeSpan _requestTimeout = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan _waitMax = TimeSpan.FromHours(1);
    private static readonly TimeSpan _interval = TimeSpan.FromMilliseconds(100);

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-bench-");
    private readonly int _basePort = FreePorts.Find(2);
    private readonly List<PeerProcess> _nodes = [];
    private readonly OrderedDictionary<string, double> _results = [];
    private readonly ClusterClient _client = new(_requestTimeout);

    private Uri Address => AddressOf(0);

    /// <summary>Creates the databases, and runs the cases.</summary>
    /// <param name="kilobytes">The size of each database's rows.</param>
    /// <returns>The results, by their names with units.</returns>
    public async Task<OrderedDictionary<string, double>> RunAsync(int kilobytes, IEnumerable<TenantCase> cases)
    {
        await progress.WriteLineAsync($"{executable}: creating {databaseCount} databases").ConfigureAwait(false);
        await FillAsync(kilobytes).ConfigureAwait(false);
        foreach (var one in cases.Distinct().Order())
        {
            await StopAsync().ConfigureAwait(false);
            var measuring = one switch
            {
                TenantCase.Backup => BackUpAndRestoreAsync(),
                TenantCase.Migrate => MigrateAsync(),
                TenantCase.Token => CreateTokensAsync(),
                TenantCase.Join => JoinAsync(),
                _ => throw new UnreachableException(),
            };
            await measuring.ConfigureAwait(false);
        }

        return _results;
    }

    public void Dispose()
    {
        _nodes.ForEach(node => node.Dispose());
        _client.Dispose();
        _folder.Delete(recursive: true);
    }

    private static string Text(int number) => number.ToString(CultureInfo.InvariantCulture);

    private static string NameOf(int number) => "tenant" + Text(number);

    private async Task FillAsync(int kilobytes)
    {
        await StartAsync("--log-tail", Text(TailEntries)).ConfigureAwait(false);
        var fill = $"""
            CREATE TABLE t AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {Text(kilobytes)})
            SELECT i, randomblob(1000) AS value FROM n
            """;
        await Parallel
            .ForAsync(0, databaseCount, cancellation, async (number, _) =>
            {
                await ExecuteAsync("main", $"CREATE DATABASE {NameOf(number)}").ConfigureAwait(false);
                await ExecuteAsync(NameOf(number), fill).ConfigureAwait(false);
            })
            .ConfigureAwait(false);

        // While the log is complete, a new node executes it instead of copying the databases.
        for (var entries = 2 * databaseCount; entries < 3 * TailEntries; entries++)
        {
            await ExecuteAsync(NameOf(0), Update).ConfigureAwait(false);
        }

        await UntilAsync("the log is truncated", IsTruncatedAsync).ConfigureAwait(false);

        async Task<bool> IsTruncatedAsync() =>
            (await _client.GetStatusAsync(Address, cancellation).ConfigureAwait(false)).FirstLogIndex > 1;
    }

    private async Task BackUpAndRestoreAsync()
    {
        var (target, key) = (_folder.CreateSubdirectory("backups"), PathOf("backup.key"));
        await File.WriteAllTextAsync(key, RandomNumberGenerator.GetHexString(64, lowercase: true), cancellation).ConfigureAwait(false);
        File.SetUnixFileMode(key, UnixFileMode.UserRead);

        // The interval must leave time for the writes after the first backup is stored.
        var interval = $"{Text(10 + (databaseCount / 40))}s";
        await StartAsync("--backup-to", target.FullName, "--backup-every", interval, "--backup-key-file", key).ConfigureAwait(false);

        await UntilAsync("the first backup is complete", () => Task.FromResult(CountBackups() > 0)).ConfigureAwait(false);
        var old = ListFiles().Select(file => file.FullName).ToHashSet();
        await WriteSomeAsync().ConfigureAwait(false);

        // The node plans the next backup only after it has deleted the temporary files of the first.
        DateTimeOffset? begun = null;
        await UntilAsync("the second backup is planned", async () =>
            {
                begun = (await _client.GetStatusAsync(Address, cancellation).ConfigureAwait(false)).Backups?.NextAt;
                return begun > DateTimeOffset.UtcNow || CountBackups() > 1;
            })
            .ConfigureAwait(false);
        if (begun is null || CountBackups() > 1)
        {
            throw new ToolException("The second backup began before the writes were complete. Use fewer databases.", ExitCode.Failure);
        }

        await UntilAsync("the second backup is complete", () => Task.FromResult(CountBackups() > 1)).ConfigureAwait(false);
        Add("second backup, s", (DateTimeOffset.UtcNow - begun.Value).TotalSeconds);
        Add("second backup, MB", ListFiles().Where(file => file.Exists && !old.Contains(file.FullName)).Sum(file => file.Length) / 1e6);

        // A shell's counters include those of its children that have exited. The first line is "rchar: <bytes>".
        string[] restore = ["restore", "restored", "--source", NameOf(0), "--from", target.FullName, "--backup-key-file", key];
        var counters = await PeerProcess
            .RunAsync(
                null,
                "sh",
                ["-c", "\"$@\" >&2 && cat /proc/$$/io && :", "sh", executable, .. restore, "--url", $"{Address}"],
                cancellation
            )
            .ConfigureAwait(false);
        Add("restore of one, MB read", long.Parse(counters.Split(' ', '\n')[1], CultureInfo.InvariantCulture) / 1e6);

        int CountBackups() => File.ReadLines(_nodes[0].LogPath).Count(line => line.Contains("Backed up", StringComparison.Ordinal));
        IEnumerable<FileInfo> ListFiles() => target.EnumerateFiles("*", SearchOption.AllDirectories);
    }

    private async Task MigrateAsync()
    {
        const string Script = "CREATE TABLE orders(id INTEGER PRIMARY KEY, article TEXT); CREATE INDEX by_article ON orders(article);";
        var scripts = _folder.CreateSubdirectory("migrations").FullName;
        await File.WriteAllTextAsync(Path.Combine(scripts, "0001_orders.sql"), Script, cancellation).ConfigureAwait(false);
        await StartAsync("--open-databases", Text(Math.Max(16, databaseCount / 5))).ConfigureAwait(false);
        var started = Stopwatch.GetTimestamp();
        await RunToolAsync("migrate", scripts, "--databases", "tenant*").ConfigureAwait(false);
        Add("migrate, s", Stopwatch.GetElapsedTime(started).TotalSeconds);
    }

    private async Task CreateTokensAsync()
    {
        InsertTokens();
        await StartAsync().ConfigureAwait(false);
        var token = await RunToolAsync("token", "init", "--cluster-secret-file", PathOf("data/cluster.secret")).ConfigureAwait(false);
        using var admin = new ClusterClient(_requestTimeout, token.Trim());
        await CreateAsync("practice").ConfigureAwait(false);
        var before = _nodes[0].ProcessorTime;
        await CreateAsync("measured").ConfigureAwait(false);
        Add("new token, processor ms", (_nodes[0].ProcessorTime - before).TotalMilliseconds / NewTokenCount);

        async Task CreateAsync(string prefix)
        {
            for (var i = 0; i < NewTokenCount; i++)
            {
                var request = new TokenRequest(prefix + Text(i), "read", [NameOf(i % databaseCount)]);
                await admin.SendAsync<NewTokenAnswer>(Address, HttpMethod.Post, "/tokens", request, cancellation).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Writes tokens into the stopped node's file. Release 0.4.0 would need minutes to create them.</summary>
    private void InsertTokens()
    {
        var path = PathOf($"data/node-0/databases/{DatabaseName.Cluster}.db");
        using var connection = new SqliteConnection($"Data Source={path};Mode=ReadWrite;Pooling=False");
        connection.Open();
        using var insert = connection.CreateCommand();
        insert.CommandText = """
            WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < $tokens)
            INSERT INTO _distdb_tokens(name, hash, role, databases, created_ms)
            SELECT 'stored' || i, randomblob(32), 1, 'tenant' || (i % $databases), unixepoch() * 1000 FROM n
            """;
        insert.Parameters.AddWithValue("$tokens", StoredTokenCount);
        insert.Parameters.AddWithValue("$databases", databaseCount);
        insert.ExecuteNonQuery();
    }

    /// <summary>A new node is ready when it votes, for which it needs all databases.</summary>
    private async Task JoinAsync()
    {
        await StartAsync().ConfigureAwait(false);
        var (started, before) = (Stopwatch.GetTimestamp(), _nodes[0].ProcessorTime);
        await StartNextAsync(["node", "1", "0", "--join", $"{Address}"]).ConfigureAwait(false);
        Add("join, s", Stopwatch.GetElapsedTime(started).TotalSeconds);
        Add("join, sender's processor s", (_nodes[0].ProcessorTime - before).TotalSeconds);
        Add("join, new node's processor s", _nodes[1].ProcessorTime.TotalSeconds);
    }

    private Task StartAsync(params string[] options) => StartNextAsync(["master", "0", .. options]);

    /// <summary>Starts a node, and waits until it is ready.</summary>
    private async Task StartNextAsync(string[] arguments)
    {
        // A change feed would double the files, and the comparison after each start would run during the measurements.
        string[] settings = ["--changes-bytes", "0", "--verify-every", "0"];
        string[] all = [.. arguments, .. settings, "--base-port", Text(_basePort), "--data", PathOf("data")];
        var id = _nodes.Count;
        _nodes.Add(PeerProcess.Start(PathOf($"node-{id}.log"), null, executable, all));
        await UntilAsync($"node {id} is ready", async () =>
            {
                try
                {
                    await _client.SendAsync(AddressOf(id), HttpMethod.Get, "/health/ready", cancellation).ConfigureAwait(false);
                    return true;
                }
                catch (NodeFailure)
                {
                    return false;
                }
            })
            .ConfigureAwait(false);
    }

    private async Task StopAsync()
    {
        await _nodes[0].StopAsync(cancellation).ConfigureAwait(false);
        _nodes[0].Dispose();
        _nodes.Clear();
    }

    private async Task WriteSomeAsync()
    {
        for (var number = 0; number < databaseCount; number += 100)
        {
            await ExecuteAsync(NameOf(number), Update).ConfigureAwait(false);
        }
    }

    private Task<long> ExecuteAsync(string database, string sql) =>
        _client.RunAsync(Address, NodeRequest.Exec(sql) with { Database = database, Timeout = _requestTimeout }, cancellation);

    private Task<string> RunToolAsync(params string[] arguments) =>
        PeerProcess.RunAsync(null, executable, [.. arguments, "--url", $"{Address}"], cancellation);

    private Task UntilAsync(string what, Func<Task<bool>> condition) =>
        Waiting.UntilAsync(what, condition, _nodes, _waitMax, _interval, cancellation);

    private Uri AddressOf(int id) => new($"http://127.0.0.1:{Text(_basePort + id)}");

    private string PathOf(string name) => Path.Combine(_folder.FullName, name);

    private void Add(string name, double value)
    {
        _results[name] = value;
        progress.WriteLine($"  {name}: {Report.Number(value, "N2")}");
    }
}
