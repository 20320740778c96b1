using DistDb.Node.Database;
using DistDb.Node.Lanes;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Storage;

namespace DistDb.Node.Backups.Archive;

/// <summary>
/// Keeps the archive from filling a disk (docs/design/resources.md). Only a backup lets the archive shrink, and no client can delete it.
/// New data must therefore leave room for the next backup, and the databases that have written most to the archive must leave more than the
/// others. Thread safe, except for <see cref="Measure"/>.
/// </summary>
/// <param name="archiveDisk">The account of the archive's directory.</param>
internal sealed class ArchiveRoom(LogArchiveOptions options, RaftStorage log, DatabaseSet databases, DiskAccount archiveDisk) : IArchiveRoom
{
    /// <summary>The approximate overhead of an entry and its row in a segment, in addition to a write's statements.</summary>
    private const int EntryBytes = 200;

    /// <summary>A database that may not add data can still log deletes up to this fraction of a reserve, to free space.</summary>
    private const int CleanupFraction = 16;

    /// <summary>An archive can have tens of thousands of files, so it is measured often only while the disk is nearly full.</summary>
    private static readonly TimeSpan _interval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan _nearlyFullInterval = TimeSpan.FromSeconds(3);

    private readonly TimeProvider _time = log.Disk.Runtime.Time;
    private readonly Lock _lock = new();

    // How much each database has written while this node was the leader. After a failover, a database that fills the archive counts from
    // zero again, and so it gets at most half of the remaining margin.
    private Dictionary<string, (long Bytes, long CleanupBytes)> _shares = [];
    private long _largestBytes;

    // The bytes of all writes so far, and of those that the archive has had time to copy.
    private long _takenBytes;
    private long _copiedBytes;

    // Until the first measurement, the worst case is assumed for the disks, because a fast client needs only a second to fill a small one.
    private volatile Measurement _measured = new(At: null, 0, 0, 0, 0, 0) { IsOnNodeDisk = true, AreBackupsOnNodeDisk = true };

    /// <summary>The bytes of all writes so far. Pass it to <see cref="NoteCopied"/> once the archive has copied the log.</summary>
    public long TakenBytes => Interlocked.Read(ref _takenBytes);

    public DiskFullException? Take(string database, long logBytes, DiskUse use, DiskRoom? follower)
    {
        var own = log.Disk.Room;
        var room = follower?.BytesFor(DiskUse.Write) < own.BytesFor(DiskUse.Write) ? follower.Value : own;
        logBytes += EntryBytes;
        var measured = _measured;
        var (heldBytes, neededBytes) = DemandOnNodeDisk(measured);
        lock (_lock)
        {
            // The database with the largest share must leave one more reserve, and the others a part of that. The entries that are not
            // archived yet are about to be written a second time, and the disk then keeps more for the backup. Unless this database leaves
            // room for both now, they will take the margin of its neighbours.
            var share = _shares.GetValueOrDefault(database);
            var part = (double)share.Bytes / Math.Max(room.ReserveBytes, _largestBytes);
            var waitingBytes = measured.IsOnNodeDisk ? _takenBytes - _copiedBytes : 0;
            var riseBytes = Math.Max(0, BytesToKeep(own, heldBytes + waitingBytes, neededBytes) - own.KeptBytes);
            var fits = part * (room.ReserveBytes + waitingBytes + riseBytes) <= room.BytesFor(DiskUse.Write);
            if (!fits && (use != DiskUse.Cleanup || share.CleanupBytes >= room.ReserveBytes / CleanupFraction))
            {
                return new(
                    $"The disk of {room.Owner} has {DiskRoom.Format(room.FreeBytes)} free, and the database \"{database}\" has written "
                        + $"{DiskRoom.Format(share.Bytes)} to the log's archive. The remaining space is reserved for "
                        + "other databases and for backups.",
                    DiskUse.Write,
                    logBytes
                )
                {
                    IsOfArchive = true,
                };
            }

            _shares[database] = (share.Bytes + logBytes, fits ? 0 : share.CleanupBytes + logBytes);
            _largestBytes = Math.Max(_largestBytes, share.Bytes + logBytes);
            Interlocked.Add(ref _takenBytes, logBytes);
            return null;
        }
    }

    /// <summary>Called after each sweep of the archive, with the <see cref="TakenBytes"/> from before it.</summary>
    public void NoteCopied(long takenBytes) => Interlocked.Exchange(ref _copiedBytes, takenBytes);

