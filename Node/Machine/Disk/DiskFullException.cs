namespace DistDb.Node.Machine.Disk;

/// <summary>Something was not written, because a disk has no room for it. The disk works, so the node continues.</summary>
/// <param name="message">Names the disk's owner and its free space, as sentences. It has no paths, so clients may see it.</param>
/// <param name="use">What was refused.</param>
/// <param name="neededBytes">The bytes that it needs at least; 0 if unknown.</param>
internal sealed class DiskFullException(string message, DiskUse use, long neededBytes) : IOException(message)
{
    /// <summary>What was refused.</summary>
    public DiskUse Use { get; } = use;

    /// <summary>The bytes that it needs at least; 0 if unknown.</summary>
    public long NeededBytes { get; } = neededBytes;

    /// <summary>Whether the log's archive has taken the room, so that deleting data would not help much.</summary>
    public bool IsOfArchive { get; init; }

    /// <summary>The exception itself or its cause, if one of them is a refusal; otherwise null.</summary>
    public static DiskFullException? Find(Exception? exception) =>
        exception as DiskFullException ?? (exception is null ? null : Find(exception.InnerException));
}
