using System.Globalization;
using System.Numerics;

namespace DistDb.Node.Machine.Settings;

/// <summary>How the command line spells the value of a setting.</summary>
internal enum SettingSyntax
{
    /// <summary>Any text, such as <c>10s</c>.</summary>
    Text,

    /// <summary>An integer.</summary>
    Number,

    /// <summary>No value: the option is present or absent.</summary>
    Switch,
}

/// <summary>The values that a setting accepts, and their texts. <see cref="SettingValues"/> creates the usual ones.</summary>
/// <param name="Rule">What is valid, as the second half of an error message: "it must be at least 1".</param>
/// <param name="Parse">Returns the value of an option's text; null if it has the wrong form.</param>
/// <param name="Format">Reverses <paramref name="Parse"/>.</param>
internal sealed record SettingValues<T>(string Rule, Func<string, T?> Parse, Func<T, string> Format)
    where T : struct
{
    public SettingSyntax Syntax { get; init; }

    /// <summary>Whether a value is in the range. Default: all are.</summary>
    public Func<T, bool> Allows { get; init; } = _ => true;

    /// <summary>Returns a value for people. Default: as in the option.</summary>
    public Func<T, string> Describe { get; init; } = Format;

    /// <summary>The <see cref="Rule"/> for the command line, if that must also explain the form.</summary>
    public string OptionRule { get; init; } = Rule;

    /// <summary>Returns the value of an option.</summary>
    /// <exception cref="SettingsException">The text is no valid value.</exception>
    public T Read(string option, string text) =>
        Parse(text) is { } value && Allows(value)
            ? value
            : throw new SettingsException($"{option} is {(Syntax == SettingSyntax.Number ? text : $"\"{text}\"")}; {OptionRule}.");

    /// <summary>Returns a value that does not come from a text, if it is valid.</summary>
    /// <param name="name">The name by which the user knows the setting.</param>
    /// <exception cref="SettingsException">It is out of range.</exception>
    public T Require(string name, T value) => Allows(value) ? value : throw new SettingsException($"{name} is {Describe(value)}; {Rule}.");
}

/// <summary>The usual kinds of values. All limits are inclusive.</summary>
internal static class SettingValues
{
    /// <summary>An option without a value.</summary>
    public static SettingValues<bool> Switch { get; } =
        new("it must be true or false", text => bool.TryParse(text, out var isOn) ? isOn : null, isOn => isOn.ToString())
        {
            Syntax = SettingSyntax.Switch,
            Describe = isOn => isOn ? "on" : "off",
        };

    /// <summary>A share from <c>0%</c> to <c>100%</c>.</summary>
    public static SettingValues<int> Percent { get; } =
        new("it must be from 0% to 100%", text => ParseNumber<int>(text.TrimEnd('%')), percent => $"{FormatNumber(percent)}%")
        {
            Allows = percent => percent is >= 0 and <= 100,
            Describe = percent => $"{FormatNumber(percent)} %",
        };

    /// <summary>A number of things.</summary>
    public static SettingValues<int> Count(int min, int max = int.MaxValue) =>
        new(string.Create(CultureInfo.InvariantCulture, $"it must be from {min:N0} to {max:N0}"), ParseNumber<int>, FormatNumber)
        {
            Syntax = SettingSyntax.Number,
            Allows = count => count >= min && count <= max,
        };

    /// <summary>A size, which the command line gives in bytes.</summary>
    /// <param name="zeroMeans">What 0 means if it is allowed too, such as "no limit"; otherwise null.</param>
    public static SettingValues<long> Bytes(long min, long max = long.MaxValue, string? zeroMeans = null)
    {
        var range = max == long.MaxValue ? $"at least {Units.Size(min)}" : $"from {Units.Size(min)} to {Units.Size(max)}";
        return new(zeroMeans is null ? $"it must be {range}" : $"it must be 0 ({zeroMeans}), or {range}", ParseNumber<long>, FormatNumber)
        {
            Syntax = SettingSyntax.Number,
            Allows = bytes => (bytes >= min && bytes <= max) || (bytes == 0 && zeroMeans is not null),
            Describe = bytes => bytes == 0 && zeroMeans is not null ? $"0 ({zeroMeans})" : Units.Size(bytes),
        };
    }

    /// <summary>A duration with a unit, such as <c>10s</c>.</summary>
    public static SettingValues<TimeSpan> Duration(TimeSpan min, TimeSpan max)
    {
        var range = $"from {Units.Duration(min)} to {Units.Duration(max)}";
        return new($"it must be {range}", Units.ParseDuration, Units.DurationOption)
        {
            Allows = time => time >= min && time <= max,
            Describe = Units.Duration,
            OptionRule = $"use a duration {range} with a unit (ms, s, m, h or d), such as 10s or 2m",
        };
    }

    /// <summary>The time between two runs of some work, up to a year. <c>0</c> and <c>off</c> are zero, which means never.</summary>
    public static SettingValues<TimeSpan> Interval(TimeSpan min)
    {
        var duration = Duration(min, TimeSpan.FromDays(365));
        return duration with
        {
            Parse = text => text is "0" or "off" ? TimeSpan.Zero : duration.Parse(text),
            Format = time => time == TimeSpan.Zero ? "off" : duration.Format(time),
            Allows = time => time == TimeSpan.Zero || duration.Allows(time),
            Describe = time => time == TimeSpan.Zero ? "off" : duration.Describe(time),
        };
    }

    /// <summary>A number of rows, or <c>on</c> for the default, or <c>off</c> for none.</summary>
    public static SettingValues<long> RowsOrOff(long standard) =>
        new(
            $"use a number of rows, \"on\" for {FormatNumber(standard)}, or \"off\"",
            text =>
                text switch
                {
                    "on" => standard,
                    "off" => 0,
                    _ => ParseNumber<long>(text),
                },
            rows => rows == 0 ? "off" : FormatNumber(rows)
        )
        {
            Allows = rows => rows >= 0,
        };

    /// <summary>A member of an enum, by its name in lower case.</summary>
    public static SettingValues<T> Choice<T>()
        where T : struct, Enum
    {
        var all = Enum.GetValues<T>().ToDictionary(NameOf);
        return new($"it must be {string.Join(" or ", all.Keys)}", text => all.TryGetValue(text, out var value) ? value : null, NameOf);

        static string NameOf(T value) => value.ToString().ToLowerInvariant();
    }

    private static T? ParseNumber<T>(string text)
        where T : struct, IBinaryInteger<T> =>
        T.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : null;

    private static string FormatNumber<T>(T number)
        where T : IBinaryInteger<T> => number.ToString(null, CultureInfo.InvariantCulture);
}
