using DistDb.Node.Commands;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Database.Reads;

/// <summary>The result of a client's query.</summary>
internal abstract record ReadOutcome
{
    /// <summary>The rows that the query has scanned without an index so far, even if it failed.</summary>
    public long ScannedRows { get; init; }

    /// <summary>All rows of a query.</summary>
    public sealed record RowsRead(RowSet Rows) : ReadOutcome;

    /// <summary>The beginning of a result that is larger than the buffer.</summary>
    /// <param name="First">The columns and the first rows.</param>
    /// <param name="Rest">The remaining rows; dispose it.</param>
    public sealed record RowsBegun(RowSet First, RowCursor Rest) : ReadOutcome;

    /// <summary>The statement is a write, and was not executed. It must be sent to the leader.</summary>
    /// <param name="IsSchema">Whether it changes the schema, which only the master may do.</param>
    /// <param name="ReturnsRows">Whether it also returns rows (<c>RETURNING</c>).</param>
    public sealed record NotARead(bool IsSchema, bool ReturnsRows) : ReadOutcome;

    /// <summary>The parameters and columns of a statement that was only compiled.</summary>
    public sealed record Described(StatementDescription Description) : ReadOutcome;

    /// <summary>The query failed.</summary>
    /// <param name="Failure">The error for the client.</param>
    public sealed record Failed(Failure Failure) : ReadOutcome;
}
