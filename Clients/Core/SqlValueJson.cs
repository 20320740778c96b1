using System.Globalization;
using System.Text.Json;

namespace DistDb.Data.Core;

/// <summary>
/// Converts SQL values to JSON, in nodes and tools, without loss: integers exactly, reals always with a fraction or an exponent
/// (so that 1.0 stays a real), blobs as <c>{"base64": "..."}</c>.
/// </summary>
internal static class SqlValueJson
{
    /// <summary>The longest double has 24 characters, and ".0" needs two more.</summary>
    public const int RealCharsMax = 32;

    public static void Write(Utf8JsonWriter json, SqlValue value)
    {
        switch (value.Kind)
        {
            case SqlValueKind.Null:
                json.WriteNullValue();
                break;
            case SqlValueKind.Integer:
                json.WriteNumberValue(value.Integer);
                break;
            case SqlValueKind.Real:
                Span<char> text = stackalloc char[RealCharsMax];
                json.WriteRawValue(FormatReal(value.Real, text), skipInputValidation: true);
                break;
            case SqlValueKind.Text:
                json.WriteStringValue(value.Text);
                break;
            case SqlValueKind.Blob:
                json.WriteStartObject();
                json.WriteBase64String("base64"u8, value.Blob);
                json.WriteEndObject();
                break;
            default:
                throw new ArgumentOutOfRangeException(nameof(value), value.Kind, null);
        }
    }

    /// <summary>
    /// Writes a real so that reading it returns the same value. JSON has no infinity, so it is written as a number that is too large for a
    /// double.
    /// </summary>
    public static string RealText(double value) => new(FormatReal(value, stackalloc char[RealCharsMax]));

    /// <summary>Like <see cref="RealText"/>, with a buffer of <see cref="RealCharsMax"/> characters instead of a new string.</summary>
    public static ReadOnlySpan<char> FormatReal(double value, Span<char> text)
    {
        if (double.IsInfinity(value))
        {
            return value > 0 ? "9e999" : "-9e999";
        }

        // Most stored reals are prices or measurements. No two numbers of up to 15 digits are the same double, so if their few decimals
        // give the value back, those are its shortest text, and the costly search for it is not needed.
        var (size, scaled) = (Math.Abs(value), Math.Round(Math.Abs(value) * 1e6));
        if (size is >= 1e-4 and < 1e9 && scaled / 1e6 == size)
        {
            var (whole, fraction) = Math.DivRem((long)scaled, 1_000_000);
            _ = text.TryWrite(CultureInfo.InvariantCulture, $"{(value < 0 ? "-" : "")}{whole}.{fraction:D6}", out var count);
            return fraction == 0 ? text[..(count - 5)] : text[..count].TrimEnd('0');
        }

        value.TryFormat(text, out var length, "R", CultureInfo.InvariantCulture);
        if (double.IsPow2(Math.Abs(value)) && double.Parse(text[..length], CultureInfo.InvariantCulture) != value)
        {
            // Before 11, .NET prints too few digits for some of these (findings/dotnet-double-text-does-not-round-trip.sh).
            value.TryFormat(text, out length, "G17", CultureInfo.InvariantCulture);
        }

        if (text[..length].IndexOfAny('.', 'E') < 0)
        {
            ".0".CopyTo(text[length..]);
            length += 2;
        }

        return text[..length];
    }
}
