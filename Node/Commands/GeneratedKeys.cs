using DistDb.Data.Core;

namespace DistDb.Node.Commands;

/// <summary>What an INSERT tells its client about the new rows. Later writes of the client may contain these values.</summary>
/// <param name="Rowid">The INTEGER PRIMARY KEY of the last inserted row; null if the table has none, or no row was inserted.</param>
/// <param name="Returned">The values of its <c>RETURNING</c> clause, row by row.</param>
internal sealed record GeneratedKeys(long? Rowid, IReadOnlyList<SqlValue> Returned)
{
    private const int DescribedValuesMax = 10;
    private const int DescribedLengthMax = 50;

    /// <summary>The error for a repetition whose keys can no longer be compared.</summary>
    public static Failure Expired { get; } =
        new(
            FailureCode.UnexpectedKeys,
            "The write was already executed by an earlier request with the same id, whose keys are no longer known. They may differ "
                + "from those that its client was told. Check them, and discard the write."
        );

    /// <summary>Whether it has inserted a row whose rowid is not a column, and so no key.</summary>
    public bool HasHiddenRowid { get; init; }

    public bool IsEmpty => Rowid is null && Returned.Count == 0;

    /// <summary>The values of a result's rows.</summary>
    public static SqlValue[] ValuesOf(StatementResult result) => [.. (result.Rows?.Rows ?? []).SelectMany(row => row)];

    /// <summary>Compares the results of a write with its <see cref="Statement.ExpectedKeys"/>.</summary>
    /// <param name="outcome">The end of the error: what has happened to the write.</param>
    /// <returns>The first difference, or null.</returns>
    public static Failure? Compare(WriteCommand write, IReadOnlyList<StatementResult> results, string outcome)
    {
        foreach (var (i, statement) in write.Statements.Index())
        {
            if (statement.ExpectedKeys is not { } told)
            {
                continue;
            }

            // Results that were stored with an idempotency key have no keys.
            var actual = results[i].Keys ?? new(results[i].LastInsertId, ValuesOf(results[i]));
            var difference =
                told.Rowid is { } rowid && rowid != actual.Rowid
                    ? $"{(actual.Rowid is { } key ? $"got the key {key}" : "inserted no row")}, but its client was told the key {rowid}"
                : !told.Returned.SequenceEqual(actual.Returned)
                    ? $"returned {Describe(actual.Returned)}, but its client was told {Describe(told.Returned)}"
                : null;
            if (difference is not null)
            {
                return new(
                    FailureCode.UnexpectedKeys,
                    $"The INSERT {difference}. {outcome}",
                    StatementIndex: write.IsTransaction ? i : null
                );
            }
        }

        return null;
    }

    private static string Describe(IReadOnlyList<SqlValue> values) =>
        $"({string.Join(", ", values.Take(DescribedValuesMax).Select(Describe))}{(values.Count > DescribedValuesMax ? ", ..." : "")})";

    private static string Describe(SqlValue value) =>
        value.ToString() is { Length: > DescribedLengthMax } text
            ? $"{string.Concat(text.EnumerateRunes().Take(DescribedLengthMax))}..."
            : value.ToString();
}
