using System.Globalization;

namespace DistDb.Data;

/// <summary>
/// Formats a real like SQLite 3.53: with all digits that distinguish it from other reals, at most 17. For one real in several thousand, the
/// last digit differs from SQLite's output, but the text still represents the same number.
/// </summary>
internal static class RealText
{
    private const int DigitsMax = 17;

    /// <summary>Zeros or nines after this many digits are removed as rounding errors.</summary>
    private const int DigitsWithoutError = 14;

    public static string Of(double value)
    {
        if (double.IsInfinity(value))
        {
            return value > 0 ? "Inf" : "-Inf";
        }

        if (value == 0)
        {
            // SQLite prints negative zero without a sign.
            return "0.0";
        }

        var sign = value < 0 ? "-" : "";
        var (digits, exponent) = Round(Math.Abs(value));
        if (exponent is < -4 or >= DigitsMax)
        {
            var power = exponent.ToString("+00;-00", CultureInfo.InvariantCulture);
            return $"{sign}{digits[0]}.{OrZero(digits[1..])}e{power}";
        }

        if (exponent < 0)
        {
            return $"{sign}0.{new string('0', -exponent - 1)}{digits}";
        }

        var pointAt = exponent + 1;
        digits = digits.PadRight(pointAt, '0');
        return $"{sign}{digits[..pointAt]}.{OrZero(digits[pointAt..])}";
    }

    /// <summary>Returns the digits without trailing zeros, and the decimal exponent of the first one.</summary>
    private static (string Digits, int Exponent) Round(double value)
    {
        var (digits, exponent) = Expand(value);
        if (digits.AsSpan(DigitsWithoutError, 2) is "99" or "00")
        {
            // Shorten 49.469999999999999 to 49.47 if both are the same real.
            var shorter = RoundTo(digits, exponent, DigitsWithoutError);
            var text = $"{shorter.Digits}E{shorter.Exponent - shorter.Digits.Length + 1}";
            if (
                double.Parse(text, NumberStyles.Float, CultureInfo.InvariantCulture) == value
                && (digits[DigitsWithoutError] == '9' || shorter.Digits.Length < DigitsWithoutError)
            )
            {
                return shorter;
            }
        }

        return RoundTo(digits, exponent, DigitsMax);
    }

    /// <summary>
    /// Returns 18 digits, or 19 if the next lower power of two has fewer decimal places. SQLite rounds twice, so the extra digits matter.
    /// </summary>
    private static (string Digits, int Exponent) Expand(double value)
    {
        var text = value.ToString("E17", CultureInfo.InvariantCulture);
        var exponent = int.Parse(text.Split('E')[1], CultureInfo.InvariantCulture);
        if (exponent > Math.Floor(Math.ILogB(value) * Math.Log10(2)))
        {
            text = value.ToString("E18", CultureInfo.InvariantCulture);
        }

        return (text.Split('E')[0].Remove(1, 1), exponent);
    }

    private static (string Digits, int Exponent) RoundTo(string digits, int exponent, int count)
    {
        var kept = long.Parse(digits.AsSpan(0, count), NumberStyles.None, CultureInfo.InvariantCulture) + (digits[count] >= '5' ? 1 : 0);
        var rounded = kept.ToString(CultureInfo.InvariantCulture);
        return (rounded.TrimEnd('0'), exponent + rounded.Length - count);
    }

    private static string OrZero(string digits) => digits.Length == 0 ? "0" : digits;
}
