using System.Collections.Immutable;
using System.Globalization;
using DistDb.Node.Database.Writes;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Integrity;

namespace DistDb.Node.Api.Status;

/// <summary>The result of a check.</summary>
/// <param name="Ok">Whether there is no problem.</param>
/// <param name="Advice">What to do about a problem, or a hint although there is none; otherwise null.</param>
internal sealed record Diagnosis(string Name, bool Ok, string Detail, string? Advice)
{
    /// <summary>The definition of the problem; null if there is none.</summary>
    internal ProblemDefinition? Definition { get; private init; }

    /// <summary>Whether the problem is only a risk, which the operator may have accepted. The cluster works.</summary>
    public bool IsWarning => Definition?.Severity == Status.Severity.Warning;

    /// <inheritdoc cref="ProblemDefinition.Code"/>
    public string? Code => Definition?.Code;

    /// <inheritdoc cref="ProblemDefinition.SeverityName"/>
    public string? Severity => Definition?.SeverityName;

    /// <summary>A headline for the problem.</summary>
    public string? Title => Definition?.Title;

    /// <inheritdoc cref="ProblemDefinition.Runbook"/>
    public string? Runbook => Definition?.Runbook;

    public static Diagnosis Of(ProblemKind problem, string detail, string advice)
    {
        var definition = ProblemDefinition.Of(problem);
        return new(definition.Check, Ok: false, detail, advice) { Definition = definition };
    }
}

/// <summary>
/// Checks the status of a cluster, for <c>distdb doctor</c>, the console and the metrics. The limits are so wide that a healthy cluster
/// on a laptop has no problems.
/// </summary>
internal static class ClusterDiagnosis
{
    private const long LagMax = 1000;

    /// <summary>Several times the age of a node's last report.</summary>
    private const double LagSecondsMax = 2;

    /// <summary>In addition to the archive's interval, a file may take this long to be written and uploaded.</summary>
    private const double ArchiveDelaySecondsMax = 60;

    /// <summary>More databases would make the text unreadable.</summary>
    private const int NamedDatabasesMax = 5;

    /// <summary>Several times the size at which a node restarts a write-ahead log.</summary>
    private const long WalBytesMax = 256 << 20;

    private const double LogSyncMsMax = 100;

    /// <summary>A healthy node with many databases uses seven eighths, and refuses connections at fifteen sixteenths.</summary>
    private const double OpenFilesShareMax = 0.92;

    /// <summary>More than the age of a node's last report.</summary>
    private static readonly TimeSpan _clockSkewMax = TimeSpan.FromSeconds(5);

    /// <summary>The log's time recovers from a smaller error by itself, within about as long.</summary>
    private const double LogAheadSecondsMax = Engine.LogTime.LeadMaxMs / 1000;

    /// <summary>Enough time to replace a certificate or a token.</summary>
    private static readonly TimeSpan _validityMin = TimeSpan.FromDays(7);

    /// <summary>A scheduled backup may take this long, or wait for a node that has just started.</summary>
    private static readonly TimeSpan _backupDelayMax = TimeSpan.FromMinutes(15);

