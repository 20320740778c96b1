using DistDb.Data.Core;
using DistDb.Node.Engine;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;
using Microsoft.Data.Sqlite;
using static DistDb.Tests.Unit.Engine.Exact;

namespace DistDb.Tests.Unit.Engine;

/// <summary>Math functions return the nearest double, which is the same on every machine. Otherwise they behave like SQLite's.</summary>
public sealed class MathFunctionTests : IDisposable
{
    /// <summary>For each call: the largest size of its arguments, and its exact value.</summary>
    private static readonly Dictionary<string, (double Max, Func<Exact, Exact, Exact> Value)> _calls = new()
    {
        ["sin(?1)"] = (50, (x, _) => Sin(x)),
        ["cos(?1)"] = (50, (x, _) => Cos(x)),
        ["tan(?1)"] = (50, (x, _) => Sin(x) / Cos(x)),
        ["asin(?1)"] = (1, (x, _) => Atan2(x, Sqrt(1 - (x * x)))),
        ["acos(?1)"] = (1, (x, _) => Atan2(Sqrt(1 - (x * x)), x)),
        ["atan(?1)"] = (20, (x, _) => Atan2(x, 1)),
        ["atan2(?1, ?2)"] = (1000, Atan2),
        ["exp(?1)"] = (50, (x, _) => Exp(x)),
        ["ln(abs(?1))"] = (100, (x, _) => Log(x.Abs)),
        ["log(abs(?1))"] = (100, (x, _) => Log(x.Abs) / Log(10)),
        ["log10(abs(?1))"] = (1e9, (x, _) => Log(x.Abs) / Log(10)),
        ["log2(abs(?1))"] = (100, (x, _) => Log(x.Abs) / Log(2)),
        ["log(7, abs(?1))"] = (100, (x, _) => Log(x.Abs) / Log(7)),
        ["pow(abs(?1), ?2)"] = (5, (x, y) => Exp(Log(x.Abs) * y)),
        ["sinh(?1)"] = (50, (x, _) => Sinh(x)),
        ["cosh(?1)"] = (50, (x, _) => Cosh(x)),
        ["tanh(?1)"] = (20, (x, _) => Sinh(x) / Cosh(x)),
        ["asinh(?1)"] = (100, (x, _) => Log(x + Sqrt((x * x) + 1))),
        ["acosh(abs(?1))"] = (1e12, (x, _) => Log(x.Abs + Sqrt((x * x) - 1))),
        ["atanh(?1)"] = (1, (x, _) => Log((1 + x) / (1 - x)) / 2),
    };

    private readonly TestDatabase _db = new();
    private readonly SqliteConnection _sqlite = new("Data Source=:memory:");

    public MathFunctionTests()
    {
        SqliteLibrary.Initialize();
        _sqlite.Open();
    }

    public static TheoryData<string> Calls => [.. _calls.Keys];

    public void Dispose()
    {
        _sqlite.Dispose();
        _db.Dispose();
    }

    [Theory]
    [MemberData(nameof(Calls))]
    [Trait("Suite", "extended")]
    public void Results_are_correctly_rounded(string call)
    {
        var (max, exact) = _calls[call];
        var random = new Random(1);
        for (var i = 0; i < TestSize.Of(small: 150, large: 1000); i++)
        {
            var (x, y) = (Next(), Next());
            var result = _db.Rows($"SELECT {call}, ?2", SqlValue.From(x), SqlValue.From(y)).Rows[0][0].Real;
            exact(x, y).RoundsTo(result).Should().BeTrue($"the result for {x:R} and {y:R} is {result:R}");
        }

        double Next() => Math.ScaleB(max * ((2 * random.NextDouble()) - 1), -random.Next(2) * random.Next(24));
    }

    /// <summary>The values are from mpmath 1.3.0 with 3,000 bits. glibc 2.36 with FMA gives 0.7510270550472058 for sin(692).</summary>
    [Theory]
    [InlineData("sin(692)", 0.7510270550472057)]
    [InlineData("sin(1e22)", -0.8522008497671888)]
    [InlineData("sin(pi())", 1.2246467991473532e-16)]
    [InlineData("tan(pi() / 2)", 1.633123935319537e+16)]
    [InlineData("cos(6381956970095103 * pow(2, 797))", -4.687165924254628e-19)]
    [InlineData("sin(-1.7976931348623157e308)", -0.004961954789184062)]
    [InlineData("exp(709.78)", 1.7928227943945155e+308)]
    [InlineData("exp(-708.5)", 2.006132305331306e-308)]
    [InlineData("exp(-745.1)", 5e-324)]
    [InlineData("cosh(710.4)", 1.6663642832806496e+308)]
    [InlineData("sinh(-710.4)", -1.6663642832806496e+308)]
    [InlineData("ln(pow(2, -1074))", -744.4400719213812)]
    [InlineData("ln(1 + pow(2, -52))", 2.2204460492503128e-16)]
    [InlineData("acosh(1e308)", 709.889355822726)]
    [InlineData("asinh(-1e200)", -461.2101657793691)]
    [InlineData("atanh(1 - pow(2, -53))", 18.714973875118524)]
    [InlineData("atan2(1e-300, -1e300)", 3.141592653589793)]
    [InlineData("pow(3, 34)", 1.6677181699666568e+16)]
    [InlineData("pow(68718952449, 1.5)", 1.8014192351838208e+16)]
    [InlineData("pow(10, 23)", 1e+23)]
    [InlineData("pow(10, -320)", 1e-320)]
    [InlineData("pow(1 + pow(2, -52), pow(2, 61))", 2.2844135865396268e+222)]
    [InlineData("log(10, 1000)", 3.0)]
    [InlineData("log10(1e22)", 22.0)]
    [InlineData("log2(pow(2, -1000))", -1000.0)]
    public void Hard_cases_are_correctly_rounded_in_queries_and_writes(string call, double expected)
    {
        _db.Do($"CREATE TABLE t AS SELECT {call} AS x");
        _db.Rows($"SELECT x, {call} FROM t").Rows[0].Select(v => v.Real).Should().Equal(expected, expected);
    }

