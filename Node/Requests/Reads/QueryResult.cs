using DistDb.Node.Commands;
using DistDb.Node.Raft;

namespace DistDb.Node.Requests.Reads;

/// <summary>The result of a client's query.</summary>
internal abstract record QueryResult
{
    /// <summary>The complete result.</summary>
    /// <param name="Index">The rows include the effects of this entry, and may include later ones.</param>
    public sealed record Done(LogIndex Index, RowSet Rows) : QueryResult;

    /// <summary>The beginning of a result that is larger than the buffer.</summary>
    /// <param name="Index">The rows include the effects of this entry, and may include later ones.</param>
    /// <param name="First">The columns and the first rows.</param>
    /// <param name="Rest">The remaining rows; dispose it.</param>
    public sealed record Begun(LogIndex Index, RowSet First, QueryRows Rest) : QueryResult;

    /// <summary>The statement is a write, and was not executed.</summary>
    /// <param name="IsSchema">Whether it changes the schema.</param>
    public sealed record NotARead(bool IsSchema, bool ReturnsRows) : QueryResult;

    /// <summary>The query failed.</summary>
    /// <param name="Failure">The error for the client.</param>
    public sealed record NotDone(Failure Failure) : QueryResult;
}
