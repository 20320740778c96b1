using DistDb.Tests.Support;

namespace DistDb.Tests.System.Tools.Shell;

/// <summary>The commands that the shell shares with sqlite3 have the same meaning.</summary>
public sealed class ShellCommandTests(SharedNode shared) : IClassFixture<SharedNode>, IDisposable
{
    private const string Schema = """
        CREATE TABLE pets (id INTEGER PRIMARY KEY AUTOINCREMENT, name);
        CREATE INDEX by_name ON pets (name);
        CREATE TABLE toys (id INTEGER PRIMARY KEY AUTOINCREMENT);
        CREATE VIEW broken AS SELECT * FROM missing;
        CREATE VIEW names AS SELECT name FROM pets;
        INSERT INTO pets (name) VALUES ('a;b'), (NULL), ('c"d');
        INSERT INTO toys VALUES (9);
        PRAGMA user_version = 4;

        """;

    private readonly ShellFolder _folder = new(shared.Cluster);

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task An_import_uses_the_chosen_separator_and_prints_no_control_characters()
    {
        _folder.Write("colons.txt", "a\u001b[31m:b,c\nx:y,z\n");

        var output = await _folder.ShellAsync(".separator :\n.import colons.txt colons\nSELECT \"b,c\" FROM colons;");

        output.Should().Contain("y,z").And.NotContain("\u001b");

        _folder.Write("bare.csv", "title\nn/a,1\n");
        await _folder.ShellAsync(".import --csv --skip 1 --header false --null='n/a' bare.csv bare");
        (await _folder.QueryAsync("SELECT column2 FROM bare WHERE column1 IS NULL")).Should().Be("a,1");
    }

    [Fact]
    public async Task A_script_prints_the_preview_of_an_import_and_changes_nothing()
    {
        _folder.Write("teas.csv", "name\nAssam\n");

        var output = await _folder.ShellAsync("PRAGMA query_only = 1;\n.import --preview teas.csv teas");
        await _folder.ShellAsync(".import teas.csv teas --null --preview", exitCode: 1);

        output.Should().Contain("Would import 1 rows").And.Contain("Assam");
        (await _folder.QueryAsync("SELECT count(*) FROM sqlite_master WHERE name = 'teas'")).Should().Be("a,0");
    }

    [Theory]
    [InlineData(".mode csv\nSELECT * FROM pets;\n.headers on\nSELECT * FROM pets;\n.header off\nSELECT 1.5;")]
    [InlineData(".mode csv\n.separator ;\n.headers on\nSELECT * FROM pets;\n.mode csv\nSELECT 1, 2;")]
    [InlineData(".separator \"\\t\" \"-\\n\"\nSELECT * FROM pets;\n.mode list\nSELECT 1, 2;\n.mode tabs\nSELECT 3, 4;")]
    [InlineData(".mode list\n.output out.txt\nSELECT 1;\nSELECT 2;\n.output\nSELECT 3;\n.output stdout\nSELECT 4;")]
    [InlineData(".mode list\n.once out.txt\nSELECT\n1; SELECT 2;\nSELECT 3;")]
    [InlineData(".mode list\n.once out.txt\n.schema toys\nSELECT 3;")]
    [InlineData(".mode list\n.once out.txt\n.read inner.sql\nSELECT 3;")]
    [InlineData(".schema pe*")]
    public async Task A_script_prints_the_same_as_in_sqlite3(string script)
    {
        const string ShowFile = "echo file:; cat out.txt; echo old > out.txt";
        _folder.Write("script.sql", Schema + script + "\n");
        _folder.Write("inner.sql", "SELECT 5;\n");
        _folder.Write("out.txt", "old\n");

        var expected = await _folder.RunAsync($"sqlite3 -bail < script.sql; {ShowFile}");

        (await _folder.RunAsync($"distdb shell $DB < script.sql; {ShowFile}")).Should().Be(expected);
    }

    [Theory]
    [InlineData("pets", "pets|3|0\n")]
    [InlineData("P%S by_name names", "by_name,names,pets|3|0\n")]
    [InlineData("", "broken,by_name,names,pets,toys|3,9|4\n")]
    public async Task Dump_takes_patterns_and_not_a_file(string patterns, string expected)
    {
        const string Content = """
            SELECT group_concat(name), (SELECT group_concat(seq) FROM sqlite_sequence), (SELECT * FROM pragma_user_version)
            FROM (SELECT name FROM sqlite_master WHERE name <> 'sqlite_sequence' ORDER BY name);
            SELECT count(*) FROM pets;
            """;
        _folder.Write("pets", "mine");

        var dump = await _folder.ShellAsync($"{Schema}.dump {patterns}");

        (await SqliteProgram.RunAsync(":memory:", dump + Content)).Should().Be(expected + "3\n");
        _folder.Read("pets").Should().Be("mine");
    }

    [Theory]
    [InlineData(".dump out.sql", "*Nothing matches out.sql*.once*")]
    [InlineData(".dump --data-only", "*no options*")]
    [InlineData(".backup --append", "*no options*")]
    [InlineData(".once -x", "*no options*")]
    [InlineData(".output |less", "*not supported*")]
    [InlineData(".output off", "*not supported*")]
    [InlineData(".output /", "*cannot be written*")]
    public async Task An_argument_that_is_no_file_name_creates_no_file(string command, string message)
    {
        (await _folder.ShellAsync(command, exitCode: 1)).Should().Match(message);

        (await _folder.RunAsync("ls -A")).Should().Be("script.txt\n");
    }

