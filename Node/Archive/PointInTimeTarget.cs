using System.Globalization;
using System.Text.RegularExpressions;

namespace DistDb.Node.Archive;

/// <summary>A point in time in a cluster's log.</summary>
public readonly partial record struct PointInTimeTarget
{
    private PointInTimeTarget(long? index, long? timeMs)
    {
        Index = index;
        TimeMs = timeMs;
    }

    /// <summary>The last archived entry.</summary>
    public static PointInTimeTarget Last => default;

    /// <summary>The entry, if specified.</summary>
    public long? Index { get; }

    /// <summary>The time, if specified, in milliseconds since 1970 UTC.</summary>
    public long? TimeMs { get; }

    /// <summary>The state after an entry.</summary>
    public static PointInTimeTarget At(long index) => new(index, null);

    /// <summary>
    /// The state after the last entry whose time is not later than the given one. Entries have the time of their leader, in milliseconds.
    /// </summary>
    public static PointInTimeTarget At(DateTimeOffset time) => new(null, time.ToUnixTimeMilliseconds());

    /// <summary>Formats a time for messages.</summary>
    internal static string Describe(long timeMs) =>
        DateTimeOffset.FromUnixTimeMilliseconds(timeMs).UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);

    public override string ToString() =>
        Index is { } index ? string.Create(CultureInfo.InvariantCulture, $"entry {index}")
        : TimeMs is { } time ? Describe(time)
        : "the archive's last entry";

    /// <summary>Parses the value of <c>--at</c>.</summary>
    /// <exception cref="SettingsException">It is invalid.</exception>
    public static PointInTimeTarget Parse(string at)
    {
        if (at == "last")
        {
            return Last;
        }

        if (long.TryParse(at, NumberStyles.None, CultureInfo.InvariantCulture, out var index) && index > 0)
        {
            return At(index);
        }

        // Require a time zone: a time without one is ambiguous.
        return Times().IsMatch(at) && DateTimeOffset.TryParse(at, CultureInfo.InvariantCulture, out var time)
            ? At(time)
            : throw new SettingsException(
                $"\"{at}\" is not a valid --at. Use a time with a zone (2026-01-31T12:00:00Z, "
                    + $"2026-01-31T13:00:00.250+01:00), an entry's number, or \"last\"."
            );
    }

    [GeneratedRegex(@"^\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d{1,3})?)?(Z|[+-]\d\d:\d\d)$", RegexOptions.CultureInvariant)]
    private static partial Regex Times();
}
