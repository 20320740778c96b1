using Dapper;
using DistDb.Data;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Sqlite;

/// <summary>
/// Runs two processes of a <see cref="ConcurrentProgram"/> on a SQLite file and on DistDb, and compares their invariants: a counter,
/// gapless numbers, and a queue whose jobs run once. The suite libsql does the same through libSQL's client.
/// </summary>
public sealed class ConcurrentProgramTests(SharedCluster shared) : IClassFixture<SharedCluster>, IDisposable
{
    private const int Count = 2 * ConcurrentProgram.ThreadCount * ConcurrentProgram.RoundCount;
    private const int InvoiceCount = Count - (Count / ConcurrentProgram.RollbackInterval);

    private const string Invariants = """
        SELECT format(
            'counter %d; %d invoices with %d numbers up to %d; %d jobs have run once',
            (SELECT value FROM counter), count(*), count(DISTINCT number), max(number), (SELECT count(*) FROM jobs WHERE runs = 1)
        ) FROM invoices
        """;

    private static readonly string _schema = $"""
        CREATE TABLE counter (value); INSERT INTO counter VALUES (0);
        CREATE TABLE invoices (number);
        CREATE TABLE jobs (id INTEGER PRIMARY KEY, runs DEFAULT 0);
        WITH RECURSIVE n(id) AS (VALUES (1) UNION ALL SELECT id + 1 FROM n WHERE id < {Count}) INSERT INTO jobs (id) SELECT id FROM n
        """;

    private static readonly string _expected =
        $"counter {Count}; {InvoiceCount} invoices with {InvoiceCount} numbers up to {InvoiceCount}; {Count} jobs have run once";

    private static readonly string _program = $"dotnet '{typeof(Program).Assembly.Location}' concurrent";

    private readonly string _directory = Directory.CreateTempSubdirectory("distdb-concurrent-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    /// <summary>Checks the program and the expected values, not DistDb.</summary>
    [Fact]
    [Trait("Suite", "large")]
    public async Task A_file_keeps_the_invariants()
    {
        ReplicatedFile.Run($"{_directory}/plain.db", $"PRAGMA journal_mode = WAL; {_schema}");

        await RunAsync(OnFile("plain.db"), OnFile("plain.db"));

        $"{ReplicatedFile.Run($"{_directory}/plain.db", Invariants)}".Should().Be(_expected);
    }

    [Fact]
    public async Task Bridge_and_provider_keep_the_invariants_that_a_file_keeps()
    {
        var throughBridge = await RunOnClusterAsync("bridge", Bridge(node: 0), Bridge(node: 1));
        var throughProvider = await RunOnClusterAsync("provider", Provider(writeNode: 0, readNode: 2), Provider(writeNode: 1, readNode: 0));

        new[] { throughBridge, throughProvider }.Should().Equal(_expected, _expected);

        string Bridge(int node) =>
            $"distdb run --url {shared.Cluster[node].Address} --file ./{node}.db --database bridge -- {OnFile($"{node}.db")}";

        string Provider(int writeNode, int readNode) =>
            $"{_program} '{ConnectionString(writeNode, "provider")}' '{ConnectionString(readNode, "provider")}'";
    }

    private static string OnFile(string name) => $"{_program} 'Data Source={name}' 'Data Source={name}'";

    private string ConnectionString(int node, string database) => $"Servers={shared.Cluster[node].Address};Database={database}";

    /// <returns>The invariants afterwards.</returns>
    private async Task<string> RunOnClusterAsync(string database, params string[] commands)
    {
        (await shared.Cluster.Master.ExecAsync($"CREATE DATABASE {database}")).IsOk.Should().BeTrue();
        await using var connection = new DistDbConnection(ConnectionString(node: 0, database));
        await connection.ExecuteAsync(_schema);
        await RunAsync(commands);
        return await connection.QuerySingleAsync<string>(Invariants);
    }

    private async Task RunAsync(params string[] commands)
    {
        var runs = commands.Select(command => BashCommand.RunAsync(_directory, command, ("XDG_DATA_HOME", _directory)));
        foreach (var (exitCode, output) in await Task.WhenAll(runs))
        {
            exitCode.Should().Be(0, "{0}", output);
        }
    }
}
