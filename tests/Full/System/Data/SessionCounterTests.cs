using System.Data;
using System.Data.Common;
using System.Text.Json;
using Dapper;
using DistDb.Data;
using DistDb.Tests.Support;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.System.Data;

/// <summary><c>last_insert_rowid()</c> and <c>changes()</c>. Microsoft.Data.Sqlite is the reference.</summary>
public sealed class SessionCounterTests(SharedCluster shared) : IClassFixture<SharedCluster>
{
    private const string Look = "SELECT last_insert_rowid(), changes()";
    private const string Log = "INSERT INTO log VALUES (last_insert_rowid(), changes())";
    private const string Many = "WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n LIMIT 300)";

    private static readonly string[] _schema =
    [
        "CREATE TABLE t (id INTEGER PRIMARY KEY, a UNIQUE)",
        "CREATE TABLE log (id, count)",
        "CREATE TABLE keyed (a PRIMARY KEY, id, count) WITHOUT ROWID",
        "CREATE TABLE defaults (a, id DEFAULT (last_insert_rowid()), count DEFAULT (changes()))",
        "CREATE TABLE watched (a)",
        $"CREATE TRIGGER first BEFORE INSERT ON watched BEGIN {Log}; UPDATE t SET a = a WHERE id < 3; {Log}; {Log}; END",
        $"CREATE TRIGGER last AFTER INSERT ON watched BEGIN {Log}; END",
        $"CREATE VIEW counters AS {Look}",
        "CREATE VIRTUAL TABLE texts USING fts5(a)",
    ];

    private static readonly string[] _statements =
    [
        "INSERT INTO t (a) VALUES (1), (2), (3)",
        Log,
        "UPDATE t SET a = a + 10",
        "INSERT INTO keyed VALUES (1, last_insert_rowid(), changes())",
        "DELETE FROM t WHERE 0",
        Log,
        "INSERT INTO t VALUES (0, 'zero')",
        "INSERT INTO t VALUES (-5, 'negative') RETURNING id, last_insert_rowid()",
        "INSERT OR IGNORE INTO t (a) VALUES (11)",
        "INSERT INTO t (a) VALUES (12), (13) ON CONFLICT DO UPDATE SET id = id",
        "INSERT INTO missing VALUES (1)",
        "CREATE TABLE later (a)",
        "INSERT INTO defaults (a) VALUES (1), (2)",
        "INSERT INTO t (a) VALUES (11)",
        "INSERT INTO t (a) VALUES ('undone'), (11)",
        Log,
        "UPDATE t SET a = a",
        "INSERT INTO watched VALUES (1), (2)",
        $"{Many} INSERT INTO later SELECT x FROM n",
        "INSERT INTO watched VALUES (3), (4)",
        "UPDATE later SET a = a",
        "INSERT INTO log SELECT * FROM counters",
        "INSERT INTO texts (rowid, a) VALUES (70, 'one'), (71, 'two')",
        Log,
        "SELECT * FROM counters",
        "SELECT * FROM log",
        "SELECT * FROM keyed",
        "SELECT * FROM defaults",
    ];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Connection_has_the_values_of_SQLite(bool isInTransaction)
    {
        var database = await CreateAsync($"provider_{isInTransaction}");
        await using var theirs = new SqliteConnection("Data Source=:memory:");
        await using var ours = new DistDbConnection($"Servers={shared.Cluster.Master.Address};Database={database}");
        (await RunAsync(ours)).Should().Equal(await RunAsync(theirs));
        await shared.Cluster.ConvergeAsync();

        async Task<List<string>> RunAsync(DbConnection connection)
        {
            await connection.OpenAsync();
            var seen = await TraceAsync(sql => ExecuteAsync(connection, sql), _schema);
            await using (var transaction = isInTransaction ? await connection.BeginTransactionAsync() : null)
            {
                seen.AddRange(await TraceAsync(sql => ExecuteAsync(connection, sql), _statements));
                await (transaction?.CommitAsync() ?? Task.CompletedTask);
            }

            seen.AddRange(await TraceAsync(sql => ExecuteAsync(connection, sql), [$"{Log}; {Log}; DELETE FROM keyed WHERE 0"]));
            await using (await connection.BeginTransactionAsync())
            {
                await ExecuteAsync(connection, $"{Log}; INSERT INTO t (a) VALUES (11)");
            }

            seen.AddRange(await TraceAsync(sql => ExecuteAsync(connection, sql), [Log, "SELECT * FROM log"]));
            return seen;
        }
    }

