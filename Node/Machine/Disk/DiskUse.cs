namespace DistDb.Node.Machine.Disk;

/// <summary>
/// What disk space is used for. As a disk fills up, the uses are refused in this order, so that each leaves room for the later ones
/// (<see cref="DiskRoom.BytesFor"/>, docs/design/resources.md).
/// </summary>
internal enum DiskUse
{
    /// <summary>Temporary files of queries, and copies of databases.</summary>
    Temporary,

    /// <summary>A new write that may add data.</summary>
    Write,

    /// <summary>A new write that only deletes or drops.</summary>
    Cleanup,

    /// <summary>Applying committed entries, receiving a snapshot, and compacting files.</summary>
    Replay,

    /// <summary>New entries in the log, and checkpoints.</summary>
    Log,

    /// <summary>What a node cannot refuse or undo, such as a vote or an acknowledged commit. It may use the ballast.</summary>
    Essential,
}
