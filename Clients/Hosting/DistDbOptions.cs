using DistDb.Node.Backups;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Cluster;

namespace DistDb.Hosting;

/// <summary>The settings of the node in an application.</summary>
public sealed class DistDbOptions
{
    /// <summary>The id of this node: its position in <see cref="Nodes"/>. Default: 0, the master of a new cluster.</summary>
    public int NodeId { get; set; }

    /// <summary>
    /// The addresses of all nodes, in the order of their ids, such as <c>http://10.0.0.1:8080</c>. This node listens on its own. Default:
    /// a single node that opens no port, so only this application can use it. A cluster needs three nodes to keep working if one fails.
    /// </summary>
    public IList<string> Nodes { get; set; } = [];

    /// <summary>The directory for the databases. Relative to the working directory. Default: <c>data</c>.</summary>
    public string DataFolder { get; set; } = "data";

    /// <summary>
    /// The secret that all nodes of the cluster share, at least 16 characters. Required if the nodes are on different machines; by default,
    /// it is created in <see cref="DataFolder"/>.
    /// </summary>
    public string? ClusterSecret { get; set; }

    /// <summary>
    /// The first admin token, for the tools and the web console; at least 16 characters. It is added if the cluster has no tokens. Default:
    /// none.
    /// </summary>
    public string? InitialToken { get; set; }

    /// <summary>
    /// The PEM file with this node's certificate, followed by any intermediate certificates. Required if the node's address in
    /// <see cref="Nodes"/> begins with <c>https</c>. It is loaded again when it changes.
    /// </summary>
    public string? CertificateFile { get; set; }

    /// <summary>The PEM file with the private key of <see cref="CertificateFile"/>.</summary>
    public string? KeyFile { get; set; }

    /// <summary>The PEM file with the CAs to trust for the other nodes' certificates. Default: the operating system's CAs.</summary>
    public string? CaFile { get; set; }

    /// <summary>
    /// Whether other machines may reach this node without TLS, so that tokens and data cross the network unencrypted. Default: false.
    /// </summary>
    public bool AllowHttp { get; set; }

    /// <summary>
    /// The IP address to listen on. Default: this machine only if the node's address in <see cref="Nodes"/> is a loopback address,
    /// otherwise all addresses.
    /// </summary>
    public string? Listen { get; set; }

    /// <summary>
    /// Addresses of nodes in a running cluster that this node joins at its first start. Default: none, because the nodes form a new
    /// cluster.
    /// </summary>
    public IList<string> Join { get; set; } = [];

    /// <summary>
    /// Whether this node never votes: it receives all data and serves this application, but the cluster does not depend on it. Requires
    /// <see cref="Join"/> at the first start. Default: false.
    /// </summary>
    public bool ReadReplica { get; set; }

    /// <summary>
    /// Whether the application's connections keep working without a majority; see
    /// <see cref="Data.DistDbConnectionStringBuilder.Offline"/>. Default: false.
    /// </summary>
    public bool Offline { get; set; }

    /// <summary>
    /// The consistency of the application's reads. Default: leased, so that each instance sees the others' commits at once. Offline
    /// connections ignore it. Local reads also work without a majority, but may be a few milliseconds old.
    /// </summary>
    public Data.DistDbConsistency? Consistency { get; set; }

    /// <inheritdoc cref="Data.DistDbConnectionStringBuilder.AcceptUtc"/>
    public bool AcceptUtc { get; set; }

    /// <summary>Maximum size of the offline writes that wait on this node, in bytes. Default: 128 MiB.</summary>
    public long MaxOutboxBytes { get; set; } = new OfflineOptions().OutboxBytesMax;

    /// <summary>Whether later offline writes to a database are submitted although an earlier one is a conflict. Default: false.</summary>
    public bool ContinueAfterConflict { get; set; }

    /// <summary>
    /// Whether this node keeps the cluster compatible with the previous release of DistDb, so that a deployment can be rolled back.
    /// Default: false, so downgrades end as soon as all instances have this release.
    /// </summary>
    public bool PostponeUpgrade { get; set; }

    /// <summary>
    /// How long a request waits for a majority, and the time limit of statements without their own. The application's commands have their
    /// command timeout, up to 6 hours. Default: 30 s.
    /// </summary>
    public TimeSpan RequestTimeout { get; set; } = TimeSpan.FromSeconds(30);

    /// <summary>Maximum duration of a transaction of this application, without the time of its statements. Default: 10 minutes.</summary>
    public TimeSpan TransactionLifetime { get; set; } = new TransactionLimits().Lifetime;

