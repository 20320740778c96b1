namespace DistDb.Node.Commands;

/// <summary>A parameter whose value is a column of the only row that an earlier statement of its transaction has returned.</summary>
/// <param name="Parameter">The parameter's position among the values, from 0. Named values are sorted by name.</param>
/// <param name="Statement">The position of the earlier statement, from 0.</param>
/// <param name="Column">The position of the column, from 0; unused if there is a <paramref name="ColumnName"/>.</param>
/// <param name="ColumnName">The name of the column, or null.</param>
internal sealed record ParameterReference(int Parameter, int Statement, int Column, string? ColumnName);
