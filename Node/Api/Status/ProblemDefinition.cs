using System.Text.Json;
using static DistDb.Node.Api.Status.Severity;

namespace DistDb.Node.Api.Status;

/// <summary>How urgent a problem is.</summary>
internal enum Severity
{
    /// <summary>A risk, which the operator may have accepted. The cluster works.</summary>
    Warning,

    /// <summary>It needs an operator if it lasts.</summary>
    Error,

    /// <summary>It needs an operator now, because requests fail or data is at risk.</summary>
    Critical,
}

/// <summary>
/// The kinds of problems that <see cref="ClusterDiagnosis"/> finds. A name in snake case is the problem's public code, so renaming one
/// breaks the alerting rules of users.
/// </summary>
internal enum ProblemKind
{
    NodeUnavailable,
    NodeRepairing,
    NodesNotJoined,
    NodeWaiting,
    OtherCluster,
    RestoreUnfinished,
    NoMajority,
    MasterDown,
    WritesBlocked,
    MoveUnfinished,
    NodeBehind,
    VersionsDiffer,
    UpgradeIncomplete,
    DatabaseUnavailable,
    ReplicasDiffer,
    Alarm,
    ClocksDiffer,
    LogTimeAhead,
    DiskFull,
    DiskLow,
    WalLarge,
    DiskHanging,
    DiskSlow,
    OpenFiles,
    CertificateExpired,
    CertificateExpiring,
    NoTls,
    SecretsReadable,
    TooManyTokens,
    TokenExpiring,
    SettingsDiffer,
    NoBackups,
    BackupFailing,
    BackupOverdue,
    BackupDamaged,
    BackupTargetShared,
    ArchiveFailing,
    ArchiveBehind,
    OutboxWaiting,
}

/// <summary>
/// The definition of a problem. <c>distdb doctor</c>, the console and the metric <c>distdb_problem</c> all use it, so none of them can
/// miss a problem that another one knows.
/// </summary>
/// <param name="Check">The name of the check that finds it.</param>
/// <param name="Title">A headline, without a period.</param>
/// <param name="Section">The anchor of its section in the runbook.</param>
internal sealed record ProblemDefinition(ProblemKind Kind, string Check, Severity Severity, string Title, string Section)
{
    private const string Differences = "versions-or-settings-differ";
    private const string Limits = "a-machine-is-at-its-limits";
    private const string Credentials = "certificates-tokens-and-secrets";
    private const string Backups = "backups-or-the-archive-fail";

    public static IReadOnlyList<ProblemDefinition> All { get; } =
    [
        new(ProblemKind.NodeUnavailable, "nodes", Critical, "Not all nodes are available", "a-node-is-down"),
        new(ProblemKind.NodeRepairing, "nodes", Error, "A node is repairing or copying databases", "a-database-file-is-damaged"),
        new(ProblemKind.NodesNotJoined, "members", Error, "The cluster has fewer members than intended", "nodes-have-not-joined"),
        new(ProblemKind.NodeWaiting, "members", Critical, "A node waits for others before it votes", "a-node-waits-for-other-nodes"),
        new(ProblemKind.OtherCluster, "members", Critical, "A member belongs to another cluster", "there-are-two-clusters"),
        new(
            ProblemKind.RestoreUnfinished,
            "nodes",
            Critical,
            "The cluster is waiting to be restored from its backup",
            "a-restore-does-not-finish"
        ),
        new(ProblemKind.NoMajority, "majority", Critical, "There is no majority", "no-majority"),
        new(ProblemKind.MasterDown, "master", Error, "The master is down", "the-master-is-down"),
        new(ProblemKind.WritesBlocked, "writes", Error, "Writes are blocked", "writes-are-blocked"),
        new(ProblemKind.MoveUnfinished, "moves", Error, "A move is unfinished", "a-move-is-unfinished"),
        new(ProblemKind.NodeBehind, "lag", Error, "A node is behind", "the-node-is-slow-to-catch-up"),
        new(ProblemKind.VersionsDiffer, "versions", Error, "Versions differ", Differences),
        new(ProblemKind.UpgradeIncomplete, "versions", Warning, "An upgrade is not complete", Differences),
        new(ProblemKind.DatabaseUnavailable, "data", Critical, "No node has an intact copy of a database", "no-node-has-a-good-file"),
        new(ProblemKind.ReplicasDiffer, "data", Error, "Replicas differ or are incomplete", "a-database-file-is-damaged"),
        new(ProblemKind.Alarm, "alarm", Critical, "A database refuses writes, because its replicas differ", "nodes-disagree"),
        new(ProblemKind.ClocksDiffer, "clocks", Error, "Clocks differ", "clocks-are-wrong"),
        new(ProblemKind.LogTimeAhead, "clocks", Critical, "The log's time is in the future", "clocks-are-wrong"),
        new(ProblemKind.DiskFull, "disk space", Critical, "A disk is full", "a-disk-is-full"),
        new(ProblemKind.DiskLow, "disk space", Error, "Disk space is low", "a-disk-is-full"),
        new(ProblemKind.WalLarge, "write-ahead logs", Error, "A write-ahead log is large", Limits),
        new(ProblemKind.DiskHanging, "disk speed", Critical, "A disk hangs", Limits),
        new(ProblemKind.DiskSlow, "disk speed", Error, "A disk is slow", Limits),
        new(ProblemKind.OpenFiles, "open files", Error, "Too many open files", Limits),
        new(ProblemKind.CertificateExpired, "certificates", Critical, "A certificate has expired", Credentials),
        new(ProblemKind.CertificateExpiring, "certificates", Error, "A certificate expires", Credentials),
        new(ProblemKind.NoTls, "encryption", Warning, "A node is on a network without TLS", Credentials),
        new(ProblemKind.SecretsReadable, "secrets", Warning, "All users can read a secret", Credentials),
        new(ProblemKind.TooManyTokens, "tokens", Error, "There are too many tokens", Credentials),
        new(ProblemKind.TokenExpiring, "tokens", Warning, "A token expires", Credentials),
        new(ProblemKind.SettingsDiffer, "settings", Error, "Settings differ", Differences),
        new(ProblemKind.NoBackups, "backups", Warning, "No backups are scheduled", Backups),
        new(ProblemKind.BackupFailing, "backups", Error, "Backups are failing", Backups),
        new(ProblemKind.BackupOverdue, "backups", Critical, "There is no recent backup", Backups),
        new(ProblemKind.BackupDamaged, "backup files", Warning, "Backup files are damaged", Backups),
        new(ProblemKind.BackupTargetShared, "backup target", Warning, "Another cluster uses the backup target", Backups),
        new(ProblemKind.ArchiveFailing, "archive", Critical, "The log cannot be archived", Backups),
        new(ProblemKind.ArchiveBehind, "archive", Error, "The log archive is behind", Backups),
        new(ProblemKind.OutboxWaiting, "outbox", Error, "Offline writes are not committed", "offline-writes-are-not-committed"),
    ];

    /// <summary>Its public code, such as <c>disk_full</c>.</summary>
    public string Code { get; } = JsonNamingPolicy.SnakeCaseLower.ConvertName(Kind.ToString());

    /// <summary><c>warning</c>, <c>error</c> or <c>critical</c>.</summary>
    public string SeverityName { get; } = JsonNamingPolicy.SnakeCaseLower.ConvertName(Severity.ToString());

    /// <summary>Where the documentation says what to do.</summary>
    public string Runbook { get; } = $"docs/runbook.md#{Section}";

    public static ProblemDefinition Of(ProblemKind kind) => All.First(definition => definition.Kind == kind);
}
