using DistDb.Node.Cluster.Monitoring;
using DistDb.Node.Commands;
using Microsoft.Extensions.Logging.Testing;

namespace DistDb.Tests.Unit.Cluster;

public sealed class StatementStatisticsTests
{
    private readonly FakeLogger _log = new();
    private readonly StatementStatistics _statistics;

    public StatementStatisticsTests() => _statistics = new(TimeProvider.System, _log);

    [Theory]
    [InlineData("select *\n  from t /* secret */ where a='it''s' and b > -1.5e3; -- secret", "select * from t where a=? and b > -?")]
    [InlineData("SELECT ?, ?2, :a, @b, $c, $1, x'00', 0x1F, \"t 1\".[2]", "SELECT ?, ?, ?, ?, ?, ?, ?, ?, \"t 1\".[2]")]
    [InlineData("SELECT 1 WHERE a IN (1, -2,3) AND b in(@p0, @p1)", "SELECT ? WHERE a IN (?) AND b in(?)")]
    [InlineData("INSERT INTO t VALUES (1, 'a'), (2, NULL),(3, 'c')", "INSERT INTO t VALUES (?, ?)")]
    [InlineData("SELECT 'unclosed secret", "SELECT ?")]
    public void Values_and_comments_are_removed(string sql, string normalized) => SqlNormalizer.Normalize(sql).Should().Be(normalized);

    [Fact]
    public void Long_inserts_have_one_short_text()
    {
        string Insert(int first) => $"INSERT INTO t VALUES {string.Join(", ", Enumerable.Range(first, 9000).Select(i => $"({i}, 'x')"))}";

        SqlNormalizer.Normalize(Insert(1)).Should().Be("INSERT INTO t VALUES (?, ?) ...").And.Be(SqlNormalizer.Normalize(Insert(5555)));
    }

    [Fact]
    public void The_totals_of_nodes_are_added_and_so_are_their_percentiles()
    {
        var other = new StatementStatistics(TimeProvider.System, _log);
        for (var i = 0; i < 100; i++)
        {
            _statistics.Add(new("main"), $"SELECT {i}", Call(1) with { Rows = 2, ScannedRows = 5 });
            other.Add(
                new("main"),
                "SELECT ?",
                i < 97 ? Call(1) : Call(100) with { Failure = i == 99 ? FailureCode.Busy : FailureCode.Timeout }
            );
        }

        var totals = StatementTotals.Merge([.. _statistics.List(_ => true), .. other.List(_ => true)]).Single();

        (totals with { P99Ms = 0, MaxMs = 0 })
            .Should()
            .Be(new StatementTotals("main", "SELECT ?", 200, 497, 200, 500, Errors: 3, Conflicts: 1));
        totals.P99Ms.Should().BeInRange(100, 119);
        _statistics.List(_ => true).Single().P99Ms.Should().BeInRange(1, 1.19);
    }

    [Fact]
    public void The_percentile_is_never_above_the_slowest_call()
    {
        _statistics.Add(new("main"), "SELECT 1", Call(286));

        _statistics.List(_ => true).Single().P99Ms.Should().Be(286);
        StatementTotals.Merge(_statistics.List(_ => true)).Single().P99Ms.Should().Be(286);
    }

    [Fact]
    public void Queries_of_the_console_and_the_tools_are_not_counted()
    {
        _statistics.Add(new("main"), "/* distdb */ SELECT name FROM sqlite_master", Call(1));
        _statistics.Add(new("main"), "/* shop */ SELECT a FROM t", Call(1));

        _statistics.List(_ => true).Select(totals => totals.Sql).Should().Equal("SELECT a FROM t");
    }

    [Fact]
    public void Many_cheap_statements_do_not_displace_a_costly_one()
    {
        _statistics.Add(new("main"), "SELECT costly", Call(500));
        for (var i = 0; i < 3 * StatementStatistics.CountMax; i++)
        {
            _statistics.Add(new("main"), $"SELECT c{i}", Call(1));
        }

        _statistics
            .List(_ => true)
            .Should()
            .HaveCountLessThanOrEqualTo(StatementStatistics.CountMax)
            .And.Contain(s => s.Sql == "SELECT costly");
    }

    [Fact]
    public void A_slow_statement_is_logged_without_its_values()
    {
        _statistics.Add(new("main"), "SELECT 'fast'", Call(999));
        _statistics.Add(new("main"), "SELECT * FROM t WHERE a = 'secret'", Call(1500));

        _log.Collector.GetSnapshot().Should().ContainSingle().Which.Message.Should().Match("*1500 ms*: SELECT * FROM t WHERE a = ?");
    }

    private static StatementCall Call(int ms) => new(TimeSpan.FromMilliseconds(ms), 0, 0, null);
}
