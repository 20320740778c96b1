using DistDb.Node.Database.Files;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Unit.Engine;

/// <summary><c>soundex()</c> on libraries that lack it. The expected results are those of SQLite 3.40.1.</summary>
public sealed class SoundexTests
{
    [Theory]
    [InlineData("Robert", "R163")]
    [InlineData("Rupert", "R163")]
    [InlineData("Rubin", "R150")]
    [InlineData("Ashcraft", "A226")]
    [InlineData("Ashcroft", "A226")]
    [InlineData("Tymczak", "T522")]
    [InlineData("Pfister", "P236")]
    [InlineData("Honeyman", "H555")]
    [InlineData("", "?000")]
    [InlineData("123", "?000")]
    [InlineData("  o'Hara", "O600")]
    [InlineData("a", "A000")]
    [InlineData("Müller", "M246")]
    [InlineData("Mueller", "M460")]
    [InlineData("Äbc", "B200")]
    [InlineData("éclair", "C460")]
    [InlineData("Łódź", "D000")]
    [InlineData("x1y2z3", "X200")]
    [InlineData("BFPV", "B000")]
    [InlineData("Jackson", "J250")]
    [InlineData("a b c d f g", "A123")]
    [InlineData("ñandú", "A532")]
    [InlineData("ß", "?000")]
    [InlineData("日本b", "B000")]
    [InlineData("aébñc", "A212")]
    [InlineData("a\0bcd", "A000")]
    [InlineData(null, "?000")]
    public void Soundex_returns_the_same_as_in_SQLite(string? text, string expected)
    {
        using var plain = PlainSqlite.Open(":memory:");
        using var command = plain.CreateCommand();
        command.CommandText = "SELECT soundex($text)";
        command.Parameters.AddWithValue("$text", text ?? (object)DBNull.Value);
        command.ExecuteScalar().Should().Be(expected);
    }

    [Fact]
    public void Soundex_works_in_indexes_generated_columns_and_defaults()
    {
        using var database = new TestDatabase();
        database.Do(
            """
            CREATE TABLE t(
                name TEXT, code AS (soundex(name)) STORED, other DEFAULT (soundex('Ashcraft')) CHECK (other <> soundex('Robert')))
            """,
            "CREATE UNIQUE INDEX i ON t(soundex(name))",
            "INSERT INTO t(name) VALUES ('Robert'), ('Rubin')"
        );
        database.Fail("INSERT INTO t(name) VALUES ('Rupert')").Detail.Should().Contain("UNIQUE");
        database
            .Rows("SELECT code, other FROM t WHERE soundex(name) = soundex('Rupert')")
            .Rows.Should()
            .ContainSingle()
            .Which.Select(v => v.Text)
            .Should()
            .Equal("R163", "A226");
        database.Restart();
        using var plain = PlainSqlite.Open(database.Path);
        PlainSqlite.Texts(plain, "PRAGMA integrity_check").Should().Equal("ok");
    }
}
