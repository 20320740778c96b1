using System.Globalization;
using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>Converts .NET values to SQLite values like Microsoft.Data.Sqlite, so that both providers can use the same data.</summary>
internal static class ParameterValue
{
    private const double UnixEpochJulianDay = 2440587.5;

    /// <exception cref="InvalidOperationException">SQLite cannot store the value.</exception>
    public static SqlValue Of(DistDbParameter parameter) =>
        TryConvert(parameter)
        ?? throw new InvalidOperationException(
            $"The parameter \"{parameter.ParameterName}\" is a {parameter.Value!.GetType()}, which "
                + "is not supported. Use a number, a string, a byte array, a date or a time. Nothing was sent."
        );

    /// <summary>Like <see cref="Of"/>, but returns null if SQLite cannot store values of this type.</summary>
    /// <exception cref="InvalidOperationException">The value is NaN.</exception>
    public static SqlValue? TryConvert(DistDbParameter parameter)
    {
        var type = parameter.ExplicitType;
        switch (parameter.Value)
        {
            case null or DBNull:
                return SqlValue.Null;
            case string text:
                return Text(text);
            case byte[] bytes:
                return SqlValue.From(parameter.SizeMax is { } max && max < bytes.Length ? bytes[..max] : [.. bytes]);
            case bool flag:
                return SqlValue.From(flag ? 1L : 0L);
            case long or int or short or sbyte or byte or ushort or uint:
                return SqlValue.From(Convert.ToInt64(parameter.Value, CultureInfo.InvariantCulture));
            case ulong number:
                return SqlValue.From(unchecked((long)number));
            case Enum number:
                return SqlValue.From(IntegerOf(number));
            case double.NaN or float.NaN:
                throw new InvalidOperationException(
                    $"The value for \"{parameter.ParameterName}\" is NaN, which SQLite would store as NULL. It was not sent; pass a "
                        + "number or DBNull.Value."
                );
            case double number:
                return SqlValue.From(number);
            case float number:
                return SqlValue.From(number);
            case decimal number:
                return Format(number, "0.0###########################");
            case char c:
                return type == DistDbType.Integer ? SqlValue.From((long)c) : Text(c.ToString());
            case Guid guid:
                return type == DistDbType.Blob ? SqlValue.From(guid.ToByteArray()) : Text(guid.ToString().ToUpperInvariant());
            case DateTime time:
                return type == DistDbType.Real ? SqlValue.From(JulianDay(time)) : Format(time, @"yyyy\-MM\-dd HH\:mm\:ss.FFFFFFF");
            case DateTimeOffset time:
                return type == DistDbType.Real
                    ? SqlValue.From(JulianDay(time.UtcDateTime))
                    : Format(time, @"yyyy\-MM\-dd HH\:mm\:ss.FFFFFFFzzz");
            case DateOnly date:
                return type == DistDbType.Real ? SqlValue.From(JulianDay(date.ToDateTime(default))) : Format(date, @"yyyy\-MM\-dd");
            case TimeOnly time:
                return type == DistDbType.Real
                    ? SqlValue.From(time.ToTimeSpan().TotalDays)
                    : Format(time, time.Ticks % TimeSpan.TicksPerSecond == 0 ? @"HH\:mm\:ss" : @"HH\:mm\:ss.fffffff");
            case TimeSpan span:
                return type == DistDbType.Real ? SqlValue.From(span.TotalDays) : Text(span.ToString("c"));
            default:
                return null;
        }

        SqlValue Text(string text) => SqlValue.From(parameter.SizeMax is { } max && max < text.Length ? text[..max] : text);
        SqlValue Format<T>(T value, string format)
            where T : IFormattable => Text(value.ToString(format, CultureInfo.InvariantCulture));
    }

    /// <summary>Returns the default storage class of a value.</summary>
    public static DistDbType DefaultType(object? value) =>
        value switch
        {
            bool or byte or sbyte or short or ushort or int or uint or long or ulong or Enum => DistDbType.Integer,
            double or float => DistDbType.Real,
            byte[] => DistDbType.Blob,
            _ => DistDbType.Text,
        };

    /// <summary>Converts a Julian day to a date and time, with millisecond precision.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The date is before the year 1 or after the year 9999.</exception>
    public static DateTime FromJulianDay(double day)
    {
        var ms = Math.Floor((day * 86_400_000) + 0.5) - (UnixEpochJulianDay * 86_400_000);
        return ms is >= -62_135_596_800_000 and <= 253_402_300_799_999
            ? new DateTime(DateTime.UnixEpoch.Ticks + ((long)ms * TimeSpan.TicksPerMillisecond))
            : throw (
                double.IsFinite(day)
                    ? new ArgumentOutOfRangeException(nameof(day), day, "This number is not a Julian day of the years 1 to 9999.")
                    : new InvalidOperationException($"{day} is not a Julian day.")
            );
    }

    private static double JulianDay(DateTime time) =>
        ((time.Ticks - DateTime.UnixEpoch.Ticks) / (double)TimeSpan.TicksPerDay) + UnixEpochJulianDay;

    private static long IntegerOf(Enum value) =>
        Enum.GetUnderlyingType(value.GetType()) == typeof(ulong)
            ? unchecked((long)Convert.ToUInt64(value, CultureInfo.InvariantCulture))
            : Convert.ToInt64(value, CultureInfo.InvariantCulture);
}