    [Theory]
    [InlineData("plain", "SELECT 1", "SELECT 1")]
    [InlineData("committed", "BEGIN", "COMMIT")]
    [InlineData("undone", "BEGIN IMMEDIATE", "ROLLBACK")]
    [InlineData("savepoint", "SAVEPOINT s", "ROLLBACK TO s")]
    public async Task Stream_has_the_values_of_SQLite(string name, string begin, string end)
    {
        var stream = new HranaClient(shared.Cluster.Master, await CreateAsync($"stream_{name}"));
        await using var theirs = new SqliteConnection("Data Source=:memory:");
        await theirs.OpenAsync();
        string[] all = [.. _schema, Log, begin, .. _statements, end, Log, "SELECT * FROM log", "COMMIT"];

        // SQLite's own value changes when it writes a full-text index at the end of a transaction.
        all = [.. all.Where(sql => name == "plain" || !sql.StartsWith("INSERT INTO texts", StringComparison.Ordinal))];
        (await TraceAsync(stream.ExecuteAsync, all)).Should().Equal(await TraceAsync(sql => ExecuteAsync(theirs, sql), all));
        await shared.Cluster.ConvergeAsync();
    }

    [Fact]
    public async Task Stream_keeps_the_values_around_a_batch()
    {
        var stream = new HranaClient(shared.Cluster[1], await CreateAsync("batch", "CREATE TABLE log (id, count)"));
        await stream.ExecuteAsync("INSERT INTO log (rowid) VALUES (7), (8)");
        var steps = ((string[])["BEGIN", Log, "COMMIT"]).Select(
            (sql, i) => new { stmt = new { sql }, condition = i == 0 ? null : new { type = "ok", step = i - 1 } }
        );
        await stream.SendAsync(new { type = "batch", batch = new { steps } });
        (await stream.ExecuteAsync($"{Look}, * FROM log WHERE id")).Should().Be("9 1 8 2");
        (await new HranaClient(shared.Cluster[1], "batch").ExecuteAsync(Look)).Should().Be("0 0", "each stream has its own");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Values_survive_a_lost_response_and_a_failover()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        var leader = await cluster.FindLeaderAsync();
        var requests = new RecordingTransport();
        var servers = string.Join(',', cluster.Nodes.OrderBy(node => node != leader).Select(node => node.Address));
        await using var source = requests.CreateSource($"Servers={servers};Command Timeout=120");
        await using var connection = await source.OpenConnectionAsync();
        await connection.ExecuteAsync("CREATE TABLE log (id, count)");
        await cluster.ConvergeAsync();
        var stream = new HranaClient(cluster.Nodes.First(node => node != leader));
        await stream.ExecuteAsync("INSERT INTO log (rowid) VALUES (1), (2), (3)");
        requests.LoseNextAnswer(then: leader.Kill);

        await connection.ExecuteAsync("INSERT INTO log (rowid) VALUES (7), (8)");

        (await ExecuteAsync(connection, Look)).Should().Be("8 2");
        (await ExecuteAsync(connection, $"{Log} RETURNING *")).Should().Be("8 2");
        (await stream.ExecuteAsync($"{Log} RETURNING *")).Should().Be("3 3");
        await using var reading = connection.BeginTransaction(DistDbTransactionMode.ReadOnly);
        (await ExecuteAsync(connection, Look)).Should().Be("9 1");
    }

    [Theory]
    [InlineData("last_insert_rowid", """ "command":"query","query":"SELECT last_insert_rowid()" """)]
    [InlineData("changes", """ "command":"run","query":"SELECT changes()" """)]
    [InlineData("last_insert_rowid", """ "command":"exec","query":"INSERT INTO alone (a) VALUES (last_insert_rowid())" """)]
    [InlineData("changes", """ "command":"insert","table":"alone","data":{"a":1} """)]
    [InlineData(
        "last_insert_rowid",
        """ "command":"exec","transaction":[{"query":"DELETE FROM alone"},{"query":"SELECT changes(), last_insert_rowid()"}] """
    )]
    public async Task Request_without_a_connection_is_rejected(string function, string fields)
    {
        await shared.Cluster.Master.ExecAsync("CREATE TABLE IF NOT EXISTS alone (a, b DEFAULT (changes()))");
        var answer = await shared.Cluster.Master.PostAsync($"{{{fields}}}");
        (answer.Status, answer.Code).Should().Be((400, "sql_error"));
        answer.Detail.Should().StartWith($"{function}() is unknown");
    }

