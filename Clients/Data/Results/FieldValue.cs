using System.Globalization;
using System.Text;
using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>
/// Converts SQLite values to .NET values like Microsoft.Data.Sqlite, using SQLite's conversions between storage classes. Values must not be
/// NULL, unless a method says otherwise.
/// </summary>
internal static class FieldValue
{
    private const NumberStyles DecimalStyle = NumberStyles.Number | NumberStyles.AllowExponent;

    /// <summary>Converts a value; NULL becomes <see cref="DBNull"/>.</summary>
    public static object ToObject(SqlValue value) =>
        value.Kind switch
        {
            SqlValueKind.Integer => value.Integer,
            SqlValueKind.Real => value.Real,
            SqlValueKind.Text => value.Text,
            SqlValueKind.Blob => value.Blob,
            _ => DBNull.Value,
        };

    public static long ToInteger(SqlValue value) =>
        value.Kind switch
        {
            SqlValueKind.Integer => value.Integer,
            SqlValueKind.Real => FromReal(value.Real),
            _ => IntegerPrefix(ToText(value)),
        };

    public static double ToReal(SqlValue value) =>
        value.Kind switch
        {
            SqlValueKind.Integer => value.Integer,
            SqlValueKind.Real => value.Real,
            _ => RealPrefix(ToText(value)),
        };

    public static string ToText(SqlValue value) =>
        value.Kind switch
        {
            SqlValueKind.Integer => value.Integer.ToString(CultureInfo.InvariantCulture),
            SqlValueKind.Real => RealText.Of(value.Real),
            SqlValueKind.Text => value.Text,
            _ => Encoding.UTF8.GetString(value.Blob),
        };

    public static byte[] ToBytes(SqlValue value) => value.Kind == SqlValueKind.Blob ? value.Blob : Encoding.UTF8.GetBytes(ToText(value));

    public static decimal ToDecimal(SqlValue value) =>
        value.Kind switch
        {
            SqlValueKind.Integer => value.Integer,
            _ => decimal.Parse(ToText(value), DecimalStyle, CultureInfo.InvariantCulture),
        };

    public static char ToChar(SqlValue value) =>
        value switch
        {
            { Kind: SqlValueKind.Text, Text: [var only] } => only,
            _ => checked((char)ToInteger(value)),
        };

    public static Guid ToGuid(SqlValue value) =>
        value switch
        {
            { Kind: SqlValueKind.Blob, Blob.Length: 16 } => new(value.Blob),
            _ => Guid.Parse(ToText(value)),
        };

    /// <summary>Converts to UTC if the text has an offset or a Z; otherwise keeps the time as written.</summary>
    public static DateTime ToDateTime(SqlValue value) =>
        value.Kind is SqlValueKind.Integer or SqlValueKind.Real
            ? ParameterValue.FromJulianDay(ToReal(value))
            : DateTime.Parse(ToText(value), CultureInfo.InvariantCulture, DateTimeStyles.AdjustToUniversal);

    public static DateTimeOffset ToDateTimeOffset(SqlValue value) =>
        value.Kind is SqlValueKind.Integer or SqlValueKind.Real
            ? new(ParameterValue.FromJulianDay(ToReal(value)), TimeSpan.Zero)
            : DateTimeOffset.Parse(ToText(value), CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal);

    public static DateOnly ToDateOnly(SqlValue value) =>
        value.Kind is SqlValueKind.Integer or SqlValueKind.Real
            ? DateOnly.FromDateTime(ParameterValue.FromJulianDay(ToReal(value)))
            : DateOnly.Parse(ToText(value), CultureInfo.InvariantCulture);

    public static TimeOnly ToTimeOnly(SqlValue value) => TimeOnly.Parse(ToText(value), CultureInfo.InvariantCulture);

    public static TimeSpan ToTimeSpan(SqlValue value) =>
        value.Kind is SqlValueKind.Integer or SqlValueKind.Real
            ? TimeSpan.FromDays(ToReal(value))
            : TimeSpan.Parse(ToText(value), CultureInfo.InvariantCulture);

    /// <exception cref="InvalidCastException">The type is not supported.</exception>
    public static object ToType(SqlValue value, Type type)
    {
        if (type.IsEnum)
        {
            return Enum.ToObject(type, ToType(value, Enum.GetUnderlyingType(type)));
        }

