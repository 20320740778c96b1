using System.Globalization;

namespace DistDb.Node.Machine.Settings;

/// <summary>Sizes and durations for people, such as <c>128 MiB</c> and <c>6 h</c>.</summary>
internal static class Units
{
    private static readonly string[] _sizes = ["KiB", "MiB", "GiB", "TiB"];

    /// <summary>The units of time: in an option, in a text, and their length.</summary>
    private static readonly (string Option, string Text, TimeSpan Length)[] _times =
    [
        ("ms", "ms", TimeSpan.FromMilliseconds(1)),
        ("s", "s", TimeSpan.FromSeconds(1)),
        ("m", "min", TimeSpan.FromMinutes(1)),
        ("h", "h", TimeSpan.FromHours(1)),
        ("d", "d", TimeSpan.FromDays(1)),
    ];

    /// <summary>A size in the largest unit that it reaches, rounded to one decimal: <c>15.3 MiB</c>.</summary>
    public static string Size(long bytes)
    {
        var power = Enumerable.Range(1, _sizes.Length).LastOrDefault(power => bytes >= 1L << (10 * power));
        return power == 0
            ? string.Create(CultureInfo.InvariantCulture, $"{bytes} {(bytes == 1 ? "byte" : "bytes")}")
            : string.Create(CultureInfo.InvariantCulture, $"{bytes / (double)(1L << (10 * power)):0.#} {_sizes[power - 1]}");
    }

    /// <summary>A duration in the largest unit of which it is a multiple: <c>90 s</c>, <c>10 min</c>.</summary>
    public static string Duration(TimeSpan time) =>
        string.Create(CultureInfo.InvariantCulture, $"{time / UnitOf(time).Length} {UnitOf(time).Text}");

    /// <summary>A duration as an option has it: <c>90s</c>, <c>10m</c>.</summary>
    public static string DurationOption(TimeSpan time) =>
        string.Create(CultureInfo.InvariantCulture, $"{time / UnitOf(time).Length}{UnitOf(time).Option}");

    /// <summary>Reverses <see cref="DurationOption"/>, and also accepts decimals. Null if the text is no duration.</summary>
    public static TimeSpan? ParseDuration(string text)
    {
        foreach (var (unit, _, length) in _times)
        {
            if (
                text.EndsWith(unit, StringComparison.Ordinal)
                && double.TryParse(text[..^unit.Length], NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var amount)
                && amount >= 0
                && amount < TimeSpan.MaxValue / length / 2
            )
            {
                return amount * length;
            }
        }

        // Zero is the same in every unit, and users write it without one to turn something off.
        return text == "0" ? TimeSpan.Zero : null;
    }

    private static (string Option, string Text, TimeSpan Length) UnitOf(TimeSpan time) =>
        time == TimeSpan.Zero ? _times[1] : _times.LastOrDefault(unit => time.Ticks % unit.Length.Ticks == 0, _times[0]);
}
