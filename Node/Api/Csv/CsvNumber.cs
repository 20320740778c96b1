using System.Globalization;
using DistDb.Data.Core;

namespace DistDb.Node.Api.Csv;

/// <summary>
/// A number as people write it, such as <c>19.90</c>, <c>1.200,50 €</c> or <c>($3.75)</c>. .NET's parser would accept a group separator
/// anywhere, and read <c>9,50</c> as 950.
/// </summary>
internal readonly ref struct CsvNumber
{
    /// <summary>The size of the buffer for <see cref="TryRead"/>. Longer fields are not numbers.</summary>
    public const int CharsMax = 128;

    /// <summary>The digits that identify a double.</summary>
    private const int RealDigitsMax = 17;

    /// <summary>The number as .NET parses it.</summary>
    public ReadOnlySpan<char> Plain { get; private init; }

    /// <summary>The digits before the decimal separator.</summary>
    public ReadOnlySpan<char> Whole { get; private init; }

    /// <summary>The digits after the decimal separator.</summary>
    public ReadOnlySpan<char> Fraction { get; private init; }

    /// <summary>The separator of thousands, or NUL.</summary>
    public char Group { get; private init; }

    /// <summary>The currency symbol, or NUL.</summary>
    public char Currency { get; private init; }

    public bool IsInteger { get; private init; }

    /// <summary>Whether it is an integer that SQLite would round.</summary>
    public bool IsTooLarge => IsInteger && Whole.Length > 18 && !long.TryParse(Plain, CultureInfo.InvariantCulture, out _);

    /// <summary>Whether it is more likely a code or a phone number, whose spelling matters: <c>007</c> or <c>+4930123</c>.</summary>
    public bool IsCode { get; private init; }

    public SqlValue Value =>
        IsInteger && long.TryParse(Plain, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var integer)
            ? SqlValue.From(integer)
            : SqlValue.From(double.Parse(Plain, CultureInfo.InvariantCulture));

    /// <param name="point">The decimal separator.</param>
    /// <param name="buffer">Has <see cref="CharsMax"/> characters, and holds the result.</param>
    public static bool TryRead(ReadOnlySpan<char> text, char point, Span<char> buffer, out CsvNumber number)
    {
        number = default;
        var currency = '\0';
        text = WithoutCurrency(text, ref currency);
        var isInParentheses = text is ['(', .., ')'];
        text = isInParentheses ? WithoutCurrency(text[1..^1], ref currency) : text;
        var sign = !isInParentheses && text is [('-' or '+' or '\u2212') and var first, ..] ? first : '\0';
        text = sign == 0 ? text : WithoutCurrency(text[1..], ref currency);
        if (text.Length is 0 or >= CharsMax)
        {
            return false;
        }

        buffer[0] = '-';
        var start = isInParentheses || sign is '-' or '\u2212' ? 1 : 0;
        var (length, group, run) = (start, '\0', 0);
        for (; text is [var next, .. var rest] && next != point && next is not ('e' or 'E'); text = rest)
        {
            if (char.IsAsciiDigit(next))
            {
                (buffer[length++], run) = (next, run + 1);
                continue;
            }

            // Indian numbers have groups of two before the last one.
            var isGroup =
                group == 0 ? run is >= 1 and <= 3 && buffer[start] != '0' : next == group && (run == 3 || (run, next) == (2, ','));
            if (!isGroup || next is not (',' or '.' or ' ' or '\'' or '\u2019' or '\u00a0' or '\u202f'))
            {
                return false;
            }

            (group, run) = (next, 0);
        }

        // What remains is the fraction with its separator, and the exponent.
        var at = text.IndexOfAny('e', 'E');
        var exponent = at >= 0 ? text[(at + 1)..] : "+0";
        var fraction = text is [var mark, ..] && mark == point ? text[1..(at < 0 ? text.Length : at)] : default;
        var power = exponent is ['+' or '-', .. var unsigned] ? unsigned : exponent;
        if ((group != 0 && run != 3) || length - start + fraction.Length == 0 || power.IsEmpty || !IsDigits(fraction) || !IsDigits(power))
        {
            return false;
        }

        text.Replace(buffer[length..], point, '.');
        ReadOnlySpan<char> whole = buffer[start..length];
        var digitCount = whole is "0" ? fraction.Trim('0').Length : whole.Length + fraction.TrimEnd('0').Length;
        var isPhoneOrAddress = (whole.Length >= 7 && (sign == '+' || group == ' ')) || (whole.Length >= 10 && group == '.');

        // 3e5 is rather a hexadecimal id, but an export writes infinity as 9e999.
        var isOddReal = digitCount > RealDigitsMax || text is [_] || (at == 0 && power.Length == exponent.Length && power is not "999");
        number = new()
        {
            Plain = buffer[..(length + text.Length)],
            Whole = whole,
            Fraction = fraction,
            Group = group,
            Currency = currency,
            IsInteger = text.IsEmpty,
            IsCode = whole is ['0', _, ..] || (text.IsEmpty ? isPhoneOrAddress || (start == 1 && whole is "0") : isOddReal),
        };
        return true;
    }

    private static bool IsDigits(ReadOnlySpan<char> text) => !text.ContainsAnyExceptInRange('0', '9');

    private static ReadOnlySpan<char> WithoutCurrency(ReadOnlySpan<char> text, scoped ref char currency)
    {
        if (currency == 0 && text is [var first, .., var last])
        {
            currency =
                IsCurrency(first) ? first
                : IsCurrency(last) ? last
                : '\0';
            return currency == 0 ? text : (currency == first ? text[1..] : text[..^1]).Trim();
        }

        return text;

        static bool IsCurrency(char c) => c == '$' || (!char.IsAscii(c) && char.GetUnicodeCategory(c) == UnicodeCategory.CurrencySymbol);
    }
}
