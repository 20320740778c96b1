using DistDb.Data.Core;

namespace DistDb.Node.Commands;

/// <summary>Approximate size of a write or its result in memory and in the log, for limits.</summary>
internal static class WriteSize
{
    private const int StatementOverhead = 100;
    private const int ValueOverhead = 16;

    /// <summary>The size of a write in bytes, including the journal that it commits.</summary>
    public static long Of(WriteCommand write) => Of(write.Statements) + (write.Commit?.Bytes ?? 0);

    /// <summary>The size of the statements' SQL and parameters, in bytes.</summary>
    public static long Of(IReadOnlyList<Statement> statements)
    {
        long bytes = 0;
        foreach (var statement in statements)
        {
            bytes += StatementOverhead + statement.Sql.Length;
            bytes += Of(statement.Parameters.Named?.Values ?? statement.Parameters.Positional ?? []);
            bytes += statement.Parameters.Named?.Keys.Sum(name => (long)name.Length) ?? 0;
            bytes += statement.References.Sum(reference => (long)ValueOverhead + (reference.ColumnName?.Length ?? 0));
        }

        return bytes;
    }

    /// <summary>The size of a statement's result, in bytes.</summary>
    public static long Of(StatementResult result) =>
        ValueOverhead + (result.Rows is { } rows ? OfColumns(rows) + rows.Rows.Sum(row => Of(row)) : 0);

    /// <summary>The size of the names and types of a result's columns, in bytes. An alias can be as long as its statement.</summary>
    public static long OfColumns(RowSet rows)
    {
        long bytes = 0;
        for (var i = 0; i < rows.Columns.Count; i++)
        {
            bytes += OfColumn(rows.Columns[i], i < rows.Declared.Count ? rows.Declared[i] : rows.Types[i]);
        }

        return bytes;
    }

    /// <summary>The size of a column's name and type, in bytes.</summary>
    public static long OfColumn(string name, string? type) => (long)ValueOverhead + name.Length + (type?.Length ?? 0);

    /// <summary>The size of some values, in bytes.</summary>
    public static long Of(IEnumerable<SqlValue> values)
    {
        if (values is PackedValues packed)
        {
            return ((long)ValueOverhead * packed.Count) + packed.ContentLength;
        }

        long bytes = 0;
        foreach (var value in values)
        {
            bytes +=
                ValueOverhead
                + value.Kind switch
                {
                    SqlValueKind.Text => value.Text.Length,
                    SqlValueKind.Blob => value.Blob.Length,
                    _ => 0,
                };
        }

        return bytes;
    }
}
