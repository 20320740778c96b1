using DistDb.Tests.Support;

namespace DistDb.Tests.Mission;

/// <summary>The promises about data: one order, nothing applied twice, identical replicas, and the ways to get at them.</summary>
[Collection<MissionClusters>]
public sealed class DataTests(QuickStartCluster cluster)
{
    [Fact]
    public async Task Concurrent_writes_have_one_order_on_all_nodes()
    {
        const string Letters = "abcdefghijklmnopqrstuvwxyz";
        await cluster.WriteAsync(node: 0, "CREATE TABLE words AS SELECT '' AS word");

        await Task.WhenAll(Letters.Select((letter, i) => cluster.WriteAsync(node: i % 3, $"UPDATE words SET word = word || '{letter}'")));

        var word = await cluster.ReadAsync(node: 0, "SELECT word FROM words");
        word.Where(char.IsLetter).Order().Should().Equal(Letters);
        await cluster.ShouldHaveEverywhereAsync("SELECT word FROM words", word);
    }

    [Fact]
    public async Task A_write_with_an_id_is_executed_once_however_often_it_is_sent()
    {
        const string Order = """{"command":"exec","query":"INSERT INTO orders VALUES ('tea') RETURNING rowid","id":"order-17"}""";
        await cluster.WriteAsync(node: 0, "CREATE TABLE orders (item TEXT)");

        foreach (var node in (int[])[1, 1, 2, 0])
        {
            (await cluster.ShouldAcceptAsync(node, Order)).Rows.Should().Be("[[1]]");
        }

        await cluster.ShouldRefuseAsync(node: 2, """{"command":"exec","query":"DELETE FROM orders","id":"order-17"}""", 409, "id_reused");
        await cluster.ShouldHaveEverywhereAsync("SELECT item FROM orders", """[["tea"]]""");
    }

    [Fact]
    public async Task Random_values_and_the_time_are_the_same_on_all_nodes()
    {
        await cluster.WriteAsync(node: 0, "CREATE TABLE draws (number, bytes, time)");

        var drawn = await cluster.WriteAsync(node: 1, "INSERT INTO draws VALUES (random(), randomblob(8), julianday('now')) RETURNING *");

        await cluster.ShouldHaveEverywhereAsync("SELECT * FROM draws", drawn.Rows);
    }

    [Fact]
    public async Task A_transaction_succeeds_completely_or_changes_nothing()
    {
        const string Transfer = """
            {"command":"exec","transaction":[
              {"query":"UPDATE accounts SET balance = balance + 70 WHERE id = 2"},
              {"query":"UPDATE accounts SET balance = balance - 70 WHERE id = 1"}]}
            """;
        await cluster.WriteAsync(node: 0, "CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance INTEGER CHECK (balance >= 0))");
        await cluster.WriteAsync(node: 0, "INSERT INTO accounts VALUES (1, 100), (2, 0)");

        await cluster.ShouldAcceptAsync(node: 1, Transfer);
        await cluster.ShouldRefuseAsync(node: 2, Transfer, 409, "constraint");

        await cluster.ShouldHaveEverywhereAsync("SELECT balance FROM accounts ORDER BY id", "[[30],[70]]");
    }

    [Fact]
    public async Task Values_of_all_types_are_returned_exactly()
    {
        const string Row = """[9223372036854775807,0.1,"text",{"base64":"AP8="},null]""";
        await cluster.WriteAsync(node: 0, "CREATE TABLE samples (i, r, t, b, n)");

        await cluster.ShouldAcceptAsync(
            node: 2,
            $$"""{"command":"exec","query":"INSERT INTO samples VALUES (?,?,?,?,?)","params":{{Row}}}"""
        );

        await cluster.ShouldHaveEverywhereAsync("SELECT * FROM samples", $"[{Row}]");
    }

