using System.Globalization;
using System.Text;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Tools.Shell;

/// <summary>Scripts for the sqlite3 program, piped into the shell or imported.</summary>
public sealed class ShellScriptTests(SharedNode shared) : IClassFixture<SharedNode>, IDisposable
{
    private const string Parents = """
        CREATE TABLE parent (id INTEGER PRIMARY KEY, name TEXT);
        CREATE TABLE child (id INTEGER PRIMARY KEY, parent REFERENCES parent ON DELETE CASCADE);
        INSERT INTO parent VALUES (1, 'a');
        INSERT INTO child VALUES (1, 1), (2, 1);

        """;

    private const string Rebuild = """
        CREATE TABLE new_parent (id INTEGER PRIMARY KEY, name TEXT NOT NULL);
        INSERT INTO new_parent SELECT * FROM parent;
        DROP TABLE parent;
        ALTER TABLE new_parent RENAME TO parent;

        """;

    private static int _databaseCount;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-script-");
    private readonly string _database = string.Create(CultureInfo.InvariantCulture, $"script{Interlocked.Increment(ref _databaseCount)}");

    private ProcessNode Node => shared.Cluster.Master;

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [InlineData("distdb shell --database $DB < script.sql")]
    [InlineData("distdb shell --database $DB -c '.read script.sql'")]
    [InlineData("distdb import $DB script.sql --replace")]
    public async Task Line_endings_within_values_are_preserved(string command)
    {
        await CreateAsync();

        await RunAsync("CREATE TABLE t (a);\r\nINSERT INTO t VALUES ('a\r\nb'), ('a\rb'), ('a\nb'), ('\r\n.quit\r\n');\r\n", command);

        (await QueryAsync("SELECT hex(a) FROM t")).Should().Be("""[["610D0A62"],["610D62"],["610A62"],["0D0A2E717569740D0A"]]""");
    }

    [Theory]
    [InlineData("exit")]
    [InlineData("QUIT;")]
    [InlineData("SELECT 1; exit;")]
    public async Task Exit_and_quit_end_the_shell_but_not_within_a_statement(string line)
    {
        await CreateAsync();

        await RunAsync(
            $"CREATE TABLE t (\nexit\n);\nINSERT INTO t VALUES (1);\n{line}\nINSERT INTO t VALUES (2);\n",
            "distdb shell --database $DB < script.sql"
        );

        (await QueryAsync("SELECT exit FROM t")).Should().Be("[[1]]");
    }

    [Theory]
    [InlineData("distdb shell --database $DB < script.sql")]
    [InlineData("distdb import $DB script.sql --replace")]
    public async Task Dumps_of_SQLite_3_50_can_be_loaded(string command)
    {
        await CreateAsync();

        await RunAsync(
            """
            PRAGMA foreign_keys=OFF;
            BEGIN TRANSACTION;
            CREATE TABLE t(a TEXT DEFAULT (unistr('\u0041')));
            INSERT INTO t VALUES(unistr('x\u000ad'));
            INSERT INTO t DEFAULT VALUES;
            COMMIT;
            """,
            command
        );

        (await QueryAsync("SELECT hex(a) FROM t")).Should().Be("""[["780A64"],["41"]]""");
        (await QueryAsync(@"SELECT a = unistr('x\\u000ad') FROM t")).Should().Be("[[1],[0]]");
        (await ExecAsync(@"INSERT INTO t VALUES (unistr('x\\u000ad'))")).IsOk.Should().BeTrue();
        (await ExecAsync(@"INSERT INTO t VALUES (unistr('x\\u00'))")).Detail.Should().Contain("invalid Unicode escape");
    }

    [Theory]
    [InlineData("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n", "COMMIT;\n")]
    [InlineData("pragma foreign_keys(0);\nbegin;\n", "PRAGMA foreign_keys = ON;\nEND /* done */;\n")]
    [InlineData("PRAGMA foreign_keys=OFF;\nBEGIN IMMEDIATE TRANSACTION rebuild;\n", "COMMIT TRANSACTION rebuild;\n")]
    [InlineData("PRAGMA foreign_keys=OFF;\n", "PRAGMA foreign_keys=ON;\n")]
    public async Task Parent_tables_can_be_rebuilt_without_deleting_child_rows(string begin, string end)
    {
        await CreateAsync();

        await RunAsync(Parents + begin + Rebuild + end, "distdb shell --database $DB < script.sql");

        (await QueryAsync("SELECT id, parent FROM child")).Should().Be("[[1,1],[2,1]]");
        (await QueryAsync("SELECT name, \\\"notnull\\\" FROM pragma_table_info('parent')")).Should().Be("""[["id",0],["name",1]]""");
        (await ExecAsync("DELETE FROM parent")).IsOk.Should().BeTrue();
        (await QueryAsync("SELECT count(*) FROM child")).Should().Be("[[0]]", "foreign keys are enforced for everything else");
    }

    [Fact]
    public async Task Statements_see_the_last_rowid_and_changes_of_the_session()
    {
        const string Log = "INSERT INTO child VALUES (last_insert_rowid() * 10 + changes(), 1);";
        await CreateAsync();

        await RunAsync($"{Parents} SELECT changes(); {Log} BEGIN; {Log} COMMIT; {Log}", "distdb shell --database $DB < script.sql");

        (await QueryAsync("SELECT id FROM child WHERE id > 2")).Should().Be("[[22],[221],[2211]]");
    }

