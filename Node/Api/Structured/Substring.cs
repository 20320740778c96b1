using System.Text;

namespace DistDb.Node.Api.Structured;

/// <summary>
/// Searches for a substring, regardless of case. SQLite's <c>lower</c> knows only ASCII, so the SQL replaces the other letters of the
/// substring one by one. A function of our own would make the effect of a logged write depend on each node's version of Unicode.
/// </summary>
internal static class Substring
{
    /// <summary>The only common letter that is neither the upper case nor the lower case of its own capital.</summary>
    private static readonly Rune _finalSigma = new('ς');

    /// <summary>Returns the condition that an expression contains the next parameter.</summary>
    /// <param name="part">The value of that parameter.</param>
    public static string ConditionOf(string expression, string part)
    {
        var capitals = part.EnumerateRunes().Where(letter => !letter.IsAscii).Select(Rune.ToUpperInvariant).Distinct();
        List<(Rune From, Rune To)> pairs =
        [
            .. from capital in capitals
            from letter in new[] { Rune.ToLowerInvariant(capital), _finalSigma }
            where letter != capital && Rune.ToUpperInvariant(letter) == capital
            select (letter, capital),
        ];
        return $"instr({Fold(expression)}, {Fold("?")}) > 0";

        string Fold(string text) =>
            pairs.Aggregate($"lower({text})", (sql, pair) => $"replace({sql}, char({pair.From.Value}), char({pair.To.Value}))");
    }
}
