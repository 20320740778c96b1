using System.Data;
using System.Data.Common;
using Dapper;
using DistDb.Data;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Data;

/// <summary>A connection keeps transactions and settings between its commands, on a node that is not the master.</summary>
public sealed class SessionTests(SharedCluster shared) : IClassFixture<SharedCluster>
{
    private const string Family =
        "CREATE TABLE parent (id INTEGER PRIMARY KEY); CREATE TABLE child (parent REFERENCES parent ON DELETE CASCADE); "
        + "INSERT INTO parent VALUES (1); INSERT INTO child VALUES (1)";

    [Fact]
    public async Task The_usual_pragmas_work_in_one_command()
    {
        using var pair = await OpenAsync("preamble");
        var (theirs, ours) = pair.Each(connection =>
            connection.ExecuteScalar<string>(
                "PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA foreign_keys = ON; PRAGMA busy_timeout = 5000; "
                    + "PRAGMA cache_size = -20000; PRAGMA temp_store = MEMORY; PRAGMA mmap_size = 268435456; CREATE TABLE t (a); "
                    + "PRAGMA optimize"
            )
            + connection.ExecuteScalar("SELECT count(*) FROM t")
            + connection.ExecuteScalar("PRAGMA cache_size")!.GetType()
        );
        ours.Should().Be(theirs);
    }

    [Theory]
    [InlineData("one_command", "PRAGMA foreign_keys = OFF; BEGIN; {0}; COMMIT; PRAGMA foreign_keys = ON")]
    [InlineData("commands", "PRAGMA foreign_keys = OFF|BEGIN TRANSACTION|{0}|COMMIT|PRAGMA foreign_keys = ON")]
    [InlineData("autocommit", "PRAGMA foreign_keys = OFF|{0}|PRAGMA foreign_keys = ON")]
    public async Task SQLites_recipe_rebuilds_a_table_without_a_cascade(string name, string script)
    {
        const string Rebuild =
            "CREATE TABLE draft (id INTEGER PRIMARY KEY, a); INSERT INTO draft (id) SELECT id FROM parent; DROP TABLE parent; "
            + "ALTER TABLE draft RENAME TO parent";
        using var pair = await OpenAsync(name);
        pair.Each(connection =>
            {
                connection.Execute(Family);
                foreach (var command in script.Replace("{0}", name == "one_command" ? Rebuild : Rebuild.Replace(';', '|')).Split('|'))
                {
                    connection.Execute(command);
                }

                var kept = connection.ExecuteScalar<int>("SELECT count(*) FROM child");
                return (kept, connection.ExecuteScalar<int>("DELETE FROM parent; SELECT count(*) FROM child"));
            })
            .Should()
            .Be(((1, 0), (1, 0)));
    }

    [Theory]
    [InlineData("ended", "BEGIN;|PRAGMA defer_foreign_keys = ON|{0}|PRAGMA defer_foreign_keys = OFF|INSERT INTO parent VALUES (5)|COMMIT")]
    [InlineData("used", "PRAGMA defer_foreign_keys = ON|SELECT * FROM parent|BEGIN;|{0}|COMMIT")]
    public async Task Foreign_keys_are_deferred_as_in_SQLite(string name, string script)
    {
        using var pair = await OpenAsync(name);
        var (theirs, ours) = pair.Each(connection =>
            $"{Family}|{script.Replace("{0}", "INSERT INTO child VALUES (5)")}"
                .Split('|')
                .Select(sql => Record.Exception(() => connection.Execute(sql)) is null)
                .ToList()
        );

        ours.Should().Equal(theirs);
    }

    [Fact]
    public async Task Describing_a_query_keeps_its_names()
    {
        using var pair = await OpenAsync("described");
        using var command = pair.Ours.CreateCommand();
        pair.Ours.Execute(Family);
        command.CommandText = "SELECT a.id, b.id FROM parent AS a, parent AS b";

        using var reader = command.ExecuteReader(CommandBehavior.SchemaOnly | CommandBehavior.KeyInfo);

        reader.GetColumnSchema().Select(column => (column.ColumnName, column.IsAliased)).Should().Equal(("id", false), ("id", false));
    }

    [Fact]
    public async Task The_connection_string_can_switch_foreign_keys_off()
    {
        using var pair = await OpenAsync("keyword");
        await using var connection = new DistDbConnection($"{pair.Ours.ConnectionString};Foreign Keys=False");

        connection.ExecuteScalar<int>($"{Family}; DELETE FROM parent; SELECT count(*) FROM child").Should().Be(1);
    }

    [Fact]
    public async Task A_script_is_one_write_unless_it_fails_and_leaves_its_transaction_open()
    {
        using var pair = await OpenAsync("dump");
        var inserts = string.Concat(Enumerable.Range(0, 1100).Select(i => $"INSERT INTO t VALUES ({i});\n"));
        pair.Ours.Execute($"BEGIN; CREATE TABLE t (a UNIQUE); {inserts} COMMIT").Should().Be(1100);

        var failure = pair.Ours.Invoking(c => c.Execute($"BEGIN; DELETE FROM t; {inserts} INSERT INTO t VALUES (0); COMMIT"));

        failure.Should().Throw<DistDbException>().Which.Statement.Should().Be(1102);
        pair.Ours.ExecuteScalar<int>("DELETE FROM t WHERE a >= 1000; COMMIT; SELECT count(*) FROM t").Should().Be(1000);
    }

