using DistDb.Tests.Support;
using DistDb.Tools;
using DistDb.Tools.Shell;

namespace DistDb.Tests.Integration.Tools.Shell;

public sealed class ShellTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-shell-");

    [Fact]
    public async Task Scripts_stop_at_the_first_error_and_report_its_line()
    {
        await using var cluster = await FakeCluster.StartAsync(1);
        var script = WriteFile("CREATE TABLE t (a);\n\nINSERT INTO t VALUES (1);\nSELECT nothing\n FROM t;\nINSERT INTO t VALUES (2);");

        var result = await cluster.RunAsync("shell", "-c", $".read {script}");

        result.ExitCode.Should().Be(ExitCode.Failure);
        result.Error.Should().Be($"distdb: {script}:4: detail of sql_error.\n");
        cluster.Nodes[0].Scalar("SELECT count(*) FROM t").Should().Be(1);
    }

    [Fact]
    public async Task Rows_are_printed_in_the_selected_format()
    {
        await using var cluster = await FakeCluster.StartAsync(1);
        const string Sql = "SELECT 1 AS a, NULL AS b, x'00ff' AS c, 'x' || char(10) AS d, 2.0 AS e";

        (await cluster.RunAsync("shell", "--json", "-c", Sql))
            .Output.Should()
            .Be("""[{"a":1,"b":null,"c":{"base64":"AP8="},"d":"x\n","e":2.0}]""" + "\n");
        (await cluster.RunAsync("shell", "--csv", "-c", Sql)).Output.Should().Be("a,b,c,d,e\r\n1,,AP8=,\"x\n\",2.0\r\n");
        (await cluster.RunAsync("shell", "-c", ".mode line", "-c", Sql))
            .Output.Should()
            .Be("a = 1\nb = NULL\nc = x'00FF'\nd = x\\n\ne = 2.0\n");
        (await cluster.RunAsync("shell", "-c", Sql)).Output.Should().Contain("│ NULL │ x'00FF' │ x\\n │");
    }

    [Fact]
    public async Task Statements_are_retried_at_another_node_with_the_same_id()
    {
        await using var cluster = await FakeCluster.StartAsync(2);
        cluster.ExecuteEverywhere("CREATE TABLE t (a)");
        cluster.Nodes[1].Intercept = _ => new(504, "outcome_unknown", Apply: true);

        var result = await cluster.RunAsync("shell", "-c", "INSERT INTO t VALUES (1)");

        result.ExitCode.Should().Be(ExitCode.Success, result.Error);
        result.Error.Should().Be($"distdb: switched to {cluster.Nodes[0].Address}, because the previous node is unavailable.\n");
        cluster
            .Nodes.SelectMany(node => node.Requests)
            .Select(request => request.Id)
            .Distinct()
            .Should()
            .ContainSingle()
            .Which.Should()
            .NotBeNull();
    }

    [Theory]
    [InlineData(".nothing", "Unknown command .nothing")]
    [InlineData(".use", "Usage: .use DB")]
    [InlineData(".mode fancy", "\"fancy\" is not one of auto, table, json, csv, line, list, tabs, column, box.")]
    [InlineData(".read /nowhere/at/all", "/nowhere/at/all cannot be read")]
    [InlineData("SELECT @a", "The statement has a parameter")]
    [InlineData("COMMIT", "cannot commit - no transaction is active.")]
    public async Task Invalid_shell_commands_are_rejected_with_a_reason(string command, string message)
    {
        await using var cluster = await FakeCluster.StartAsync(1);

        var result = await cluster.RunAsync("shell", "-c", command);

        result.ExitCode.Should().Be(ExitCode.Failure);
        result.Error.Should().StartWith("distdb: -c:1: " + message);
    }

    [Fact]
    public async Task Loading_a_dump_restores_the_same_database()
    {
        await using var cluster = await FakeCluster.StartAsync(2);
        cluster
            .Nodes[1]
            .Execute(
                """
                CREATE TABLE child (id INTEGER PRIMARY KEY AUTOINCREMENT, p REFERENCES parent(k), g AS (id + 1));
                CREATE TABLE parent (k TEXT, rowid, v, "odd ""name");
                CREATE UNIQUE INDEX parent_k ON parent (k);
                CREATE TABLE norow (k PRIMARY KEY, v) WITHOUT ROWID;
                CREATE VIRTUAL TABLE words USING fts5(w);
                CREATE VIRTUAL TABLE boxes USING rtree(id, x1, x2);
                CREATE VIEW v AS SELECT * FROM parent;
                CREATE TRIGGER tr AFTER INSERT ON parent BEGIN INSERT INTO norow VALUES (new.k, 1); END;
                CREATE INDEX child_p ON child (p);
                INSERT INTO parent (_rowid_, k, rowid, v, "odd ""name") VALUES
                    (77, 'a''b', 9223372036854775807, 0.1, x'00ff'), (5, 'nul' || char(0) || 'nul', -9223372036854775808, 9e999, NULL), (6, 'line' || char(10), 1e-300, 3.0, '');
                INSERT INTO child (id, p) VALUES (3, 'a''b'), (1000, NULL);
                DELETE FROM child WHERE id = 1000;
                INSERT INTO words (rowid, w) VALUES (7, 'hello world');
                INSERT INTO boxes VALUES (1, 0.5, 1.5);
                """
            );
        var path = Path.Combine(_folder.FullName, "dump.sql");

        var result = await cluster.RunAsync("shell", "-c", $".once {path}", "-c", ".dump");
        result.ExitCode.Should().Be(ExitCode.Success, result.Error);
        cluster.Nodes[0].Execute(await File.ReadAllTextAsync(path));

        var compared = await cluster.RunAsync("show-all");
        compared.ExitCode.Should().Be(ExitCode.Success, compared.Output);
        cluster.Nodes[0].Scalar("SELECT _rowid_ FROM parent WHERE k = 'a''b'").Should().Be(77);
        cluster.Nodes[0].Scalar("SELECT seq FROM sqlite_sequence").Should().Be(1000);
        cluster.Nodes[0].Scalar("SELECT rowid FROM words WHERE words MATCH 'hello'").Should().Be(7);
    }

    [Fact]
    public void The_shell_history_is_readable_only_by_its_user()
    {
        var path = Path.Combine(_folder.FullName, "state", "shell_history");
        var history = ShellHistory.Open(path, out var problem);
        problem.Should().BeNull();
        history.Add("SELECT 1;");
        history.Add("SELECT 'a\\n'\n;");
        history.Add("SELECT 'a\\n'\n;");
        history.Add(" SELECT 'secret';");

        ShellHistory.Open(path, out _).Entries.Should().Equal("SELECT 1;", "SELECT 'a\\n'\n;");
        new FileInfo(path).UnixFileMode.Should().Be(UnixFileMode.UserRead | UnixFileMode.UserWrite);
        ShellHistory.Open("/proc/nowhere/history", out problem).Entries.Should().BeEmpty();
        problem.Should().NotBeNull();
    }

    public void Dispose() => _folder.Delete(recursive: true);

    private string WriteFile(string text)
    {
        var path = Path.Combine(_folder.FullName, "script.sql");
        File.WriteAllText(path, text);
        return path;
    }
}
