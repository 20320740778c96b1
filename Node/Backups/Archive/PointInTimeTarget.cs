using System.Globalization;
using System.Text.RegularExpressions;
using DistDb.Node.Commands;
using DistDb.Node.Machine.Settings;

namespace DistDb.Node.Backups.Archive;

/// <summary>A point in time in a cluster's log.</summary>
internal readonly partial record struct PointInTimeTarget
{
    /// <summary>The valid forms, for errors.</summary>
    public const string Rule = "Use a time with a zone (2026-01-31T12:00:00Z, 2026-01-31 13:00:00.25+01), an entry's number, or \"last\".";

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

    /// <summary>Where the log of a running cluster ends now, which its archive shows only later; null if unknown.</summary>
    internal LogEnd? CurrentEnd { get; init; }

    /// <summary>The clock that shows whether an entry's time is in the future; null for the machine's.</summary>
    internal TimeProvider? Time { get; init; }

    /// <summary>The last entries of the known backups, and their times. No entry was really written after a backup that has it.</summary>
    internal IReadOnlyList<(long Index, long TimeMs)>? Backups { get; init; }

    /// <summary>The timeline to follow, which must contain the backup; null for the backup's own.</summary>
    internal Timeline? Timeline { get; init; }

    /// <summary>Whether it is the end of the archive.</summary>
    public bool IsLast => Index is null && TimeMs is null;

    /// <summary>The state after an entry.</summary>
    public static PointInTimeTarget At(long index) => new(index, null);

    /// <summary>
    /// The state after the last entry whose time is not later than the given one. Entries have the time of their leader, in milliseconds.
    /// </summary>
    public static PointInTimeTarget At(DateTimeOffset time) => new(null, time.ToUnixTimeMilliseconds());

    internal static string Describe(long timeMs) =>
        DateTimeOffset.FromUnixTimeMilliseconds(timeMs).UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);

    public override string ToString() =>
        Index is { } index ? string.Create(CultureInfo.InvariantCulture, $"entry {index}")
        : TimeMs is { } time ? Describe(time)
        : "the archive's last entry";

    /// <summary>Parses the value of <c>--at</c>.</summary>
    /// <exception cref="SettingsException">It is invalid.</exception>
    public static PointInTimeTarget Parse(string at) =>
        TryParse(at) ?? throw new SettingsException($"\"{at}\" is not a valid --at. {Rule}");

    /// <summary>Like <see cref="Parse"/>, but returns null if the value is invalid.</summary>
    public static PointInTimeTarget? TryParse(string at)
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
        var parts = Times().Match(at).Groups;
        var zone = parts["hours"].Success ? $"{parts["hours"]}:{parts["minutes"].Value.PadLeft(2, '0')}" : "Z";
        var seconds = $"{parts["seconds"].Value.PadLeft(2, '0')}.{parts["ms"].Value.PadRight(3, '0')}";
        return
            parts[0].Success
            && DateTimeOffset.TryParse($"{parts["date"]}T{parts["time"]}:{seconds}{zone}", CultureInfo.InvariantCulture, out var time)
            ? At(time)
            : null;
    }

    // ISO 8601, and the formats of PostgreSQL, date and git. Entries have milliseconds, so further digits are ignored.
    [GeneratedRegex(
        @"^(?<date>\d{4}-\d\d-\d\d)[T ](?<time>\d\d:\d\d)(:(?<seconds>\d\d)([.,](?<ms>\d{1,3})\d*)?)?"
            + @" ?(Z|UTC|GMT|(?<hours>[+-]\d\d)(:?(?<minutes>\d\d))?)$",
        RegexOptions.CultureInvariant | RegexOptions.IgnoreCase
    )]
    private static partial Regex Times();
}