    [Fact]
    public async Task A_transaction_keeps_its_lock_and_its_results_when_it_first_changes_the_schema()
    {
        using var pair = await OpenAsync("moved");
        pair.Ours.Execute("CREATE TABLE t (a)");
        using var transaction = pair.Ours.BeginTransaction();
        var value = pair.Ours.ExecuteScalar<long>("INSERT INTO t VALUES (random()) RETURNING a");

        using (var results = pair.Ours.QueryMultiple("SELECT a FROM t; CREATE TABLE u AS SELECT a FROM t; SELECT a FROM u"))
        {
            (results.ReadSingle<long>(), results.ReadSingle<long>()).Should().Be((value, value));
        }

        transaction.Commit();
        pair.Ours.ExecuteScalar<long>("SELECT a FROM u").Should().Be(value);
    }

    [Fact]
    public async Task A_client_cannot_claim_that_the_master_has_forwarded_its_request()
    {
        using var http = new HttpClient { BaseAddress = shared.Cluster[1].Address };
        using var own = await http.PostAsync("/transactions", new StringContent("{}"));
        using var masters = await http.PostAsync(new Uri(shared.Cluster.Master.Address, "/transactions"), new StringContent("{}"));
        http.DefaultRequestHeaders.Add("X-DistDb-Via", masters.Headers.Location!.OriginalString.Split('/')[^1]);

        using var refused = await http.PostAsync(
            own.Headers.Location,
            new StringContent("""{"statements":[{"query":"CREATE TABLE claimed (a)"}],"commit":true}""")
        );

        (await refused.Content.ReadAsStringAsync()).Should().Contain("not_master");
    }

    [Fact]
    public async Task Without_the_master_only_the_schema_change_fails_and_a_lost_transaction_runs_nothing()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        using var pair = await ProviderPair.OpenAsync(cluster, "lost", [cluster[1]]);
        var connection = pair.Ours;
        connection.Execute("CREATE TABLE t (a); CREATE TABLE seen (a); BEGIN; INSERT INTO t VALUES (1)");
        connection.ExecuteScalar<int>("SELECT count(*) FROM seen").Should().Be(0);
        cluster[1].Kill();

        // Without a changed result, the provider would resume the transaction if the node returns soon enough.
        await using (var other = new DistDbConnection($"Servers={cluster.Master.Address};Database=lost"))
        {
            await other.ExecuteAsync("INSERT INTO seen VALUES (1)");
        }

        await cluster.RestartAsync(cluster[1]);

        for (var i = 0; i < 2; i++)
        {
            connection.Invoking(c => c.Execute("INSERT INTO t VALUES (2)")).Should().Throw<DistDbException>();
            connection.Invoking(c => c.Execute("COMMIT")).Should().Throw<DistDbException>();
        }

        connection.ExecuteScalar<int>("ROLLBACK; SELECT count(*) FROM t").Should().Be(0);

