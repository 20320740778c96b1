using System.Globalization;
using DistDb.Master;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Status;
using DistDb.Node.Backups;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Raft;
using DistDb.Node.Replication;
using DistDb.Node.Telemetry;
using DistDb.Node.Tls;

namespace DistDb.Node;

/// <summary>A node's validated settings.</summary>
internal sealed record NodeSettings
{
    /// <summary>The location of this node, its files and the other nodes.</summary>
    public required NodeLocation Location { get; init; }

    /// <summary>URLs of nodes in the cluster that this node should join; empty for a node of a new cluster.</summary>
    public required IReadOnlyList<Uri> Join { get; init; }

    /// <summary>Whether the node listens on its port. False for a single node that only its application uses.</summary>
    public bool OpensPort { get; init; } = true;

    /// <summary>Whether this node is a read replica, which never votes.</summary>
    public bool IsReadReplica { get; init; }

    /// <summary>The node from which this read replica gets the writes; null for the leader.</summary>
    public NodeId? Upstream { get; init; }

    /// <summary>The StatefulSet whose size decides whether this node is a member; null for none.</summary>
    public StatefulSet? StatefulSet { get; init; }

    /// <summary>Whether to move this node's files away and copy all data from the other nodes.</summary>
    public required bool IsRebuilding { get; init; }

    /// <summary>The cluster secret and the first token.</summary>
    public required NodeSecrets Secrets { get; init; }

    /// <summary>This node's certificate, if any, and the CA that it trusts for other nodes.</summary>
    public TlsMaterial Tls { get; init; } = TlsMaterial.None;

    /// <summary>The limits of the HTTP API.</summary>
    public HttpLimits Http { get; init; } = new();

    /// <summary>Times and limits of replication, including the request timeout.</summary>
    public ReplicationOptions Replication { get; init; } = new();

    /// <summary>The settings of the databases.</summary>
    public DatabaseOptions Database { get; init; } = new();

    /// <summary>Scheduled backups; null for none.</summary>
    public BackupScheduleOptions? Backups { get; init; }

    /// <summary>The backup from which a new cluster starts; null for none.</summary>
    public ClusterRestoreOptions? Restore { get; init; }

    /// <summary>The log format.</summary>
    public required LogFormat LogFormat { get; init; }

    /// <summary>The lowest level that is logged.</summary>
    public required LogLevel LogLevel { get; init; }

    /// <summary>Whether the node accepts only https, from clients and peers.</summary>
    public bool HasTls => Tls.Certificate is not null;

    /// <summary>What <c>distdb doctor</c> checks of these settings.</summary>
    public MachineSettings DescribeMachine()
    {
        var backupKey = (Backups?.Keys ?? Replication.Log.Archive?.Keys)?.Path;
        string?[] secrets = [Secrets.ClusterSecretFile, Secrets.InitialTokenFile, Tls.Files.Key, backupKey];
        return new(DescribeCommon(), OpensPort && !Location.IsLoopback, HasBackupKey: backupKey is not null, [.. secrets.OfType<string>()]);
    }

    /// <summary>
    /// The settings that must be equal on all nodes, by their options. Those without an effect on this node are left out. Extensions are
    /// not among them, because nodes with other ones reject each other.
    /// </summary>
    public IReadOnlyDictionary<string, string> DescribeCommon()
    {
        Dictionary<string, string> common = [];
        if (Backups is not null || Replication.Log.Archive is not null)
        {
            common["--backup-key-file"] = (Backups?.Keys ?? Replication.Log.Archive?.Keys) is { } keys ? $"key {keys.CurrentId}" : "none";
        }

        if (Backups is { } backups)
        {
            // The node with the lowest limit deletes the backups of the others.
            common[$"--backup-keep for {backups.Target}"] = $"{backups.KeptCount}";
            common[$"--backup-keep-age for {backups.Target}"] = backups.KeptAge?.ToString("c") ?? "none";
        }

        if (!IsReadReplica)
        {
            // The leader's values apply, so they would change with each election.
            common["--max-database"] = $"{Database.DatabaseBytesMax}";
            common["--changes-bytes"] = $"{Replication.Writes.ChangesBytesMax}";
            common["--history"] = $"{Replication.Writes.HistoryRowsMax}";
            common["--history-age"] = $"{Replication.Writes.HistoryAgeMax:c}";
            common["--remove-dead-after"] = $"{Replication.Maintenance.RemoveDeadAfter:c}";
        }

        return common;
    }

