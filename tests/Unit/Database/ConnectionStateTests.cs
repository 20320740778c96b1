using DistDb.Node.Commands;
using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine.Statements;
using DistDb.Tests.Support.Sql;
using DistDb.Tests.Unit.Engine;

namespace DistDb.Tests.Unit.Database;

/// <summary>
/// Statements whose result in SQLite 3.53.4 depends on the connection or the process. <see cref="ConnectionOracleTests"/> finds more.
/// </summary>
public sealed class ConnectionStateTests : IDisposable
{
    private const string Join = "SELECT s.n || i.n FROM sizes s, items i";
    private const string CreateIndex = "CREATE INDEX a ON sizes(n)";
    private const string SevenIds = "SELECT * FROM a, a b, a c, a d, a e, a f, a g";

    private readonly TestDatabase _database = new() { ChangesBytesMax = 1 << 20 };
    private readonly TransactionJournal _transaction = new(new(Guid.NewGuid()));

    public static TheoryData<string> UnexecutedIndexes =>
        [CreateIndex, $"EXPLAIN QUERY PLAN {CreateIndex}", $"{CreateIndex}; SELECT 1", $"PRAGMA result_info('{CreateIndex}')"];

    public void Dispose() => _database.Dispose();

    [Theory]
    [MemberData(nameof(UnexecutedIndexes))]
    public void Refused_index_does_not_change_the_order_of_a_write(string sql)
    {
        CreateStatistics();

        _database.Fail(_database.Command(TestDatabase.Sql(sql)), maySchema: false);

        _database.Do($"INSERT INTO stock {Join}");
        _database.Value("SELECT n FROM stock WHERE rowid = 2").Text.Should().Be("S2");
    }

    [Theory]
    [MemberData(nameof(UnexecutedIndexes))]
    public void Refused_index_does_not_change_the_order_within_a_transaction(string sql)
    {
        CreateStatistics();

        Step(sql);

        Step(Join).Result!.Rows!.Rows[1][0].Text.Should().Be("S2");
    }

    [Theory]
    [MemberData(nameof(UnexecutedIndexes))]
    public void Refused_index_does_not_change_the_order_of_a_query(string sql)
    {
        CreateStatistics();

        _database.Query(sql);

        _database.Rows(Join).Rows[1][0].Text.Should().Be("S2");
    }

    [Theory]
    [InlineData($"CREATE TABLE report AS {SevenIds}")]
    [InlineData($"CREATE TABLE report AS SELECT * FROM ({SevenIds})")]
    [InlineData($"CREATE VIEW v AS {SevenIds}", "CREATE TABLE report AS SELECT * FROM v")]
    [InlineData($"CREATE TEMP TABLE t AS {SevenIds}", "CREATE TABLE report AS SELECT * FROM t")]
    public void Columns_with_equal_names_are_numbered_in_order(params string[] statements)
    {
        _database.Do("CREATE TABLE a AS SELECT 1 AS id");

        Transaction([.. statements, "UPDATE report SET [id:6] = 2"]);

        ColumnsOf("report").Should().Be("id,id:1,id:2,id:3,id:4,id:5,id:6");
    }

    [Fact]
    public void Random_name_from_a_nested_join_is_replaced_although_its_siblings_are_not_selected()
    {
        _database.Do(
            "CREATE TABLE t AS SELECT 1 AS id",
            "CREATE TABLE report AS SELECT f.id FROM t LEFT JOIN (t a, t b, t c, t d, t e, t f) ON 1"
        );

        ColumnsOf("report").Should().Be("id:5");
    }

    [Fact]
    public void Stored_result_has_no_random_column_names()
    {
        _database.Do("CREATE TABLE a AS SELECT 1 AS id");
        var write = _database.Transaction(TestDatabase.Sql($"SELECT * FROM ({SevenIds})")) with { IdempotencyKey = "k" };

        _database.Execute(write).Should().BeOfType<WriteOutcome.Succeeded>().Which.Results[0].Rows!.Columns.Should().EndWith("id:6");
        _database.Execute(write).Should().BeOfType<WriteOutcome.Duplicate>().Which.Results[0].Rows!.Columns.Should().EndWith("id:6");
    }

    // A write that used such a name would succeed only on the leader.
    [Fact]
    public void Results_do_not_tell_the_random_names_that_the_writer_has_for_a_view()
    {
        _database.Do("CREATE TABLE a AS SELECT 1 AS id", $"CREATE VIEW v AS {SevenIds}");
        var write = _database.Transaction(TestDatabase.Sql("SELECT * FROM v"));

        _database.Execute(write).Should().BeOfType<WriteOutcome.Succeeded>().Which.Results[0].Rows!.Columns.Should().EndWith("id:6");
        Step("SELECT * FROM v").Result!.Rows!.Columns.Should().EndWith("id:6");
    }