    /// <summary>How long writes wait for a transaction of a client that does not show that it is alive. Default: 30 s.</summary>
    public TimeSpan TransactionTimeout { get; set; } = new TransactionLimits().Timeout;

    /// <summary>How long writes wait for a transaction whose client sends nothing, not even a sign of life. Default: 5 s.</summary>
    public TimeSpan TransactionIdle { get; set; } = new TransactionLimits().Idle;

    /// <summary>
    /// The server's other limits and intervals, with the names and values of its command line, which errors also use:
    /// <c>Settings["--request-memory"] = "268435456"</c>. They override the properties. Default: none.
    /// </summary>
    public IDictionary<string, string> Settings { get; set; } = new Dictionary<string, string>();

    /// <summary>A directory with SQLite extensions to load. All nodes need the same files. Default: none.</summary>
    public string? Extensions { get; set; }

    /// <summary>
    /// The directory for scheduled backups of all databases, or <c>s3://bucket/prefix</c> with the package DistDb.S3. Default: no scheduled
    /// backups.
    /// </summary>
    public string? BackupTo { get; set; }

    /// <summary>The interval of scheduled backups, counted from the newest existing one. Default: 1 h.</summary>
    public TimeSpan BackupEvery { get; set; } = BackupScheduleOptions.DefaultInterval;

    /// <summary>The number of scheduled backups to keep; older ones are deleted. Default: 24.</summary>
    public int BackupKeep { get; set; } = BackupScheduleOptions.DefaultKeptCount;

    /// <summary>The age at which scheduled backups are deleted, except the newest two. Default: no limit.</summary>
    public TimeSpan? BackupKeepAge { get; set; }

    /// <summary>The file with the key that encrypts scheduled backups and the archive, and decrypts them. Default: none.</summary>
    public string? BackupKeyFile { get; set; }

    /// <summary>Whether unencrypted files are restored although there is a <see cref="BackupKeyFile"/>. Default: false.</summary>
    public bool AllowUnencrypted { get; set; }

    /// <summary>The directory or bucket for the archive of the log, which allows restores to any time. Default: no archive.</summary>
    public string? Archive { get; set; }

    /// <summary>The maximum time until a committed write is in the archive. Default: 1 min.</summary>
    public TimeSpan ArchiveEvery { get; set; } = LogArchiveOptions.DefaultInterval;

    /// <summary>Whether archive files that end before the oldest scheduled backup are deleted. Default: false.</summary>
    public bool ArchivePrune { get; set; }

    /// <summary>
    /// A backup of all databases, or a directory or bucket with scheduled backups, from which a new cluster starts. It is rolled forward
    /// with <see cref="Archive"/>. Ignored if the cluster exists. Default: none.
    /// </summary>
    public string? RestoreFrom { get; set; }

    /// <summary>The time to restore with <see cref="RestoreFrom"/> and <see cref="Archive"/>. Default: the end of the archive.</summary>
    public DateTimeOffset? RestoreAt { get; set; }

    /// <summary>
    /// The timeline to restore with <see cref="RestoreFrom"/>: the eight hexadecimal digits in the names of its backups. It is needed only
    /// if the backups have several branches, such as those of a staging cluster. Default: the only branch.
    /// </summary>
    public string? RestoreTimeline { get; set; }

    /// <summary>
    /// Whether this is a single, empty node for a test. It opens no port, and its data is deleted when it is disposed. Only the timeouts,
    /// <see cref="Settings"/> and <see cref="Extensions"/> apply, so it never touches the application's cluster, files or backups.
    /// Default: false.
    /// </summary>
    public bool Temporary { get; set; }

    /// <summary>Whether a tool such as <c>dotnet ef</c> has built the application. This package does not depend on EF Core.</summary>
    internal bool IsDesignTime { get; set; } =
        Type.GetType("Microsoft.EntityFrameworkCore.EF, Microsoft.EntityFrameworkCore")?.GetProperty("IsDesignTime")?.GetValue(null)
        is true;

    /// <summary>The options that apply if <see cref="Temporary"/> is set.</summary>
    internal DistDbOptions ForTemporaryNode(string folder) =>
        new()
        {
            DataFolder = folder,
            RequestTimeout = RequestTimeout,
            TransactionLifetime = TransactionLifetime,
            TransactionTimeout = TransactionTimeout,
            TransactionIdle = TransactionIdle,
            Settings = Settings,
            Extensions = Extensions,
        };
}
