using System.Text;

namespace DistDb.Tests.System.Tools.Shell;

/// <summary>Scripts, requests and settings as people save them give the result of a clean file, or an error that names the cause.</summary>
public sealed class SavedScriptTests(SharedNode shared) : IClassFixture<SharedNode>, IDisposable
{
    private const string Shell = "distdb shell $DB < 1.sql";
    private const string Read = "distdb shell $DB -c '.read 1.sql'";
    private const string Import = "distdb import $DB 1.sql --replace";
    private const string Migrate = "distdb migrate . --databases $DB";

    /// <summary>The host is invalid, so that no node starts even if a setting is ignored.</summary>
    private const string Master = "distdb master 0 --host nowhere";

    private readonly ShellFolder _folder = new(shared.Cluster);

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData(Shell)]
    [InlineData(Import)]
    [InlineData(Migrate)]
    public async Task A_carriage_return_ends_a_line_but_stays_in_a_value(string command)
    {
        _folder.Write("1.sql", "-- pets\rCREATE TABLE pets ( -- all\r name\r);\r-- one\rINSERT INTO pets VALUES ('a\r-- b');\r");

        await _folder.RunAsync(command);

        (await _folder.QueryAsync("SELECT hex(name) FROM pets")).Should().Be("a,610D2D2D2062");
    }

    [Fact]
    public async Task Commands_sections_and_line_numbers_follow_carriage_returns()
    {
        _folder.Write("1.sql", "-- migrate:up\rCREATE TABLE pets (name);\r-- migrate:down\rDROP TABLE pets;\r");
        await _folder.RunAsync(Migrate);

        var output = await _folder.ShellAsync(".mode list\rSELECT count(*) FROM pets;\r\r\nSELECT wrong;\r", exitCode: 1);

        output.Should().StartWith("0\ndistdb: -:4: no such column");
    }

    [Theory]
    [InlineData(Shell, '\u00a0')]
    [InlineData(Import, '\u200b')]
    [InlineData(Migrate, '\u3000')]
    [InlineData("jq -Rs '{query: .}' 1.sql | curl -s --fail-with-body ${DISTDB_URL}query -d @- || exit 1", '\u202f')]
    public async Task An_invisible_character_does_not_become_part_of_a_name(string command, char space)
    {
        _folder.Write("1.sql", $"CREATE TABLE pets (id,\n{space} name TEXT);");

        (await _folder.RunAsync(command, exitCode: 1)).Should().Contain($"U+{(int)space:X4}");

        (await _folder.QueryAsync("SELECT count(*) FROM sqlite_master WHERE name = 'pets'")).Should().Be("a,0");
    }

    [Fact]
    public async Task Invisible_characters_are_allowed_in_quotes_and_comments()
    {
        await _folder.ShellAsync("CREATE TABLE t AS SELECT 'a\u00a0b' AS \"c\u00a0d\" /*\u00a0*/;");

        (await _folder.QueryAsync("SELECT hex([c\u00a0d]) FROM t")).Should().Be("a,61C2A062");
    }

    [Theory]
    [InlineData("DROP TABLE IF EXISTS `kept`;\nUSE `zoo`;", "line 2*MySQL dump")]
    [InlineData("DROP TABLE kept;\nCREATE TABLE `kept` (\n`é` int\n) ENGINE=InnoDB;", "MySQL dump")]
    [InlineData("--\n-- A dump\n--\nSET statement_timeout = 0;", "line 4*PostgreSQL dump")]
    [InlineData("DROP TABLE kept;\nCOPY public.pets (id) FROM stdin;\n1\n\\.\n", "PostgreSQL dump")]
    [InlineData("PGDMP\u0001\u000e\0ÿ", "PostgreSQL dump")]
    [InlineData("PK\u0003\u0004\u0014\0ÿ[Content_Types].xml", "workbook")]
    [InlineData("ÐÏ\u0011à¡±\u001aá\0\0", "workbook")]
    [InlineData("INSERT INTO kept VALUES ('Zoë');", "not valid UTF-8")]
    public async Task A_file_of_another_program_is_named_and_changes_nothing(string bytes, string message)
    {
        await _folder.ShellAsync("CREATE TABLE kept AS SELECT 1;");
        await File.WriteAllBytesAsync(_folder.PathOf("1.sql"), Encoding.Latin1.GetBytes(bytes));

        foreach (var command in (string[])[Shell, Read, Import])
        {
            (await _folder.RunAsync(command, exitCode: 1)).Should().Match($"*{message}*");
        }

        (await _folder.QueryAsync("SELECT * FROM kept")).Should().Be("a,1");
    }

    [Fact]
    public async Task The_SQL_of_another_program_can_be_a_value()
    {
        await _folder.ShellAsync("-- MySQL dump, converted\nCREATE TABLE `t` AS SELECT length(') ENGINE=x;\nUSE zoo;\n') AS n;");

        (await _folder.QueryAsync("SELECT * FROM t")).Should().Be("a,21");
    }

    [Theory]
    [InlineData(Shell, 10)]
    [InlineData(Shell, 5_000_000)]
    [InlineData(Import, 5_000_000)]
    public async Task A_missing_quote_is_reported_with_its_line_in_bounded_memory(string command, int rows)
    {
        _folder.Write("1.sql", "BEGIN; CREATE TABLE t (a);\nINSERT INTO t VALUES ('one'),\n('two);\n");
        await _folder.RunAsync($"yes \"INSERT INTO t VALUES ('some more text');\" | head -n {rows} >> 1.sql");

        var output = await _folder.RunAsync($"DOTNET_GCHeapHardLimit={192 << 20:x} {command}", exitCode: 1);

        output.Should().Match("*line 2*quote*line 3*").And.NotContain("some more text");
    }

    [Theory]
    [InlineData("query", "\ufeff{\"query\":\"SELECT 7\"}\r\n", "\"rows\":[[7]]")]
    [InlineData("v2/pipeline", "\ufeff{\"requests\":[]}", "\"results\":[]")]
    [InlineData("query", "{\"query\":\"SELECT 7\",\n}", "trailing comma")]
    [InlineData("query", "{\"query\":\"SELECT ?\",\"params\":[7, ]}", "trailing comma")]
    [InlineData("tokens", "{\"name\":\"a\",}", "trailing comma")]
    [InlineData("query", "{\n\"query\":\"SELECT 'é'\r\n AS a\"}", "line break")]
    [InlineData("query", "{\"query\":\"SELECT\t7\"}", "tab")]
    [InlineData("query", "query=SELECT+7", "form")]
    [InlineData("query", "{query:7}", "Check the quotes and commas")]
    public async Task A_request_is_read_or_its_mistake_is_named(string path, string body, string expected)
    {
        _folder.Write("body.json", body);

        (await _folder.RunAsync($"curl -s ${{DISTDB_URL}}{path} --data-binary @body.json")).Should().Contain(expected);
    }

    [Fact]
    public async Task Lines_of_other_programs_in_the_env_file_are_skipped()
    {
        _folder.Write(".env", $"OWNER=Ann's\r\nNODE={shared.Cluster.Master.Address}\nDISTDB_URL=${{NODE}}\nSHOP=Bo's \"tea\n[section]\n");

        (await _folder.RunAsync("env -u DISTDB_URL distdb shell $DB --csv -c 'SELECT 7 AS n'")).Should().Be("n\r\n7\r\n");
    }

    [Theory]
    [InlineData("A=1\nDISTDB_DATA=Ann's", "distdb status", 1, "*line 2*")]
    [InlineData("DISTDB_ARCHIVES=x\ndistdb_token=hidden", Master, 2, "*DISTDB_ARCHIVE?*distdb_token*DISTDB_TOKEN?*")]
    [InlineData("DISTDB_SAFETY_COPIES=x", Master, 2, "*DISTDB_SAFETY_COPIES*")]
    [InlineData("", "DISTDB_ULR=x distdb status", 2, "*DISTDB_ULR*DISTDB_URL?*")]
    [InlineData("DISTDB_SAFETY_COPIES=x", "DISTDB_0_PORT=x DISTDB_SERVICE_HOST=x distdb shell -c .databases", 0, "*main*")]
    [InlineData("DISTDB_ARCHIVES=x", "distdb --version", 0, "distdb *")]
    public async Task A_setting_that_would_be_ignored_is_named(string file, string command, int exitCode, string expected)
    {
        _folder.Write(".env", file);

        (await _folder.RunAsync(command, exitCode)).Should().Match(expected).And.NotContain("hidden");
    }
}
