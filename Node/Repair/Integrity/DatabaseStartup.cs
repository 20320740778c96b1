using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Database;
using DistDb.Node.Engine;
using DistDb.Node.Raft;
using DistDb.Node.Storage;

namespace DistDb.Node.Repair.Integrity;

/// <summary>Opens the databases when a node starts, or moves them to quarantine if they cannot be used.</summary>
internal sealed partial class DatabaseStartup(
    NodeFolder folder,
    DatabaseSet databases,
    RaftStorage storage,
    MemberDirectory directory,
    TimeProvider time,
    ILogger logger
)
{
    /// <summary>
    /// Opens the databases, and sets aside those that cannot be used. If the cluster's file is missing, damaged, or older than the
    /// beginning of the log, or if an earlier process began to replace it, the node starts without databases.
    /// </summary>
    /// <returns>The health of the cluster's file: good or missing.</returns>
    /// <exception cref="RaftStorageException">The log is older than the databases.</exception>
    /// <exception cref="StorageFailedException">The databases cannot be opened, and there is no other node to copy them from.</exception>
    public FileHealth Open()
    {
        var cluster = OpenOrSetAside();
        var last = databases.FindLastIndex();
        return cluster.IsBeingReplaced || last <= storage.LastIndex.Value
            ? cluster
            : throw new RaftStorageException(
                $"The Raft log {folder.RaftLogPath} ends at entry {storage.LastIndex}, but the databases in {databases.Folder} "
                    + $"are already at entry {last}: the log was lost or replaced by an older copy. Nothing was changed. "
                    + "Start this node once with --rebuild: its "
                    + "files are moved aside, and it copies all data from the other nodes."
            );
    }

    private FileHealth OpenOrSetAside()
    {
        var repair = DatabaseQuarantine.Find(folder);
        if (repair is null)
        {
            if (TryOpenDatabases() is not { } reason)
            {
                return FileHealth.Good;
            }

            var applied = databases.IsOpen ? new LogIndex(databases.FindLastIndex()) : LogIndex.Zero;
            repair = DatabaseQuarantine.Begin(folder, time.GetUtcNow(), reason, LogIndex.Max(applied, storage.BaseIndex));
        }

        databases.MoveAside(repair.QuarantineFolder!);
        return repair;
    }

    /// <summary>Returns null if the databases are open and usable, otherwise the problem.</summary>
    private string? TryOpenDatabases()
    {
        string reason;
        try
        {
            if (File.Exists(databases.ClusterPath) || storage.BaseIndex == LogIndex.Zero)
            {
                // The query history is not user data: a single node, which has no peer to copy from, starts a new one.
                if (
                    databases.Open(
                        storage.BaseIndex.Value,
                        mayRenewHistory: directory.Peers.Count == 0,
                        after => storage.FindChanged(new(after), storage.LastIndex),
                        mayLack: directory.Peers.Count > 0
                    )
                )
                {
                    LogHistoryRenewed(databases.Folder);
                }

                if (databases.OpenedIndex >= storage.BaseIndex.Value)
                {
                    return null;
                }

                reason =
                    $"The databases in {databases.Folder} are at entry {databases.OpenedIndex}, but the Raft log "
                    + $"{folder.RaftLogPath} begins after entry {storage.BaseIndex}: one of them was lost or replaced "
                    + "by an older copy, and the entries in between were already removed from the log.";
            }
            else
            {
                reason =
                    $"The database {databases.ClusterPath} is missing and cannot be rebuilt from the Raft log "
                    + $"{folder.RaftLogPath}, which begins after entry {storage.BaseIndex}.";
            }
        }
        catch (StorageFailedException e) when (e.IsDamage && directory.Peers.Count > 0)
        {
            return databases.DescribeDamage(e);
        }
        catch (StorageFailedException e) when (e.IsDamage && databases.NameOf(e.Path) is { } name && !File.Exists(databases.PathOf(name)))
        {
            reason =
                $"The database {e.Path} is missing and cannot be rebuilt from the Raft log {folder.RaftLogPath}, which begins after "
                + $"entry {storage.BaseIndex}.";
        }

        return directory.Peers.Count > 0
            ? reason
            : throw new RaftStorageException($"{reason} Nothing was changed. {RepairCoordinator.NoDonor}");
    }

    [LoggerMessage(
        EventId = 433,
        Level = LogLevel.Warning,
        Message = "The query history in {Folder} is missing, and no other node has a copy. It was recreated from the remaining log entries."
    )]
    private partial void LogHistoryRenewed(string folder);
}
