using DistDb.Node.Raft;

namespace DistDb.Node.Storage;

/// <summary>The ids of a cluster's present and former members, according to the log of a stopped node.</summary>
internal sealed record StoredMembers(IReadOnlyList<int> Present, IReadOnlyList<int> Removed)
{
    /// <summary>Reads them; null if the log has none yet, or cannot be read. The node's own start then reports the reason.</summary>
    public static StoredMembers? Read(string dataFolder, int id)
    {
        var node = new NodeId(id);
        try
        {
            using var locked = NodeLock.Acquire(NodeFolder.PathOf(dataFolder, node));
            using var log = RaftStorage.Open(new NodeFolder(dataFolder, node).RaftLogPath, node, new());
            return log.Membership is { } members
                ? new([.. members.Members.Select(member => member.Id.Value)], [.. members.Removed.Keys.Select(removed => removed.Value)])
                : null;
        }
        catch (Exception e) when (e is NodeLockedException or RaftStorageException or IOException)
        {
            return null;
        }
    }
}
