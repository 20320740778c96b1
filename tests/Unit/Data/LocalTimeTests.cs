using DistDb.Data;
using DistDb.Data.Core;

namespace DistDb.Tests.Unit.Data;

public sealed class LocalTimeTests
{
    [Theory]
    // EF Core 10.0 translates DateTime.Now to this.
    [InlineData("SELECT rtrim(rtrim(strftime('%Y-%m-%d %H:%M:%f', 'now', 'localtime'), '0'), '.')", true)]
    [InlineData("CREATE TABLE t (a DEFAULT (DateTime('now', /* here */ 'LocalTime')))", true)]
    [InlineData("SELECT unixepoch(max(a, b), 'utc', '+1 day') FROM t", true)]
    [InlineData("SELECT date(a, \"utc\") FROM t", true)]
    [InlineData("SELECT datetime('now'), 'localtime', CreatedUtc FROM t", false)]
    [InlineData("INSERT INTO t VALUES (datetime('now'), 'UTC', 1)", false)]
    [InlineData("SELECT datetime(a, iif(zone, 'utc', 'x') || ' days') FROM t", false)]
    [InlineData("SELECT 'datetime(a, ''localtime'')' -- datetime(a, 'utc')", false)]
    public void Only_a_modifier_of_a_date_function_counts(string sql, bool isUsed) => LocalTime.IsUsedBy(sql, []).Should().Be(isUsed);

    [Theory]
    [InlineData("SELECT datetime(?, ?)", true)]
    [InlineData("SELECT datetime('now', ?), ?", false)]
    [InlineData("SELECT datetime('now', ?2)", true)]
    [InlineData("SELECT @a, @b, datetime('now', @b), @a", true)]
    [InlineData("SELECT @a, @b, datetime('now', @a)", false)]
    public void A_modifier_can_be_a_parameter(string sql, bool isUsed) =>
        LocalTime.IsUsedBy(sql, [SqlValue.From("+1 day"), SqlValue.From("UTC")]).Should().Be(isUsed);
}
