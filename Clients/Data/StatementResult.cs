using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>The result of one statement. Its rows are in memory or still being received.</summary>
internal sealed class StatementResult
{
    /// <summary>A new result without columns and changes.</summary>
    public static StatementResult Nothing => new() { RowsAffected = 0 };

    /// <summary>The column names; null if the statement has no columns.</summary>
    public IReadOnlyList<string>? Columns { get; set; }

    /// <summary>The declared type of each column in upper case, or the storage class of its first value.</summary>
    public IReadOnlyList<string> Types { get; set; } = [];

    /// <summary>The number of changed rows; null for a query.</summary>
    public long? RowsAffected { get; set; }

    /// <summary>Whether the statement changed or may have changed rows.</summary>
    public bool IsChange => Columns is null || RowsAffected > 0;

    public List<SqlValue[]> Rows { get; } = [];

    /// <summary>The source of further rows; null if all have been received.</summary>
    public AnswerReader? Rest { get; set; }
}
