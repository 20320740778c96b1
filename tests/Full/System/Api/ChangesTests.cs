using System.Net;
using System.Text.Json;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary><c>GET /changes</c>.</summary>
[Collection(nameof(ApiTests))]
public sealed class ChangesTests(ApiCluster api)
{
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(60);

    private ProcessCluster Cluster => api.Cluster;

    [Fact]
    public async Task An_entry_gets_its_last_event_even_if_that_has_only_changes_of_other_tables()
    {
        await DoAsync("main", "CREATE DATABASE endings");
        await DoAsync("endings", "CREATE TABLE orders(n)");
        await DoAsync("endings", "CREATE TABLE other AS WITH n(i) AS (SELECT 1 UNION SELECT i + 1 FROM n LIMIT 2500) SELECT i FROM n");
        var from = await DoAsync("endings", "CREATE TRIGGER more AFTER INSERT ON orders BEGIN UPDATE other SET i = -i; END");
        await DoAsync("endings", "INSERT INTO orders VALUES (1)");
        await DoAsync("endings", "UPDATE other SET i = 0");
        await DoAsync("endings", "DELETE FROM orders");

        using var stream = await OpenAsync(Cluster[1], $"/changes?database=endings&table=orders&from={from}");
        JsonElement[] events = [(await NextAsync(stream)).Data, (await NextAsync(stream)).Data, (await NextAsync(stream)).Data];

        events
            .Select(e => (e.GetProperty("changes").GetArrayLength(), e.GetProperty("last").GetBoolean()))
            .Should()
            .Equal((1, false), (0, true), (1, true));
    }

    [Fact]
    public async Task Change_feed_from_an_index_is_complete_on_every_node()
    {
        await DoAsync("main", "CREATE DATABASE followed");
        await DoAsync("followed", "CREATE TABLE a (id INTEGER PRIMARY KEY, x REAL, b BLOB)");
        var from = await DoAsync("followed", "INSERT INTO a VALUES (1, 1, NULL)");
        var last = await DoAsync("followed", "INSERT INTO a VALUES (9007199254740993, 2, x'0aff')");
        last = await DoAsync("followed", "ALTER TABLE a ADD COLUMN t DEFAULT 'żółw'");
        last = await DoAsync("followed", "UPDATE a SET id = 2 WHERE id = 1");
        foreach (var node in Cluster.Nodes)
        {
            using var stream = await OpenAsync(node, $"/changes?database=Followed&from={from}");
            var events = new[] { await NextAsync(stream), await NextAsync(stream), await NextAsync(stream) };
            events
                .Should()
                .OnlyContain(e =>
                    e.Name == "change"
                    && e.Data.GetProperty("database").GetString() == "followed"
                    && e.Data.GetProperty("last").GetBoolean()
                );
            events
                .Select(e => Text(e.Data.GetProperty("changes")))
                .Should()
                .Equal(
                    """[{"write":0,"operation":"insert","table":"a","key":{"id":9007199254740993},"values":{"id":9007199254740993,"x":2.0,"b":{"base64":"Cv8="}}}]""",
                    """[{"write":0,"operation":"schema","statement":"ALTER TABLE","name":"a","sql":"ALTER TABLE a ADD COLUMN t DEFAULT 'żółw'"}]""",
                    """[{"write":0,"operation":"update","table":"a","key":{"id":2},"old_key":{"id":1},"values":{"id":2,"x":1.0,"b":null,"t":"żółw"}}]"""
                );
            stream.LastId.Should().MatchRegex($"^{last}@[0-9a-f]{{8}}$");
        }
    }

    [Fact]
    public async Task Change_feed_without_a_start_position_begins_at_the_current_index()
    {
        await DoAsync("main", "CREATE DATABASE now");
        var made = await DoAsync("now", "CREATE TABLE a (x)");

        // The stream starts at the node's current index, so wait until the node has applied the table.
        (await Cluster[1].PostAsync($$"""{"command":"query","database":"now","query":"SELECT 1","min_index":{{made}}}"""))
            .IsOk.Should()
            .BeTrue();
        using var stream = await OpenAsync(Cluster[1], "/changes?database=now");
        var (name, start) = await NextAsync(stream);
        name.Should().Be("start");
        stream.LastId.Should().StartWith($"{start.GetProperty("index").GetInt64()}@");
        var index = await DoAsync("now", "INSERT INTO a VALUES (1)");
        (await NextAsync(stream)).Data.GetProperty("index").GetInt64().Should().Be(index);
    }

