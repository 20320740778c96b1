using DistDb.Data.Core;

namespace DistDb.Node.Commands;

/// <summary>
/// The values that a statement tells its client, such as a new key or the next number of a counter. Later writes of the client may contain
/// them, and so may a printed receipt.
/// </summary>
/// <param name="Rowid">The INTEGER PRIMARY KEY of the last inserted row; null if the table has none, or no row was inserted.</param>
/// <param name="Returned">The values of its result, row by row.</param>
internal sealed record GeneratedKeys(long? Rowid, IReadOnlyList<SqlValue> Returned)
{
    private const int DescribedValuesMax = 10;
    private const int DescribedLengthMax = 50;

    /// <summary>The error for a repetition whose keys can no longer be compared.</summary>
    public static Failure Expired { get; } =
        new(
            FailureCode.UnexpectedKeys,
            "The write was already executed by an earlier request with the same id, whose keys are no longer known. They may differ "
                + "from the keys that were reported to its client. Check the keys, and discard the write."
        );

    /// <summary>Whether it has inserted a row whose rowid is not a column, and so no key.</summary>
    public bool HasHiddenRowid { get; init; }

    /// <summary>The values of a result's rows.</summary>
    public static SqlValue[] ValuesOf(StatementResult result) => [.. (result.Rows?.Rows ?? []).SelectMany(row => row)];

    /// <summary>Adds the results of a tentative execution to a statement as expected values.</summary>
    public static Statement Expect(Statement statement, StatementResult told) =>
        statement with
        {
            ExpectedKeys = told.Keys?.Rowid is null && told.Rows is null ? null : new(told.Keys?.Rowid, ValuesOf(told)),
            ChangedRowsMin = new StatementShape(statement.Sql).Verb is "UPDATE" or "DELETE" ? told.RowsAffected : 0,
        };

    /// <summary>Compares the results of a write with what <see cref="Expect"/> has recorded.</summary>
    /// <param name="outcome">The end of the error: what has happened to the write.</param>
    /// <returns>The first difference, or null.</returns>
    public static Failure? Compare(WriteCommand write, IReadOnlyList<StatementResult> results, string outcome)
    {
        // The idempotency key of an interactive transaction keeps no results.
        foreach (var (i, statement) in write.Statements.Take(results.Count).Index())
        {
            var (position, changed) = (write.IsTransaction ? i : (int?)null, results[i].RowsAffected);
            if (statement.ExpectedKeys?.FindDifference(results[i]) is { } difference)
            {
                return new(FailureCode.UnexpectedKeys, $"The statement {difference}. {outcome}", StatementIndex: position);
            }

            if (changed < statement.ChangedRowsMin)
            {
                return new(
                    FailureCode.UnexpectedRows,
                    $"The statement changed {changed} rows, but its client was told {statement.ChangedRowsMin}: another client has deleted "
                        + $"or changed the others. {outcome}",
                    StatementIndex: position
                );
            }
        }

        return null;
    }

    /// <summary>How a result differs from these values, as the end of a sentence; or null.</summary>
    private string? FindDifference(StatementResult result)
    {
        // Results that were stored with an idempotency key have no keys.
        var key = result.Keys is { } keys ? keys.Rowid : result.LastInsertId;
        if (Rowid is { } rowid && rowid != key)
        {
            return $"{(key is null ? "inserted no row" : $"got the key {key}")}, but its client was told the key {rowid}";
        }

        return HasSameRows(result) ? null : $"returned {Describe(ValuesOf(result))}, but its client was told {Describe(Returned)}";
    }

    /// <summary>The order does not count, because a new index may change it.</summary>
    private bool HasSameRows(StatementResult result)
    {
        if (result.Rows is not { Rows: [var first, ..] rows })
        {
            return Returned.Count == 0;
        }

        var comparer = EqualityComparer<IReadOnlyList<SqlValue>>.Create(
            (one, other) => one!.SequenceEqual(other!),
            row => row.Aggregate(0, HashCode.Combine)
        );
        var told = Returned.Chunk(first.Length).CountBy(row => row, comparer).ToDictionary(comparer);
        return told.Values.Sum() == rows.Count
            && rows.CountBy(row => row, comparer).All(row => told.GetValueOrDefault(row.Key) == row.Value);
    }

    private static string Describe(IReadOnlyList<SqlValue> values) =>
        $"({string.Join(", ", values.Take(DescribedValuesMax).Select(Describe))}{(values.Count > DescribedValuesMax ? ", ..." : "")})";

    private static string Describe(SqlValue value) =>
        value.ToString() is { Length: > DescribedLengthMax } text
            ? $"{string.Concat(text.EnumerateRunes().Take(DescribedLengthMax))}..."
            : value.ToString();
}
