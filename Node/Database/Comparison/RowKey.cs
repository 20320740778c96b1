namespace DistDb.Node.Database.Comparison;

/// <summary>A row of a table, for a comparison.</summary>
/// <param name="Label">Its key as text, such as <c>id = 7</c>.</param>
/// <param name="Hash">Hash of the whole row.</param>
internal readonly record struct RowKey(string Label, UInt128 Hash);

/// <summary>Why a list of rows ends.</summary>
internal enum ListEnd : byte
{
    /// <summary>All rows are listed.</summary>
    Complete = 0,

    /// <summary>The limit was reached.</summary>
    Limit = 1,

    /// <summary>SQLite could not read the next row.</summary>
    Damage = 2,
}

/// <summary>Rows of a table, sorted by key.</summary>
internal sealed record RowKeyList(IReadOnlyList<RowKey> Keys, ListEnd End);
