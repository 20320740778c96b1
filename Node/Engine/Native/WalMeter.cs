using System.Buffers.Binary;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Engine.Native;

/// <summary>
/// Counts what one connection writes to a database and its WAL. A new page needs disk space twice: now in the WAL, and later in the
/// database. The meter charges both at once, so that a checkpoint always has room. It reads the page numbers from the WAL's frame headers
/// (https://sqlite.org/fileformat.html#wal_file_format). Only the connection's thread may use it.
/// </summary>
internal sealed class WalMeter(DiskAccount disk)
{
    private const int FrameHeaderBytes = 24;
    private const int PageBytesMin = 512;

    private long _fileBytes;

    // The size that a checkpoint would give the file if the open transaction were committed; 0 if this connection has not changed it.
    private long _contentBytes;
    private long _committedBytes;
    private long _owedBytes;

    // From the last frame header, until its page is written: the page number and, for a commit frame, the database's page count.
    private (uint Page, uint PageCount) _frame;

    // For the open transaction: the end offset of its writes to the WAL, and the disk space that it has been charged.
    private long _writtenEnd;
    private long _takenBytes;

    // The sizes of the WAL and the database when the transaction began; null if the connection does not report its transactions.
    private (long WalBytes, long CommittedBytes)? _begin;
    private bool _hasCommitted;

    /// <summary>The size of the log's file.</summary>
    public long WalBytes { get; private set; }

    /// <summary>The size of the database as of the last commit, with the pages that are only in the log.</summary>
    public long CommittedBytes => _committedBytes == 0 ? _fileBytes : _committedBytes;

    /// <summary>The bytes that the open transaction has written so far. SQLite writes changed pages when its cache is full.</summary>
    public long TransactionBytes { get; private set; }

    /// <summary>How often SQLite has restarted the log from its beginning.</summary>
    public long RestartCount { get; private set; }

    /// <summary>A write of a page beyond this size of the database fails, and sets <see cref="IsTooLarge"/>.</summary>
    public long DatabaseBytesMax { get; set; } = long.MaxValue;

    /// <summary>Whether <see cref="DatabaseBytesMax"/> was exceeded. The caller clears it.</summary>
    public bool IsTooLarge { get; set; }

    /// <summary>
    /// Between two transactions: the size to which the log's file can be truncated, if the previous one made it grow and was rolled back;
    /// or null.
    /// </summary>
    public long? WalBytesBeforeRollback => !_hasCommitted && _begin?.WalBytes < WalBytes ? _begin?.WalBytes : null;

    /// <summary>Notes that a write transaction has begun, so that the previous one has ended, and no longer holds any room.</summary>
    public void BeginTransaction()
    {
        if (_writtenEnd > 0)
        {
            // In this order, or a waiting restore could find neither the room nor its holder.
            SetContent(_committedBytes);
            disk.CountTransaction(-_takenBytes, -TransactionBytes, Math.Max(0, CommittedBytes - _begin?.CommittedBytes ?? 0));
        }

        (_writtenEnd, _takenBytes, TransactionBytes, _hasCommitted) = (0, 0, 0, false);
        _begin = (WalBytes, CommittedBytes);
    }

    /// <summary>Counts a write to the log. False if it must fail.</summary>
    /// <param name="bytes">The log's header, a frame's header, or a page.</param>
    /// <param name="offset">Their position.</param>
    public bool TryWriteWal(ReadOnlySpan<byte> bytes, long offset, long newBytes, DiskScope scope)
    {
        var (page, pageCount) = bytes.Length >= PageBytesMin ? _frame : default;
        _frame =
            bytes.Length == FrameHeaderBytes
                ? (BinaryPrimitives.ReadUInt32BigEndian(bytes), BinaryPrimitives.ReadUInt32BigEndian(bytes[4..]))
                : default;
        RestartCount += offset == 0 ? 1 : 0;
        var end = (long)Math.Max(page, pageCount) * bytes.Length;
        if (end > DatabaseBytesMax)
        {
            IsTooLarge = true;
            return false;
        }

        // A page that the transaction has written before is overwritten in place.
        var growth = Math.Max(0, end - Math.Max(_contentBytes, _fileBytes));
        var spent = growth + (offset + bytes.Length > _writtenEnd ? bytes.Length : 0);
        _writtenEnd = Math.Max(_writtenEnd, offset + bytes.Length);
        if (!scope.TrySpend(disk, spent, newBytes + growth))
        {
            return false;
        }

        if (_begin is not null)
        {
            var taken = scope.RoomWait is null ? newBytes + growth : 0;
            TransactionBytes += spent;
            _takenBytes += taken;
            disk.CountTransaction(taken, spent);
        }

        if (pageCount > 0)
        {
            (_committedBytes, _hasCommitted) = ((long)pageCount * bytes.Length, true);
        }

        SetContent(pageCount > 0 ? _committedBytes : Math.Max(_contentBytes, end));
        return true;
    }

    /// <summary>Counts the bytes by which the database's file is about to grow. False if they do not fit.</summary>
    public bool TryExtendDatabase(long newBytes, DiskScope scope) =>
        newBytes <= _owedBytes || scope.TrySpend(disk, newBytes - _owedBytes, newBytes - _owedBytes);

    /// <summary>Notes the size of the log's file, or of the database's.</summary>
    public void SetLength(bool isWal, long bytes)
    {
        (WalBytes, _fileBytes) = isWal ? (bytes, _fileBytes) : (WalBytes, bytes);
        SetContent(_contentBytes);
    }

    /// <summary>Notes that the log's file, or the database's, was closed.</summary>
    public void Close()
    {
        SetContent(0);
        disk.CountTransaction(-_takenBytes, -TransactionBytes);
        (_takenBytes, TransactionBytes, _committedBytes) = (0, 0, 0);
    }

    private void SetContent(long bytes)
    {
        _contentBytes = bytes;
        if (Math.Max(0, bytes - _fileBytes) is var owed && owed != _owedBytes)
        {
            disk.Owe(owed - _owedBytes);
            _owedBytes = owed;
        }
    }
}
