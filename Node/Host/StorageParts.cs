using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Database;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Repair.Snapshots;
using DistDb.Node.Requests.Offline;
using DistDb.Node.Storage;
using DistDb.Node.Transport;
using DistDb.Node.Upgrades;

namespace DistDb.Node.Host;

/// <summary>This node's log, databases and outbox, opened in the order that their recovery needs.</summary>
internal sealed class StorageParts : IDisposable
{
    /// <exception cref="NodeLockedException">Another process uses the directory.</exception>
    /// <exception cref="RaftStorageException">The log cannot be opened.</exception>
    /// <exception cref="StorageFailedException">The database cannot be opened.</exception>
    public StorageParts(
        NodeFolder folder,
        ClusterSettings cluster,
        ReplicationOptions options,
        DatabaseOptions databaseOptions,
        IPeerTransport transport,
        NodeInstruments instruments,
        ILogger logger
    )
    {
        var (runtime, time) = (options.Runtime, options.Runtime.Time);
        Folder = folder;
        try
        {
            Files = new(folder, runtime, logger);

            // The ballast lets a node start on a full disk, so that something can be deleted.
            using var scope = new DiskScope(DiskUse.Essential);
            Outbox = new(new OutboxFile(folder.OutboxPath, folder.Create), options.Offline);
            Log = RaftStorage.Open(folder.RaftLogPath, folder.Node, options.Log.Storage with { Instruments = instruments });
            Log.RequireSupportedEntries();
            Founder = new(folder);
            Founder.Open(Log);
            Directory = new(folder.Node, cluster, transport, Log.Membership ?? cluster.InitialMembership)
            {
                PostponesUpgrade = options.Maintenance.PostponesUpgrade,
            };
            Copy = new(folder, Log, Directory, transport, logger);
            SnapshotInstallation.Recover(folder, Log);
            new ChecksumUpgrade(folder, databaseOptions.Extensions, time, logger).Run(Log);
            Databases = new(folder.DatabasesPath, databaseOptions with { Library = options.SqliteLibraries[0], Requests = new() });
            Databases.Missing.NextQuarantine = () => DatabaseQuarantine.NextFolder(folder, time.GetUtcNow());
            Errors = new(Databases, logger);
            Databases.SurvivesInMain = Errors.SurvivesInMain;
            Position = new(runtime);
            Copies = new(folder, Position, runtime);
            ClusterHealth = new DatabaseStartup(folder, Databases, Log, Directory, time, logger).Open();
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public NodeFolder Folder { get; }

    public NodeFiles Files { get; }

    public Outbox Outbox { get; }

    public RaftStorage Log { get; }

    public FounderMark Founder { get; }

    public MemberDirectory Directory { get; }

    public DirectoryCopy Copy { get; }

    public DatabaseSet Databases { get; }

    public InternalErrors Errors { get; }

    public ReplicaPosition Position { get; }

    public CopyRecords Copies { get; }

    /// <summary>The health of the cluster's file at startup.</summary>
    public FileHealth ClusterHealth { get; }

    public void Dispose()
    {
        // If the constructor failed, some of these are null.
        Databases?.Dispose();
        Log?.Dispose();
        Outbox?.Dispose();
        Copy?.Dispose();
        Files?.Dispose();
    }
}