    [Fact]
    public async Task Pipes_and_links_are_not_replaced()
    {
        await _folder.ShellAsync(Schema);
        await _folder.RunAsync("mkfifo pipe; touch target empty; ln -s target link");

        await _folder.RunAsync("timeout 60 cat pipe > piped & distdb shell $DB -c '.once pipe' -c .dump -c '.once link' -c .dump; wait");
        (await _folder.RunAsync("distdb backup $DB --to pipe --force", exitCode: 2)).Should().Contain("not a regular file");
        (await _folder.RunAsync("distdb backup $DB --to link --force", exitCode: 2)).Should().Contain("not a regular file");

        await _folder.RunAsync("test -p pipe && test -L link && distdb backup $DB --to empty --force");
        _folder.Read("piped").Should().Contain("COMMIT;").And.Be(_folder.Read("target"));
    }

    [Fact]
    public async Task A_dump_that_was_cut_short_loads_nothing()
    {
        var dump = await _folder.ShellAsync($"{Schema}.dump");
        using var target = new ShellFolder(shared.Cluster);

        var output = await target.ShellAsync(dump[..dump.IndexOf("INSERT INTO \"toys\"", StringComparison.Ordinal)], exitCode: 1);

        output.Should().Contain("has had no effect");
        (await target.QueryAsync("SELECT count(*) FROM sqlite_master WHERE name = 'pets'")).Should().Be("a,0");
    }

    [Fact]
    public async Task Tables_are_listed_despite_a_broken_view()
    {
        await _folder.ShellAsync(Schema);

        (await _folder.RunAsync("distdb shell $DB --csv -c .tables"))
            .Should()
            .Match("name,kind,columns\r\nbroken,view,*no such table*\r\nnames,view,name\r\npets,table,\"id, name\"\r\ntoys,table,id\r\n");
    }

    [Theory]
    [InlineData("distdb shell $DB -c 'SELECT 1' > /dev/full")]
    [InlineData("distdb shell $DB -c .dump > /dev/full")]
    [InlineData("distdb shell $DB -c '.once /dev/full' -c .help")]
    [InlineData("distdb shell $DB --xlsx -c 'SELECT 1' > /dev/full")]
    [InlineData("distdb shell --databases $DB -c 'SELECT 1' > /dev/full")]
    [InlineData("distdb status > /dev/full")]
    public async Task A_full_device_is_an_error_of_one_line(string command) =>
        (await _folder.RunAsync(command, exitCode: 1)).Should().MatchRegex("^distdb: .*No space left on device.*\n$");

    [Theory]
    [InlineData(".schema")]
    [InlineData(".dump")]
    [InlineData("SELECT * FROM t")]
    public async Task Control_characters_reach_a_file_but_no_terminal(string command)
    {
        await _folder.ShellAsync("CREATE TABLE t AS SELECT '\e[31mred' AS \"\e[32mgreen\";");
        string[] arguments = ["shell", _folder.Database, "--url", $"{shared.Cluster.Master.Address}", "--csv", "-c", command];

        using var terminal = PseudoTerminal.Start(120, 30, new Dictionary<string, string>(), arguments);

        await terminal.WaitForAsync("the name", rows => rows.Any(row => row.Contains("green", StringComparison.Ordinal)));
        string.Concat(terminal.Rows).Should().Contain(@"\u001b[32mgreen");
        (await FakeCluster.RunToolAsync(arguments)).Output.Should().Contain("\e[32mgreen");
    }

    [Theory]
    [InlineData("INSERT INTO \"\e[31m\" VALUES (1);", 1)]
    [InlineData("CREATE TABLE p (id PRIMARY KEY); CREATE TABLE \"\e[31m\" (p REFERENCES p); INSERT INTO \"\e[31m\" VALUES (1);", 0)]
    public async Task Messages_of_import_contain_no_control_characters(string script, int exitCode)
    {
        _folder.Write("1.sql", "PRAGMA foreign_keys=OFF;" + script);

        (await _folder.RunAsync("distdb import $DB 1.sql --replace", exitCode)).Should().Contain(@"\u001b[31m").And.NotContain("\e");
    }

    [Fact]
    public async Task SQL_that_is_typed_into_the_terminal_of_the_master_runs()
    {
        using var master = PseudoTerminal.Start(
            200,
            100,
            new Dictionary<string, string> { ["DISTDB_TOKEN"] = GuardedCluster.Admin },
            ["master", "0", "--port", $"{FreePorts.Find(1)}", "--data", _folder.PathOf("data")]
        );
        await ShowsAsync("node 0 of 1");

        master.Type("CREATE TABLE t AS\rSELECT 6 * 7 AS answer;\rSELECT wrong;\rSELECT * FROM t;\r");

        await ShowsAsync("Error: no such column: wrong");
        await ShowsAsync("│     42 │");
        master.Type("exit\r");
        await ShowsAsync("keeps running");
        master.Type("SELECT answer + 1 AS answer FROM t;\r");
        await ShowsAsync("│     43 │");
        master.Type(PseudoTerminal.ControlC);
        (await master.WaitForExitAsync()).Should().Be(0);

        Task ShowsAsync(string text) => master.WaitForAsync(text, rows => rows.Any(row => row.Contains(text, StringComparison.Ordinal)));
    }
}
