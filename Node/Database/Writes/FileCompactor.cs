using DistDb.Node.Engine;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Returns free pages of a database file to the operating system, in short steps between log entries. The last pages of the file are moved
/// into the free pages, so the rows, their rowids and their order stay the same.
/// </summary>
internal sealed class FileCompactor(Connection connection, WriterTransaction transaction, int freePercentMax)
{
    /// <summary>Fewer free pages are not worth the work: 1 MiB.</summary>
    private const int FreePagesMin = 256;

    /// <summary>About the most that one release writes to the write-ahead log: four pages for each of the 16 that it moves.</summary>
    private const int ReleaseBytes = 16 * 4 * 4096;

    private static readonly TimeSpan _stepMax = TimeSpan.FromMilliseconds(5);

    private readonly InternalStatement _countFree = connection.KeepInternal("PRAGMA freelist_count");
    private readonly InternalStatement _countAll = connection.KeepInternal("PRAGMA page_count");
    private readonly InternalStatement _release = connection.KeepInternal("PRAGMA incremental_vacuum(16)");

    private bool _isRunning;

    /// <summary>Requests that all free pages be released as soon as possible, however few there are.</summary>
    public void Request() => _isRunning = true;

    /// <summary>Whether free pages should be released. On a nearly full disk, the percentage of free pages does not matter.</summary>
    public bool IsDue()
    {
        var free = _countFree.ReadInteger();
        var percentMax = connection.Disk.Room.BytesFor(DiskUse.Temporary) > 0 ? freePercentMax : 0;
        _isRunning =
            free > 0 && (_isRunning || (free >= connection.Disk.Scale(FreePagesMin) && free * 100 > _countAll.ReadInteger() * percentMax));
        return _isRunning;
    }

    /// <summary>Releases free pages for a few milliseconds. No entry may be open.</summary>
    /// <returns>False if the disk has no room even for that.</returns>
    public bool Run()
    {
        var (started, fits) = (connection.Runtime.Time.GetTimestamp(), true);

        // If only time limited a step, it would never fit on a fast machine with a full disk, which needs it most.
        var releasesLeft = Math.Max(1, connection.Disk.Room.BytesFor(DiskUse.Replay) / ReleaseBytes);
        using (new DiskScope(DiskUse.Replay))
        {
            try
            {
                while (releasesLeft-- > 0 && _countFree.ReadInteger() > 0 && connection.Runtime.Time.GetElapsedTime(started) < _stepMax)
                {
                    _release.Run();
                }

                transaction.Commit();
            }
            catch (StorageFailedException e) when (e.IsDiskFull)
            {
                transaction.Rollback();
                fits = false;
            }
        }

        transaction.Begin();
        return fits;
    }
}
