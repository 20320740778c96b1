namespace DistDb.Tests.Support;

/// <summary>Splits SQL scripts, with correct handling of quotes and comments.</summary>
internal static class SqlText
{
    /// <summary>Returns the statements of a script without semicolons, leading comments and surrounding white space.</summary>
    public static List<string> SplitStatements(string script) => [.. SplitAtSemicolons(script).Select(SkipBlank).Where(s => s.Length > 0)];

    /// <summary>Splits at each semicolon outside of quotes, comments and parentheses.</summary>
    private static IEnumerable<string> SplitAtSemicolons(string text)
    {
        var (start, depth) = (0, 0);
        for (var i = 0; i < text.Length; i = EndOfToken(text, i))
        {
            depth += text[i] switch
            {
                '(' => 1,
                ')' => -1,
                _ => 0,
            };
            if (text[i] == ';' && depth == 0)
            {
                yield return text[start..i];
                start = i + 1;
            }
        }

        yield return text[start..];
    }

    /// <summary>Returns the end of the quoted text, comment or single character at a position.</summary>
    private static int EndOfToken(string text, int i) =>
        text[i] switch
        {
            // A doubled quote is treated as the end of one string and the start of another, which has the same effect.
            '\'' or '"' or '`' => After(text, text[i].ToString(), i + 1),
            '[' => After(text, "]", i + 1),
            '-' when IsAt(text, i, "--") => After(text, "\n", i + 2),
            '/' when IsAt(text, i, "/*") => After(text, "*/", i + 2),
            _ => i + 1,
        };

    private static string SkipBlank(string text)
    {
        text = text.Trim();
        while (IsAt(text, 0, "--") || IsAt(text, 0, "/*"))
        {
            text = text[EndOfToken(text, 0)..].Trim();
        }

        return text;
    }

    private static bool IsAt(string text, int i, string token) => string.CompareOrdinal(text, i, token, 0, token.Length) == 0;

    private static int After(string text, string token, int start)
    {
        var at = text.IndexOf(token, start, StringComparison.Ordinal);
        return at < 0 ? text.Length : at + token.Length;
    }
}
