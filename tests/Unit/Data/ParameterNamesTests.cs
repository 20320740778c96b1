using DistDb.Data;
using DistDb.Node.Database.Files;
using SQLitePCL;

namespace DistDb.Tests.Unit.Data;

public sealed class ParameterNamesTests
{
    [Theory]
    [InlineData("SELECT 1")]
    [InlineData("SELECT ?, ?5, ?, :a, @a, $a, :a, ?2, :1")]
    [InlineData("SELECT '?', 'it''s :a' AS \"@b\", 1 AS [$c], 2 AS `?`, 3 AS d$e /* ? */, x'3F', 1e+5 + @f -- :g")]
    [InlineData("SELECT $a::b(c), $::d, $e('), @into, :ü")]
    public void Parameters_have_the_numbers_and_names_that_SQLite_gives_them(string sql)
    {
        using var connection = PlainSqlite.Open(":memory:");
        raw.sqlite3_prepare_v2(connection.Handle, sql, out var statement).Should().Be(raw.SQLITE_OK);
        using (statement)
        {
            var numbers = Enumerable.Range(1, raw.sqlite3_bind_parameter_count(statement));

            ParameterNames.Find(sql).Should().Equal(numbers.Select(n => raw.sqlite3_bind_parameter_name(statement, n).utf8_to_string()));
        }
    }

    [Fact]
    public void Only_names_that_occur_once_are_removed() =>
        ParameterNames.Anonymize("SELECT @a, @b, ?3, '@c', @a, $d(e)1").Should().Be("SELECT @a, ? , ?3, '@c', @a, ? 1");
}