        cluster.Master.Kill();
        await connection.RunInTransactionAsync(async _ =>
        {
            await connection.ExecuteAsync("INSERT INTO t VALUES (3)");
            var refusal = connection.Invoking(c => c.Execute("DROP TABLE t")).Should().Throw<DistDbException>().Which;
            if (refusal.Code == "not_master")
            {
                refusal.Message.Should().Contain("distdb promote");
            }
        });
        connection.Query<int>("SELECT a FROM t").Should().Equal(3);
    }

    [Fact]
    public async Task Temporary_tables_end_with_their_transaction_and_errors_say_so()
    {
        using var pair = await OpenAsync("scratch");
        pair.Ours.Execute("CREATE TABLE t (a); PRAGMA foreign_keys = OFF");
        pair.Ours.Invoking(c => c.Execute("CREATE TEMP TABLE s (a)"))
            .Should()
            .Throw<DistDbException>()
            .WithMessage("*begin a transaction*");

        pair.Ours.Execute("BEGIN; CREATE TEMP TABLE s (id INTEGER PRIMARY KEY AUTOINCREMENT, a); INSERT INTO s (a) VALUES (random())");
        var value = pair.Ours.ExecuteScalar<long>("SELECT a FROM s");
        pair.Ours.Execute("INSERT INTO t SELECT a FROM s; COMMIT");

        pair.Ours.ExecuteScalar<long>("DROP TABLE IF EXISTS temp.s; SELECT a FROM t").Should().Be(value);
        pair.Ours.Invoking(c => c.Execute("SELECT * FROM s")).Should().Throw<DistDbException>().WithMessage("*end of their transaction.");
        await shared.Cluster.ConvergeAsync();
    }

    [Theory]
    [InlineData("whole", "SELECT * FROM t")]
    [InlineData("empty", "SELECT * FROM t WHERE 0")]
    [InlineData("aliases", "SELECT id AS other, name AS label, price * 2, 'x' FROM t")]
    [InlineData("composite", "SELECT * FROM pairs")]
    [InlineData("viewed", "SELECT * FROM v")]
    public async Task The_schema_table_is_that_of_Microsoft_Data_Sqlite(string name, string sql)
    {
        using var pair = await OpenAsync(name);
        var (theirs, ours) = pair.Each(connection =>
        {
            connection.Execute(
                "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, name VARCHAR(20) NOT NULL UNIQUE, price REAL); "
                    + "CREATE TABLE pairs (a INT, b TEXT, PRIMARY KEY (a, b)); CREATE VIEW v AS SELECT name, price FROM t; "
                    + "INSERT INTO t VALUES (1, 'a', 1.5); INSERT INTO pairs VALUES (1, 'a'), (1, 'b')"
            );
            var alone = Describe(connection);
            using var transaction = connection.BeginTransaction();
            return alone.Concat(Describe(connection)).ToList();
        });

        ours.Should().Equal(theirs);

        List<string> Describe(DbConnection connection)
        {
            using var reader = connection.ExecuteReader(sql);
            using var schema = reader.GetSchemaTable()!;
            schema.Columns.Remove(SchemaTableOptionalColumn.BaseServerName);
            return [.. from DataRow row in schema.Rows from DataColumn column in schema.Columns select $"{row[0]} {column} {row[column]}"];
        }
    }

    [Theory]
    [InlineData("joined", "SELECT p.id, c.name FROM t AS p JOIN t AS c", 9)]
    [InlineData("outer_join", "SELECT p.name, c.id FROM t AS p LEFT JOIN t AS c ON 0", 3)]
    [InlineData("cases", "SELECT name FROM t", 3)]
    [InlineData("united", "SELECT * FROM t UNION ALL SELECT * FROM t", 6)]
    public async Task A_DataTable_gets_every_row_and_can_change_it(string name, string sql, int count)
    {
        using var pair = await OpenAsync(name);
        pair.Ours.Execute("CREATE TABLE t (id INTEGER NOT NULL UNIQUE, name TEXT PRIMARY KEY)");
        pair.Ours.Execute("INSERT INTO t VALUES (1, 'a'), (2, 'A'), (3, 'a ')");
        using var table = new DataTable();

        table.Load(pair.Ours.ExecuteReader(sql));

        table.Rows.Count.Should().Be(count);
        table.Rows[0]["name"] = "changed";
    }

    [Fact]
    public async Task The_collections_describe_indexes_and_foreign_keys_also_within_a_transaction()
    {
        using var pair = await OpenAsync("collections");
        using var transaction = pair.Ours.BeginTransaction();
        pair.Ours.Execute($"{Family}; ALTER TABLE child ADD price DECIMAL(10, 2); CREATE UNIQUE INDEX i ON child (price DESC, parent)");

        Rows("Columns", "CHILD", "price").Should().Equal("child price 1  True DECIMAL False  10 2");
        Rows("Indexes", "child").Should().Equal("child i False True");
        Rows("IndexColumns", "child", "i").Should().Equal("child i 0 price BINARY DESC", "child i 1 parent BINARY ASC");
        Rows("ForeignKeys").Should().Equal("child FK_child_0 0 parent parent id NO ACTION CASCADE");
        var (theirs, ours) = pair.Each(c => c.GetSchema("ReservedWords").Rows.Cast<DataRow>().Select(row => row[0]).ToList());
        ours.Should().BeEquivalentTo(theirs);
        pair.Ours.ServerVersion.Should().Be(pair.Theirs.ServerVersion);

        IEnumerable<string> Rows(string collection, params string[] names) =>
            pair
                .Ours.GetSchema(collection, [null, null, .. names])
                .Rows.Cast<DataRow>()
                .Select(row => string.Join(' ', row.ItemArray[2..]));
    }

    [Theory]
    [InlineData("twice", "SELECT 1 AS a, 2 AS a", "a")]
    [InlineData("twice_in_other_case", "SELECT 1 AS a, 2 AS a", "A")]
    [InlineData("ambiguous", "SELECT 1 AS ab, 2 AS aB", "AB")]
    public async Task Names_select_the_same_column_as_in_Microsoft_Data_Sqlite(string database, string sql, string name)
    {
        using var pair = await OpenAsync(database);
        var (theirs, ours) = pair.Each(connection =>
        {
            using var reader = connection.ExecuteReader(sql);
            var ordinal = -1;
            return (Record.Exception(() => ordinal = reader.GetOrdinal(name))?.GetType(), ordinal);
        });

        ours.Should().Be(theirs);
    }

    private Task<ProviderPair> OpenAsync(string database) => ProviderPair.OpenAsync(shared.Cluster, database, [shared.Cluster[1]]);
}
