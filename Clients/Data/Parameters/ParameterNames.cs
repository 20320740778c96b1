using System.Globalization;
using System.Text;
using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>Finds the parameters of a statement, in the order of SQLite's parameter numbers.</summary>
internal static class ParameterNames
{
    /// <summary>SQLite's default limit for parameter numbers.</summary>
    private const int NumberMax = 32_766;

    /// <returns>The name of each parameter with its prefix, starting with number 1; null for a <c>?</c>, and for numbers that the statement
    /// does not use.</returns>
    public static IReadOnlyList<string?> Find(string sql)
    {
        List<string?> names = [];
        HashSet<string> known = [];
        foreach (var (name, _) in ParametersOf(sql))
        {
            if (name == "?")
            {
                names.Add(null);
            }
            else if (name[0] != '?' && known.Add(name))
            {
                names.Add(name);
            }
            else if (name[0] == '?' && int.TryParse(name.AsSpan(1), out var number) && number is > 0 and <= NumberMax)
            {
                names.AddRange(new string?[Math.Max(0, number - names.Count)]);
                names[number - 1] ??= "?" + number.ToString(CultureInfo.InvariantCulture);
            }
        }

        return names;
    }

    /// <summary>
    /// Replaces each name that occurs only once by <c>?</c>, which gets the same number. SQLite needs quadratic time to compile names.
    /// </summary>
    public static string Anonymize(string sql)
    {
        var text = new StringBuilder(sql.Length);
        var copied = 0;
        foreach (var uses in ParametersOf(sql).GroupBy(use => use.Name).Where(uses => uses.Key[0] != '?' && uses.Count() == 1))
        {
            var (name, start) = uses.First();
            text.Append(sql, copied, start - copied).Append("? ");
            copied = start + name.Length;
        }

        return text.Append(sql, copied, sql.Length - copied).ToString();
    }

    private static IEnumerable<(string Name, int Start)> ParametersOf(string sql)
    {
        // The long statements of a dump often have none of these characters, and then need no tokens.
        for (var tokens = new SqlTokens(sql.AsSpan().ContainsAny("?:@$") ? sql : ""); !tokens.AtEnd; tokens.Take())
        {
            if (tokens.Current is (SqlTokenKind.Parameter, var name))
            {
                yield return (name, tokens.CurrentRange.Start.Value);
            }
        }
    }
}
