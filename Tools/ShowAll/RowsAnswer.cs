using DistDb.Data.Core;

namespace DistDb.Tools.ShowAll;

/// <summary>A node's response to a query.</summary>
/// <param name="Columns">Column names; they may contain duplicates.</param>
/// <param name="Rows">The rows, with one value per column.</param>
/// <param name="Index">The rows include at least all log entries up to this index, and possibly later ones.</param>
internal sealed record RowsAnswer(IReadOnlyList<string> Columns, IReadOnlyList<SqlValue[]> Rows, long Index)
{
    /// <summary>Whether both have the same columns, and the same values with the same storage classes in the same order.</summary>
    public bool HasSameContent(RowsAnswer other) =>
        Rows.Count == other.Rows.Count
        && Columns.SequenceEqual(other.Columns)
        && Rows.Zip(other.Rows).All(pair => pair.First.SequenceEqual(pair.Second));
}
