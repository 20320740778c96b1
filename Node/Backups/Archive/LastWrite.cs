using DistDb.Node.Raft;
using DistDb.Node.Storage;

namespace DistDb.Node.Backups.Archive;

/// <summary>
/// The checksum of the last write up to some entry identifies the whole log until there. Each write contains a random seed, so two logs
/// have the same write at the same index only if they got it from the same leader, and then all earlier entries are equal too (Raft §5.3).
/// Indexes and terms alone do not show this: a node that runs on an old copy of its directory uses both a second time
/// (docs/design/backups.md).
/// </summary>
internal static class LastWrite
{
    /// <summary>The checksum of an entry; null if it is one of Raft's own entries, which contain nothing random.</summary>
    public static long? Of(Entry entry) => entry.Kind == EntryKind.Command ? Checksum.OfEntry(entry) : null;

    /// <summary>The checksum of a log's last write up to a committed entry; null if the log no longer contains one. Thread safe.</summary>
    /// <exception cref="RaftStorageException">The log cannot be read.</exception>
    public static long? In(ILogStore log, LogIndex index)
    {
        try
        {
            for (; index > log.BaseIndex && index <= log.LastIndex; index = index.Previous)
            {
                if (Of(log.Read(index, index, bytesMax: 0)[0]) is { } checksum)
                {
                    return checksum;
                }
            }
        }
        catch (Exception e) when (e is ArgumentOutOfRangeException or RaftStorageException && log.BaseIndex >= index)
        {
            // The entry was truncated while it was being read.
        }

        return null;
    }

    /// <summary>Whether two checksums for the same entry prove that they come from different logs. An unknown one proves nothing.</summary>
    public static bool Differ(long? first, long? second) => first is not null && second is not null && first != second;
}
