using DistDb.Node.Engine;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Keeps a database's write-ahead log small. SQLite restarts the log only at a moment when no read uses it, so reads that overlap, even
/// short ones, make it grow forever (https://sqlite.org/wal.html#avoiding_excessively_large_wal_files). Members that do checkpoints require
/// that no transaction is open.
/// </summary>
internal sealed class WriteAheadLog(Connection connection)
{
    private const int PageBytes = 4096;

    /// <summary>
    /// A database that is closed between writes reads its write-ahead log every time it is opened, so such a log is checkpointed at this
    /// many pages.
    /// </summary>
    private const int ReopenedPagesMax = 100;

    /// <summary>How long writes wait for reads to end, in each of the <see cref="RestartRounds"/>. Most take a millisecond.</summary>
    private const int RoundMs = 50;

    /// <summary>
    /// The first round ends the reads of older commits, so that the checkpoint can complete. The second ends the reads that began during
    /// the first. Reads that begin after the checkpoint do not use the log, so the third succeeds unless another program is reading.
    /// </summary>
    private const int RestartRounds = 3;

    /// <summary>
    /// The log size, in pages, at which a commit also runs a checkpoint. That delays the commit, and with SQLite's default of 1,000 it
    /// would delay more than one write in a hundred. The size is random, so that the nodes do not all checkpoint at the same entry, which
    /// would slow down every majority.
    /// </summary>
    private readonly int _checkpointPages = 3_000 + (int)connection.Runtime.NextRandom(2_000);

    // The sizes of the log and the database at the first checkpoint since the log last restarted, and the excess at which the next restart
    // attempt is due; null before the first attempt.
    private (long RestartCount, long Bytes, long DatabaseBytes)? _due;
    private long? _retryAtBytes;

    // Whether the log has pages from before the connection was opened, and whether all its pages were copied to the database file.
    private bool _isInherited = connection.Meter.WalBytes > 0;
    private bool _isCopied;

    /// <summary>The size of the log's file. Thread safe.</summary>
    public long ByteCount => connection.Meter.WalBytes;

    /// <summary>Whether reads have kept the log from restarting for so long that <see cref="Restart"/> is due.</summary>
    public bool IsHeldUp => ExcessBytes >= (_retryAtBytes ?? connection.WalBytesKept);

    /// <summary>
    /// Whether the log has been held up for so long that clients' reads must be aborted, because the log could hold the whole database by
    /// now. The database's earlier size counts: inserts make it grow along with the log, which would then never catch up with it.
    /// </summary>
    public bool IsTooLarge => ExcessBytes >= _due?.DatabaseBytes || ThreatensDisk;

    /// <summary>Whether the disk has so little room left for the log that even backups, snapshots and comparisons must end.</summary>
    public bool ThreatensDisk => ExcessBytes >= connection.Disk.Room.BytesFor(DiskUse.Temporary);

    /// <summary>Whether the log's file is larger than it needs to be. On a nearly full disk, any size is too large.</summary>
    public bool HasUnusedSpace =>
        connection.Meter.WalBytes > (connection.Disk.Room.BytesFor(DiskUse.Temporary) > 0 ? connection.WalBytesKept : 0);

    /// <summary>
    /// Whether the database may be closed now. Without checksums, it stays open until its next checkpoint. In a closed file with a log,
    /// only checksums can show whether another program has written to the file or has merely checkpointed the log.
    /// </summary>
    public bool MayClose => !HasUncopiedPages || connection.HasChecksums;

    private bool HasUncopiedPages => !_isCopied && ByteCount > 0;

    private long UsedBytes => (long)connection.WalPageCount * PageBytes;

    /// <summary>The bytes that were added since the log should have restarted. A single large write does not count as excess.</summary>
    private long ExcessBytes => _due is var (count, bytes, _) && count == connection.Meter.RestartCount ? UsedBytes - bytes : 0;

    /// <summary>Runs a checkpoint after a commit if one is due. SQLite's automatic checkpoints would ignore a failed sync.</summary>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public void Committed()
    {
        _isCopied = false;
        if (_due?.RestartCount != connection.Meter.RestartCount)
        {
            (_due, _retryAtBytes) = (null, null);
        }

        if (connection.WalPageCount >= connection.Disk.Scale(_checkpointPages))
        {
            _due ??= (connection.Meter.RestartCount, UsedBytes, connection.Meter.CommittedBytes);
            _ = Checkpoint();
        }
        else if (_isInherited && connection.WalPageCount >= ReopenedPagesMax)
        {
            _ = Checkpoint();
        }
    }

    /// <summary>Copies the committed pages into the database, and truncates the log's file if it <see cref="HasUnusedSpace"/>.</summary>
    /// <inheritdoc cref="Connection.Checkpoint" path="/returns"/>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public bool Checkpoint()
    {
        _isInherited = false;
        return _isCopied = connection.Checkpoint(truncateWithinMs: HasUnusedSpace ? 0 : null);
    }

    /// <summary>Prepares to close the connection without a sync. Returns whether the log is kept because it has uncopied pages.</summary>
    public bool KeepAtClose()
    {
        var stays = HasUncopiedPages;
        if (stays)
        {
            connection.KeepWalAtClose();
        }

        return stays;
    }

    /// <summary>Empties the log, which delays the lane by at most 150 ms plus the time of the checkpoint.</summary>
    /// <param name="markReads">Returns an action that ends the reads which are running now; null if no read may be ended.</param>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public void Restart(Func<Action>? markReads)
    {
        // On a busy machine, aborted reads may take longer to finish than the rounds last, so the next attempt comes sooner.
        _retryAtBytes = markReads is null
            ? Math.Min(ExcessBytes + connection.WalBytesKept, _due?.DatabaseBytes ?? long.MaxValue)
            : ExcessBytes + (connection.WalBytesKept / 4);
        for (var round = 1; round <= (markReads is null ? 1 : RestartRounds); round++)
        {
            var endReads = round < RestartRounds ? markReads?.Invoke() : null;
            _ = connection.Checkpoint(truncateWithinMs: RoundMs);
            if (connection.Meter.WalBytes == 0)
            {
                return;
            }

            endReads?.Invoke();
        }
    }
}
