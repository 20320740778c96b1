using DistDb.Tests.Support;
using DistDb.Tools;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.System.Data;

/// <summary>All clients with a session give the same answers as SQLite to statements about transactions and settings.</summary>
public sealed class SessionDifferentialTests(SharedCluster shared) : IClassFixture<SharedCluster>
{
    private static readonly int _statementCount = TestSize.Of(small: 200, large: 500);

    private static readonly string[] _schema =
    [
        // A new Hrana stream accepts one ROLLBACK without a transaction.
        "BEGIN",
        "CREATE TABLE parent (id INTEGER PRIMARY KEY)",
        "CREATE TABLE child (parent INT REFERENCES parent ON DELETE CASCADE)",
        "CREATE TABLE late (parent INT REFERENCES parent DEFERRABLE INITIALLY DEFERRED)",
        "COMMIT",
    ];

    private static readonly string[] _anywhere =
    [
        "INSERT INTO parent VALUES (#)",
        "INSERT OR ROLLBACK INTO parent VALUES (#)",
        "INSERT INTO parent VALUES (# + 10), (#)",
        "INSERT INTO child VALUES (#) RETURNING parent",
        "INSERT INTO late VALUES (#)",
        "INSERT INTO missing VALUES (#)",
        "DELETE FROM late",
        "DELETE FROM parent WHERE id % 5 = #",
        "WITH gone AS (SELECT #) DELETE FROM child WHERE parent IN gone",
        "SELECT (SELECT total(id) FROM parent) || '', (SELECT count(*) FROM child), (SELECT count(*) FROM late)",
        "/* a comment */ SELECT id FROM parent ORDER BY id",
        "CREATE TABLE extra (a)",
        "DROP TABLE extra",
        "PRAGMA user_version = #",
        "PRAGMA user_version",
        "PRAGMA foreign_keys",
        "PRAGMA foreign_keys = ON",
        "PRAGMA defer_foreign_keys",
        "PRAGMA legacy_alter_table",
        "PRAGMA legacy_alter_table = yes",
        "PRAGMA legacy_alter_table(0)",
        "PRAGMA query_only",
        "PRAGMA query_only = OFF",
        "PRAGMA query_only = 0",
        "PRAGMA main.query_only = 1",
        "BEGIN",
        "begin immediate transaction",
        "COMMIT",
        "END",
        "ROLLBACK",
        "SAVEPOINT a",
        "SAVEPOINT \"b\"",
        "RELEASE A",
        "RELEASE SAVEPOINT b",
        "ROLLBACK TO a",
        "ROLLBACK TO b",
    ];

    /// <summary>Scripts in which the clients once differed from SQLite.</summary>
    private static readonly string[] _scripts =
    [
        "BEGIN; INSERT INTO missing VALUES (1); ROLLBACK",
        "INSERT INTO parent VALUES (1); INSERT INTO child VALUES (1); PRAGMA foreign_keys=OFF; BEGIN; PRAGMA foreign_keys=ON; COMMIT; "
            + "DELETE FROM parent; SELECT * FROM child; PRAGMA foreign_keys; PRAGMA foreign_keys=ON",
        "BEGIN; PRAGMA defer_foreign_keys=ON; PRAGMA defer_foreign_keys; COMMIT; PRAGMA defer_foreign_keys",
        "SAVEPOINT a; INSERT INTO late VALUES (2); RELEASE a; INSERT INTO parent VALUES (2); RELEASE a; ROLLBACK; SELECT * FROM late",
        "BEGIN; INSERT INTO late VALUES (3); SAVEPOINT b; COMMIT; INSERT INTO parent VALUES (3); ROLLBACK TO b; COMMIT; ROLLBACK",
        "PRAGMA foreign_keys=OFF; INSERT INTO late VALUES (4); PRAGMA foreign_keys=ON; "
            + "BEGIN; INSERT INTO late VALUES (4); INSERT INTO parent VALUES (4); COMMIT; SELECT * FROM late",
        "BEGIN; PRAGMA legacy_alter_table=ON; COMMIT; PRAGMA legacy_alter_table",
        .. "0x1 1.0 1e0 +2 0.5 -1 256 0x100 0x80000001 4294967297 '1x' 'x1' full"
            .Split(' ')
            .Select(value => $"PRAGMA query_only = {value}; PRAGMA query_only"),
        "PRAGMA query_only=ON; DELETE FROM child; BEGIN; DELETE FROM child; COMMIT; SELECT * FROM child",
    ];

    public static TheoryData<string> Kinds => [.. SessionClient.Kinds];

    public static MatrixTheoryData<string, int> KindsAndSeeds => new(SessionClient.Kinds, TestSize.Seeds(small: 1, large: 20));

    [Theory]
    [MemberData(nameof(Kinds))]
    public Task Known_scripts_have_the_same_results_as_in_SQLite(string kind) =>
        CompareAsync(kind, $"known_{kind}", _ => _scripts.SelectMany(script => script.Split("; ")));

