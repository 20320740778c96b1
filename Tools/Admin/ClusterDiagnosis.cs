using System.Globalization;
using System.Text.Json.Serialization;
using DistDb.Node.Api.Status;

namespace DistDb.Tools.Admin;

/// <summary>The result of a check.</summary>
/// <param name="Ok">Whether there is no problem.</param>
/// <param name="Advice">What to do; null if there is no problem.</param>
internal sealed record Diagnosis(string Name, bool Ok, string Detail, string? Advice);

/// <summary>Checks the status of a cluster. The limits are so wide that a healthy cluster on a laptop has no problems.</summary>
internal static class ClusterDiagnosis
{
    private const long LagMax = 1000;
    private const long DiskReserveBytes = 1L << 30;
    private const double LogSyncMsMax = 100;
    private const double OpenFilesShareMax = 0.8;

    /// <summary>More than the age of a node's last report.</summary>
    private static readonly TimeSpan _clockSkewMax = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan _certificateRestMin = TimeSpan.FromDays(7);

    /// <summary>A scheduled backup may take this long, or wait for a node that has just started.</summary>
    private static readonly TimeSpan _backupDelayMax = TimeSpan.FromMinutes(15);

    public static IReadOnlyList<Diagnosis> Of(ClusterStatus status)
    {
        var summary = ClusterSummary.Of(status);
        NodeStatus[] nodes = [.. status.Nodes.Where(n => n.Reachable).Select(n => n.Status).OfType<NodeStatus>().OrderBy(n => n.Id)];
        var commitIndex = nodes.Select(n => n.CommitIndex).DefaultIfEmpty().Max();
        return
        [
            new(
                "nodes",
                summary.IsGood,
                summary.Text,
                summary.IsGood ? null : "Start nodes that are down; the logs of the others have the reason."
            ),
            Check(
                "lag",
                nodes,
                n => commitIndex - n.AppliedIndex is var lag && lag > LagMax ? $"is {lag} log entries behind" : null,
                "All nodes are up to date.",
                "Wait if it has just started; otherwise, its disk or network is too slow."
            ),
            Versions(nodes),
            Check(
                "data",
                nodes,
                n => n.Verification is { Outcome: "differs" or "no_majority" } ? "found differences between the replicas" : null,
                "No differences between the replicas are known.",
                "Run distdb verify --repair."
            ),
            Clocks(nodes),
            Check(
                "disk space",
                nodes,
                n =>
                    n.Machine?.DiskFreeBytes is { } free
                    && free < DiskReserveBytes + nodes.Max(any => any.Databases?.Sum(d => d.Bytes) ?? 0)
                        ? $"has only {free >> 20} MiB free"
                        : null,
                "All nodes have enough free space.",
                "Free disk space: a node needs 1 GiB, and room for a copy of all databases."
            ),
            Check(
                "disk speed",
                nodes,
                n => n.Machine?.LogSyncMs is { } ms && ms > LogSyncMsMax ? Text($"needs {ms:0} ms to sync its log") : null,
                "All disks are fast enough.",
                "Writes wait for this. Use a local SSD, and no other programs that write much."
            ),
            Check(
                "open files",
                nodes,
                n =>
                    n.Machine is { OpenFiles: { } open, OpenFilesMax: { } max } && open > OpenFilesShareMax * max
                        ? $"has {open} open files of at most {max}"
                        : null,
                "No node is near its limit.",
                "Raise the limit with ulimit -n, or LimitNOFILE= in the service."
            ),
            Check(
                "certificates",
                nodes,
                n =>
                    n.Machine is { CertificateExpiresAt: { } end, Time: var now } && end - now < _certificateRestMin
                        ? Text($"has a certificate that expires at {end.UtcDateTime:u}")
                        : null,
                "No certificate expires within a week.",
                "Replace the certificate and its key; no restart is required."
            ),
            Backups(nodes),
        ];
    }

    private static Diagnosis Versions(NodeStatus[] nodes)
    {
        string[] versions = [.. nodes.Select(n => n.Versions.Distdb).Distinct().Order(StringComparer.Ordinal)];
        return versions.Length <= 1
            ? new("versions", Ok: true, $"All nodes have version {versions.FirstOrDefault()}.", null)
            : new(
                "versions",
                Ok: false,
                $"The nodes have the versions {string.Join(" and ", versions)}.",
                "Install the newest on all nodes."
            );
    }

    private static Diagnosis Clocks(NodeStatus[] nodes)
    {
        var clocks = nodes.Where(n => n.Machine is not null).OrderBy(n => n.Machine!.Time).ToList();
        return clocks is [var slow, .., var fast] && fast.Machine!.Time - slow.Machine!.Time is var skew && skew > _clockSkewMax
            ? new(
                "clocks",
                Ok: false,
                Text($"The clocks of nodes {slow.Id} and {fast.Id} differ by {skew.TotalSeconds:0} s."),
                "Synchronize them with NTP."
            )
            : new("clocks", Ok: true, "The clocks agree.", null);
    }

    private static Diagnosis Backups(NodeStatus[] nodes) =>
        nodes.All(n => n.Machine?.BackupIntervalS is null)
            ? new("backups", Ok: true, "No backups are scheduled (--backup-to).", null)
            : Check(
                "backups",
                nodes,
                n =>
                    n.Machine is not { BackupIntervalS: { } interval } machine ? null
                    : (n.NewestBackupAt is { } last ? machine.Time - last : TimeSpan.FromSeconds(n.UptimeS + interval))
                    > TimeSpan.FromSeconds(interval) + _backupDelayMax
                        ? n.NewestBackupAt is { } newest ? Text($"has its newest backup from {newest.UtcDateTime:u}")
                            : "has no backup"
                    : null,
                "All scheduled backups are recent.",
                "Event 802 in the node's log has the reason."
            );

    /// <summary>Reports all nodes with a problem in one result.</summary>
    private static Diagnosis Check(string name, NodeStatus[] nodes, Func<NodeStatus, string?> problemOf, string good, string advice)
    {
        var problems = nodes.Where(n => problemOf(n) is not null).Select(n => $"Node {n.Id} {problemOf(n)}.").ToList();
        return problems.Count == 0 ? new(name, Ok: true, good, null) : new(name, Ok: false, string.Join(' ', problems), advice);
    }

    private static string Text(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);
}

/// <summary>The JSON output of <c>distdb doctor</c>.</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(IReadOnlyList<Diagnosis>))]
internal sealed partial class DiagnosisJsonContext : JsonSerializerContext;
