using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Storage;

namespace DistDb.Node.Lanes;

/// <summary>Asks the lanes to release space and file handles: when the disk is full, for a VACUUM, or if too many files are open.</summary>
internal sealed class CompactionRequests(DatabaseSet databases, RaftStorage log, RaftLoop raft, DiskMonitor disks, WriteScheduler scheduler)
{
    /// <summary>Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        if (disks.Sweep(() => log.LastIndex))
        {
            scheduler.Compact(databases.OpenNames);
            raft.Shrink();
        }

        foreach (var path in databases.Options.Requests.Vacuums)
        {
            if (databases.NameOf(path) is { } name && databases.HasOpen(name))
            {
                scheduler.Compact([name], isUrgent: true);
            }
            else
            {
                databases.Options.Requests.TakeVacuum(path);
            }
        }

        if (databases.HasExcess)
        {
            // Workers close databases after each step. Without writes there are no steps, although new connections may need the file
            // handles.
            scheduler.Compact([DatabaseName.Cluster]);
        }
    }
}
