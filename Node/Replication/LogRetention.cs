using DistDb.Node.Raft;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Snapshots;
using DistDb.Node.Storage;

namespace DistDb.Node.Replication;

/// <summary>Which entries the log must keep for snapshots that peers or this node fetch, and for the archive.</summary>
internal sealed class LogRetention(SnapshotSender sender, CopyRequests requests, LogArchiving? archiver, RaftStorage storage)
{
    /// <summary>The log must keep all entries after this one; null if nothing needs them.</summary>
    public LogIndex? KeepAfter() =>
        new[]
        {
            sender.KeepLogAfter(storage.EntryBytes),
            requests.KeepLogAfter(storage.EntryBytes, storage.BaseIndex),
            archiver?.ArchivedIndex,
        }.Min();
}