    [Fact]
    public async Task Foreign_keys_remain_disabled_until_enabled_again()
    {
        await CreateAsync();

        var output = await RunAsync(
            Parents
                + "PRAGMA foreign_keys=OFF; INSERT INTO child VALUES (3, 9); WITH n(x) AS (VALUES (4)) INSERT INTO "
                + "child SELECT x, 9 FROM n; PRAGMA foreign_keys=ON;\nINSERT INTO child VALUES (5, 9);",
            "distdb shell --database $DB < script.sql",
            exitCode: 1
        );

        output.Should().Be("distdb: -:6: FOREIGN KEY constraint failed.\n");
        (await QueryAsync("SELECT id FROM child")).Should().Be("[[1],[2],[3],[4]]");
    }

    [Fact]
    public async Task Foreign_keys_that_are_disabled_within_a_transaction_delete_no_rows()
    {
        await CreateAsync();

        var output = await RunAsync(
            Parents + "BEGIN;\nPRAGMA foreign_keys=OFF;\n" + Rebuild + "COMMIT;",
            "distdb shell --database $DB < script.sql"
        );

        output.Should().BeEmpty();
        (await QueryAsync("SELECT count(*) FROM child")).Should().Be("[[2]]");
    }

    [Fact]
    public async Task Invalid_UTF_8_survives_a_dump_and_UTF_16_is_converted()
    {
        await CreateAsync();
        var script = Path.Combine(_folder.FullName, "script.sql");
        (await ExecAsync("CREATE TABLE t AS SELECT CAST(x'e4' AS TEXT) AS a")).IsOk.Should().BeTrue();

        await RunAsync("distdb shell --database $DB -c .dump > script.sql && distdb import $DB script.sql --replace");
        (await QueryAsync("SELECT hex(a), typeof(a) FROM t")).Should().Be("""[["E4","text"]]""");

        await File.WriteAllTextAsync(script, "CREATE TABLE t (a);\r\nINSERT INTO t VALUES ('ä\r\n');\r\n", Encoding.Unicode);
        await RunAsync("distdb import $DB script.sql --replace");
        (await QueryAsync("SELECT hex(a) FROM t")).Should().Be("""[["C3A40D0A"]]""", "PowerShell writes UTF-16");
    }

    [Theory]
    [InlineData("CREATE VIEW v AS SELECT 1 AS a -- note")]
    [InlineData("CREATE VIEW v AS SELECT 1 AS a -- note; /*")]
    [InlineData("CREATE VIEW v AS SELECT 1 AS a /* note; -- */")]
    [InlineData("CREATE VIEW v AS SELECT 1 AS a /* open")]
    [InlineData("CREATE VIEW v AS SELECT '--' AS a")]
    public async Task Dumped_definitions_can_end_with_a_comment(string view)
    {
        await CreateAsync();
        (await ExecAsync(view)).IsOk.Should().BeTrue();
        (await ExecAsync("CREATE TABLE t (a)")).IsOk.Should().BeTrue();
        (await ExecAsync("CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT 1; END")).IsOk.Should().BeTrue();

        foreach (var command in (string[])[".schema", ".dump"])
        {
            await RunAsync($"distdb shell --database $DB -c {command} > out.sql");
            (await RunAsync("rm -f out.db; sqlite3 -bail out.db < out.sql; sqlite3 out.db 'SELECT name FROM sqlite_master ORDER BY name'"))
                .Should()
                .Be("g\nt\nv\n");
        }
    }

    [Fact]
    public async Task A_dump_of_many_tables_is_one_snapshot()
    {
        await CreateAsync();
        var tables = Enumerable.Range(0, 1100).Select(i => $"CREATE TABLE t{i} (n); INSERT INTO t{i} VALUES (0);\n");
        await RunAsync(string.Concat(tables), "sqlite3 all.db BEGIN '.read script.sql' COMMIT && distdb import $DB all.db --replace");
        using var stop = new CancellationTokenSource();
        var writing = Task.Run(async () =>
        {
            for (var n = 1; !stop.IsCancellationRequested; n++)
            {
                var answer = await Node.PostAsync(
                    $$"""
                    {"command":"exec","database":"{{_database}}","transaction":[
                      {"query":"UPDATE t0 SET n = {{n}}"},{"query":"UPDATE t1099 SET n = {{n}}"},{"query":"PRAGMA user_version = {{n}}"}]}
                    """
                );
                answer.IsOk.Should().BeTrue(answer.Text);
            }
        });

        var found = await RunAsync(
            "distdb shell --database $DB -c .dump > out.sql && sqlite3 -bail :memory: '.read out.sql' "
                + "'SELECT t0.n = t1099.n, t0.n = user_version, typeof(t0.n), t0.n > 0 FROM t0, t1099, pragma_user_version'"
        );
        await stop.CancelAsync();
        await writing;

        found.Should().Be("1|1|integer|1\n");
    }

    private async Task CreateAsync() =>
        (await Node.PostAsync($$"""{"command":"create_db","database":"{{_database}}"}""")).IsOk.Should().BeTrue();

    private async Task<string> QueryAsync(string sql)
    {
        var answer = await Node.PostAsync($$"""{"command":"query","database":"{{_database}}","query":"{{sql}}"}""");
        answer.IsOk.Should().BeTrue(answer.Text);
        return answer.Rows;
    }

    private Task<Answer> ExecAsync(string sql) => Node.PostAsync($$"""{"command":"exec","database":"{{_database}}","query":"{{sql}}"}""");

    private async Task<string> RunAsync(string script, string command, int exitCode = 0)
    {
        await File.WriteAllTextAsync(Path.Combine(_folder.FullName, "script.sql"), script);
        return await RunAsync(command, exitCode);
    }

    private async Task<string> RunAsync(string command, int exitCode = 0)
    {
        var result = await BashCommand.RunAsync(_folder.FullName, command, ("DISTDB_URL", Node.Address.ToString()), ("DB", _database));
        result.ExitCode.Should().Be(exitCode, result.Output);
        return result.Output;
    }
}