    [Fact]
    public async Task Requests_use_earlier_statements_or_the_counters_of_the_client()
    {
        var (node, database) = (shared.Cluster[1], await CreateAsync("http", "CREATE TABLE log (id UNIQUE, count)"));
        var within = await node.PostAsync(
            $$"""{"command":"exec","database":"http","transaction":[{"query":"INSERT INTO log VALUES (5, 0)"},{"query":"{{Look}}"}]}"""
        );
        within.Json.GetProperty("results")[1].GetProperty("rows").GetRawText().Should().Be("[[1,1]]");
        within.Json.TryGetProperty("counters", out _).Should().BeFalse();

        var body = $$$"""{"command":"exec","database":"http","query":"{{{Log}}}","counters":{"last_insert_rowid":40,"changes":3}}""";
        (await node.PostAsync(body)).Json.GetProperty("counters").GetRawText().Should().Be("""{"last_insert_rowid":2,"changes":1}""");
        (await node.PostAsync(body)).Json.GetProperty("counters").GetRawText().Should().Be("""{"last_insert_rowid":40,"changes":0}""");

        var begun = await node.PostAsync("/transactions", JsonSerializer.Serialize(new { database }));
        (await StepAsync(Look)).Detail.Should().Contain("is unknown");
        (await StepAsync("INSERT INTO log VALUES (6, 0)")).IsOk.Should().BeTrue();
        (await StepAsync(Look)).Text.Should().Contain("[[3,1]]");
        (await StepAsync("INSERT INTO log VALUES (7, 0)", "COMMIT")).Detail.Should().Contain("Statement 1 begins or ends");
        (await StepAsync(Look)).Text.Should().Contain("[[3,1]]", "a rejected request changes nothing");

        Task<Support.Answer> StepAsync(params string[] queries) =>
            node.PostAsync(
                $"/transactions/{begun.Json.GetProperty("id")}",
                JsonSerializer.Serialize(new { statements = queries.Select(query => new { query }) })
            );
    }

    [Fact]
    public async Task Repeated_commit_has_the_final_rowid_too()
    {
        var (node, database) = (shared.Cluster[1], await CreateAsync("repeated", "CREATE TABLE t (a)"));
        var begun = await node.PostAsync(
            "/transactions",
            $$"""{"database":"{{database}}","mode":"concurrent","statements":[{"query":"INSERT INTO t VALUES ('own')"}]}"""
        );
        await node.PostAsync($$"""{"command":"exec","database":"{{database}}","query":"INSERT INTO t VALUES ('other')"}""");

        for (var attempt = 0; attempt < 2; attempt++)
        {
            var commit = await node.PostAsync(
                $"/transactions/{begun.Json.GetProperty("id")}",
                """{"commit":true,"counters":{"last_insert_rowid":1,"changes":1}}"""
            );
            commit.Json.GetProperty("counters").GetRawText().Should().Be("""{"last_insert_rowid":2,"changes":1}""");
        }
    }

    [Theory]
    [InlineData("1")]
    [InlineData("""{"changes":-1}""")]
    [InlineData("""{"changes":1,"changes":2}""")]
    [InlineData("""{"last_insert_rowid":1.5}""")]
    [InlineData("""{"rowid":1}""")]
    public async Task Invalid_counters_are_rejected(string counters)
    {
        var answer = await shared.Cluster.Master.PostAsync($$"""{"command":"query","query":"SELECT 1","counters":{{counters}}}""");
        answer.Code.Should().Be("bad_request");
    }

    /// <summary>Executes statements, and returns the result of each with the values after it.</summary>
    private static async Task<List<string>> TraceAsync(Func<string, Task<string>> execute, string[] statements)
    {
        List<string> seen = [];
        foreach (var sql in statements)
        {
            var result = await execute(sql);
            seen.Add($"{sql}: {(result.StartsWith("error", StringComparison.Ordinal) ? "error" : result)}; then {await execute(Look)}");
        }

        return seen;
    }

    private static async Task<string> ExecuteAsync(DbConnection connection, string sql)
    {
        try
        {
            return string.Join(
                ' ',
                (await connection.QueryAsync(sql, commandType: CommandType.Text)).SelectMany(row =>
                    ((IDictionary<string, object>)row).Values
                )
            );
        }
        catch (DbException e)
        {
            return $"error: {e.Message}";
        }
    }

    private async Task<string> CreateAsync(string database, string? schema = null)
    {
        database = database.ToLowerInvariant();
        await using var connection = new DistDbConnection($"Servers={shared.Cluster.Master.Address}");
        await connection.ExecuteAsync($"CREATE DATABASE {database}");
        connection.ChangeDatabase(database);
        await connection.ExecuteAsync(schema ?? "SELECT 1");
        await shared.Cluster.ConvergeAsync();
        return database;
    }
}