    /// <summary>The settings as lines for the start-up banner. Secrets are not shown, only their source.</summary>
    public IEnumerable<string> Describe()
    {
        yield return $"listening   {Location.Host}:{Location.Port}{(HasTls ? ", with TLS" : "")}";
        yield return $"data        {Path.GetFullPath(Location.DataFolder)}";
        yield return $"secret      {Secrets.ClusterSecretSource}";
        if (Secrets.InitialTokenSource is { } source)
        {
            yield return $"token       {source}";
        }

        foreach (var line in Tls.Describe())
        {
            yield return line;
        }

        yield return $"timeout     {Replication.RequestTimeout.TotalSeconds.ToString(CultureInfo.InvariantCulture)} s";
        yield return $"max timeout {Replication.RequestTimeoutMax.TotalSeconds.ToString(CultureInfo.InvariantCulture)} s";
        yield return $"max body    {Http.BodyBytesMax} bytes";
        yield return $"requests    {Http.RequestsMax} concurrent, {Http.RequestMemoryBytes} bytes of memory";
        yield return $"connections {Http.ConnectionsMax}, at most {Http.ConnectionsPerAddressMax} from one address";
        yield return $"writes      {Replication.Writes.PendingWritesMax} pending, {Replication.Writes.PendingBytesMax} bytes";
        yield return $"outbox      {Replication.Offline.OutboxBytesMax} bytes; "
            + $"later writes {(Replication.Offline.ContinuesAfterConflict ? "pass" : "wait behind")} a conflict";
        yield return $"reads       {Database.ReaderCount} concurrent; rows up to {Database.ResultBytesMax} bytes; "
            + $"at most {Database.OpenDatabasesMax} open databases, compacted above {Database.FreePercentMax} % of free pages";
        if (Database.DatabaseBytesMax > 0)
        {
            yield return $"databases   up to {Database.DatabaseBytesMax} bytes each";
        }

        yield return $"statements  {Database.StatementMemoryBytesMax} bytes of memory each";
        if (Database.Extensions != SqliteExtensions.None)
        {
            yield return $"extensions  {Database.Extensions.Fingerprint}";
        }

        yield return $"log tail    up to {Replication.Log.TailEntriesMax} entries, {Replication.Log.TailBytesMax} bytes";
        yield return $"transactions rolled back after {Replication.Transactions.Idle:c} idle, "
            + $"or {Replication.Transactions.Timeout:c} in total if others wait, "
            + $"and after {Replication.Transactions.Lifetime:c} in any case";
        yield return Replication.Maintenance.VerifyInterval == TimeSpan.Zero
            ? "verify      never"
            : $"verify      every {Replication.Maintenance.VerifyInterval:c}, and after a start; scrub "
                + (Replication.Maintenance.ScrubInterval is { Ticks: > 0 } scrub ? $"every {scrub:c}" : "never");
        yield return Replication.Maintenance.AnalyzeInterval == TimeSpan.Zero
            ? "analyze     never"
            : $"analyze     every {Replication.Maintenance.AnalyzeInterval:c}";
        if (Replication.Maintenance.RemoveDeadAfter > TimeSpan.Zero)
        {
            yield return $"dead nodes  removed after {Replication.Maintenance.RemoveDeadAfter:c}";
        }

        if (Backups is { } backups)
        {
            yield return $"backups     every {backups.Interval:c} to {backups.Target}; the last {backups.KeptCount} are kept"
                + (backups.KeptAge is { } age ? $", for {age.TotalDays.ToString(CultureInfo.InvariantCulture)} days" : "");
        }

        if (Replication.Log.Archive is { } archive)
        {
            yield return $"archive     of the log, every {archive.Interval:c} to {archive.Target}"
                + (Backups is { PrunesArchive: true } ? "; pruned with the backups" : "");
        }

        if ((Backups?.Keys ?? Replication.Log.Archive?.Keys ?? Restore?.Keys) is { } keys)
        {
            yield return $"backup key  {keys.Path}{(keys.AllowsUnencrypted ? "; unencrypted files are restored too" : "")}";
        }

        if (Restore is { } restore)
        {
            yield return $"restore     from {restore.Source}{(restore.Target is { } at ? $" to {at}" : "")}, if the cluster is new";
        }

        yield return Replication.Writes.HistoryRowsMax == 0
            ? "history     off"
            : $"history     {Replication.Writes.HistoryRowsMax} rows, "
                + $"{Replication.Writes.HistoryAgeMax.TotalDays.ToString(CultureInfo.InvariantCulture)} days"
                + (Replication.Writes.RecordsReads ? ", with reads" : "");
        yield return Replication.Writes.ChangesBytesMax == 0
            ? "changes     off"
            : $"changes     {Replication.Writes.ChangesBytesMax} bytes per database";
        yield return $"log         {LogLevels.NameOf(LogLevel)}, as {LogFormat.ToString().ToLowerInvariant()}";
        if (TraceExport.Collector is { } traces)
        {
            yield return $"traces      to {traces}";
        }

        if (IsReadReplica)
        {
            yield return $"role        read replica{(Upstream is { } upstream ? $" behind node {upstream}" : "")}, never votes";
        }

        if (Location.Seeds.Count > 0)
        {
            yield return $"discovery   {string.Join(", ", Location.Seeds.Select(s => s.Authority))}";
        }

        if (StatefulSet is { } set)
        {
            yield return $"kubernetes  StatefulSet {set.Name}";
        }

        if (Replication.SchemaPolicy == SchemaPolicy.Forward)
        {
            yield return "schema      changes on all nodes, if the cluster is new";
        }

        if (Join.Count > 0)
        {
            yield return $"joining     {string.Join(", ", Join)}";
        }

        if (Replication.Runtime.Time is OffsetTimeProvider clock)
        {
            yield return $"clock       offset from {Path.GetFullPath(clock.OffsetFile)}, for tests";
        }

        foreach (var (node, address) in Location.Addresses.OrderBy(a => a.Key))
        {
            yield return $"node {node, -6} {address.GetLeftPart(UriPartial.Authority)}{(node == Location.Id ? " (this one)" : "")}";
        }
    }
}
