using System.Text;

namespace DistDb.Data;

/// <summary>Finds the parameters of a statement with the rules of SQLite's tokenizer, in the order of SQLite's parameter numbers.</summary>
internal static class ParameterNames
{
    /// <summary>SQLite's default limit for parameter numbers.</summary>
    private const int NumberMax = 32_766;

    private const int Repeated = -1;

    /// <returns>The name of each parameter with its prefix, starting with number 1; null for a <c>?</c>, and for numbers that the statement
    /// does not use.</returns>
    public static IReadOnlyList<string?> Find(string sql) => Find(sql, out _);

    /// <summary>
    /// Replaces each name that occurs only once by <c>?</c>, which gets the same number. SQLite needs quadratic time to compile names.
    /// </summary>
    public static string Anonymize(string sql)
    {
        _ = Find(sql, out var places);
        var text = new StringBuilder(sql.Length);
        var copied = 0;
        foreach (var (name, start) in (places ?? []).Where(place => place.Value != Repeated).OrderBy(place => place.Value))
        {
            text.Append(sql, copied, start - copied).Append("? ");
            copied = start + name.Length;
        }

        return text.Append(sql, copied, sql.Length - copied).ToString();
    }

    /// <param name="sql">The statement.</param>
    /// <param name="places">The position of each name in the text, or <see cref="Repeated"/>; null if there are no names.</param>
    private static List<string?> Find(string sql, out Dictionary<string, int>? places)
    {
        List<string?>? names = null;
        places = null;
        for (var i = 0; i < sql.Length; )
        {
            switch (sql[i])
            {
                case '\'' or '"' or '`':
                    i = After(sql, sql[i], i + 1);
                    break;
                case '[':
                    i = After(sql, ']', i + 1);
                    break;
                case '-' when At(sql, i + 1) == '-':
                    i = After(sql, '\n', i + 2);
                    break;
                case '/' when At(sql, i + 1) == '*':
                    i = sql.IndexOf("*/", Math.Min(i + 2, sql.Length), StringComparison.Ordinal) is >= 0 and var end ? end + 2 : sql.Length;
                    break;
                case '?':
                    i = TakeNumber(sql, i, names ??= []);
                    break;
                case '@' or ':' or '$':
                    i = TakeName(sql, i, names ??= [], places ??= []);
                    break;
                default:
                    i = IsNamePart(sql[i]) ? AfterWord(sql, i) : i + 1;
                    break;
            }
        }

        return names ?? [];
    }

    private static int TakeNumber(string sql, int start, List<string?> names)
    {
        var end = start + 1;
        while (char.IsAsciiDigit(At(sql, end)))
        {
            end++;
        }

        if (end == start + 1)
        {
            names.Add(null);
        }
        else if (int.TryParse(sql.AsSpan(start + 1, end - start - 1), out var number) && number is > 0 and <= NumberMax)
        {
            while (names.Count < number)
            {
                names.Add(null);
            }

            names[number - 1] ??= "?" + number.ToString(System.Globalization.CultureInfo.InvariantCulture);
        }

        return end;
    }

    /// <summary>Parses a name. Like in Tcl, it may contain <c>::</c> and end with text in parentheses.</summary>
    private static int TakeName(string sql, int start, List<string?> names, Dictionary<string, int> places)
    {
        var end = start + 1;
        var count = 0;
        for (; end < sql.Length; end++)
        {
            if (IsNamePart(sql[end]))
            {
                count++;
            }
            else if (sql[end] == '(' && count > 0)
            {
                var close = end;
                while (close < sql.Length && sql[close] != ')' && !char.IsWhiteSpace(sql[close]))
                {
                    close++;
                }

                end = At(sql, close) == ')' ? close + 1 : end;
                break;
            }
            else if (sql[end] == ':' && At(sql, end + 1) == ':')
            {
                end++;
            }
            else
            {
                break;
            }
        }

        var name = sql[start..end];
        if (count > 0 && places.TryAdd(name, start))
        {
            names.Add(name);
        }
        else if (count > 0)
        {
            places[name] = Repeated;
        }

        return end;
    }

    private static int AfterWord(string sql, int i)
    {
        while (i < sql.Length && IsNamePart(sql[i]))
        {
            i++;
        }

        return i;
    }

    /// <summary>
    /// Returns the position after the closing quote. A doubled quote is treated as the end of one string and the start of another, which
    /// has the same effect.
    /// </summary>
    private static int After(string sql, char end, int from) =>
        from < sql.Length && sql.IndexOf(end, from) is >= 0 and var at ? at + 1 : sql.Length;

    private static char At(string sql, int index) => index < sql.Length ? sql[index] : '\0';

    private static bool IsNamePart(char c) => char.IsAsciiLetterOrDigit(c) || c is '_' or '$' || c > '\x7f';
}
