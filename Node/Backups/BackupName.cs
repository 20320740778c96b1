using System.Globalization;
using System.Text.RegularExpressions;
using DistDb.Node.Database.Files;

namespace DistDb.Node.Backups;

/// <summary>
/// The name of a backup of all databases: <c>distdb-&lt;time of the backup&gt;-&lt;cluster&gt;-&lt;log index&gt;.tar</c>, such as
/// <c>distdb-20261128T155914Z-5f1c07d2-4711.tar</c>. That of a <see cref="BackupList"/> ends with <c>.list</c>.
/// </summary>
/// <param name="MadeAt">The time of the backup, in seconds.</param>
/// <param name="Index">The last log entry included.</param>
/// <param name="Cluster">The start of the cluster's id; null if the name does not contain it.</param>
internal sealed partial record BackupName(DateTimeOffset MadeAt, long Index, string? Cluster = null)
{
    /// <summary>The start of all names.</summary>
    public const string Start = "distdb-";

    private const string TimeFormat = "yyyyMMdd'T'HHmmss'Z'";
    private const int ClusterDigits = 8;

    /// <summary>Whether it is a <see cref="BackupList"/>, and not a tar archive.</summary>
    public bool IsList { get; init; }

    /// <summary>The name of a backup, with the time of its last entry.</summary>
    public static BackupName Of(BackupDescription backup) =>
        new(DateTimeOffset.FromUnixTimeMilliseconds(backup.TimeMs), backup.Index, backup.ClusterId?.ToString("n")[..ClusterDigits]);

    /// <summary>The name of the file with the backup of one database.</summary>
    public static string OfDatabase(BackupDescription backup) => (Of(backup) with { Cluster = null }).Format(backup.Database + "-", "db");

    /// <summary>
    /// Finds the backups among other files. Within a cluster, the one with the later entry is newer, because clocks can be wrong and
    /// nodes can be behind. Each cluster numbers its entries from 1, so clusters are compared by the time of their newest backup.
    /// </summary>
    /// <param name="names">The names of the files, without a path.</param>
    /// <returns>The backups, oldest first.</returns>
    public static IReadOnlyList<BackupName> Find(IEnumerable<string> names) =>
        [
            .. names
                .Select(TryParse)
                .OfType<BackupName>()
                .GroupBy(b => b.Cluster)
                .Select(own => own.OrderBy(b => own.Key is null ? 0 : b.Index).ThenBy(b => b.MadeAt).ThenBy(b => b.Index).ToList())
                .OrderBy(own => own[^1].MadeAt)
                .ThenBy(own => own[^1].Cluster, StringComparer.Ordinal)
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
                match.Groups["cluster"] is { Success: true } cluster ? cluster.Value : null
            )
            {
                IsList = match.Groups["list"].Success,
            }
            : null;

    /// <summary>Whether the name shows that this cluster did not make the backup, so that its log cannot roll it forward.</summary>
    public bool IsOfOtherCluster(Guid clusterId) => !clusterId.ToString("n").StartsWith(Cluster ?? "", StringComparison.Ordinal);

    public override string ToString() => Format(Start, IsList ? "list" : "tar");

    private string Format(string start, string extension) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{start}{MadeAt.UtcDateTime.ToString(TimeFormat, CultureInfo.InvariantCulture)}-{(Cluster is null ? "" : Cluster + "-")}"
                + $"{Index}.{extension}"
        );

    // An index without leading zeros, so that each backup has only one name.
    [GeneratedRegex(
        @"^distdb-(?<time>[0-9]{8}T[0-9]{6}Z)-((?<cluster>[0-9a-f]{8})-)?(?<index>0|[1-9][0-9]{0,17})\.(tar|(?<list>list))$",
        RegexOptions.CultureInvariant
    )]
    private static partial Regex Names();
}