    [Fact]
    public async Task Change_feed_can_be_filtered_by_table()
    {
        await DoAsync("main", "CREATE DATABASE filtered");
        foreach (var sql in new[] { "CREATE TABLE a (x)", "CREATE TABLE b (x)", "CREATE TABLE c (x)" })
        {
            await DoAsync("filtered", sql);
        }

        var from = await DoAsync("filtered", "INSERT INTO c VALUES (0)");
        using var stream = await OpenAsync(Cluster[2], $"/changes?database=filtered&from={from}&table=A&table=b&table=later");
        await DoAsync("filtered", "INSERT INTO c VALUES (1)");
        await DoAsync("filtered", "INSERT INTO a VALUES (1)");
        await DoAsync("filtered", "INSERT INTO c VALUES (2)");
        await DoAsync("filtered", "INSERT INTO b VALUES (2)");
        var told = new[] { await NextAsync(stream), await NextAsync(stream) };
        told.Select(e => e.Data.GetProperty("changes")[0].GetProperty("table").GetString()).Should().Equal("a", "b");
        told[0].Data.GetProperty("changes").GetArrayLength().Should().Be(1);
    }

    [Fact]
    public async Task Change_feed_resumes_in_the_middle_of_a_large_write()
    {
        await DoAsync("main", "CREATE DATABASE pieces");
        var from = await DoAsync("pieces", "CREATE TABLE a (id INTEGER PRIMARY KEY)");
        await DoAsync("pieces", "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2500) INSERT INTO a SELECT i FROM n");
        List<long> keys = [];
        string? id = null;
        for (var piece = 0; piece < 3; piece++)
        {
            // Last-Event-ID has priority over the outdated "from" in the address.
            using var stream = await OpenAsync(Cluster[piece], $"/changes?database=pieces&from={from}", id);
            var (_, data) = await NextAsync(stream);
            (data.GetProperty("piece").GetInt32(), data.GetProperty("last").GetBoolean()).Should().Be((piece, piece == 2));
            keys.AddRange(data.GetProperty("changes").EnumerateArray().Select(c => c.GetProperty("key").GetProperty("id").GetInt64()));
            id = stream.LastId;
        }

        keys.Should().Equal(Enumerable.Range(1, 2500).Select(i => (long)i));
        id.Should().StartWith($"{from + 1}@");
    }

    [Fact]
    public async Task Changes_include_the_id_of_their_write()
    {
        await DoAsync("main", "CREATE DATABASE ids");
        var from = await DoAsync("ids", "CREATE TABLE a (x)");
        (
            await Cluster[1]
                .PostAsync(
                    """{"command":"exec","database":"ids","id":"order-17","transaction":[{"query":"INSERT INTO a VALUES (1)"},{"query":"DELETE FROM a"}]}"""
                )
        )
            .IsOk.Should()
            .BeTrue();
        using var stream = await OpenAsync(Cluster[0], $"/changes?database=ids&from={from}");
        (await NextAsync(stream))
            .Data.GetProperty("changes")
            .EnumerateArray()
            .Select(c => c.GetProperty("id").GetString())
            .Should()
            .Equal("order-17", "order-17");
    }

    [Fact]
    public async Task Change_feed_ends_when_the_database_is_dropped_or_replaced()
    {
        await DoAsync("main", "CREATE DATABASE ending");
        var from = await DoAsync("ending", "CREATE TABLE a (x)");
        using (var stream = await OpenAsync(Cluster[1], $"/changes?database=ending&from={from}"))
        {
            await DoAsync("main", "DROP DATABASE ending");
            (await NextAsync(stream)).Name.Should().Be("dropped");
            (await stream.NextAsync().WaitAsync(_timeout)).Should().BeNull();
        }

        // A new database with the same name has its own changes.
        await DoAsync("main", "CREATE DATABASE ending");
        await DoAsync("ending", "CREATE TABLE b (x)");
        (await RefusedAsync(Cluster.Master, $"/changes?database=ending&from={from}")).Should().Be((HttpStatusCode.Gone, "changes_gone"));

        var file = Path.Combine(Cluster.Folder, "ending-backup.db");
        await File.WriteAllBytesAsync(file, await BackupAsync("ending"));
        var before = await DoAsync("ending", "INSERT INTO b VALUES (1)");
        using var replaced = await OpenAsync(Cluster[2], $"/changes?database=ending&from={before}");
        using var content = new ByteArrayContent(await File.ReadAllBytesAsync(file));
        (await Cluster.Master.SendAsync(new(HttpMethod.Post, "/restore/ending?replace") { Content = content })).IsOk.Should().BeTrue();
        var (name, gone) = await NextAsync(replaced);
        name.Should().Be("gone");
        var index = await DoAsync("ending", "INSERT INTO b VALUES (2)");
        gone.GetProperty("oldest").GetInt64().Should().BeInRange(before + 1, index - 1);
        using var anew = await OpenAsync(Cluster[2], $"/changes?database=ending&from={gone.GetProperty("oldest").GetInt64()}");
        (await NextAsync(anew)).Data.GetProperty("index").GetInt64().Should().Be(index);
    }

