using DistDb.Node.Database.Files;
using DistDb.Tests.Support;
using static DistDb.Tools.ExitCode;

namespace DistDb.Tests.System.Tools;

/// <summary>A tool refuses input that it could only guess at, instead of deleting data.</summary>
public sealed class MistakenInputTests(SharedNode shared) : IClassFixture<SharedNode>, IDisposable
{
    private readonly Shops _shops = new(shared.Cluster);

    private ProcessNode Node => shared.Cluster.Master;

    public void Dispose() => _shops.Dispose();

    [Theory]
    [InlineData("")]
    [InlineData("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCOMMIT;\n")]
    [InlineData(null)]
    public async Task A_file_without_a_table_replaces_no_database(string? text)
    {
        await _shops.CreateAsync("a");
        await _shops.ExecuteAsync("a", "CREATE TABLE t AS SELECT 1");
        var path = Path.Combine(_shops.Folder, "empty.db");
        await File.WriteAllTextAsync(path, text);
        if (text is null)
        {
            using var connection = PlainSqlite.Open(path);
            PlainSqlite.Run(connection, "PRAGMA user_version = 1");
        }

        var result = await FakeCluster.RunToolAsync("import", _shops["a"], path, "--replace", "--url", $"{Node.Address}");

        result.ExitCode.Should().Be(Failure);
        result.Error.Should().Contain("contains no tables");
        (await _shops.QueryAsync("SELECT * FROM t")).Should().Be("a,1");
    }

    [Theory]
    [InlineData("import main FILE", "overwrite it with --replace.")]
    [InlineData("shell --database chinok -c .tables", "\"distdb shell -c .databases\" lists")]
    [InlineData("shell app.db -c .tables", "\"distdb shell -c .databases\" lists")]
    [InlineData("shell -c ATTACH(1)AS[a]", "choose the database when you connect")]
    [InlineData("token revoke nobody", "\"distdb token list\".")]
    [InlineData("compact chinok", "\"distdb shell -c .databases\" lists")]
    [InlineData("activity --cancel 0-1", "\"distdb activity\" lists")]
    [InlineData("token create shop --role admin --database main", "--database cannot be used")]
    [InlineData("token create shop --role read --expires 99999999d", "--expires must be")]
    [InlineData("shell main --database main", "use only one of them")]
    public async Task Advice_names_commands_and_options_instead_of_the_http_api(string command, string advice)
    {
        (await Node.ExecAsync("CREATE TABLE IF NOT EXISTS kept (a)")).IsOk.Should().BeTrue();
        var path = Path.Combine(_shops.Folder, "dump.sql");
        await File.WriteAllTextAsync(path, "CREATE TABLE t (a);");

        var result = await FakeCluster.RunToolAsync([
            .. command.Split(' ').Select(word => word == "FILE" ? path : word),
            "--url",
            $"{Node.Address}",
        ]);

        result.ExitCode.Should().NotBe(Success);
        result.Error.Should().Contain(advice).And.NotMatchRegex("GET /|\"(replace|databases?|expires_in_s)\"");
    }

    [Fact]
    public async Task The_shell_takes_a_database_as_its_argument_and_an_address_without_a_scheme()
    {
        await _shops.CreateAsync("a");
        await _shops.ExecuteAsync("a", "CREATE TABLE t AS SELECT 7 AS n");

        var result = await FakeCluster.RunToolAsync(
            "shell",
            _shops["a"],
            "--url",
            Node.Address.Authority,
            "--csv",
            "-c",
            "SELECT n FROM t"
        );

        result.Output.Should().Be("n\r\n7\r\n", result.Error);
    }

    [Fact]
    public async Task The_message_of_a_trigger_is_printed_unchanged()
    {
        const string Message = "\"address\" must be set; see GET /status.";
        await _shops.CreateAsync("a");
        await _shops.ExecuteAsync("a", "CREATE TABLE t (address)");
        await _shops.ExecuteAsync("a", $"CREATE TRIGGER required BEFORE INSERT ON t BEGIN SELECT RAISE(ABORT, '{Message}'); END");

        (await _shops.ShellAsync(Failure, _shops["a"], "-c", "INSERT INTO t VALUES (NULL)")).Should().Contain(Message);
    }

    [Theory]
    [InlineData("select 1")]
    [InlineData("-- a comment\nselect 1")]
    [InlineData("--a=b\nselect 1")]
    [InlineData(".tables")]
    [InlineData("main", "select 1")]
    public async Task The_shell_does_not_take_sql_as_an_argument(params string[] arguments) =>
        (await _shops.ShellAsync(WrongUsage, arguments)).Should().Contain("use -c");

    [Theory]
    [InlineData("--url 127.0.0.1:1 status", "distdb status --url ...")]
    [InlineData("-d shop shell", "distdb shell -d ...")]
    [InlineData("--url=127.0.0.1:1 token list", "distdb token list --url ...")]
    public async Task An_option_before_its_command_is_not_called_unknown(string command, string advice)
    {
        var result = await FakeCluster.RunToolAsync(command.Split(' '));

        result.ExitCode.Should().Be(WrongUsage);
        result.Error.Should().Contain(advice);
    }

    [Fact]
    public async Task A_host_without_a_port_gets_the_base_port()
    {
        var result = await FakeCluster.RunToolAsync("status", "--url", Node.Address.Host, "--base-port", $"{Node.Address.Port}");

        result.Output.Should().Contain($":{Node.Address.Port}", result.Error);
    }

    [Fact]
    public async Task An_address_with_the_path_of_a_database_does_not_lead_to_main()
    {
        (await Node.ExecAsync("CREATE TABLE w AS SELECT 1")).IsOk.Should().BeTrue();

        var result = await FakeCluster.RunToolAsync("shell", "--url", $"{new Uri(Node.Address, "/db/shop/")}", "-c", "DELETE FROM w");

        result.ExitCode.Should().Be(WrongUsage);
        result.Error.Should().Contain("contains a path");
        (await Node.QueryAsync("SELECT * FROM w")).Rows.Should().Be("[[1]]");
    }
}