    public static IReadOnlyList<Diagnosis> Of(ClusterStatus status)
    {
        NodeStatus[] nodes = [.. status.Nodes.Where(n => n.Reachable).Select(n => n.Status).OfType<NodeStatus>().OrderBy(n => n.Id)];
        if (nodes.All(n => n.ClusterId is null) && Waiting(nodes).ToList() is [_, ..] waiting)
        {
            // There is no cluster yet, and the advice of the other checks would be about one that has lost its majority.
            return waiting;
        }

        var (majority, writes) = (Majority(status), Writes(nodes));
        Diagnosis[] common =
        [
            Nodes(status),
            .. Waiting(nodes),
            .. OtherCluster(nodes),
            .. NotJoined(status, nodes),
            majority,
            Master(status),
            // Without a majority, no transaction blocks the writes, but they all fail.
            .. writes.Ok && !majority.Ok ? (Diagnosis[])[] : [writes],
            Moves(status),
            Check(
                ProblemKind.NodeBehind,
                nodes,
                n => DescribeLag(status, nodes, n),
                "All nodes are up to date.",
                "Local reads on a lagging node return stale data. Wait if the node has just started or is executing a long write; "
                    + "otherwise, its CPU, disk or network is too slow."
            ),
            Versions(nodes),
            .. Unavailable(nodes),
            Check(
                ProblemKind.ReplicasDiffer,
                nodes,
                DescribeData,
                "No differences between the replicas are known.",
                nodes.Any(n => n.Repair is not null)
                    ? "If a copy is being transferred, wait for it. Otherwise, start the nodes that are down, or choose which node's "
                        + "data to keep with distdb verify --keep. If no node has the database, restore or drop it."
                    : "Run distdb verify --repair. If no majority agrees, choose which node's data to keep with distdb verify --keep."
            ),
            .. Alarms(nodes),
        ];

        // Tokens for some databases do not see the machines and backups, so nothing is known about them.
        if (nodes.All(n => n.Machine is null))
        {
            return common;
        }

        return
        [
            .. common,
            // The reports of a node that is behind may be late, which would look like a slow clock.
            .. Either(Clocks([.. nodes.Where(n => DescribeLag(status, nodes, n) is null)]), LogTime(nodes)),
            .. DiskSpace(nodes),
            Check(
                ProblemKind.WalLarge,
                nodes,
                n =>
                    n.Machine is { LargestWalBytes: > WalBytesMax and var bytes }
                        ? $"has a write-ahead log of {DiskRoom.Format(bytes)}"
                        : null,
                "No write-ahead log is unusually large.",
                "This is normal during a long write, read or backup. Otherwise, stop other programs that have the node's files open."
            ),
            .. DiskSpeed(nodes),
            Check(
                ProblemKind.OpenFiles,
                nodes,
                n =>
                    n.Machine is { OpenFiles: { } open, OpenFilesMax: { } max } && open > OpenFilesShareMax * max
                        ? $"has {open} open files of at most {max}"
                        : null,
                "No node is near its limit.",
                "Raise the limit with ulimit -n, or LimitNOFILE= in the systemd unit."
            ),
            .. Certificates(nodes),
            Check(
                ProblemKind.NoTls,
                nodes,
                n => n.Machine is { IsOnNetwork: true, CertificateExpiresAt: null } ? "is on a network without TLS" : null,
                "No node is on a network without TLS.",
                "Tokens and data can be intercepted. Start the nodes with --cert, --key and --ca; see docs/security.md."
            ),
            Check(
                ProblemKind.SecretsReadable,
                nodes,
                n => n.Machine?.ReadableSecrets is [_, ..] paths ? $"lets every user of its machine read {string.Join(", ", paths)}" : null,
                "No file with a secret is readable by all users.",
                "Run chmod o-rwx on these files. Change the secrets if others may have read them."
            ),
            Tokens(nodes),
            Settings(nodes),
            .. Backups(nodes),
            .. BackupWarnings(nodes),
            .. Archive(nodes),
            Check(
                ProblemKind.OutboxWaiting,
                nodes,
                n =>
                    n.Outbox is { } o ? $"has offline writes that are not committed: {o.Waiting} waiting, {o.Conflicts} in conflict" : null,
                "No offline writes are waiting.",
                "These writes exist only on that node, which submits waiting writes automatically; retry or discard conflicts on the "
                    + "Outbox page, or with distdb outbox --url."
            ),
        ];
    }