    [Theory]
    [InlineData("PRAGMA table_info(v)")]
    [InlineData("pragma main.TABLE_XINFO = 'v'")]
    public void Listed_columns_of_a_view_have_no_random_names(string sql)
    {
        _database.Do("CREATE TABLE a AS SELECT 1 AS id", $"CREATE VIEW v AS {SevenIds}, (SELECT 1 AS [port:80])");

        Transaction(sql).Results[0].Rows!.Rows.Select(row => row[1].Text).Should().EndWith(["id:5", "id:6", "port:80"]);
        Step(sql).Result!.Rows!.Rows.Select(row => row[1].Text).Should().EndWith(["id:5", "id:6", "port:80"]);
    }

    [Fact]
    public void Descriptions_have_the_same_names_as_results()
    {
        const string Query = $"SELECT * FROM ({SevenIds})";
        _database.Do("CREATE TABLE a AS SELECT 1 AS id");

        Transaction($"PRAGMA result_info('{Query}')").Results[0].Rows!.Rows[^1][0].Text.Should().Be("id:6");
        Step($"PRAGMA result_info('{Query}')").Result!.Rows!.Rows[^1][0].Text.Should().Be("id:6");
        var step = _database.Writer.Steps.Describe(
            _transaction,
            TestDatabase.Sql(Query),
            new(MayChangeSchema: false),
            Timeout.InfiniteTimeSpan
        );
        StatementDescription.From(step.Result!).Columns[^1].Name.Should().Be("id:6");
    }

    [Fact]
    public void Renumbering_needs_little_memory()
    {
        var withChosenNames = Measure(i => $"a{i}");

        Measure(_ => "a").Should().BeLessThan(withChosenNames + (5 << 20));

        long Measure(Func<int, string> name)
        {
            var columns = string.Join(", ", Enumerable.Range(0, 2000).Select(i => $"1 {name(i)}"));
            var sql = $"SELECT * FROM (SELECT {columns}) /* {string.Concat(Enumerable.Repeat(":1", 200_000))} */";
            var before = GC.GetAllocatedBytesForCurrentThread();
            Step(sql).Result!.Rows!.Columns[^1].Should().EndWith("1999");
            return GC.GetAllocatedBytesForCurrentThread() - before;
        }
    }

    [Theory]
    [InlineData("t")]
    [InlineData("[]")]
    public void Stored_result_keeps_a_chosen_name_whose_table_is_dropped_afterwards(string table)
    {
        _database.Do($"CREATE TABLE {table}([port:80])");
        var write = _database.Transaction(TestDatabase.Sql($"SELECT * FROM {table}"), TestDatabase.Sql($"DROP TABLE {table}")) with
        {
            IdempotencyKey = "k",
        };

        _database.Execute(write).Should().BeOfType<WriteOutcome.Succeeded>().Which.Results[0].Rows!.Columns.Should().Equal("port:80");
    }

    [Fact]
    public void Statistics_are_stored_in_the_order_of_their_tables()
    {
        _database.Do([.. "cadb".Select(name => $"CREATE TABLE {name} AS SELECT 1")]);

        foreach (var analyze in (string[])["ANALYZE", "ANALYZE b", "ANALYZE"])
        {
            _database.Do(analyze);
            _database.Value("SELECT group_concat(tbl) FROM sqlite_stat1").Text.Should().Be("a,b,c,d");
        }
    }

    [Fact]
    public void Chosen_names_with_numbers_are_kept()
    {
        _database.Do("CREATE TABLE a([port:4], [port:80])", "CREATE TABLE IF NOT EXISTS a(x)", "CREATE TABLE b AS SELECT * FROM a");

        ColumnsOf("b").Should().Be("port:4,port:80");
    }

    [Theory]
    [InlineData("fts4(a)")]
    [InlineData("rtree(id, low, high)")]
    public void First_use_of_a_virtual_table_can_describe_it(string module)
    {
        _database.Do("CREATE TABLE t(a)", $"CREATE VIRTUAL TABLE f USING {module}");
        _database.Restart();

        Transaction("INSERT INTO t VALUES (1)", "PRAGMA table_info(f)").Results[1].Rows!.Rows.Should().NotBeEmpty();
    }

    [Fact]
    public void First_use_of_an_r_tree_is_summarized_as_the_statement_of_the_client()
    {
        _database.Do("CREATE VIRTUAL TABLE r USING rtree(id, low, high)");
        _database.Restart();

        Transaction("DELETE FROM r").Summary.Should().Be(new StatementSummary("DELETE", "r"));
    }

    [Fact]
    public void Unrelated_write_does_not_conflict_with_a_delete_from_an_r_tree()
    {
        _database.Do("CREATE TABLE t(a)", "CREATE VIRTUAL TABLE r USING rtree(id, low, high)", "INSERT INTO r VALUES (1, 2, 3), (2, 3, 4)");
        var transaction = new TransactionJournal(new(Guid.NewGuid()), new() { HidesRowids = true });
        var delete = TestDatabase.Sql("DELETE FROM r WHERE id = 1") with { Counters = new(0, 0) };
        _database.Writer.Steps.Step(transaction, delete, new(MayChangeSchema: false), Timeout.InfiniteTimeSpan).Failure.Should().BeNull();

        _database.Do("INSERT INTO t VALUES (1)");

        _database.Writer.Begin(_database.NextEntry());
        _database.Writer.Confirm(transaction, new(MayChangeSchema: false), Timeout.InfiniteTimeSpan).Should().BeNull();
    }

