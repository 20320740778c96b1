using System.Text.Json;
using DistDb.Tests.Support;
using DistDb.Tests.System.Tools;
using static DistDb.Tools.ExitCode;

namespace DistDb.Tests.System.Api;

/// <summary>SQL that SQLite accepts, but that would not do what its author expects, gets the right result or an error.</summary>
public sealed class TypedSqlTests(SharedCluster shared) : IClassFixture<SharedCluster>, IDisposable
{
    private const string Evening = "SELECT date('2027-01-05 20:00', 'localtime')";

    private readonly Shops _shops = new(shared.Cluster);

    private ProcessCluster Cluster => shared.Cluster;

    public void Dispose() => _shops.Dispose();

    [Fact]
    public async Task Local_time_is_refused_on_every_node_unless_the_client_runs_in_UTC()
    {
        await DoAsync("CREATE TABLE visits (at DEFAULT (datetime(0, 'unixepoch', 'localtime')))");
        await DoAsync("CREATE VIEW shifted AS SELECT time('12:00', modifier) FROM (SELECT 'u' || 'tc' AS modifier)");
        foreach (var node in Cluster.Nodes)
        {
            foreach (var sql in (string[])[Evening, "SELECT * FROM shifted", "INSERT INTO visits DEFAULT VALUES"])
            {
                var (query, pipeline) = (new { query = sql }, new { requests = new[] { new { type = "execute", stmt = new { sql } } } });
                var steps = new { statements = new[] { query } };
                foreach (
                    var (path, body) in new (string, object)[] { ("/query", query), ("/v2/pipeline", pipeline), ("/transactions", steps) }
                )
                {
                    (await SendAsync(node, path, body, zone: null)).Text.Should().Contain("converts between UTC and local time");
                    (await SendAsync(node, path, body, "Asia/Tokyo")).Text.Should().Contain("converts between UTC and local time");
                    var accepted = await SendAsync(node, path, body, "UTC");
                    accepted.IsOk.Should().BeTrue(accepted.Text);
                    accepted.Text.Should().NotContain("error");
                    if (path == "/transactions")
                    {
                        var id = accepted.Json.GetProperty("id").GetString();
                        (await node.PostAsync($"{path}/{id}", """{"commit":true}""")).IsOk.Should().BeTrue();
                    }
                }
            }
        }

        (await Cluster[1].QueryAsync("SELECT count(*), max(at) FROM visits")).Rows.Should().Be("""[[9,"1970-01-01 00:00:00"]]""");
        (await Cluster[1].QueryAsync("SELECT datetime('now', 'utc') = datetime('now'), 'localtime'"))
            .Rows.Should()
            .Be("""[[1,"localtime"]]""");
        await Cluster.ConvergeAsync();
    }

    [Fact]
    public async Task Text_that_is_not_UTF8_arrives_as_its_bytes()
    {
        const string Bytes = """{"base64":"Telu"}""";
        await DoAsync("CREATE TABLE latin (name TEXT)");
        var inserted = await Cluster[1].ExecOnceAsync("latin", "INSERT INTO latin VALUES (CAST(x'4de96e' AS TEXT)) RETURNING name");

        inserted.Rows.Should().Be($"[[{Bytes}]]");
        (await Cluster[2].QueryAsync("SELECT name, char(65533) FROM latin")).Rows.Should().Be($"[[{Bytes},\"\ufffd\"]]");
        await Cluster.ConvergeAsync();
    }

    [Theory]
    [InlineData("örebro", "Örebro")]
    [InlineData("ÖREB", "Örebro")]
    [InlineData("москва", "МОСКВА")]
    [InlineData("ΟΔΟΣ", "οδος")]
    [InlineData("%É_", "100%é_")]
    [InlineData("𐐨", "𐐀")]
    public async Task Contains_ignores_the_case_of_all_letters(string part, string found)
    {
        const string Names = """["Örebro", "Orebro", "МОСКВА", "οδος", "100%é_", "𐐀"]""";
        await DoAsync($"CREATE TABLE IF NOT EXISTS towns AS SELECT value AS name FROM json_each('{Names}')");
        var search = new
        {
            command = "search",
            table = "towns",
            condition = new { name = new { contains = part } },
        };

        (await SendAsync(Cluster[1], "/query", search, zone: null)).Scalar.GetString().Should().Be(found);
        await Wait.ForAsync(async () =>
            (await Cluster[1].GetAsync($"/history?contains={Uri.EscapeDataString(part)}")).Text.Should().Contain("towns")
        );
    }

