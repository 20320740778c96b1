using DistDb.Tests.Support;

namespace DistDb.Tests.System.Tools.Shell;

/// <summary>Results as .xlsx files, from the shell and over HTTP.</summary>
public sealed class WorkbookTests(SharedNode shared) : IClassFixture<SharedNode>, IDisposable
{
    private const string Shell = "distdb shell $DB --xlsx < query.sql > out.xlsx";

    private const string Http =
        "jq -Rs '{command: \"query\", query: .}' query.sql | curl -s ${DISTDB_URL}query -d @- -o out.xlsx -w '%{content_type}' "
        + "-H 'Accept: application/vnd.openxmlformats-officedocument.spreadsheetml.sheet'";

    private const string Numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 50000)";

    private readonly ShellFolder _folder = new(shared.Cluster);

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData(Shell, "")]
    [InlineData(Http, "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet")]
    public async Task Text_stays_text_and_numbers_are_numbers(string command, string output)
    {
        _folder.Write("query.sql", $"{Numbers} SELECT '=2*3' AS \"=a\", '0049' AS b, 'Zoë' AS c, i, 1.5 AS r, NULL AS n FROM n");

        (await _folder.RunAsync(command)).Should().Be(output);

        var rows = ReadSheets().Should().ContainSingle().Subject;
        rows.Should().HaveCount(50_001);
        rows[0].Should().Equal("=a", "b", "c", "i", "r", "n");
        rows[^1].Should().Equal("=2*3", "0049", "Zoë", 50_000.0, 1.5, null);
    }

    [Fact]
    public async Task Each_result_of_the_shell_is_a_sheet()
    {
        await _folder.RunAsync("distdb shell --databases $DB --xlsx -c 'SELECT 1 AS a' -c 'SELECT 2 AS b WHERE 0' > out.xlsx");

        ReadSheets()
            .Select(rows => string.Join(' ', rows.SelectMany(row => row)))
            .Should()
            .Equal($"database a {_folder.Database} 1", "database b");
    }

    [Fact]
    public async Task A_value_that_fits_no_cell_is_an_error()
    {
        _folder.Write("query.sql", "SELECT 'a' AS story UNION ALL SELECT printf('%.32768c', 'a')");

        (await _folder.RunAsync(Shell, exitCode: 1)).Should().Match("*\"story\" in row 2*32,767*");
        (await _folder.RunAsync(Http)).Should().StartWith("application/problem+json");
        _folder.Read("out.xlsx").Should().Match("{*story*in row 2*32,767*");

        _folder.Write("query.sql", $"{Numbers} SELECT iif(i < 50000, hex(randomblob(20)), printf('%.32768c', 'a')) FROM n");
        await _folder.RunAsync($"! {Http}");
        FluentActions.Invoking(ReadSheets).Should().Throw<InvalidDataException>("a partial result must not look complete");
    }

    [Theory]
    [InlineData("-c .schema -c .dump", 1, "workbook")]
    [InlineData("-c '.mode csv'", 1, "--xlsx")]
    [InlineData("--csv", 2, "only one of")]
    public async Task Text_is_not_mixed_into_a_workbook(string arguments, int exitCode, string message) =>
        (await _folder.RunAsync($"distdb shell $DB --xlsx {arguments}", exitCode)).Should().StartWith("distdb: ").And.Contain(message);

    private List<List<object?[]>> ReadSheets() => Workbook.Read(File.ReadAllBytes(_folder.PathOf("out.xlsx")));
}