    [Fact]
    public async Task Feed_of_a_table_ends_when_another_table_takes_its_name()
    {
        await DoAsync("main", "CREATE DATABASE rebuilt");
        var from = await DoAsync("rebuilt", "CREATE TABLE t (a)");
        await DoAsync("rebuilt", "CREATE TABLE draft AS SELECT 1 AS a, 2 AS b");
        await DoAsync("rebuilt", "ALTER TABLE draft RENAME a TO t");
        var dropped = await DoAsync("rebuilt", "DROP TABLE t");
        var renamed = await DoAsync("rebuilt", "ALTER TABLE main.draft RENAME /* back */ TO [T]");
        var written = await DoAsync("rebuilt", "INSERT INTO t VALUES (3, 4)");
        const string Feed = "/changes?database=rebuilt";

        using var stream = await OpenAsync(Cluster.Master, $"{Feed}&table=t&from={from}");
        var events = new[] { await NextAsync(stream), await NextAsync(stream), await NextAsync(stream), await NextAsync(stream) };
        events.Select(e => e.Name).Should().Equal("change", "change", "change", "gone");
        events[3].Data.GetProperty("oldest").GetInt64().Should().Be(renamed);
        (await RefusedAsync(Cluster.Master, $"{Feed}&table=t&from={dropped}")).Should().Be((HttpStatusCode.Gone, "changes_gone"));

        using var resumed = await OpenAsync(Cluster.Master, $"{Feed}&table=t&from={renamed}");
        (await NextAsync(resumed)).Data.GetProperty("index").GetInt64().Should().Be(written);
        foreach (var tables in (string[])["", "&table=t&table=draft", "&table=other"])
        {
            using var unaffected = await OpenAsync(Cluster.Master, $"{Feed}{tables}&from={dropped}");
            (await NextAsync(unaffected)).Name.Should().Be("change");
        }
    }

    [Fact]
    public async Task Feed_of_a_view_or_a_virtual_table_is_rejected()
    {
        await DoAsync("main", "CREATE DATABASE unreported");
        await DoAsync("unreported", "CREATE VIRTUAL TABLE docs USING fts5(body)");
        await DoAsync("unreported", "CREATE VIEW one AS SELECT 1");

        foreach (var tables in (string[])["table=Docs", "table=later&table=one"])
        {
            (await RefusedAsync(Cluster[1], $"/changes?database=unreported&{tables}"))
                .Should()
                .Be((HttpStatusCode.BadRequest, "bad_request"));
        }
    }

    [Theory]
    [InlineData("/changes?database=nowhere", HttpStatusCode.NotFound, "no_such_database")]
    [InlineData("/changes?database=history_query", HttpStatusCode.BadRequest, "bad_request")]
    [InlineData("/changes?database=a/b", HttpStatusCode.BadRequest, "bad_request")]
    [InlineData("/changes?from=-1", HttpStatusCode.BadRequest, "bad_request")]
    [InlineData("/changes?from=1.x", HttpStatusCode.BadRequest, "bad_request")]
    [InlineData("/changes?from=99999999999999999999", HttpStatusCode.BadRequest, "bad_request")]
    [InlineData("/changes?from=1&from=2", HttpStatusCode.BadRequest, "bad_request")]
    [InlineData("/changes?tables=a", HttpStatusCode.BadRequest, "bad_request")]
    [InlineData("/changes?from=4000000000000", HttpStatusCode.Gone, "changes_gone")]
    public async Task Invalid_change_feed_requests_are_rejected(string path, HttpStatusCode status, string code) =>
        (await RefusedAsync(Cluster[1], path)).Should().Be((status, code));

    private static Task<EventStream> OpenAsync(ProcessNode node, string path, string? lastId = null) =>
        EventStream.OpenAsync(node.Address, path, lastId).WaitAsync(_timeout);

    private static async Task<(string Name, JsonElement Data)> NextAsync(EventStream stream) =>
        await stream.NextAsync().WaitAsync(_timeout) ?? throw new EndOfStreamException();

    private static async Task<(HttpStatusCode? Status, string? Code)> RefusedAsync(ProcessNode node, string path)
    {
        var refused = (await FluentActions.Awaiting(() => OpenAsync(node, path)).Should().ThrowAsync<HttpRequestException>()).Which;
        return (refused.StatusCode, JsonElement.Parse(refused.Message).GetProperty("code").GetString());
    }

    private static string Text(JsonElement element) => element.GetRawText();

    private async Task<byte[]> BackupAsync(string database)
    {
        using var http = new HttpClient { BaseAddress = Cluster.Master.Address };
        return await http.GetByteArrayAsync($"/backup/{database}");
    }

    private async Task<long> DoAsync(string database, string sql)
    {
        var answer = await Cluster.Master.PostAsync(
            JsonSerializer.Serialize(
                new
                {
                    command = "exec",
                    database,
                    query = sql,
                }
            )
        );
        answer.IsOk.Should().BeTrue(answer.Text);
        return answer.Json.GetProperty("index").GetInt64();
    }
}