    [Theory]
    [InlineData("CREATE TABLE students (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(50))")]
    [InlineData("create table if not exists main.students (name text, id int not null auto_increment, primary key (id))")]
    [InlineData("CREATE TABLE students (id SERIAL PRIMARY KEY)")]
    [InlineData("CREATE TABLE students (id bigserial)")]
    [InlineData("CREATE TABLE students (id serial4 NOT NULL)")]
    [InlineData("CREATE TABLE students (id INT IDENTITY(1,1) PRIMARY KEY)")]
    [InlineData("ALTER TABLE students ADD COLUMN number SERIAL")]
    public async Task A_key_that_SQLite_would_not_generate_is_refused_where_people_type_SQL(string sql)
    {
        const string Advice = "INTEGER PRIMARY KEY";
        await _shops.CreateAsync("a");
        _shops.Write("1.sql", $"CREATE TABLE first (a);\n{sql};");
        var statements = new[] { new { query = sql } };

        (await Cluster.Master.ExecAsync(sql)).Detail.Should().Contain(Advice);
        (await SendAsync(Cluster.Master, "/query", new { transaction = statements }, zone: null)).Detail.Should().Contain(Advice);
        (await SendAsync(Cluster.Master, "/transactions", new { statements }, zone: null)).Detail.Should().Contain(Advice);
        (await _shops.ShellAsync(Failure, "-c", sql)).Should().Contain(Advice);
        (await _shops.MigrateAsync(Failure)).Should().Contain("1.sql:2").And.Contain(Advice);
        (await ImportAsync("1.sql")).Error.Should().Contain("line 2").And.Contain(Advice);
        (await _shops.QueryAsync("SELECT count(*) FROM sqlite_schema")).Should().Be("a,0");
    }

    [Fact]
    public async Task Such_a_key_is_refused_in_a_structured_command()
    {
        var create = new
        {
            command = "create_table",
            table = "pupils",
            columns = new { id = "SERIAL PRIMARY KEY" },
        };

        (await SendAsync(Cluster.Master, "/query", create, zone: null)).Detail.Should().Contain("INTEGER PRIMARY KEY");
    }

    [Fact]
    public async Task Names_quoted_types_dumps_and_libSQL_programs_keep_those_words()
    {
        const string Legacy = "CREATE TABLE legacy (id SERIAL PRIMARY KEY)";
        await DoAsync("CREATE TABLE serial (identity TEXT PRIMARY KEY, serial \"SERIAL\" CHECK (serial > 0) REFERENCES serial)");
        await DoAsync("CREATE TABLE copied AS SELECT coalesce(1, 2 + serial) FROM serial");
        await DoAsync("ALTER TABLE copied ADD COLUMN serial INT");
        var pipeline = new { requests = new[] { new { type = "execute", stmt = new { sql = Legacy } } } };
        _shops.Write("dump.sql", $"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n{Legacy};\nCOMMIT;\n");

        (await SendAsync(Cluster.Master, "/v2/pipeline", pipeline, zone: null)).Text.Should().NotContain("error");
        (await ImportAsync("dump.sql")).ExitCode.Should().Be(Success);

        _shops.Write("typed.sql", $"PRAGMA foreign_keys=OFF;\n{Legacy};\n");
        (await ImportAsync("typed.sql")).Error.Should().Contain("INTEGER PRIMARY KEY");
    }

    [Fact]
    public async Task A_dump_without_a_transaction_is_refused_if_it_was_cut_short()
    {
        _shops.Write("cut.sql", "-- Database main, dumped by distdb shell.\nPRAGMA foreign_keys=OFF;\nCREATE TABLE t (a);\n");

        (await ImportAsync("cut.sql")).Error.Should().Contain("lacks its last statement");
    }

    [Fact]
    public async Task Foreign_keys_that_are_turned_on_again_in_a_transaction_leave_no_orphans()
    {
        await DoAsync("CREATE TABLE owners (id INTEGER PRIMARY KEY)");
        await DoAsync("CREATE TABLE pets (owner REFERENCES owners ON DELETE CASCADE)");
        await DoAsync("INSERT INTO owners VALUES (1)");
        await DoAsync("INSERT INTO pets VALUES (1)");
        string[] script = ["PRAGMA foreign_keys = OFF", "PRAGMA foreign_keys = ON", "DELETE FROM owners"];
        var statements = script.Select(query => new { query });
        var requests = script.Prepend("BEGIN").Append("COMMIT").Select(sql => new { type = "execute", stmt = new { sql } });

        foreach (var (path, body) in ((string, object)[])[("/query", new { transaction = statements }), ("/v2/pipeline", new { requests })])
        {
            (await SendAsync(Cluster[1], path, body, zone: null)).Text.Should().Contain("neither checked nor cascaded", path);
        }

        (await Cluster.Master.QueryAsync("SELECT count(*) FROM owners JOIN pets")).Rows.Should().Be("[[1]]");
    }

    private static Task<Answer> SendAsync(ProcessNode node, string path, object body, string? zone)
    {
        var request = new HttpRequestMessage(HttpMethod.Post, path) { Content = new StringContent(JsonSerializer.Serialize(body)) };
        if (zone is not null)
        {
            request.Headers.Add("Time-Zone", zone);
        }

        return node.SendAsync(request);
    }

    private Task<ToolResult> ImportAsync(string file) =>
        FakeCluster.RunToolAsync("import", _shops["imported"], Path.Combine(_shops.Folder, file), "--url", $"{Cluster.Master.Address}");

    private async Task DoAsync(string sql)
    {
        var answer = await Cluster.Master.ExecAsync(sql);
        answer.IsOk.Should().BeTrue(answer.Text);
    }
}