    [Theory]
    [InlineData(";PRAGMA short_column_names=''")]
    [InlineData("\ufeffPRAGMA short_column_names=''")]
    [InlineData("PRAGMA short_column_names=''; SELECT 1")]
    [InlineData("EXPLAIN PRAGMA short_column_names('')")]
    [InlineData("PRAGMA result_info(';PRAGMA short_column_names=''''')")]
    [InlineData("PRAGMA result_info('EXPLAIN PRAGMA short_column_names=''''')")]
    public void Empty_value_changes_no_setting(string sql)
    {
        _database.Query(sql).Should().BeOfType<ReadOutcome.Failed>();
        Step(sql).Failure.Should().NotBeNull();

        _database.Value("PRAGMA short_column_names").Integer.Should().Be(1);
        Step("PRAGMA short_column_names").Result!.Rows!.Rows[0][0].Integer.Should().Be(1);
    }

    /// <summary>See findings/sqlite-table-list-stops-at-broken-view.sh.</summary>
    [Fact]
    public void List_of_tables_does_not_depend_on_the_views_that_were_used()
    {
        const string Count = "SELECT sum(ncol) FROM pragma_table_list";
        _database.Do("CREATE VIEW a AS SELECT 1", "CREATE VIEW broken AS SELECT * FROM missing", "CREATE VIEW z AS SELECT 1");
        var before = Step(Count).Result!.Rows!.Rows[0][0];

        Step("SELECT * FROM a, z").Failure.Should().BeNull();

        Step(Count).Result!.Rows!.Rows[0][0].Should().Be(before);
    }

    [Fact]
    public void Empty_statements_hide_no_keyword()
    {
        _database.Do(";VACUUM", "; CREATE VIEW v AS SELECT name FROM sqlite_master");

        _database.Value("SELECT sql FROM sqlite_master").Text.Should().Be("CREATE VIEW v AS SELECT name FROM sqlite_master");
    }

    [Fact]
    public void Hidden_column_of_fts5_does_not_count_earlier_searches()
    {
        const string Insert = "INSERT INTO o SELECT notes FROM notes";
        _database.Do("CREATE TABLE o(a)", "CREATE VIRTUAL TABLE notes USING fts5(a)", "INSERT INTO notes VALUES ('milk')", Insert);

        Step(Insert);
        _database.Do(Insert);

        _database.Value("SELECT group_concat(a) FROM o").Text.Should().Be("1,1");
    }

    [Theory]
    [InlineData("INSERT INTO t SELECT name FROM v")]
    [InlineData("INSERT INTO t SELECT count(*) FROM ones")]
    [InlineData("CREATE TABLE u AS SELECT * FROM v")]
    [InlineData("CREATE TABLE u AS SELECT count(*) FROM ones")]
    [InlineData("CREATE TABLE u AS SELECT (1, 2, 3, 4, 5) IN sqlite_master")]
    [InlineData("DELETE FROM t")]
    public void Write_cannot_see_internal_tables_in_the_schema(string sql)
    {
        _database.Do(
            "CREATE TABLE t(a)",
            "CREATE VIEW v AS SELECT * FROM sqlite_master",
            "CREATE VIEW ones AS SELECT 1 FROM SQLITE_SCHEMA",
            "CREATE TRIGGER g AFTER DELETE ON t BEGIN INSERT INTO t SELECT name FROM sqlite_schema; END"
        );

        _database.Fail(sql).Detail.Should().StartWith("A write cannot read sqlite_master");

        Step("SELECT name FROM v").Failure.Should().BeNull("the query is not logged");
        _database.Do("INSERT INTO t SELECT name FROM sqlite_master", "ALTER TABLE t RENAME a TO b");
    }

    [Fact]
    public void Record_of_an_import_is_hidden_from_writes()
    {
        _database.Do("CREATE TABLE t(a)", "CREATE VIEW distdb_import AS SELECT 1", "INSERT INTO t SELECT count(*) FROM sqlite_master");

        _database.Value("SELECT a FROM t").Integer.Should().Be(1);
    }

    private string ColumnsOf(string table) => _database.Value($"SELECT group_concat(name) FROM pragma_table_info('{table}')").Text;

    private WriteOutcome.Succeeded Transaction(params string[] statements) =>
        _database
            .Execute(_database.Transaction([.. statements.Select(sql => TestDatabase.Sql(sql))]))
            .Should()
            .BeOfType<WriteOutcome.Succeeded>()
            .Subject;

    private StepOutcome Step(string sql) =>
        _database.Writer.Steps.Step(_transaction, TestDatabase.Sql(sql), new(MayChangeSchema: false), Timeout.InfiniteTimeSpan);

    private void CreateStatistics() =>
        _database.Do(
            "CREATE TABLE sizes(n)",
            "CREATE TABLE items(n)",
            "CREATE TABLE stock(n)",
            "INSERT INTO sizes VALUES ('S'), ('L')",
            "INSERT INTO items VALUES (1), (2), (3), (4), (5), (6)",
            "ANALYZE"
        );
}
