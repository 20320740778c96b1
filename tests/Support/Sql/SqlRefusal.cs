namespace DistDb.Tests.Support.Sql;

/// <summary>A row of the table of unsupported SQL in docs/sql.md.</summary>
/// <param name="Row">The row's first cell. The features that it names in backticks are rejected, except those after "except".</param>
/// <param name="Statements">Examples; together they contain every name.</param>
internal sealed record SqlRefusal(string Row, params string[] Statements)
{
    /// <summary>Whether the feature is also unavailable in reads.</summary>
    public bool IsForReadsToo => !Row.StartsWith("in writes: ", StringComparison.Ordinal);
}
