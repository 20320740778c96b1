using System.Globalization;
using System.Text.RegularExpressions;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;

namespace DistDb.Node.Backups;

/// <summary>
/// The name of a backup of all databases: <c>distdb-&lt;time of the backup&gt;-&lt;timeline&gt;-&lt;log index&gt;.tar</c>, such as
/// <c>distdb-20261128T155914Z-5f1c07d2-4711.tar</c>. That of a <see cref="BackupList"/> ends with <c>.list</c>.
/// </summary>
/// <param name="MadeAt">The time of the backup, in seconds.</param>
/// <param name="Index">The last log entry included.</param>
/// <param name="Timeline">The <see cref="Commands.Timeline.ShortId"/>; null if the name does not contain it.</param>
internal sealed partial record BackupName(DateTimeOffset MadeAt, long Index, string? Timeline = null)
{
    public const string Start = "distdb-";

    private const string TimeFormat = "yyyyMMdd'T'HHmmss'Z'";

    /// <summary>Whether it is a <see cref="BackupList"/>, and not a tar archive.</summary>
    public bool IsList { get; init; }

    /// <summary>
    /// The earliest time to which the backup can certainly be rolled forward, in milliseconds since 1970 UTC. The time in the name is
    /// rounded down to a second.
    /// </summary>
    public long CompleteAtMs => MadeAt.AddSeconds(1).ToUnixTimeMilliseconds();

    /// <summary>The name of a backup, with the time of its last entry.</summary>
    public static BackupName Of(BackupDescription backup) =>
        new(DateTimeOffset.FromUnixTimeMilliseconds(backup.TimeMs), backup.Index, backup.Timeline?.ShortId);

    public static string OfDatabase(BackupDescription backup) => (Of(backup) with { Timeline = null }).Format(backup.Database + "-", "db");

    /// <summary>
    /// Finds the backups among other files. Within a timeline, the one with the later entry is newer, because clocks can be wrong and
    /// nodes can be behind. Timelines are sorted by the time of their newest backup, but only for display: see <see cref="Select"/>.
    /// </summary>
    /// <param name="names">The names of the files, without a path.</param>
    /// <returns>The backups, oldest first.</returns>
    public static IReadOnlyList<BackupName> Find(IEnumerable<string> names) =>
        [
            .. names
                .Select(TryParse)
                .OfType<BackupName>()
                .GroupBy(b => b.Timeline)
                .Select(own => own.OrderBy(b => own.Key is null ? 0 : b.Index).ThenBy(b => b.MadeAt).ThenBy(b => b.Index).ToList())
                .OrderBy(own => own[^1].MadeAt)
                .ThenBy(own => own[^1].Timeline, StringComparer.Ordinal)
                .SelectMany(own => own),
        ];

    /// <summary>Parses a name; null if the file is not a backup.</summary>
    public static BackupName? TryParse(string name) =>
        Names().Match(name) is { Success: true } match
        && DateTimeOffset.TryParseExact(
            match.Groups["time"].Value,
            TimeFormat,
            CultureInfo.InvariantCulture,
            DateTimeStyles.AssumeUniversal,
            out var time
        )
            ? new(
                time,
                long.Parse(match.Groups["index"].Value, CultureInfo.InvariantCulture),
                match.Groups["timeline"] is { Success: true } timeline ? timeline.Value : null
            )
            {
                IsList = match.Groups["list"].Success,
            }
            : null;

    /// <summary>Selects the backups of a timeline and of its ancestors, without those that an ancestor has made after the branch.</summary>
    /// <param name="backups">The result of <see cref="Find"/>.</param>
    /// <param name="parts">The timelines, the newest first.</param>
    /// <returns>The backups, oldest first.</returns>
    public static List<BackupName> Select(IReadOnlyList<BackupName> backups, IEnumerable<TimelinePart> parts) =>
        [
            .. backups.Where(backup => backup.Timeline is null),
            .. parts.Reverse().SelectMany(part => backups.Where(b => b.Timeline == part.Timeline.ShortId && b.Index <= part.LastIndex)),
        ];

    /// <summary>Whether a timeline has made the backup, as far as the name shows.</summary>
    public bool IsOf(Timeline timeline) => Timeline is null || Timeline == timeline.ShortId;

    public override string ToString() => Format(Start, IsList ? "list" : "tar");

    private string Format(string start, string extension) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{start}{MadeAt.UtcDateTime.ToString(TimeFormat, CultureInfo.InvariantCulture)}-{(Timeline is null ? "" : Timeline + "-")}"
                + $"{Index}.{extension}"
        );

    // An index without leading zeros, so that each backup has only one name.
    [GeneratedRegex(
        @"^distdb-(?<time>[0-9]{8}T[0-9]{6}Z)-((?<timeline>[0-9a-f]{8})-)?(?<index>0|[1-9][0-9]{0,17})\.(tar|(?<list>list))$",
        RegexOptions.CultureInvariant
    )]
    private static partial Regex Names();
}
