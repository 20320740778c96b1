using System.Globalization;
using DistDb.Node;

namespace DistDb.Tools.NodeCommands;

/// <summary>Durations with a unit, such as <c>10s</c>.</summary>
internal static class Duration
{
    private static readonly (string Unit, TimeSpan Length)[] _units =
    [
        ("ms", TimeSpan.FromMilliseconds(1)),
        ("s", TimeSpan.FromSeconds(1)),
        ("m", TimeSpan.FromMinutes(1)),
        ("h", TimeSpan.FromHours(1)),
        ("d", TimeSpan.FromDays(1)),
    ];

    /// <summary>Parses an option's value.</summary>
    /// <exception cref="SettingsException">The text is not a duration from <paramref name="min"/> to <paramref name="max"/>.</exception>
    public static TimeSpan Parse(string option, string text, TimeSpan min, TimeSpan max)
    {
        foreach (var (unit, length) in _units)
        {
            if (
                text.EndsWith(unit, StringComparison.Ordinal)
                && double.TryParse(text[..^unit.Length], NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var amount)
                && amount * length.TotalSeconds >= min.TotalSeconds
                && amount * length.TotalSeconds <= max.TotalSeconds
            )
            {
                return amount * length;
            }
        }

        throw new SettingsException(
            $"{option} is \"{text}\"; use a duration from {Describe(min)} to {Describe(max)} with a unit (ms, "
                + "s, m, h or d), such as 10s or 2m."
        );
    }

    /// <summary>Formats a duration with the largest unit of which it is a multiple, such as <c>90s</c>.</summary>
    public static string Format(TimeSpan time)
    {
        var (unit, length) = _units.Last(u => time.Ticks % u.Length.Ticks == 0);
        return string.Create(CultureInfo.InvariantCulture, $"{time / length}{unit}");
    }

    private static string Describe(TimeSpan time) =>
        time.TotalDays > 1 ? $"{time.TotalDays} days"
        : time.TotalHours >= 1 ? $"{time.TotalHours} h"
        : time.TotalSeconds >= 1 ? $"{time.TotalSeconds} s"
        : $"{time.TotalMilliseconds} ms";
}
