using DistDb.Node.Cluster;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Lanes;

/// <summary>The disk space that a write needs in the log archive.</summary>
internal interface IArchiveRoom
{
    /// <summary>On the leader, counts a write that is about to be proposed.</summary>
    /// <param name="use"><see cref="DiskUse.Cleanup"/> if it only deletes.</param>
    /// <param name="follower">See <see cref="DiskMonitor.FollowerRoom"/>.</param>
    /// <returns>Why the write must be refused, or null.</returns>
    DiskFullException? Take(string database, long logBytes, DiskUse use, DiskRoom? follower);
}
