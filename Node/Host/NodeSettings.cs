using DistDb.Master;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Status;
using DistDb.Node.Backups;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Cluster;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Settings;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Machine.Tls;

namespace DistDb.Node.Host;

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

    /// <summary>The StatefulSet whose size decides whether this node is a member; null for none.</summary>
    public StatefulSet? StatefulSet { get; init; }

    /// <summary>Whether to move this node's files away and copy all data from the other nodes.</summary>
    public required bool IsRebuilding { get; init; }

    /// <summary>The cluster secret and the first token.</summary>
    public required NodeSecrets Secrets { get; init; }

    /// <summary>This node's certificate, if any, and the CA that it trusts for other nodes.</summary>
    public TlsMaterial Tls { get; init; } = TlsMaterial.None;

    public HttpLimits Http { get; init; } = new();

    /// <summary>Times and limits of replication, including the request timeout.</summary>
    public ReplicationOptions Replication { get; init; } = new();

    public DatabaseOptions Database { get; init; } = new();

    public BackupScheduleOptions? Backups { get; init; }

    public LogArchiveOptions? Archive { get; init; }

    /// <summary>The backup from which a new cluster starts; null for none.</summary>
    public ClusterRestoreOptions? Restore { get; init; }

    public required LogFormat LogFormat { get; init; }

    /// <summary>The lowest level that is logged.</summary>
    public required LogLevel LogLevel { get; init; }

    /// <summary>The three records whose settings have <see cref="NodeTuning.Definitions"/>.</summary>
    public NodeTuning Tuning => new(Http, Replication, Database);

    /// <summary>Whether the node accepts only https, from clients and peers.</summary>
    public bool HasTls => Tls.Certificate is not null;

    /// <summary>What <c>distdb doctor</c> checks of these settings.</summary>
    public MachineSettings DescribeMachine()
    {
        var backupKey = (Backups?.Keys ?? Archive?.Keys)?.Path;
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
        if (Backups is not null || Archive is not null)
        {
            common["--backup-key-file"] = (Backups?.Keys ?? Archive?.Keys) is { } keys ? $"key {keys.CurrentId}" : "none";
        }

        if (Backups is { } backups)
        {
            // The node with the lowest limit deletes the backups of the others.
            common[$"--backup-keep for {backups.Target}"] = $"{backups.KeptCount}";
            common[$"--backup-keep-age for {backups.Target}"] = backups.KeptAge is { } age ? Units.DurationOption(age) : "none";
        }

        if (!IsReadReplica)
        {
            // The leader's values apply, so they would change with each election.
            foreach (var setting in NodeTuning.Definitions.All.Where(setting => setting.IsCommon))
            {
                common[setting.Option] = setting.Format(Tuning);
            }
        }

        return common;
    }
}