    /// <summary>Checks for moves that have stopped the writes to a database, as far as the node with the latest entries knows.</summary>
    public static Diagnosis Moves(ClusterStatus status)
    {
        var moves = status.Nodes.Where(n => n.Reachable).Select(n => n.Status).MaxBy(n => n?.AppliedIndex)?.Moves ?? [];
        return moves.Count == 0
            ? new("moves", Ok: true, "There are no unfinished database moves.", null)
            : Diagnosis.Of(
                ProblemKind.MoveUnfinished,
                string.Join(' ', moves.Take(NamedDatabasesMax).Select(Describe))
                    + (moves.Count > NamedDatabasesMax ? " There are more." : ""),
                "If distdb move is no longer running, run it again to finish the move, or add --cancel to undo it."
                    + (moves.Any(m => m.State == MoveAnswer.Moved) ? " If the target is lost, use --take-back." : "")
            );

        static string Describe(MoveStatus move) =>
            move.State switch
            {
                MoveAnswer.Leaving => $"\"{move.Database}\" is being moved to {move.Address}, and accepts no writes.",
                MoveAnswer.Moved => $"\"{move.Database}\" has been handed over to {move.Address}, which may not serve it yet.",
                _ => $"\"{move.Database}\" is being moved to this cluster, and serves no requests yet.",
            };
    }

    /// <summary>Distinguishes voters that are down, and may return, from those that have returned without their logs.</summary>
    private static Diagnosis Majority(ClusterStatus status)
    {
        var voters = status.Nodes.Where(n => n.Suffrage == "voter").ToList();
        var hasHistory = status.Nodes.Any(n => n is { Reachable: true, Status.ClusterId: not null });
        var empty = voters.Where(n => hasHistory && n is { Reachable: true, Status: { Suffrage: "none", LastLogIndex: 0 } }).ToList();
        var (votingCount, needed) = (voters.Count(n => n.Reachable) - empty.Count, Quorum.Size(voters.Count));
        if (voters.Count == 0 || votingCount >= needed)
        {
            return new("majority", Ok: true, $"{votingCount} of {voters.Count} voters are available.", null);
        }

        var lost = string.Concat(empty.Select(n => $" Node {n.Id} has lost its log, and cannot vote."));
        return Diagnosis.Of(
            ProblemKind.NoMajority,
            $"Only {votingCount} of {voters.Count} voters are available, and writes need {needed}.{lost}",
            voters.Count - empty.Count >= needed
                    ? "Start the voters that are down. If they will never return, create a new cluster from a "
                        + "surviving node with distdb recover."
                : voters.Count == 2 ? $"Start node {empty[0].Id} once with --rebuild."
                : "The quorum is permanently lost. Create a new cluster from a surviving node with distdb recover; see docs/runbook.md."
        );
    }

    private static Diagnosis Master(ClusterStatus status) =>
        status.Nodes.Count == 0 || status.Nodes.Any(n => n.Id == status.Master && n.Reachable)
            ? new("master", Ok: true, $"Node {status.Master} is the master.", null)
            : Diagnosis.Of(
                ProblemKind.MasterDown,
                $"Node {status.Master}, the master, is down. Restores fail, and so do schema changes if only the master accepts them.",
                "Start it, or make another node the master with distdb promote <id>."
            );

    private static Diagnosis Nodes(ClusterStatus status)
    {
        if (status.Nodes.All(n => n.Reachable) && status.Nodes.Any(n => n.Status is { AwaitsRestore: true, Leader: not null }))
        {
            return Diagnosis.Of(
                ProblemKind.RestoreUnfinished,
                "All nodes are running, but the cluster has not been restored from its backup (--restore-from).",
                $"The log of node {status.Master} shows the progress, or why the restore fails. It is retried automatically."
            );
        }

        var summary = ClusterSummary.Of(status);
        var areAllServing = status.Leader is not null && status.Nodes.All(n => n.Reachable && n.Status?.Ready != false);
        return summary.IsGood
            ? new("nodes", Ok: true, summary.Text, null)
            : Diagnosis.Of(
                areAllServing && status.Nodes.Count > 0 ? ProblemKind.NodeRepairing : ProblemKind.NodeUnavailable,
                summary.Text,
                "Start nodes that are down. If a node is not ready, its log and distdb health --url tell you why."
            );
    }

    private static IEnumerable<Diagnosis> Waiting(NodeStatus[] nodes) =>
        nodes
            .Where(n => n.Waiting is not null)
            .DistinctBy(n => n.Waiting)
            .Select(n => Diagnosis.Of(ProblemKind.NodeWaiting, $"Node {n.Id} does not vote yet.", n.Waiting!));

