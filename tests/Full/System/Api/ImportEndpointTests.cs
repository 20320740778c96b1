using DistDb.Node.Database.Files;
using DistDb.Tests.Support;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.System.Api;

/// <summary><c>POST /import/{database}</c> with files that need several log entries.</summary>
public sealed class ImportEndpointTests(SharedCluster shared, EndedTokenTests.Fixture tokens)
    : IClassFixture<SharedCluster>,
        IClassFixture<EndedTokenTests.Fixture>
{
    private const int RowCount = 30_000;

    private static readonly string _large =
        "n,note\n" + string.Concat(Enumerable.Range(1, RowCount).Select(n => $"{n},{new string('x', 100)}.\n"));

    private ProcessCluster Cluster => shared.Cluster;

    [Fact]
    public async Task A_retry_on_another_node_imports_nothing_twice_and_the_history_names_the_table()
    {
        (await ImportAsync(Cluster[1], "table=once", "n\n1\n")).Code.Should().Be("not_master");

        var first = await ImportAsync(Cluster[1], "table=once&forward=true", _large, key: "once");
        var retry = await ImportAsync(Cluster[2], "table=once", _large, key: "once");

        first.Text.Should().Contain("\"created\":true").And.Contain($"\"rows\":{RowCount}");
        retry.Text.Should().Contain("\"duplicate\":true");
        (await ImportAsync(Cluster[2], "table=once", "n\n1\n", key: "once")).IsOk.Should().BeFalse("the key belongs to another file");
        (await Cluster[2].QueryAsync("SELECT count(*), sum(n = rowid) FROM once")).Rows.Should().Be($"[[{RowCount},{RowCount}]]");
        await Cluster.WaitUntilAsync("the history has the import", async () => (await HistoryAsync()).Contains("once"));
        (await HistoryAsync()).Should().Be($"""[["once","INSERT",{RowCount}]]""");
        await RequireNoPiecesAsync();

        async Task<string> HistoryAsync()
        {
            const string Sql = "SELECT [table], operation, rows_affected FROM queries WHERE [table] = 'once' OR query = ''";
            return (await Cluster.Master.PostAsync($$"""{"database":"history_query","query":"{{Sql}}"}""")).Rows;
        }
    }

    [Fact]
    public async Task A_rejected_last_row_leaves_nothing_and_is_named()
    {
        (await Cluster.Master.ExecAsync("CREATE TABLE strict (n UNIQUE, note)")).IsOk.Should().BeTrue();

        var answer = await ImportAsync(Cluster[1], "table=strict", $"{_large}7,again\n");

        (answer.Code, answer.Text.Contains($"Line {RowCount + 2}: UNIQUE")).Should().Be(("constraint", true), answer.Text);
        (await Cluster[1].QueryAsync("SELECT count(*) FROM strict")).Rows.Should().Be("[[0]]");
        await RequireNoPiecesAsync();
        (await Cluster.Master.QueryAsync("SELECT name FROM sqlite_master WHERE name LIKE '%pieces%'")).Rows.Should().Be("[]");
        (await Cluster.Master.QueryAsync("SELECT * FROM _distdb_pieces")).IsOk.Should().BeFalse();
        (await Cluster.Master.ExecAsync("CREATE TABLE later (a)")).IsOk.Should().BeTrue();
        (await Cluster.Master.VerifyAsync(repair: false)).IsOk.Should().BeTrue();
    }

    [Fact]
    public async Task A_preview_changes_nothing_and_a_key_column_numbers_the_rows()
    {
        const string Csv = "item;price\ntea;9,50\n";

        var preview = await ImportAsync(Cluster[1], "table=prices&key=id&preview", Csv);

        preview
            .Text.Should()
            .Contain(
                """
                "separator":";","header":true,"columns":[{"name":"item","type":"TEXT"},{"name":"price","type":"REAL"}]
                """
            );
        preview.Json.GetProperty("preview").GetRawText().Should().Be("""[["tea","9.5"]]""");
        (await Cluster.Master.QueryAsync("SELECT * FROM prices")).Code.Should().Be("sql_error");
        (await ImportAsync(Cluster.Master, "table=prices&key=id", Csv)).IsOk.Should().BeTrue();
        (await Cluster.Master.QueryAsync("SELECT * FROM prices")).Rows.Should().Be("""[[1,"tea",9.5]]""");
    }

    [Fact]
    public async Task Full_text_columns_get_text_and_a_file_without_its_line_breaks_is_refused()
    {
        (await Cluster.Master.ExecAsync("CREATE VIRTUAL TABLE words USING fts5(a)")).IsOk.Should().BeTrue();
        var form = new StringContent("id,n15,x", null, "application/x-www-form-urlencoded");

        (await ImportAsync(Cluster[1], "table=words", "a\n19.90\n")).IsOk.Should().BeTrue();
        var joined = await Cluster.Master.SendAsync(new(HttpMethod.Post, "/import/main?table=joined") { Content = form });

        (await Cluster[1].QueryAsync("SELECT a FROM words")).Rows.Should().Be("""[["19.90"]]""");
        joined.Text.Should().Contain("--data-binary");
    }

    [Fact]
    public async Task Tokens_need_the_role_and_the_database_of_any_other_write()
    {
        const string Shop = ""","databases":["shop"]""";
        await tokens.Admin.RunAsync("CREATE TABLE notes (n, note)");
        var (reader, writer) = (await tokens.Admin.CreateAsync("r", "read", Shop), await tokens.Admin.CreateAsync("w", "write", Shop));

        (await reader.PostAsync("/import/shop?table=notes", "n\n1\n")).Code.Should().Be("forbidden");
        (await writer.PostAsync("/import/main?table=notes", "n\n1\n")).Code.Should().Be("forbidden");
        (await writer.PostAsync("/import/shop?table=fresh", "n\n1\n")).Code.Should().Be("forbidden");
        (await writer.PostAsync("/import/shop?table=_distdb_state", "pin\n1\n")).IsOk.Should().BeFalse();
        (await writer.PostAsync("/import/shop?table=notes", _large)).IsOk.Should().BeTrue();

        (await writer.RunAsync("SELECT count(*) FROM notes")).Rows.Should().Be($"[[{RowCount}]]");
    }

    [Fact]
    public async Task The_size_limit_of_a_database_applies()
    {
        await using var cluster = await ProcessCluster.StartAsync(nodeCount: 0, "--max-database", "2000000");

        (await ImportAsync(cluster.Master, "table=t", _large)).Code.Should().Be("too_large");
        (await ImportAsync(cluster.Master, "table=t", _large + _large + _large)).Text.Should().Contain("much larger");

        (await ImportAsync(cluster.Master, "table=t", _large[..(_large.IndexOf("\n15000,", StringComparison.Ordinal) + 1)]))
            .Text.Should()
            .Contain("\"rows\":14999", "the pieces of the failed import do not count");
    }

    private static Task<Answer> ImportAsync(ProcessNode node, string query, string csv, string? key = null)
    {
        var request = new HttpRequestMessage(HttpMethod.Post, $"/import/main?{query}") { Content = new StringContent(csv) };
        if (key is not null)
        {
            request.Headers.Add("Idempotency-Key", key);
        }

        return node.SendAsync(request);
    }

    private async Task RequireNoPiecesAsync()
    {
        await Cluster.ConvergeAsync();
        foreach (var node in Cluster.Nodes)
        {
            using var connection = PlainSqlite.Open(node.DatabasePath, SqliteOpenMode.ReadOnly);
            PlainSqlite.Texts(connection, "SELECT '' FROM _distdb_pieces").Should().BeEmpty();
        }
    }
}
