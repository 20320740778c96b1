namespace DistDb.Data;

/// <summary>A parameter value that the node takes from the only row of an earlier statement in the same request.</summary>
/// <param name="Statement">The position of that statement, from 0.</param>
/// <param name="Column">The position of the column, from 0.</param>
internal sealed record ResultReference(int Statement, int Column);
