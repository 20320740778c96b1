using System.Text.Json;
using Dapper;
using DistDb.Data;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary><c>GET /databases</c>, and templates.</summary>
[Collection(nameof(ApiTests))]
public sealed class DatabasesTests(ApiCluster api)
{
    private ProcessCluster Cluster => api.Cluster;

    [Fact]
    public async Task Database_whose_tables_cannot_be_listed_does_not_hide_the_others()
    {
        await DoAsync("main", "CREATE DATABASE hiding");
        await DoAsync("hiding", "CREATE TABLE pragma_table_list (a)");

        var answer = await Cluster.Master.GetAsync("/databases");
        await DoAsync("main", "DROP DATABASE hiding");

        Find(answer, "hiding").GetProperty("problem").GetString().Should().StartWith("Its tables cannot be listed");
        Find(answer, "main").GetProperty("problem").GetString().Should().BeNull();
    }

    [Fact]
    public async Task Databases_are_listed_in_pages_and_by_patterns()
    {
        string[] names = ["paged-b", "paged1", "paged_a", "pagedz"];
        foreach (var name in names)
        {
            await DoAsync("main", $"CREATE DATABASE \"{name}\"");
        }

        await DoAsync("pagedz", "CREATE TABLE t (a)");

        var first = (await Cluster.Master.GetAsync("/databases?names=PAGED*&limit=3")).Json;
        Names(first.GetProperty("databases")).Should().Equal(names[..3]);
        first.GetProperty("total").GetInt32().Should().Be(4);
        var last = await Cluster.Master.GetAsync($"/databases?names=paged*&limit=3&after={first.GetProperty("next")}");
        Names(Find(last, "pagedz").GetProperty("tables")).Should().Equal("t");
        last.Json.GetProperty("next").GetString().Should().BeNull();
        var brief = await Cluster.Master.GetAsync("/databases?names=paged?,main&details=false");
        Names(brief.Json.GetProperty("databases")).Should().Equal("main", "paged1", "pagedz");
        Names(Find(brief, "pagedz").GetProperty("tables")).Should().BeEmpty();
        foreach (var wrong in (string[])["limit=0", "limit=x", "details=some", $"names={new string('*', 200)}"])
        {
            (await Cluster.Master.GetAsync($"/databases?{wrong}")).Status.Should().Be(400, wrong);
        }
    }

    [Fact]
    public async Task The_provider_copies_a_template_through_a_follower_although_the_answer_is_lost()
    {
        await DoAsync("main", "CREATE DATABASE model");
        await DoAsync("model", "CREATE VIRTUAL TABLE docs USING fts5 (body)");
        await DoAsync("model", "INSERT INTO docs VALUES ('hello world')");
        var calls = new RecordingTransport();
        await using var connection = await calls.CreateSource($"Servers={Cluster[2].Address};Database=model-7").OpenConnectionAsync();
        calls.OnCall = async (_, send) =>
        {
            // Only the master's answer, to which the follower's error leads.
            await send(null);
            calls.OnCall = null;
            throw RecordingTransport.Lost;
        };

        await connection.CreateDatabaseAsync("Model-7", template: "model");

        (await connection.ExecuteScalarAsync<string>("SELECT body FROM docs('world')")).Should().Be("hello world");
        (await connection.Awaiting(c => c.CreateDatabaseAsync("model-7", "model")).Should().ThrowAsync<DistDbException>())
            .Which.Code.Should()
            .Be("conflict");
    }

    [Theory]
    [InlineData("\"if_not_exists\":true")]
    [InlineData("\"id\":\"NAME\"")]
    public async Task Concurrent_requests_for_one_copy_all_succeed(string field)
    {
        await DoAsync("main", "CREATE DATABASE IF NOT EXISTS original");
        for (var round = 0; round < 3; round++)
        {
            var request = $$"""{"command":"create_db","database":"NAME","template":"original",{{field}}}""";
            request = request.Replace("NAME", $"raced{Guid.NewGuid():n}", StringComparison.Ordinal);

            var answers = await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => Cluster.Master.PostAsync(request)));