    [Fact]
    public Task Total_changes_counts_the_rows_of_its_own_stream()
    {
        const string Script =
            "INSERT INTO parent VALUES (1), (2); INSERT INTO parent VALUES (3), (1); INSERT INTO child VALUES (1) RETURNING parent; "
            + "CREATE TABLE extra (a); BEGIN; UPDATE child SET parent = 2; ROLLBACK; BEGIN IMMEDIATE; DELETE FROM child; COMMIT; "
            + "INSERT INTO child VALUES (1), (1), (2); DELETE FROM parent WHERE id = 1; BEGIN; DELETE FROM parent; COMMIT";
        return CompareAsync("hrana", "total_hrana", _ => Script.Split("; ").SelectMany(sql => (string[])[sql, "SELECT TOTAL_CHANGES()"]));
    }

    [Theory]
    [MemberData(nameof(KindsAndSeeds))]
    public Task Random_scripts_have_the_same_results_as_in_SQLite(string kind, int seed)
    {
        var random = new Random(seed);
        return CompareAsync(kind, $"script_{kind}_{seed}", isAutocommit =>
            Enumerable.Range(0, _statementCount).Select(_ => Draw(isAutocommit()))
        );

        // Within a transaction, PRAGMA foreign_keys = OFF has an effect here and none in SQLite (docs/sql.md).
        string Draw(bool isAutocommit) =>
            random.Next(25) > 0 ? _anywhere[random.Next(_anywhere.Length)].Replace("#", $"{random.Next(5)}", StringComparison.Ordinal)
            : isAutocommit ? "PRAGMA foreign_keys = OFF"
            : "PRAGMA defer_foreign_keys = ON";
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task Data_version_changes_after_a_commit_of_another_client_and_only_then(string kind)
    {
        await using var watcher = await SessionClient.OpenAsync(kind, shared.Cluster, $"version_{kind}");
        await using var writer = await SessionClient.OpenAsync("provider", shared.Cluster, $"version_{kind}");
        await using var neighbour = await SessionClient.OpenAsync("provider", shared.Cluster, $"neighbour_{kind}");
        await writer.ExecuteAsync("CREATE TABLE t (a)");
        HashSet<string> versions = [];
        for (var i = 1; i <= 20; i++)
        {
            await writer.ExecuteAsync($"INSERT INTO t VALUES ({i})");
            await Wait.UntilAsync("the watcher's node has the row", async () =>
                await watcher.ExecuteAsync("SELECT max(a) FROM t") == $"{i}"
            );
            var version = await watcher.ExecuteAsync("PRAGMA data_version");
            versions.Add(version).Should().BeTrue("{0} must be new", version);
            await neighbour.ExecuteAsync($"PRAGMA user_version = {i}");
            (await watcher.ExecuteAsync("PRAGMA data_version")).Should().Be(version);
            (await watcher.ExecuteAsync("SELECT data_version FROM pragma_data_version JOIN pragma_schema_version")).Should().Be(version);
        }

        await watcher.ExecuteAsync("BEGIN IMMEDIATE");
        (await watcher.ExecuteAsync("PRAGMA data_version")).Should().Be(versions.MaxBy(long.Parse));
        (await watcher.ExecuteAsync("SELECT * FROM pragma_data_version")).Should().Be(versions.MaxBy(long.Parse));
        (await watcher.ExecuteAsync("INSERT INTO t SELECT * FROM pragma_data_version")).Should().StartWith(SessionClient.Error);
        await watcher.ExecuteAsync("ROLLBACK");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Transaction_at_the_prompt_survives_a_pause_and_blocks_no_other_client()
    {
        await using var cluster = await ProcessCluster.StartAsync(1, "--transaction-idle", "4s", "--transaction-timeout", "4s");
        await using var shell = await SessionClient.OpenAsync("shell", cluster, "main");
        await using var other = await SessionClient.OpenAsync("provider", cluster, "main");
        foreach (var sql in (string[])["CREATE TABLE t (a)", "BEGIN", "INSERT INTO t VALUES (1)"])
        {
            (await shell.ExecuteAsync(sql)).Should().BeEmpty();
        }

        (await other.ExecuteAsync("INSERT INTO t VALUES (2); SELECT a FROM t")).Should().Be("2");
        await Task.Delay(TimeSpan.FromSeconds(6));

        (await shell.ExecuteAsync("COMMIT")).Should().BeEmpty();
        (await other.ExecuteAsync("SELECT a FROM t")).Should().Be("2 1");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Script_sees_its_own_transaction_and_reports_the_line_of_an_error()
    {
        await using var other = await SessionClient.OpenAsync("provider", shared.Cluster, "scripts");
        var inserts = string.Concat(Enumerable.Repeat("INSERT INTO t VALUES (1);\n", 12_000));

        var loaded = await RunAsync($"BEGIN; CREATE TABLE t (a NOT NULL);\n{inserts}SELECT count(*) AS n FROM t; COMMIT");
        var failed = await RunAsync("BEGIN;\nDELETE FROM t;\nINSERT INTO t VALUES (NULL);\nDELETE FROM t;\nCOMMIT");
        var unfinished = await RunAsync("BEGIN; DELETE FROM t");

        loaded.Should().Be(new ToolResult(ExitCode.Success, "n\r\n12000\r\n", ""));
        failed.Should().Be(new ToolResult(ExitCode.Failure, "", "distdb: -c:3: NOT NULL constraint failed: t.a.\n"));
        unfinished
            .Should()
            .Be(new ToolResult(ExitCode.Failure, "", "distdb: The transaction was not committed, so it has had no effect.\n"));
        (await other.ExecuteAsync("SELECT count(*) FROM t")).Should().Be("12000");

        Task<ToolResult> RunAsync(string script) =>
            FakeCluster.RunToolAsync("shell", "--url", $"{shared.Cluster[1].Address}", "--database", "scripts", "--csv", "-c", script);
    }

    [Fact]
    public async Task Write_before_a_stored_PRAGMA_ends_defer_foreign_keys()
    {
        await using var client = await SessionClient.OpenAsync("provider", shared.Cluster, "deferring");

        await client.ExecuteAsync("PRAGMA defer_foreign_keys = ON; CREATE TABLE t (a); PRAGMA user_version = 1");

        (await client.ExecuteAsync("PRAGMA defer_foreign_keys")).Should().Be("0");
    }

    [Fact]
    public async Task Shell_rejects_an_empty_name_of_a_database()
    {
        var result = await FakeCluster.RunToolAsync("shell", "--url", $"{shared.Cluster[1].Address}", "-c", ".use \"\"");

        result
            .Should()
            .Be(new ToolResult(ExitCode.Failure, "", "distdb: -c:1: The name of the database is empty; the shell still uses main.\n"));
    }

    [Fact]
    public async Task Hrana_reports_query_only_with_the_code_of_SQLite()
    {
        var client = new HranaClient(shared.Cluster.Master);
        await client.ExecuteAsync("PRAGMA query_only = ON");

        var result = await client.SendAsync(new { type = "execute", stmt = new { sql = "CREATE TABLE t (a)" } });

        result.GetProperty("error").GetProperty("code").GetString().Should().Be("SQLITE_READONLY");
    }

    /// <summary>SQLite refuses a commit that has resolved more violations than it has caused. DistDb accepts it (docs/sql.md).</summary>
    private static bool IsCommitRefusedWithoutViolation(SqliteConnection sqlite, string sql, string result) =>
        sql.Split(' ')[0] is "COMMIT" or "END" or "RELEASE"
        && result.Contains("FOREIGN KEY", StringComparison.Ordinal)
        && SQLitePCL.raw.sqlite3_db_status(sqlite.Handle, SQLitePCL.raw.SQLITE_DBSTATUS_DEFERRED_FKS, out var violations, out _, 0) == 0
        && violations == 0;

    /// <param name="kind">The client.</param>
    /// <param name="database">A new database.</param>
    /// <param name="script">Gets a function that says whether SQLite is outside of a transaction.</param>
    private async Task CompareAsync(string kind, string database, Func<Func<bool>, IEnumerable<string>> script)
    {
        var sqlite = new SqliteConnection("Data Source=:memory:");
        await using var theirs = SessionClient.Of(sqlite);
        await using var ours = await SessionClient.OpenAsync(kind, shared.Cluster, database);
        List<string> before = [];
        foreach (var sql in _schema.Concat(script(() => SQLitePCL.raw.sqlite3_get_autocommit(sqlite.Handle) != 0)))
        {
            var isQueryOnly = await theirs.ExecuteAsync("PRAGMA query_only") == "1";
            var (expected, actual) = (await theirs.ExecuteAsync(sql), await ours.ExecuteAsync(sql));
            if (IsCommitRefusedWithoutViolation(sqlite, sql, expected))
            {
                await theirs.ExecuteAsync("PRAGMA defer_foreign_keys = OFF");
                expected = await theirs.ExecuteAsync(sql);
            }

            before.Add($"{sql}: {expected}");
            var context = string.Join('\n', before.TakeLast(25));
            if (expected.StartsWith(SessionClient.Error, StringComparison.Ordinal))
            {
                // A write that is invalid and forbidden may be refused for either reason.
                var message = isQueryOnly ? SessionClient.Error : expected[SessionClient.Error.Length..];
                actual
                    .Should()
                    .StartWith(SessionClient.Error, "it follows\n{0}\n", context)
                    .And.Contain(message, "it follows\n{0}\n", context);
            }
            else
            {
                actual.Should().Be(expected, "it follows\n{0}\n", context);
            }
        }

        await ours.ExecuteAsync("ROLLBACK");
    }
}