    private static IEnumerable<Diagnosis> OtherCluster(NodeStatus[] nodes)
    {
        if (nodes.SelectMany(n => n.ForeignNodes ?? []).Distinct().Order().ToList() is [_, ..] ids)
        {
            yield return Diagnosis.Of(
                ProblemKind.OtherCluster,
                $"Another cluster responds at the address of {string.Join(" and ", ids.Select(id => $"node {id}"))}. Clients that connect "
                    + "there read and write other data.",
                "If the address is wrong, correct it. Otherwise choose the cluster to keep, save the writes that only the other one has, "
                    + "and start each node of the other one once with --rebuild and --join."
            );
        }
    }

    private static IEnumerable<Diagnosis> NotJoined(ClusterStatus status, NodeStatus[] nodes)
    {
        if (nodes.SelectMany(n => n.AwaitedNodes ?? []).Except(status.Nodes.Select(n => n.Id)).Order().ToList() is [_, ..] ids)
        {
            yield return Diagnosis.Of(
                ProblemKind.NodesNotJoined,
                $"The cluster was formed with a smaller <n>, and these nodes have not joined: {string.Join(", ", ids)}. They have no copy "
                    + "of the data.",
                "Start them, or restart the other nodes with the earlier <n>. If the missing nodes are already running, "
                    + "they have probably formed another cluster; start each of them once with --rebuild."
            );
        }
    }

