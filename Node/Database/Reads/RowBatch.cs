using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Node.Database.Reads;

/// <summary>The next rows of a query.</summary>
/// <param name="Rows">The rows; may be empty.</param>
/// <param name="IsLast">Whether these are the last rows.</param>
/// <param name="Failure">Why the query ended early; null if it did not.</param>
internal readonly record struct RowBatch(IReadOnlyList<SqlValue[]> Rows, bool IsLast, Failure? Failure = null)
{
    /// <summary>The number of rows that the caller has received as bytes instead.</summary>
    public int PackedCount { get; init; }
}
