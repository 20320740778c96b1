using DistDb.Data.Core;

namespace DistDb.Node.Api.Structured;

/// <summary>A command that names a table and its columns instead of SQL. <see cref="StructuredSql"/> converts it to statements.</summary>
/// <param name="Table">The table or view, as sent by the client.</param>
internal closed record StructuredCommand(string Table);

/// <param name="Columns">The columns in order; at least one.</param>
/// <param name="IfNotExists">Whether an existing table is no error.</param>
internal sealed record CreateTableCommand(string Table, IReadOnlyList<ColumnDefinition> Columns, bool IfNotExists)
    : StructuredCommand(Table);

/// <param name="IfExists">Whether a missing table is no error.</param>
internal sealed record DropTableCommand(string Table, bool IfExists) : StructuredCommand(Table);

/// <param name="Rows">At least one. All have the same columns, in any order.</param>
internal sealed record InsertCommand(string Table, IReadOnlyList<IReadOnlyList<ColumnValue>> Rows) : StructuredCommand(Table);

/// <param name="Data">The new values; at least one.</param>
/// <param name="Conditions">A row must match all of them; empty for all rows.</param>
internal sealed record UpdateCommand(string Table, IReadOnlyList<ColumnValue> Data, IReadOnlyList<Comparison> Conditions)
    : StructuredCommand(Table);

/// <param name="Conditions">A row must match all of them; empty for all rows.</param>
internal sealed record DeleteCommand(string Table, IReadOnlyList<Comparison> Conditions) : StructuredCommand(Table);

/// <param name="Conditions">A row must match all of them; empty for all rows.</param>
/// <param name="Columns">The columns to return; null for all.</param>
/// <param name="Order">The sort order, the most significant column first.</param>
/// <param name="Limit">Maximum number of rows; null for all.</param>
/// <param name="Offset">Number of rows to skip.</param>
internal sealed record SearchCommand(
    string Table,
    IReadOnlyList<Comparison> Conditions,
    IReadOnlyList<string>? Columns,
    IReadOnlyList<Ordering> Order,
    long? Limit,
    long Offset
) : StructuredCommand(Table);

/// <summary>A column and its value.</summary>
internal readonly record struct ColumnValue(string Column, SqlValue Value);

/// <summary>A column to sort by.</summary>
internal readonly record struct Ordering(string Column, bool IsDescending);

/// <summary>A condition for a column.</summary>
/// <param name="Values">Any number of values for <see cref="ComparisonOperator.In"/> and <see cref="ComparisonOperator.NotIn"/>, two for
/// <see cref="ComparisonOperator.Between"/>, otherwise one.</param>
internal sealed record Comparison(string Column, ComparisonOperator Operator, IReadOnlyList<SqlValue> Values);

/// <summary>Comparison operators. Unlike in SQL, NULL equals NULL and differs from all other values.</summary>
internal enum ComparisonOperator
{
    Equal,
    NotEqual,
    Greater,
    GreaterOrEqual,
    Less,
    LessOrEqual,
    Like,
    Contains,
    In,
    NotIn,
    Between,
}
