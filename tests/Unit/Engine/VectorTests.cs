using System.Globalization;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Vectors;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Unit.Engine;

/// <summary>libSQL's SQL for vectors. The suite <c>vectors</c> compares it with libSQL itself.</summary>
public sealed class VectorTests : IDisposable
{
    private const string Table = "CREATE TABLE t(id INTEGER PRIMARY KEY, v F32_BLOB(2), tag DEFAULT 'a')";
    private const string Index = "CREATE INDEX i ON t(libsql_vector_idx(v))";
    private const string Rows =
        "INSERT INTO t(v) VALUES (vector('[0,1]')), (vector('[9,9]')), ('[2,0]'), (NULL), (vector('[0,0]')), ('[5,0]')";
    private const string Numbers = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 2000)";

    private readonly TestDatabase _database = new();

    public void Dispose() => _database.Dispose();

    // The results of libsql 0.5.29.
    [Theory]
    [InlineData("vector(' [.5, +1, 1., 1e2] ')", "X'0000003F0000803F0000803F0000C842'")]
    [InlineData("vector32(x'0000803f01')", "X'0000803F'")]
    [InlineData("vector('[ ]')", "X''")]
    [InlineData(
        "vector_extract('[0.1234567,1e-7,-3,1234567,-0,1e5,1e-4,1e-5]')",
        "'[0.123457,1e-07,-3,1.23457e+06,0,100000,0.0001,1e-05]'"
    )]
    [InlineData("vector_extract('[1.015625,-1.015625,0.5000005]')", "'[1.01563,-1.01563,0.5]'")]
    [InlineData("vector_distance_cos('[1,2,3]', vector('[2,4,6]'))", "0.0")]
    [InlineData("vector_distance_cos('[1,0]', '[-3,0]')", "2.0")]
    [InlineData("vector_distance_cos('[1,0]', '[0,0]')", "NULL")]
    [InlineData("vector_distance_l2('[1,1,1,1,4]', '[1,1,5,1,1]')", "5.0")]
    public void Functions_give_the_results_of_libSQL(string expression, string expected) =>
        _database.Value($"SELECT quote({expression})").Text.Should().Be(expected);

    [Theory]
    [InlineData("vector('[1,2,3]')", "*dimensions are different: 3 != 2*")]
    [InlineData("'[1]'", "*dimensions are different: 1 != 2*")]
    [InlineData("x''", "*dimensions are different: 0 != 2*")]
    [InlineData("x'0000c07f0000803f'", "*cannot contain NaN*")]
    [InlineData("vector('[NaN,1]')", "*cannot contain NaN*")]
    [InlineData("vector('[1e39,1]')", "*beyond the range*")]
    [InlineData("vector_distance_cos(x'0000807f', '[0]')", "*cannot contain NaN*")]
    [InlineData("vector_distance_cos(x'0000807f', '[1]')", "*cannot contain NaN*")]
    [InlineData("vector_distance_l2('[1]', '[1,2]')", "*dimensions are different*")]
    [InlineData("vector('[1 2,3]')", "*Item 1*not a number*")]
    [InlineData("vector('[1,]')", "*Item 2*not a number*")]
    [InlineData("vector('1,2')", "*not in brackets*")]
    [InlineData("vector(NULL)", "*not NULL*")]
    [InlineData("7", "*not a number*")]
    [InlineData("vector()", "*takes 1, not 0*")]
    [InlineData("vector(zeroblob(4 * 65537))", "*at most 65536*")]
    [InlineData("vector('[' || replace(hex(zeroblob(65536)), '00', '1,') || '1]')", "*at most 65536*")]
    [InlineData("vector64('[1,2]')", "Only vectors of 32-bit floats*")]
    [InlineData("x'000000000000F03F02'", "*Only vectors of 32-bit floats*")]
    public void Invalid_value_stores_nothing(string value, string error)
    {
        _database.Do(Table, Index);

        _database.Fail($"INSERT OR IGNORE INTO t(v) VALUES ('[1,2]'), ({value})").Detail.Should().Match(error);

        _database.Value("SELECT count(*) FROM t").Integer.Should().Be(0);
    }

    [Theory]
    [InlineData("TABLE t(v F64_BLOB(2))", Index, "*has the type \"F64_BLOB(2)\"*")]
    [InlineData("TABLE t(v F32_BLOB(65537))", Index, "*from 1 to 65536*")]
    [InlineData("TABLE t(a PRIMARY KEY DEFAULT 1, v F32_BLOB(2)) WITHOUT ROWID", Index, "*WITHOUT ROWID*")]
    [InlineData("TEMP TABLE t(v F32_BLOB(2))", Index, "*temporary*")]
    [InlineData("TABLE t(v FLOAT32(2) DEFAULT '[1]')", Index, "*different: 1 != 2*")]
    [InlineData("TABLE t(v F32_BLOB(2))", "CREATE INDEX i ON t(libsql_vector_idx(v, 'dimensions=3'))", "*different: 3 != 2*")]
    [InlineData("TABLE t(v F32_BLOB(2))", "CREATE INDEX i ON t(libsql_vector_idx(v, 'metric=dot'))", "*no option 'metric=dot'*")]
    [InlineData("TABLE t(v F32_BLOB(2))", "CREATE INDEX i ON t(libsql_vector_idx(\"w\"))", "no such column: w")]
    [InlineData("TABLE t(v F32_BLOB(2))", "CREATE INDEX i ON t(v, libsql_vector_idx(v))", "*must have the form*")]
    [InlineData("TABLE t(v F32_BLOB(2))", "CREATE UNIQUE INDEX i ON t(libsql_vector_idx(v))", "*must have the form*")]
    [InlineData("TABLE t([null] F32_BLOB(2))", "CREATE INDEX i ON t(libsql_vector_idx(null))", "*must have the form*")]
    public void Invalid_index_is_refused(string table, string index, string error)
    {
        var write = _database.Transaction([
            .. ((string[])[$"CREATE {table}", "INSERT INTO t DEFAULT VALUES", index]).Select(sql => TestDatabase.Sql(sql)),
        ]);

        _database.Fail(write).Detail.Should().Match(error);
    }

    [Theory]
    [InlineData("(libsql_vector_idx(v))", "9", "3,6,2,1,5")]
    [InlineData("(libsql_vector_idx(v))", "2.0", "3,6")]
    [InlineData("(libsql_vector_idx(v))", "0", "")]
    [InlineData("( LIBSQL_VECTOR_IDX([V], 'METRIC=L2', 'max_neighbors=8' /* ) */))", "9", "3,5,1,6,2")]
    [InlineData("(libsql_vector_idx(v)) WHERE t.id < 3 OR id = 4 -- few", "9", "2,1")]
    [InlineData("(libsql_vector_idx(v) ASC)", "1", "3")]
    public void Search_returns_the_nearest_rows_and_breaks_ties_by_rowid(string index, string k, string expected)
    {
        _database.Do(Table, Rows, $"CREATE INDEX i ON t {index}");

        List($"SELECT id FROM vector_top_k('i', '[1,0]', {k})").Should().Be(expected);
        List($"SELECT id FROM vector_top_k('main.i', '[1,0]', {k})").Should().Be(expected);
    }

    [Fact]
    public void Indexed_column_can_be_renamed_to_true()
    {
        _database.Do(Table, Rows, Index, "ALTER TABLE t RENAME v TO true");

        List("SELECT id FROM vector_top_k('i', '[1,0]', 2)").Should().Be("3,6");
    }

    [Theory]
    [InlineData("'i', '[1,0]', -1", "*non-negative integer*")]
    [InlineData("'i', '[1,0]', 1.5", "*non-negative integer*")]
    [InlineData("'i', '[1,0]', NULL", "*non-negative integer*")]
    [InlineData("'i', '[1]', 1", "*different: 1 != 2*")]
    [InlineData("'i', '[1,0]'", "Use vector_top_k*")]
    [InlineData("'t', '[1,0]', 1", "no such vector index: t")]
    [InlineData("'plain', '[1,0]', 1", "no such vector index: plain")]
    public void Invalid_search_is_refused_even_without_rows(string arguments, string error)
    {
        _database.Do(Table, Index, "CREATE INDEX plain ON t(v)");

        _database
            .Query($"SELECT * FROM vector_top_k({arguments})")
            .Should()
            .BeOfType<ReadOutcome.Failed>()
            .Which.Failure.Detail.Should()
            .Match(error);
    }

    // The query of @langchain/community 1.1.29, which has no ORDER BY.
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(3)]
    [InlineData(200)]
    public void Join_keeps_the_order_whatever_the_statistics_say(int analyzedCount)
    {
        _database.Do(Table, Index, $"{Numbers} INSERT INTO t(tag) SELECT n FROM c LIMIT {analyzedCount}", "CREATE INDEX tags ON t(tag)");
        _database.Do("ANALYZE", "DELETE FROM t", Rows);

        foreach (var filter in (string[])["", "AND tag = 'a'", "AND upper(tag) = 'A' AND length(tag) = 1"])
        {
            List($"SELECT t.id FROM vector_top_k('i', '[1,0]', 4) as top_k JOIN t ON top_k.rowid = t.rowid {filter}")
                .Should()
                .Be("3,6,2,1", filter);
        }
    }

    [Theory]
    [InlineData("JOIN t USING (id)", "3,6")]
    [InlineData("[n]INNER JOIN t USING (id)", "3,6")]
    [InlineData("LEFT JOIN t ON false", "0,0")]
    [InlineData("NATURAL JOIN t", "3,6")]
    [InlineData("n, t WHERE n.id = t.id", "3,6")]
    public void Joins_keep_their_meaning(string join, string expected)
    {
        _database.Do(Table, Index, Rows);

        List($"SELECT ifnull(t.id, 0) FROM vector_top_k('i', vector('[1,0]'), CAST(2 AS INTEGER)) {join}").Should().Be(expected);
    }

    [Fact]
    public void Search_works_in_writes_and_for_each_row_and_after_renaming()
    {
        _database.Do(Table, Index, Rows, "DELETE FROM t WHERE id IN (SELECT id FROM vector_top_k('i', '[1,0]', 1))");
        _database.Do("ALTER TABLE t RENAME v TO \"new v\"", "ALTER TABLE t RENAME TO u", "ALTER TABLE u ADD note", "VACUUM");

        List("SELECT n.id FROM vector_top_k('i', u.\"new v\", 2) AS n JOIN u WHERE u.id IN (1, 6)").Should().Be("1,2,6,2");
        _database.Fail("UPDATE u SET \"new v\" = '[1]'").Detail.Should().Contain("1 != 2");
    }

    [Fact]
    public void Constant_text_is_parsed_once()
    {
        _database.Do($"CREATE TABLE t AS {Numbers} SELECT zeroblob(4000) AS v FROM c");
        var (text, before) = (SqlValue.From($"[{string.Join(',', new int[1000])}]"), GC.GetAllocatedBytesForCurrentThread());

        _database
            .Execute("DELETE FROM t WHERE vector_distance_l2(v, ?1) + vector_distance_l2(?1, v) > 0", text)
            .Should()
            .BeOfType<WriteOutcome.Succeeded>();

        (GC.GetAllocatedBytesForCurrentThread() - before).Should().BeLessThan(1 << 20, "parsing for each row would allocate 16 MB");
    }

    [Fact]
    public void Distances_have_the_bits_of_plain_arithmetic_in_a_fixed_order()
    {
        var random = new Random(1);
        for (var count = 1; count < 100; count++)
        {
            var (a, b) = (Draw(), Draw());

            VectorMath.EuclideanDistance(a, b).Should().Be(Math.Sqrt(Sum((x, y) => (x - y) * (x - y))));
            VectorMath
                .CosineDistance(a, b)
                .Should()
                .Be(1 - (Sum((x, y) => x * y) / Math.Sqrt(Sum((x, _) => x * x) * Sum((_, y) => y * y))));

            float[] Draw() => [.. Enumerable.Range(0, count).Select(_ => (random.NextSingle() - 0.5f) * (1 << random.Next(20)))];

            double Sum(Func<double, double, double> term)
            {
                var fours = a.Zip(b, (x, y) => term(x, y)).Concat([0, 0, 0]).Chunk(4).Where(four => four.Length == 4).ToList();
                return fours.Sum(four => four[0] + four[2]) + fours.Sum(four => four[1] + four[3]);
            }
        }
    }

    [Fact]
    public void Search_has_the_limits_of_its_statement()
    {
        using var database = new TestDatabase(new() { StatementMemoryBytesMax = 8 << 20 });
        database.Do(Table, Index, $"{Numbers} INSERT INTO t(v) SELECT '[1,2]' FROM c");
        var search = database.Transaction(TestDatabase.Sql("SELECT * FROM vector_top_k('i', '[1,0]', 1)"));
        database.Fail(search, limit: TimeSpan.Zero).Code.Should().Be(FailureCode.Timeout);

        database.Restart(() =>
        {
            using var file = PlainSqlite.Open(database.Path);
            PlainSqlite.Run(file, "UPDATE t SET v = format('[1,%*s2]', 16 << 20, '') WHERE id = 1");
        });

        database.Fail(search).Detail.Should().Contain("--statement-memory");
    }

    [Fact]
    public void Index_that_only_mentions_the_function_is_an_ordinary_one() =>
        _database.Do(Table, "CREATE INDEX i ON t(CAST(v AS libsql_vector_idx(3)))");

    // libsql 0.5.29 writes such files (findings/libsql-vector-index-is-empty.sh).
    [Theory]
    [InlineData("[1,2]", null)]
    [InlineData("[1]", "*different: 1 != 2*")]
    public void Import_fills_the_empty_index_of_libSQL_and_drops_its_graph(string value, string? error)
    {
        var path = CreateFile(
            $"""
            {Table}; {Index} WHERE 0; INSERT INTO t(v) VALUES (vector('{value}'));
            CREATE TABLE libsql_vector_meta_shadow(name); CREATE TABLE i_shadow(data); CREATE TABLE t_shadow(own);
            PRAGMA writable_schema = ON; UPDATE sqlite_master SET sql = '{Index}' WHERE name = 'i'
            """
        );

        var refusal = ImportedFile.Prepare(path, foreignKeys: true, SqliteExtensions.None, [], default);

        (refusal?.Detail ?? "accepted").Should().Match(error ?? "accepted");
        if (error is null)
        {
            using var file = PlainSqlite.Open(path);
            PlainSqlite.Texts(file, "SELECT count(*) FROM t INDEXED BY i").Should().Equal("1");
            PlainSqlite
                .Texts(file, "SELECT sql FROM sqlite_master")
                .Should()
                .BeEquivalentTo(Table, "CREATE INDEX i ON t(libsql_vector_idx(v, 'dimensions=2'))", "CREATE TABLE t_shadow(own)");
        }
    }

    private string CreateFile(string script)
    {
        using var file = PlainSqlite.Open(_database.Path + ".import");
        PlainSqlite.Run(file, script);
        return file.DataSource;
    }

    private string List(string query) =>
        string.Join(',', _database.Rows(query).Rows.Select(row => row[0].Integer.ToString(CultureInfo.InvariantCulture)));
}