    /// <summary>The databases that all reachable nodes have to replace; usually none. Those under an alarm have their own result.</summary>
    private static IEnumerable<Diagnosis> Unavailable(NodeStatus[] nodes)
    {
        var names = nodes
            .SelectMany(n => n.Repair?.Databases ?? [])
            .Except(nodes.SelectMany(n => n.Alarms ?? []).Select(alarm => alarm.Database))
            .Where(name => nodes.All(n => n.Repair is { } repair && (repair.Databases is [] || repair.Databases.Contains(name))))
            .Take(NamedDatabasesMax)
            .ToList();
        if (names.Count > 0)
        {
            yield return Diagnosis.Of(
                ProblemKind.DatabaseUnavailable,
                $"No running node has an intact copy of {string.Join(", ", names.Select(name => $"\"{name}\""))}.",
                "Start the nodes that are down, because one of them may have an intact copy. Otherwise, restore the database from a backup."
            );
        }
    }

    /// <summary>The first problem comes while a copy of the databases still fits.</summary>
    private static Diagnosis[] DiskSpace(NodeStatus[] nodes)
    {
        const string Good = "All nodes have enough free space.";
        var advice =
            "Delete rows, drop tables or databases, or add disk space. A node needs enough free space for its reserve and for "
            + "a copy of all databases."
            + (
                nodes.Any(n => n.Machine?.DiskKeptBytes > 0)
                    ? " If backups and the archive have taken the space, deleting data does not help; restart with a lower --backup-keep."
                    : ""
            );
        var databaseBytes = nodes.Max(n => n.Machine?.DatabaseBytes ?? 0);
        return Either(
            Check(ProblemKind.DiskFull, nodes, DescribeFull, Good, advice),
            Check(ProblemKind.DiskLow, nodes, n => DescribeFull(n) is null ? DescribeLow(n.Machine) : null, Good, advice)
        );

        static string? DescribeFull(NodeStatus node) =>
            node.Machine switch
            {
                { IsDiskStalled: true, DiskFreeBytes: var free } =>
                    $"is waiting for space on its disk, which has {DiskRoom.Format(free ?? 0)} free",
                { DiskFreeBytes: { } free } when free <= node.Machine.DiskReserveBytes =>
                    $"has only {DiskRoom.Format(free)} free, which is not enough for writes that add data",
                { DiskFreeBytes: { } free } when free <= node.Machine.DiskReserveBytes + node.Machine.DiskKeptBytes =>
                    $"has only {DiskRoom.Format(free)} free, which is reserved for its next backup, because its archive uses "
                        + "the rest of the disk",
                _ => null,
            };

        string? DescribeLow(MachineStatus? machine) =>
            machine is { DiskFreeBytes: { } free }
            && free < (DiskRoom.NearlyFullReserves * machine.DiskReserveBytes) + Math.Max(databaseBytes, machine.DiskKeptBytes)
                ? $"has only {DiskRoom.Format(free)} free"
                : null;
    }

    private static Diagnosis[] DiskSpeed(NodeStatus[] nodes) =>
        Either(
            Check(
                ProblemKind.DiskSlow,
                nodes,
                n =>
                    n.Machine is { IsDiskHanging: false, LogSyncMs: > LogSyncMsMax and var ms }
                        ? Text($"needs {ms:0} ms to sync its log")
                        : null,
                "All disks are fast enough.",
                "Every write waits for this sync. Use a local SSD, and keep other write-heavy programs off that disk."
            ),
            Check(
                ProblemKind.DiskHanging,
                nodes,
                n => n.Machine is { IsDiskHanging: true } ? "has a disk that hangs" : null,
                good: "",
                "Check that disk and the kernel log. The node resumes automatically if the disk recovers; otherwise, replace the disk."
            )
        );

    private static Diagnosis[] Certificates(NodeStatus[] nodes)
    {
        const string Advice = "Replace the certificate and its key, and the CA if that is what expires. No restart is required.";
        var firstEnd = nodes.Min(n => n.Machine?.CertificateExpiresAt?.UtcDateTime);
        return Either(
            Check(
                ProblemKind.CertificateExpiring,
                nodes,
                n =>
                    n.Machine is { CertificateExpiresAt: { } end, Time: var now } && end > now && end - now < _validityMin
                        ? Text($"has a certificate that expires at {end.UtcDateTime:u}")
                        : null,
                firstEnd is null ? "No node has a certificate." : Text($"All certificates are valid until at least {firstEnd:yyyy-MM-dd}."),
                Advice
            ),
            Check(
                ProblemKind.CertificateExpired,
                nodes,
                n =>
                    n.Machine is { CertificateExpiresAt: { } end, Time: var now } && end <= now
                        ? Text($"has a certificate that expired at {end.UtcDateTime:u}, so new connections fail")
                        : null,
                good: "",
                Advice
            )
        );
    }

    private static Diagnosis LogTime(NodeStatus[] nodes) =>
        nodes.Min(n => n.Machine?.LogAheadS) is > LogAheadSecondsMax and var seconds
            ? Diagnosis.Of(
                ProblemKind.LogTimeAhead,
                Text($"The log's time is {seconds:0} s ahead of the clocks. ")
                    + "As a result, CURRENT_TIMESTAMP is wrong, and you cannot restore to a recent time.",
                "Correct the clocks if they are behind. Otherwise, run distdb reset-time."
            )
            : new("clocks", Ok: true, "", null);

    private static Diagnosis Writes(NodeStatus[] nodes)
    {
        var blocked = nodes.SelectMany(n => n.BlockedWrites ?? []).OrderByDescending(b => b.LongestS).ToList();
        if (blocked.Count == 0)
        {
            return new("writes", Ok: true, "No writes are blocked.", null);
        }

        var others = blocked.Count > NamedDatabasesMax ? $" In total, {blocked.Count} databases are blocked." : "";
        return Diagnosis.Of(
            ProblemKind.WritesBlocked,
            string.Join(' ', blocked.Take(NamedDatabasesMax).Select(Describe)) + others,
            "Find the open transaction or long write on the Activity page or with distdb activity, and finish or cancel it."
        );

        static string Describe(BlockedWritesStatus b) =>
            $"Writes to \"{b.Database}\" are blocked{(b.BlockedBy is null ? "" : $" by activity {b.BlockedBy}")}"
            + (b.Count == 0 ? ", and have timed out." : Text($": {b.Count} waiting, for up to {b.LongestS:0} s."));
    }

    /// <summary>Null if the node is nearly up to date. Its peers measure its lag, because it may not know the latest entries.</summary>
    private static string? DescribeLag(ClusterStatus status, NodeStatus[] nodes, NodeStatus node)
    {
        var entries = status.LagOf(node);
        var seen = nodes.SelectMany(n => n.Peers).Where(p => p.Id == node.Id && p.Reachable).MaxBy(p => p.LagS);
        return seen is { LagS: > LagSecondsMax, Lag: > 0 } ? Text($"is {seen.LagS:0} s behind, with {seen.Lag} log entries to apply")
            : entries > LagMax ? $"is {entries} log entries behind"
            : null;
    }

    private static Diagnosis Versions(NodeStatus[] nodes)
    {
        string[] versions = [.. nodes.Select(n => n.Versions.Distdb).Distinct().Order(StringComparer.Ordinal)];
        if (versions.Length == 1 && nodes.Select(n => n.Versions.UpgradeObstacle).OfType<string>().FirstOrDefault() is { } obstacle)
        {
            return Diagnosis.Of(
                ProblemKind.UpgradeIncomplete,
                $"The upgrade to version {versions[0]} is not complete, because {obstacle}.",
                "Complete the upgrade when you no longer need to be able to downgrade. Until then, some checks and features of this "
                    + "version are disabled."
            );
        }

        return versions.Length <= 1
            ? new("versions", Ok: true, $"All nodes have version {versions.FirstOrDefault()}.", null)
            : Diagnosis.Of(
                ProblemKind.VersionsDiffer,
                $"The nodes have the versions {string.Join(" and ", versions)}.",
                "Install the newest version on all nodes."
            );
    }

    private static Diagnosis Settings(NodeStatus[] nodes)
    {
        var differences = (
            from node in nodes
            from setting in node.Machine?.Settings ?? ImmutableDictionary<string, string>.Empty
            group (setting.Value, node.Id) by setting.Key into option
            let values = option.GroupBy(of => of.Value, of => of.Id).Select(Describe).ToList()
            where values.Count > 1
            select $"{option.Key} is {string.Join(", and ", values)}."
        ).ToList();
        return differences.Count == 0
            ? new("settings", Ok: true, "All settings that must match are the same on all nodes.", null)
            : Diagnosis.Of(
                ProblemKind.SettingsDiffer,
                string.Join(' ', differences),
                "Restart the nodes with the same values. If a node had no backup key, its backups and archive files are not encrypted."
            );

        static string Describe(IGrouping<string, int> ids) => $"{ids.Key} on node{(ids.Count() > 1 ? "s" : "")} {string.Join(", ", ids)}";
    }

    private static Diagnosis Clocks(NodeStatus[] nodes)
    {
        var clocks = nodes.Where(n => n.Machine is not null).OrderBy(n => n.Machine!.Time).ToList();
        return clocks is [var slow, .., var fast] && fast.Machine!.Time - slow.Machine!.Time is var skew && skew > _clockSkewMax
            ? Diagnosis.Of(
                ProblemKind.ClocksDiffer,
                Text($"The clocks of nodes {slow.Id} and {fast.Id} differ by {skew.TotalSeconds:0} s."),
                "Synchronize them with NTP."
            )
            : new("clocks", Ok: true, "The clocks agree.", null);
    }

    private static Diagnosis Tokens(NodeStatus[] nodes) =>
        nodes.Max(n => n.Machine?.ValidTokenCount) is >= TokenTable.CountMax / 10 * 9 and var count
            ? Diagnosis.Of(
                ProblemKind.TooManyTokens,
                Text($"The cluster has {count} valid tokens, and refuses more than {TokenTable.CountMax}."),
                "Revoke the tokens that distdb token list shows as unused, and create new tokens with --expires."
            )
        : nodes.Select(n => n.Machine).Where(m => m?.TokenExpiresAt - m?.Time < _validityMin).Min(m => m!.TokenExpiresAt) is { } end
            ? Diagnosis.Of(
                ProblemKind.TokenExpiring,
                Text($"A token expires at {end.UtcDateTime:u}."),
                "Find the token with distdb token list, and give its clients a new token."
            )
        : new("tokens", Ok: true, "No token expires within a week.", null);

    /// <summary>A cluster that only its own machine can reach is most likely a developer's, so it gets only a hint.</summary>
    private static Diagnosis[] Backups(NodeStatus[] nodes)
    {
        const string Detail = "No backups are scheduled.";
        const string Advice =
            "Replication does not protect you from an accidental DELETE, because every replica executes it. Start the nodes with "
            + "--backup-to and --archive.";
        return nodes.Any(n => n.Backups is not null) ? ScheduledBackups(nodes)
            : nodes.Any(n => n.Machine is { IsOnNetwork: true }) ? [Diagnosis.Of(ProblemKind.NoBackups, Detail, Advice)]
            : [new("backups", Ok: true, Detail, Advice)];
    }

    private static Diagnosis[] ScheduledBackups(NodeStatus[] nodes)
    {
        const string Advice = "Check the target, its credentials and its free space. Nodes try again within five minutes.";

        // The names of backups have the agreed time, so one fast clock must not make them look old.
        var clocks = nodes.Select(n => n.Machine?.Time).Where(time => time is not null).Order().ToList();
        var now = clocks[(clocks.Count - 1) / 2];
        return Either(
            Check(
                ProblemKind.BackupFailing,
                nodes,
                n =>
                    n.Backups is { LastFailure: { IsResolved: false } failure } backups
                        ? $"cannot back up to {backups.Target}: {failure.Reason}"
                        : null,
                nodes.Max(n => n.NewestBackupAt) is { } newest
                    ? Text($"The newest backup is from {newest.UtcDateTime:u}.")
                    : "The first backup is not complete yet.",
                Advice
            ),
            Check(ProblemKind.BackupOverdue, nodes, DescribeOverdue, good: "", Advice)
        );

        // Two intervals, because a backup has the time of its start, and may need most of an interval.
        string? DescribeOverdue(NodeStatus node) =>
            node switch
            {
                { Backups: null } => null,
                { NewestBackupAt: null } => node.UptimeS > _backupDelayMax.TotalSeconds ? "has no backup" : null,
                { NewestBackupAt: { } at } when now - at > TimeSpan.FromSeconds(2 * node.Backups.IntervalS) + _backupDelayMax => Text(
                    $"has its newest backup from {at.UtcDateTime:u}"
                ),
                _ => null,
            };
    }

    /// <summary>Warnings about the target of the backups, although backups succeed; usually none.</summary>
    private static IEnumerable<Diagnosis> BackupWarnings(NodeStatus[] nodes) =>
        new[]
        {
            Check(
                ProblemKind.BackupDamaged,
                nodes,
                n =>
                    n.Backups is { Damaged: { } names } backups
                        ? $"reports damaged files in {backups.Target}, for {string.Join(", ", names)}"
                        : null,
                good: "",
                "The newest backup does not use the damaged files. Check the storage, and run distdb backup --check to see which "
                    + "earlier points can still be restored. This warning clears after a day."
            ),
            Check(
                ProblemKind.BackupTargetShared,
                nodes,
                n =>
                    n.Backups is { OtherWriters: { } timelines } backups
                        ? $"shares {backups.Target} with another running cluster (timeline {string.Join(", ", timelines)})"
                        : null,
                good: "",
                "Give each cluster its own --backup-to and --archive. While both have backups there, --restore-from needs --timeline."
            ),
        }.Where(check => !check.Ok);

    private static Diagnosis[] Archive(NodeStatus[] nodes)
    {
        const string Advice =
            "Check the target, its credentials and its free space. Until then, nodes keep the entries on their own disks.";
        return Either(
            Check(
                ProblemKind.ArchiveFailing,
                nodes,
                n =>
                    n.Archive is { LastFailure: { IsResolved: false } failure } archive
                        ? $"cannot archive to {archive.Target}: {failure.Reason}"
                        : null,
                nodes.All(n => n.Archive is null) ? "The log is not archived (--archive)." : "No archive is failing or late.",
                Advice
            ),
            Check(ProblemKind.ArchiveBehind, nodes, n => DescribeLate(n.Archive), good: "", Advice)
        );

        static string? DescribeLate(ArchiveStatus? archive) =>
            archive is { LastFailure: not { IsResolved: false } } && archive.LagS > archive.IntervalS + ArchiveDelaySecondsMax
                ? Text($"has not archived the last {archive.LagS:0} s of its log to {archive.Target}")
                : null;
    }

    /// <summary>The results of a check that can find two problems: those that it has found, or else the first result.</summary>
    private static Diagnosis[] Either(Diagnosis first, Diagnosis second) =>
        second.Ok ? [first]
        : first.Ok ? [second]
        : [first, second];

    /// <summary>Reports all nodes with a problem in one result. The same problem of several nodes is described once.</summary>
    private static Diagnosis Check(ProblemKind problem, NodeStatus[] nodes, Func<NodeStatus, string?> problemOf, string good, string advice)
    {
        var problems = nodes.GroupBy(problemOf, n => n.Id).Where(ids => ids.Key is not null).Select(Describe).ToList();
        return problems.Count == 0
            ? new(ProblemDefinition.Of(problem).Check, Ok: true, good, null)
            : Diagnosis.Of(problem, string.Join(' ', problems), advice);

        static string Describe(IGrouping<string?, int> ids) =>
            $"Node {ids.First()} {ids.Key}."
            + ids.Count() switch
            {
                1 => "",
                2 => $" The same applies to node {ids.Last()}.",
                _ => $" The same applies to nodes {string.Join(", ", ids.Skip(1))}.",
            };
    }

    /// <summary>One result for each database that is under an alarm; usually none.</summary>
    private static IEnumerable<Diagnosis> Alarms(NodeStatus[] nodes) =>
        nodes.SelectMany(n => n.Alarms ?? []).DistinctBy(alarm => alarm.Database).Select(alarm => Describe(alarm, nodes));

    private static Diagnosis Describe(AlarmStatus alarm, NodeStatus[] nodes)
    {
        // A marked file can lack acknowledged writes.
        var unmarked = nodes.FirstOrDefault(n => n.Suffrage == "voter" && n.Repair?.Databases.Contains(alarm.Database) != true);
        var choice = unmarked is null
            ? "The files of all reachable voters are marked as suspect, so each may be missing acknowledged writes: distdb verify "
                + $"--keep <node> --database {alarm.Database}"
            : $"Node {unmarked.Id} has a file that is not marked as suspect: distdb verify "
                + $"--keep {unmarked.Id} --database {alarm.Database}";
        return Diagnosis.Of(
            ProblemKind.Alarm,
            $"The replicas of \"{alarm.Database}\" differ, so it serves only local reads. {alarm.Reason}",
            "Start the voters that are down, which may clear the alarm. Otherwise stop the write that is not deterministic, and compare "
                + $"the rows with distdb show-all. Then restore or drop the database, or choose which node's file to keep. {choice}"
        );
    }

    private static string? DescribeData(NodeStatus node) =>
        node switch
        {
            { Repair: { } repair } => $"{(repair.CatchingUp ? "has yet to copy" : "cannot use")} {Describe(repair)}".TrimEnd('.', ' '),
            { Verification: { Outcome: "differs" } found } => $"found differences between the replicas{Describe(found)}",
            { Verification: { Outcome: "no_majority" } found } => $"found a tie between the replicas{Describe(found)}. "
                + "Compare the rows with distdb show-all, and choose a node with distdb verify --keep",
            _ => null,
        };

    private static string Describe(VerificationStatus found) =>
        found.Databases.Count == 0
            ? ""
            : $" of {string.Join(", ", found.Databases.Take(NamedDatabasesMax).Select(database => $"\"{database.Name}\""))}"
                + (found.Databases.Count > NamedDatabasesMax ? " and others" : "");

    private static string Describe(RepairStatus repair)
    {
        var names = repair.Databases.Take(NamedDatabasesMax).Select(name => $"\"{name}\"").ToArray();
        var others = repair.DatabaseCount > names.Length ? Text($" and {repair.DatabaseCount - names.Length} others") : "";
        var subject = names.Length > 1 && repair.Step.Length > 0 ? $"{names[0]}: " : "";
        return $"{(names.Length == 0 ? "any database" : string.Join(", ", names))}{others}. {subject}{repair.Step}";
    }

    private static string Text(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);
}