        return type switch
        {
            _ when type == typeof(object) => ToObject(value),
            _ when type == typeof(string) => ToText(value),
            _ when type == typeof(long) => ToInteger(value),
            _ when type == typeof(int) => checked((int)ToInteger(value)),
            _ when type == typeof(bool) => ToInteger(value) != 0,
            _ when type == typeof(double) => ToReal(value),
            _ when type == typeof(byte[]) => ToBytes(value),
            _ when type == typeof(Guid) => ToGuid(value),
            _ when type == typeof(DateTime) => ToDateTime(value),
            _ when type == typeof(DateTimeOffset) => ToDateTimeOffset(value),
            _ when type == typeof(DateOnly) => ToDateOnly(value),
            _ when type == typeof(TimeOnly) => ToTimeOnly(value),
            _ when type == typeof(TimeSpan) => ToTimeSpan(value),
            _ when type == typeof(decimal) => ToDecimal(value),
            _ when type == typeof(float) => (float)ToReal(value),
            _ when type == typeof(short) => checked((short)ToInteger(value)),
            _ when type == typeof(byte) => checked((byte)ToInteger(value)),
            _ when type == typeof(sbyte) => checked((sbyte)ToInteger(value)),
            _ when type == typeof(ushort) => checked((ushort)ToInteger(value)),
            _ when type == typeof(uint) => checked((uint)ToInteger(value)),
            _ when type == typeof(ulong) => unchecked((ulong)ToInteger(value)),
            _ when type == typeof(char) => ToChar(value),
            _ when type == typeof(Stream) => new MemoryStream(ToBytes(value), writable: false),
            _ when type == typeof(TextReader) => new StringReader(ToText(value)),
            _ => throw new InvalidCastException($"A value of the storage class {value.Kind} cannot be converted to {type}."),
        };
    }

    /// <summary>Returns the most likely type of a column's values from its declared type, according to SQLite's affinity rules.</summary>
    public static Type TypeOfDeclared(string type) =>
        type == "NULL"
            ? typeof(byte[])
            : Affinities.Of(type) switch
            {
                Affinity.Integer => typeof(long),
                Affinity.Blob => typeof(byte[]),
                Affinity.Real => typeof(double),
                _ => typeof(string),
            };

    /// <summary>The type of a value; null for NULL.</summary>
    public static Type? TypeOf(SqlValue value) =>
        value.Kind switch
        {
            SqlValueKind.Integer => typeof(long),
            SqlValueKind.Real => typeof(double),
            SqlValueKind.Text => typeof(string),
            SqlValueKind.Blob => typeof(byte[]),
            _ => null,
        };

    /// <summary>The type that can store all values unchanged; null if all are NULL.</summary>
    public static Type? CommonType(IEnumerable<SqlValue> values)
    {
        const long ExactMax = 1L << 53;
        HashSet<Type> types = [];
        var fitDouble = true;
        foreach (var value in values.Where(value => value.Kind != SqlValueKind.Null))
        {
            types.Add(TypeOf(value)!);
            fitDouble &= value is { Kind: SqlValueKind.Real } or { Kind: SqlValueKind.Integer, Integer: >= -ExactMax and <= ExactMax };
        }

        return types.Count <= 1 ? types.SingleOrDefault()
            : fitDouble ? typeof(double)
            : typeof(object);
    }

    /// <summary>Converts like CAST in SQLite: truncates towards zero and clamps to the range of the type.</summary>
    private static long FromReal(double value) =>
        value >= long.MaxValue ? long.MaxValue
        : value <= long.MinValue ? long.MinValue
        : (long)value;

    private static long IntegerPrefix(string text)
    {
        var span = text.AsSpan().TrimStart();
        var length = span is ['+' or '-', ..] ? 1 : 0;
        while (length < span.Length && char.IsAsciiDigit(span[length]))
        {
            length++;
        }

        return long.TryParse(span[..length], NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number) ? number
            : double.TryParse(span[..length], NumberStyles.Float, CultureInfo.InvariantCulture, out var large) ? FromReal(large)
            : 0;
    }

    private static double RealPrefix(string text)
    {
        var span = text.AsSpan().TrimStart();
        if (span[(span is ['+' or '-', ..] ? 1 : 0)..].Equals("Inf", StringComparison.OrdinalIgnoreCase))
        {
            return span[0] == '-' ? double.NegativeInfinity : double.PositiveInfinity;
        }

        for (var length = span.Length; length > 0; length--)
        {
            if (
                span[length - 1] is >= '0' and <= '9' or '.'
                && double.TryParse(
                    span[..length],
                    NumberStyles.Float & ~NumberStyles.AllowTrailingWhite,
                    CultureInfo.InvariantCulture,
                    out var number
                )
            )
            {
                return number;
            }
        }

        return 0;
    }
}
