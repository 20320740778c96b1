using DistDb.Data.Core;

namespace DistDb.Tests.Unit.Data;

/// <summary>A query that stands alone splits its batch into several writes, so only a real call of the function may do that.</summary>
public sealed class TotalChangesShapeTests
{
    [Theory]
    [InlineData("SELECT Total_Changes ()", true)]
    [InlineData("SELECT total_changes, \"total_changes\"() FROM stats", true)]
    [InlineData("SELECT total_changes FROM stats", false)]
    [InlineData("SELECT 'total_changes()', my_total_changes(1) -- total_changes()", false)]
    public void Only_a_call_makes_a_query_stand_alone(string sql, bool standsAlone) =>
        new StatementShape(sql).StandsAlone.Should().Be(standsAlone);
}