            answers.Select(answer => answer.Code).Should().OnlyContain(code => code == null);
        }
    }

    [Theory]
    [InlineData("CREATE DATABASE x TEMPLATE nowhere", "The template \"nowhere\" does not exist")]
    [InlineData("CREATE DATABASE x TEMPLATE x", "The template \"x\" does not exist")]
    [InlineData("CREATE DATABASE x TEMPLATE history_query", "cannot copy")]
    [InlineData("CREATE DATABASE x TEMPLATE _distdb_cluster", "cannot copy")]
    [InlineData("CREATE DATABASE x TEMPLATE '../main'", "not a valid database name")]
    [InlineData("CREATE DATABASE x TEMPLATE", "name is missing")]
    [InlineData("CREATE DATABASE x TEMPLATE main WITH foreign_keys = off", "Unexpected text")]
    [InlineData("CREATE DATABASE main TEMPLATE main", "always exists")]
    public async Task A_wrong_template_creates_nothing(string sql, string error)
    {
        var answer = await Cluster.Master.ExecAsync(sql);

        answer.Status.Should().BeInRange(400, 409);
        answer.Json.GetProperty("detail").GetString().Should().Contain(error);
        (await Cluster.Master.GetAsync("/databases?names=x")).Json.GetProperty("total").GetInt32().Should().Be(0);
    }

    [Fact]
    public async Task Every_node_lists_only_user_defined_schema_objects()
    {
        await DoAsync("main", "CREATE DATABASE listed WITH foreign_keys = off");
        await DoAsync(
            "listed",
            "CREATE TABLE \"Żółw 'x'\" (id INTEGER PRIMARY KEY AUTOINCREMENT, name varchar(20) NOT NULL DEFAULT "
                + "'a', twice AS (id * 2), free)"
        );
        await DoAsync("listed", "CREATE TABLE pairs (a TEXT, b INT, PRIMARY KEY (b, a)) WITHOUT ROWID");
        await DoAsync("listed", "CREATE INDEX by_a ON pairs (a)");
        await DoAsync("listed", "CREATE VIRTUAL TABLE docs USING fts5 (body)");
        await DoAsync("listed", "CREATE TABLE gone (x)");
        await DoAsync("listed", "CREATE VIEW broken AS SELECT x FROM gone");
        await DoAsync("listed", "DROP TABLE gone");
        var index = await DoAsync("listed", "CREATE VIEW shown AS SELECT b, b + 1 AS more FROM pairs");
        foreach (var node in Cluster.Nodes)
        {
            (await node.PostAsync($$"""{"command":"query","database":"listed","query":"SELECT 1","min_index":{{index}}}"""))
                .IsOk.Should()
                .BeTrue();
            var answer = await node.GetAsync("/databases");
            answer.Status.Should().Be(200, answer.Text);
            answer.Index.Should().BeGreaterThanOrEqualTo(index);
            answer.Json.GetProperty("node").GetInt32().Should().Be(node.Id);
            Names(answer.Json.GetProperty("databases")).Should().BeInAscendingOrder(StringComparer.Ordinal).And.Contain(["main", "listed"]);

            var database = Find(answer, "listed");
            database.GetProperty("bytes").GetInt64().Should().BePositive();
            database.GetProperty("foreign_keys").GetBoolean().Should().BeFalse();
            Find(answer, "main").GetProperty("foreign_keys").GetBoolean().Should().BeTrue();
            database
                .GetProperty("tables")
                .EnumerateArray()
                .Select(Describe)
                .Should()
                .Equal(
                    "broken view: ",
                    "docs virtual: body ",
                    "pairs table: a TEXT not null key, b INT not null key",
                    "shown view: b INT, more ",
                    "Żółw 'x' table: id INTEGER key, name VARCHAR(20) not null = 'a', twice  generated, free "
                );
            database.GetProperty("tables")[0].GetProperty("problem").GetString().Should().Contain("no such table: main.gone");
            Names(Find(answer, "main").GetProperty("tables"))
                .Should()
                .Contain("t")
                .And.NotContain(n => n.StartsWith('_') || n.StartsWith("sqlite", StringComparison.Ordinal));
        }

        await DoAsync("main", "DROP DATABASE listed");
        Names((await Cluster.Master.GetAsync("/databases")).Json.GetProperty("databases")).Should().NotContain("listed");
    }

    [Fact]
    public async Task Sizes_include_the_write_ahead_log()
    {
        await DoAsync("main", "CREATE DATABASE sized");
        await DoAsync("sized", "CREATE TABLE t (content BLOB)");
        await DoAsync("sized", "INSERT INTO t VALUES (zeroblob(900000))");
        var answer = await Cluster.Master.GetAsync("/databases");
        var pages = await Cluster.Master.PostAsync(
            """{"command":"query","database":"sized","query":"SELECT page_count, page_size FROM pragma_page_count, pragma_page_size"}"""
        );
        var row = pages.Json.GetProperty("rows")[0];
        var bytes = Find(answer, "sized").GetProperty("bytes").GetInt64();
        bytes.Should().BeGreaterThan(900_000).And.Be(row[0].GetInt64() * row[1].GetInt64());
        await DoAsync("main", "DROP DATABASE sized");
    }

    private static string?[] Names(JsonElement array) => [.. array.EnumerateArray().Select(e => e.GetProperty("name").GetString())];

    private static JsonElement Find(Answer answer, string database) =>
        answer.Json.GetProperty("databases").EnumerateArray().Single(d => d.GetProperty("name").GetString() == database);

    private static string Describe(JsonElement table) =>
        $"{table.GetProperty("name")} {table.GetProperty("kind")}: "
        + $"{string.Join(", ", table.GetProperty("columns").EnumerateArray().Select(DescribeColumn))}";

    private static string DescribeColumn(JsonElement column) =>
        $"{column.GetProperty("name")} {column.GetProperty("type")}"
        + (column.GetProperty("not_null").GetBoolean() ? " not null" : "")
        + (column.GetProperty("primary_key").GetBoolean() ? " key" : "")
        + (column.GetProperty("default") is { ValueKind: JsonValueKind.String } text ? $" = {text}" : "")
        + (column.GetProperty("generated").GetBoolean() ? " generated" : "");

    private async Task<long> DoAsync(string database, string sql)
    {
        var answer = await Cluster.Master.PostAsync(
            JsonSerializer.SerializeToUtf8Bytes(
                new
                {
                    command = "exec",
                    query = sql,
                    database,
                }
            )
        );
        answer.IsOk.Should().BeTrue(answer.Text);
        return answer.Index;
    }
}
