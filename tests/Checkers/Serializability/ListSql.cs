using System.Globalization;

namespace DistDb.Tests.Checkers.Serializability;

/// <summary>Random steps and their SQL, for SQLite and PostgreSQL. A list is one row, with its elements as text.</summary>
internal static class ListSql
{
    /// <summary>Creates the table.</summary>
    public const string Schema = "CREATE TABLE lists (key BIGINT PRIMARY KEY, elements TEXT NOT NULL)";

    /// <summary>Enough for write skew, which needs two reads and an append.</summary>
    private const int StepsMax = 5;

    /// <summary>Chooses the steps of a transaction. Its reads have no elements yet.</summary>
    /// <param name="random">The random number generator.</param>
    /// <param name="keys">The lists to choose from.</param>
    /// <param name="appendProbability">From 0 for only reads to 1 for only appends.</param>
    /// <param name="nextElement">Returns a unique number.</param>
    public static ListStep[] Draw(Random random, long[] keys, double appendProbability, Func<long> nextElement) =>
        [
            .. random
                .GetItems(keys, random.Next(1, StepsMax + 1))
                .Select<long, ListStep>(key =>
                    random.NextDouble() < appendProbability ? new ListStep.Append(key, nextElement()) : new ListStep.Read(key, [])
                ),
        ];

    /// <summary>Returns the statement of a step.</summary>
    public static string Of(ListStep step) =>
        step is ListStep.Append append
            ? $"INSERT INTO lists VALUES ({append.Key}, '{append.Element}') "
                + "ON CONFLICT (key) DO UPDATE SET elements = lists.elements || ' ' || excluded.elements"
            : Read(step.Key);

    /// <summary>Returns a query with one row, and one column for each list.</summary>
    public static string Read(params IEnumerable<long> keys) =>
        "SELECT " + string.Join(", ", keys.Select(key => $"coalesce((SELECT elements FROM lists WHERE key = {key}), '')"));

    /// <summary>Converts a column of <see cref="Read"/> to a step.</summary>
    public static ListStep.Read Parse(long key, string column) =>
        new(key, [.. column.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(e => long.Parse(e, CultureInfo.InvariantCulture))]);
}
