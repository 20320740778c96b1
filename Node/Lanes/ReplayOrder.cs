using DistDb.Node.Cluster;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Raft;

namespace DistDb.Node.Lanes;

/// <summary>
/// Limits the disk space that entries use when they are applied ahead of an earlier entry of another lane (docs/design/resources.md). The
/// leader has only checked that entries fit in log order. Without this limit, a later entry could take the space of an earlier entry, which
/// would then wait forever, and so would a drop that follows it. Thread safe.
/// </summary>
internal sealed class ReplayOrder(DiskAccount disk, ReplicaPosition position)
{
    // How much the databases have grown because of each entry that was applied ahead of earlier ones. This object is also the lock that
    // guards itself and the sum.
    private readonly PriorityQueue<long, long> _growthByIndex = new();
    private long _aheadBytes;

    /// <summary>The disk space that an entry may use if it is applied ahead of earlier entries; otherwise null.</summary>
    public DiskRoom? RoomOf(LogIndex index)
    {
        if (index <= position.Applied.Next)
        {
            return null;
        }

        // Half of the reserve is always safe to use. On a large disk, allowing an eighth of the free space keeps a long write from delaying
        // other databases.
        var room = disk.Room;
        return new(room.Owner, Math.Max(room.ReserveBytes / 2, room.FreeBytes / 8) - AheadBytes(), ReserveBytes: 0);
    }

    /// <summary>Notes that an entry was committed, and by how much the databases have grown.</summary>
    public void Committed(LogIndex index, long growthBytes)
    {
        if (growthBytes > 0)
        {
            lock (_growthByIndex)
            {
                _growthByIndex.Enqueue(growthBytes, index.Value);
                _aheadBytes = AheadBytes() + growthBytes;
            }
        }
    }

    private long AheadBytes()
    {
        lock (_growthByIndex)
        {
            while (_growthByIndex.TryPeek(out _, out var index) && index <= position.Applied.Value)
            {
                _aheadBytes -= _growthByIndex.Dequeue();
            }

            return _aheadBytes;
        }
    }
}