    /// <summary>Measures the archive and the databases if that is due. Called before each sweep of the archive.</summary>
    public void Measure()
    {
        var copiedBytes = Interlocked.Read(ref _copiedBytes);
        var isNearlyFull = log.Disk.Room.IsNearlyFull || archiveDisk.Measure().IsNearlyFull;
        if (
            _measured.At is { } at
            && _time.GetElapsedTime(at) < (isNearlyFull || _measured.ArchiveBytes == 0 ? _nearlyFullInterval : _interval)
        )
        {
            return;
        }

        // Disks are told apart by size, which needs no platform support. If two have the same size, a little too much space is kept.
        var (archiveCapacity, backupCapacity) = (CapacityOf(options.Folder), CapacityOf(options.BackupFolder));
        long[] sizes = [0, .. databases.Names.Select(databases.ByteCount)];
        var measured = new Measurement(_time.GetTimestamp(), MeasureArchive(), copiedBytes, sizes.Sum(), sizes.Max(), log.Disk.GrowthBytes)
        {
            IsOnNodeDisk = archiveCapacity is null || archiveCapacity == log.Disk.CapacityBytes,
            AreBackupsOnNodeDisk = backupCapacity == log.Disk.CapacityBytes,
            AreBackupsOnArchiveDisk = backupCapacity is not null && backupCapacity == archiveCapacity,
        };
        _measured = measured;
        Shrink(log.EntryBytes + (measured.IsOnNodeDisk ? measured.ArchiveBytes : 0));
        Sweep();
    }

    /// <summary>Updates the room that each disk keeps for the next backup. Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        var measured = _measured;
        var (heldBytes, neededBytes) = DemandOnNodeDisk(measured);
        log.Disk.KeptBytes = BytesToKeep(log.Disk.Room, heldBytes, neededBytes);
        archiveDisk.KeptBytes = measured is { IsOnNodeDisk: false, AreBackupsOnArchiveDisk: true }
            ? BytesToKeep(archiveDisk.Room, EstimateArchive(measured), measured.TotalBytes + GrowthSince(measured))
            : 0;
    }

    /// <summary>
    /// The space that a disk keeps free. A backup must leave one reserve more than a write, and half a reserve is for deletes. A disk never
    /// keeps more free than the archive uses on it, because if the databases have filled the disk, deleting data helps.
    /// </summary>
    private static long BytesToKeep(DiskRoom room, long heldBytes, long neededBytes) =>
        Math.Min(heldBytes, neededBytes + (3 * room.ReserveBytes / 2));

    /// <summary>
    /// What the archive holds on the node's disk, and what the next backup needs there. The log counts too, because it keeps the entries
    /// that the archive has no room for.
    /// </summary>
    private (long HeldBytes, long NeededBytes) DemandOnNodeDisk(Measurement measured)
    {
        var grownBytes = GrowthSince(measured);
        var (copyBytes, backupBytes) = (measured.LargestBytes + grownBytes, measured.TotalBytes + grownBytes);
        return (
            log.EntryBytes + (measured.IsOnNodeDisk ? EstimateArchive(measured) : 0),
            copyBytes + (measured.AreBackupsOnNodeDisk ? backupBytes : 0)
        );
    }

    private long GrowthSince(Measurement measured) => log.Disk.GrowthBytes - measured.GrowthBytes;

    /// <summary>The current size of the archive, as an estimate from a measurement.</summary>
    private long EstimateArchive(Measurement measured) => measured.ArchiveBytes + Interlocked.Read(ref _copiedBytes) - measured.CopiedBytes;

    /// <summary>Reduces all shares in proportion when the archive was pruned, so that old writes stop counting.</summary>
    private void Shrink(long heldBytes)
    {
        lock (_lock)
        {
            var factor = heldBytes / Math.Max(1.0, _shares.Values.Sum(share => share.Bytes));
            if (factor < 1)
            {
                _shares = _shares
                    .Where(share => share.Value.Bytes * factor >= EntryBytes)
                    .ToDictionary(share => share.Key, share => share.Value with { Bytes = (long)(share.Value.Bytes * factor) });
                _largestBytes = (long)(_largestBytes * factor);
            }
        }
    }

    /// <summary>The size of a directory's disk; null if it cannot be measured now.</summary>
    private long? CapacityOf(string? folder)
    {
        try
        {
            return folder is null ? null : log.Disk.Runtime.MeasureDisk(folder).Capacity;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            // The directory does not exist yet, or its network share is missing. The component that owns the directory reports that.
            return null;
        }
    }

    private long MeasureArchive()
    {
        try
        {
            return new DirectoryInfo(options.Folder).EnumerateFiles().Sum(file => file.Exists ? file.Length : 0);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The archiver reports why the directory cannot be read.
            return _measured.ArchiveBytes;
        }
    }

    /// <param name="At">The timestamp of the measurement; null before the first.</param>
    /// <param name="CopiedBytes">The bytes of writes that the archive had copied by then.</param>
    /// <param name="TotalBytes">The size of all databases, which a backup stores in the worst case.</param>
    /// <param name="LargestBytes">The size of the largest database, of which a backup makes a temporary copy.</param>
    /// <param name="GrowthBytes"><see cref="DiskAccount.GrowthBytes"/> at that time.</param>
    private sealed record Measurement(long? At, long ArchiveBytes, long CopiedBytes, long TotalBytes, long LargestBytes, long GrowthBytes)
    {
        public bool IsOnNodeDisk { get; init; }

        public bool AreBackupsOnNodeDisk { get; init; }

        public bool AreBackupsOnArchiveDisk { get; init; }
    }
}
