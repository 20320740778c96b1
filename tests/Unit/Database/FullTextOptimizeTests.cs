using DistDb.Node.Database.Reads;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Unit.Database;

public sealed class FullTextOptimizeTests
{
    [Theory]
    [InlineData("fts3")]
    [InlineData("fts4")]
    public void Function_is_refused_but_the_command_merges_the_index(string module)
    {
        using var database = new TestDatabase();
        database.Do(
            "CREATE TABLE t(a)",
            $"CREATE VIRTUAL TABLE f USING {module}(a)",
            "INSERT INTO f VALUES ('x')",
            "INSERT INTO f VALUES ('y')"
        );

        database.Query("SELECT optimize(f) FROM f LIMIT 1").Should().BeOfType<ReadOutcome.Failed>();
        database.Fail("INSERT INTO t SELECT optimize(f) FROM f LIMIT 1");
        database.Value("SELECT count(*) FROM f_segdir").Integer.Should().Be(2);

        database.Do("INSERT INTO f(f) VALUES ('optimize')");
        database.Value("SELECT count(*) FROM f_segdir").Integer.Should().Be(1);
    }
}