    [Fact]
    public void Special_arguments_give_the_same_results_as_in_SQLite()
    {
        const string Values = """
            WITH v(x) AS (VALUES (NULL), ('text'), ('2'), ('8 apples'), (x'32'), (0), (-0.0), (1), (-1), (2), (-2), (3), (-3),
                (0.5), (-0.5), (1e-310), (-1e-310), (1e-10), (800), (-800), (1e308), (-1e308), (9e999), (-9e999), (9223372036854775807))
            """;
        var unary = "acos acosh asin asinh atan atanh cos cosh exp ln log log10 log2 sin sinh tan tanh".Split(' ');
        string[] calls = [.. unary.Select(f => $"{f}(a.x)"), .. "atan2 log pow power".Split(' ').Select(f => $"{f}(a.x, b.x)")];
        foreach (var call in calls)
        {
            ShouldBeAsInSqlite($"{Values} SELECT {call}, '{call} of ' || quote(a.x) || ', ' || quote(b.x) FROM v AS a, v AS b");
        }
    }

    [Fact]
    public void Bm25_ranks_like_SQLite()
    {
        const string Fill = """
            WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 300)
            INSERT INTO f SELECT 'all w' || (n % 7) || ' w' || (n % 11),
                replace(printf('%.*c', n % 5, 'x'), 'x', 'w' || (n % 3) || ' ') FROM c
            """;
        foreach (var sql in (string[])["CREATE VIRTUAL TABLE f USING fts5(title, body)", Fill])
        {
            _db.Do(sql);
            using var command = new SqliteCommand(sql, _sqlite);
            command.ExecuteNonQuery();
        }

        foreach (var match in (string[])["all", "w1", "w5 OR w2 OR missing", "w1*", "title: w2 NOT w9", "NEAR(all w4)", "all + w3"])
        {
            foreach (var rank in (string[])["rank", "bm25(f, 10)", "bm25(f, 0.5, 3, 7)"])
            {
                ShouldBeAsInSqlite($"SELECT {rank}, '{match}' FROM f WHERE f MATCH '{match}' ORDER BY rowid");
            }
        }

        ShouldBeAsInSqlite("SELECT rank, 'best' FROM f WHERE f MATCH 'w2' AND rank MATCH 'bm25(2.0, 1.0)' ORDER BY rank");
        ShouldBeAsInSqlite("SELECT bm25(f), 'no match' FROM f");
    }

    [Fact]
    public void New_constraints_cannot_use_the_math_of_the_machine()
    {
        _db.Do("CREATE TABLE t(a CHECK (sin(a) = 0.7510270550472057))", "INSERT INTO t VALUES (692)");
        _db.Fail("ALTER TABLE t ADD CONSTRAINT c CHECK (sin(a) < 1)").Detail.Should().Contain("Create a new table with the constraint");
        _db.Do("ALTER TABLE t ADD COLUMN b CHECK (sin(a) = 0.7510270550472057)");
    }

    /// <summary>Compares the first column with that of plain SQLite, except for the last bits. The second describes the row.</summary>
    private void ShouldBeAsInSqlite(string query)
    {
        using var command = new SqliteCommand(query, _sqlite);
        using var expected = command.ExecuteReader();
        foreach (var row in _db.Rows(query).Rows.Should().NotBeEmpty().And.Subject)
        {
            expected.Read().Should().BeTrue();
            (row[0].Kind == SqlValueKind.Null).Should().Be(expected.IsDBNull(0), row[1].Text);
            if (!expected.IsDBNull(0))
            {
                // Neighbouring doubles have neighbouring bits.
                var bits = BitConverter.DoubleToInt64Bits(expected.GetDouble(0));
                BitConverter.DoubleToInt64Bits(row[0].Real).Should().BeCloseTo(bits, 4, row[1].Text);
            }
        }

        expected.Read().Should().BeFalse();
    }
}
