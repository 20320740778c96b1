using System.Text;
using System.Text.RegularExpressions;
using DistDb.Data.Core;

namespace DistDb.Node.Commands;

/// <summary>
/// Gives statements that differ only in their values the same text: literals and parameters become <c>?</c>, lists of them become one, and
/// comments are removed. Unless it is shortened, the result of a query or a change of rows is still valid SQL.
/// </summary>
internal static partial class SqlNormalizer
{
    /// <summary>A longer result is cut off, and ends with <see cref="Cut"/>.</summary>
    public const int LengthMax = 4000;

    public const string Cut = " ...";

    /// <summary>The rest of a longer statement is ignored. It is usually more rows of an insert.</summary>
    private const int ReadLengthMax = 4 * LengthMax;

    public static string Normalize(string sql)
    {
        var read = sql.Length > ReadLengthMax ? sql[..ReadLengthMax] : sql;
        var (text, tokens) = (new StringBuilder(), new SqlTokens(read));
        while (!tokens.AtEnd)
        {
            var (range, isApart) = (tokens.CurrentRange, tokens.CurrentRange.Start.Value > tokens.PreviousEnd);
            var isKept = tokens.Take().Kind is SqlTokenKind.Word or SqlTokenKind.Name or SqlTokenKind.Symbol;
            text.Append(isApart && text.Length > 0 ? " " : "").Append(isKept ? read.AsSpan(range) : "?");
        }

        var result = Lists().Replace(text.ToString().TrimEnd(';', ' '), "${first}");
        if (read.Length < sql.Length && result.IndexOf("?)", StringComparison.Ordinal) is > 0 and var end)
        {
            // The place of the cut within a row depends on the values.
            result = result[..(end + 2)];
        }

        return result.Length > LengthMax ? string.Concat(result.AsSpan(0, LengthMax), Cut)
            : read.Length < sql.Length ? result + Cut
            : result;
    }

    /// <summary>The values after <c>IN</c>, and the rows after <c>VALUES</c>.</summary>
    [GeneratedRegex(
        @"(?<first>\bIN ?\( ?-?\?)(?>( ?, ?-?\?)+)|(?<first>\bVALUES ?\((?>[^()]*)\))(?>( ?, ?\([^()]*\))+)",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant | RegexOptions.ExplicitCapture
    )]
    private static partial Regex Lists();
}