    [Fact]
    public async Task Databases_are_created_and_dropped_on_all_nodes_and_share_no_tables()
    {
        const string Read = """{"command":"query","query":"SELECT 1","database":"shop","consistency":"strong"}""";
        await cluster.ShouldAcceptAsync(node: 0, """{"command":"create_db","database":"shop"}""");
        await cluster.WriteAsync(node: 0, "CREATE TABLE articles AS SELECT 'lamp' AS name", database: "shop");

        await cluster.ShouldHaveEverywhereAsync("SELECT name FROM articles", """[["lamp"]]""", database: "shop");
        await cluster.ShouldHaveEverywhereAsync("SELECT name FROM sqlite_master WHERE name = 'articles'", "[]", database: "main");

        await cluster.ShouldAcceptAsync(node: 0, """{"command":"drop_db","database":"shop"}""");
        foreach (var node in (int[])[0, 1, 2])
        {
            await cluster.ShouldRefuseAsync(node, Read, 404, "no_such_database");
        }
    }

    [Fact]
    public async Task Commands_work_without_SQL()
    {
        await cluster.ShouldAcceptAsync(node: 0, """{"command":"create_table","table":"pets","columns":{"name":"string","age":"int"}}""");
        await cluster.ShouldAcceptAsync(node: 1, """{"command":"insert","table":"pets","data":[{"name":"Rex"},{"name":"Tom"}]}""");
        await cluster.ShouldAcceptAsync(node: 2, """{"command":"update","table":"pets","data":{"age":3},"condition":{"name":"Rex"}}""");
        await cluster.ShouldAcceptAsync(node: 0, """{"command":"delete","table":"pets","condition":{"age":null}}""");

        var found = await cluster.ShouldAcceptAsync(node: 1, """{"command":"search","table":"pets","consistency":"strong"}""");

        found.Rows.Should().Be("""[["Rex",3]]""");
    }

    [Fact]
    public async Task The_history_records_each_write_with_the_node_that_received_it()
    {
        await cluster.WriteAsync(node: 0, "CREATE TABLE notes (text)");
        await cluster.WriteAsync(node: 2, "INSERT INTO notes VALUES (1)");

        await cluster.ShouldHaveEverywhereAsync(
            """SELECT node, query FROM queries WHERE "table" = 'notes' ORDER BY id""",
            """[[0,"CREATE TABLE notes (text)"],[2,"INSERT INTO notes VALUES (1)"]]""",
            database: "history_query"
        );
    }

    [Fact]
    public async Task The_change_feed_of_one_node_reports_the_writes_of_another()
    {
        var created = await cluster.WriteAsync(node: 0, "CREATE TABLE stock (item TEXT PRIMARY KEY, n INTEGER)");
        await cluster.ShouldHaveEverywhereAsync("SELECT * FROM stock", "[]");
        using var deadline = new CancellationTokenSource(TimeSpan.FromMinutes(2));
        using var feed = await EventStream.OpenAsync(
            cluster[2].Address,
            $"/changes?table=stock&from={created.Index}",
            cancellationToken: deadline.Token
        );

        await cluster.WriteAsync(node: 1, "INSERT INTO stock VALUES ('tea', 42)");
        await cluster.WriteAsync(node: 1, "UPDATE stock SET n = n - 1");

        List<string> changes = [];
        while (changes.Count < 2 && await feed.NextAsync(deadline.Token) is var (name, data))
        {
            if (name == "change")
            {
                changes.AddRange(
                    data.GetProperty("changes").EnumerateArray().Select(c => $"{c.GetProperty("operation")} {c.GetProperty("values")}")
                );
            }
        }

        changes.Should().Equal("""insert {"item":"tea","n":42}""", """update {"item":"tea","n":41}""");
    }

    [Fact]
    public async Task A_backup_brings_deleted_rows_back_to_all_nodes()
    {
        await cluster.WriteAsync(node: 0, "CREATE DATABASE diary");
        await cluster.WriteAsync(node: 0, "CREATE TABLE days AS SELECT 'Monday' AS name", database: "diary");
        await cluster.RunToolAsync("backup", "diary", "--to", "diary.db");
        await cluster.WriteAsync(node: 0, "DELETE FROM days", database: "diary");

        await cluster.RunToolAsync("restore", "diary", "--from", "diary.db", "--replace");

        await cluster.ShouldHaveEverywhereAsync("SELECT name FROM days", """[["Monday"]]""", database: "diary");
    }
}
