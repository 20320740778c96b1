using System.Text.Json;
using DistDb.Data.Core;

namespace DistDb.Tools.Client;

/// <summary>The result of one statement in a transaction.</summary>
/// <param name="RowsAffected">Number of changed rows.</param>
/// <param name="LastInsertId">The rowid of the last insert.</param>
/// <param name="Columns">Column names; null if the statement returned no result set.</param>
/// <param name="Rows">The rows; empty if the statement returned none.</param>
/// <param name="Index">The log index of the transaction.</param>
internal sealed record TransactionResult(
    long RowsAffected,
    long LastInsertId,
    IReadOnlyList<string>? Columns,
    IReadOnlyList<SqlValue[]> Rows,
    long Index
)
{
    /// <summary>The session's counters after the transaction; null if the request had none.</summary>
    public SessionCounters? Counters { get; init; }

    /// <summary>Parses the results of a transaction.</summary>
    /// <exception cref="KeyNotFoundException">The response has an unexpected format.</exception>
    public static IReadOnlyList<TransactionResult> ReadAll(JsonElement json)
    {
        var index = json.GetProperty("index").GetInt64();
        var counters = SessionCountersJson.Read(json);
        return [.. json.GetProperty("results").EnumerateArray().Select(result => Read(result, index) with { Counters = counters })];
    }

    private static TransactionResult Read(JsonElement json, long index) =>
        new(
            json.GetProperty("rows_affected").GetInt64(),
            json.GetProperty("last_insert_id").GetInt64(),
            json.TryGetProperty("columns", out var columns) ? [.. columns.EnumerateArray().Select(column => column.GetString()!)] : null,
            json.TryGetProperty("rows", out var rows)
                ? [.. rows.EnumerateArray().Select(row => row.EnumerateArray().Select(RowsAnswer.ReadValue).ToArray())]
                : [],
            index
        );
}
