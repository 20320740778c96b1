using System.Globalization;
using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>
/// Finds SQLite's modifiers <c>'localtime'</c> and <c>'utc'</c>. With a file, they convert by the application's time zone. Nodes must all
/// compute the same values, so they use UTC, and an application in another zone would silently get times that are hours off.
/// </summary>
internal static class LocalTime
{
    private static readonly string[] _functions = ["date", "time", "datetime", "julianday", "unixepoch", "strftime"];

    /// <summary>Whether this process has the time of UTC, both in summer and in winter.</summary>
    public static bool IsUtc { get; } =
        Array.TrueForAll([0, 6], months => TimeZoneInfo.Local.GetUtcOffset(TimeProvider.System.GetUtcNow().AddMonths(months)) == default);

    /// <summary>Whether SQL passes one of the modifiers to a date function, as a literal or as a parameter.</summary>
    /// <param name="sql">A statement.</param>
    /// <param name="values">Its values in the order of SQLite's parameter numbers.</param>
    public static bool IsUsedBy(string sql, IReadOnlyList<SqlValue> values)
    {
        // Nearly all statements end here. Names such as CreatedUtc are common, so the search includes the quote.
        var hasValue = values.Any(IsModifier);
        if (!hasValue && !Contains("localtime") && !Contains("'utc") && !Contains("\"utc"))
        {
            return false;
        }

        // For each open parenthesis, whether it belongs to a date function.
        Stack<bool> calls = [];
        for (var (tokens, previous) = (new SqlTokens(sql), default(SqlToken)); !tokens.AtEnd; )
        {
            var token = tokens.Take();
            if (token is (SqlTokenKind.Symbol, "("))
            {
                calls.Push(_functions.Contains(previous.Text, StringComparer.OrdinalIgnoreCase));
            }
            else if (token is (SqlTokenKind.Symbol, ")"))
            {
                calls.TryPop(out _);
            }
            else if (
                (previous, tokens.Current) is ((SqlTokenKind.Symbol, ","), (SqlTokenKind.Symbol, "," or ")"))
                && calls.TryPeek(out var isDateFunction)
                && isDateFunction
                && token switch
                {
                    (SqlTokenKind.Text or SqlTokenKind.Name, var text) => IsModifier(text),
                    (SqlTokenKind.Parameter, var name) => hasValue
                        && IsModifier(values.ElementAtOrDefault(IndexOf(name, sql[..tokens.PreviousEnd]))),
                    _ => false,
                }
            )
            {
                return true;
            }

            previous = token;
        }

        return false;

        bool Contains(string text) => sql.Contains(text, StringComparison.OrdinalIgnoreCase);
    }

    /// <summary>Creates the error for such SQL.</summary>
    /// <param name="user">What contains the modifier, as the subject of a sentence.</param>
    public static DistDbException Refusal(string user) =>
        new(
            $"{user} converts between UTC and local time with 'localtime' or 'utc', as EF Core does for DateTime.Now and DateTime.Today. "
                + $"DistDb's nodes use UTC, so the result would be wrong for this process's time zone, {TimeZoneInfo.Local.Id}. "
                + "Nothing was executed. Use DateTime.UtcNow, or compute the time in the application and pass it as a parameter. If UTC "
                + "is what you want, add \"Accept UTC=true\" to DistDb's connection string (distdb run --keywords), or set AcceptUtc "
                + "in AddDistDb.",
            ErrorCodes.Forbidden,
            isTransient: false,
            DistDbOutcome.NotDone
        )
        {
            SqliteExtendedErrorCode = 1,
        };

    private static bool IsModifier(SqlValue value) => value.Kind == SqlValueKind.Text && IsModifier(value.Text);

    private static bool IsModifier(string text) =>
        text.Equals("localtime", StringComparison.OrdinalIgnoreCase) || text.Equals("utc", StringComparison.OrdinalIgnoreCase);

    /// <summary>Returns the position of a parameter's value.</summary>
    /// <param name="name">The parameter.</param>
    /// <param name="sql">The statement up to the end of the parameter.</param>
    private static int IndexOf(string name, string sql) =>
        name switch
        {
            "?" => ParameterNames.Find(sql).Count - 1,
            ['?', .. var digits] => int.TryParse(digits, CultureInfo.InvariantCulture, out var number) ? number - 1 : -1,
            _ => ParameterNames.Find(sql).ToList().IndexOf(name),
        };
}
