using DistDb.Data.Core;

namespace DistDb.Sqlite;

/// <summary>A result column, as a row of <c>PRAGMA result_info</c>. An expression has only a name.</summary>
internal readonly struct ColumnDescription(SqlValue[] row)
{
    public string Name => row[0].Text;

    /// <summary>The table that it comes from.</summary>
    public string? Table => TextAt(1);

    /// <summary>Its name in that table.</summary>
    public string? Column => TextAt(2);

    public bool IsNotNull => row[3] == SqlValue.From(1);

    public bool IsKey => row[4] == SqlValue.From(1);

    public bool IsAutoincrement => row[6] == SqlValue.From(1);

    public string? Collation => TextAt(7);

    /// <summary>Its type as it is written in the schema.</summary>
    public string? DeclaredType => TextAt(8);

    private string? TextAt(int index) => row[index].Kind == SqlValueKind.Null ? null : row[index].Text;
}
