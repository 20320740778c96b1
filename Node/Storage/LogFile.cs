using System.IO.Hashing;
using static System.Buffers.Binary.BinaryPrimitives;

namespace DistDb.Node.Storage;

/// <summary>
/// A file of records, each appended atomically with one sync (docs/design/log.md). Positions refer to the stream of
/// <see cref="LogSegments"/>, so they are never reused. One thread may write while others read.
/// <code>
/// frame: low 4 bytes of its position, length of the record (4), checksum of the record (8), checksum of these fields (8), record
/// </code>
/// </summary>
internal sealed class LogFile : IDisposable
{
    /// <summary>The bytes of a frame before its record.</summary>
    public const int FrameHeaderBytes = 24;

    private readonly DiskFile _file;
    private readonly LogSegments _segments;
    private LogHeader _header;
    private long _start;
    private long _end;

    // False after a failed write, because the content of the disk is then unknown.
    private bool _isWritable;

    /// <summary>Reads and checks all records, and ignores an incomplete last one. Owns the file, also if this fails.</summary>
    /// <param name="file">A file from <see cref="Create"/>.</param>
    /// <param name="replay">Receives the position of each frame, and its record.</param>
    /// <exception cref="InvalidDataException">The file is damaged.</exception>
    /// <exception cref="NotSupportedException">The file has another format.</exception>
    /// <exception cref="IOException">The disk failed.</exception>
    public LogFile(DiskFile file, Action<long, byte[]> replay)
    {
        _file = file;
        try
        {
            _header = LogHeader.Read(file);
            _segments = new(file, _header);
            _start = _end = _header.Start;
            Recover(replay);
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>Writes a file with the given records, and syncs it. Replaces an existing file, but not atomically.</summary>
    /// <exception cref="IOException">The disk failed.</exception>
    public static void Create(string path, IEnumerable<ReadOnlyMemory<byte>> records, long format = LogHeader.CompatibleFormat)
    {
        File.WriteAllBytes(path, new byte[LogHeader.ReservedBytes]);
        using var file = new DiskFile(path);
        var header = new LogHeader(0, (long)file.Disk.Runtime.NextRandom(), 0, 0) { Format = format };
        var segments = new LogSegments(file, header);
        foreach (var record in records)
        {
            header = header with { End = WriteFrame(segments, header.Salt, header.End, record.Span) };
        }

        header.Write(file);
        file.Sync();
    }

    /// <summary>Appends a record, and syncs it.</summary>
    /// <returns>The position of its frame.</returns>
    /// <exception cref="IOException">The disk failed. The file cannot be written until it is opened again.</exception>
    public long Append(ReadOnlySpan<byte> record)
    {
        BeginWrite();

        // The header must reach into the newest segment, so that the loss of that segment is not mistaken for the end of the log.
        if (IsInLaterSegment(_start, _header.Start) || IsInLaterSegment(_end - 1, _header.End - 1))
        {
            UpdateHeader();
        }

        var position = _end;
        _end = WriteFrame(_segments, _header.Salt, position, record);
        _file.Sync();

        // Only now is it certain that no recovery will start in these segments.
        _segments.Recycle(_header.Start);
        _isWritable = true;
        return position;
    }

    /// <inheritdoc cref="LogHeader.Format"/>
    public long Format => _header.Format;

    /// <summary>Changes to a newer format if necessary, and syncs that.</summary>
    /// <inheritdoc cref="Append" path="/exception"/>
    public void RaiseFormat(long format)
    {
        if (Format < format)
        {
            BeginWrite();
            _header = _header with { Format = format };
            UpdateHeader();
            _file.Sync();
            _isWritable = true;
        }
    }

    /// <inheritdoc cref="LogSegments.RoomAfter"/>
    public long Room => _segments.RoomAfter(_end);

    /// <inheritdoc cref="LogSegments.Extend"/>
    public void Extend(long bytes) => _segments.Extend(_end, bytes);

    /// <summary>Allows the space of all frames before this one to be reused. They may still be replayed after a crash.</summary>
    public void DiscardBefore(long frame) => _start = frame;

    /// <summary>Reads a part of a record without checking it; false if it is missing.</summary>
    /// <exception cref="IOException">The disk failed.</exception>
    public bool TryRead(long position, Span<byte> buffer) => _segments.TryRead(position, buffer);

    /// <summary>Records the end of the log, so that later damage to the last record is not mistaken for a torn write.</summary>
    public void Dispose()
    {
        try
        {
            if (_isWritable && _end > _header.End)
            {
                UpdateHeader();
                _file.Sync();
            }
        }
        catch (IOException)
        {
            // All records are on disk, and the next start finds their end as after a crash.
        }
        finally
        {
            _isWritable = false;
            _file.Dispose();
        }
    }

    private static bool IsInLaterSegment(long position, long other) => LogSegments.SegmentOf(position) > LogSegments.SegmentOf(other);

    /// <summary>Returns the position after the frame.</summary>
    private static long WriteFrame(LogSegments segments, long salt, long position, ReadOnlySpan<byte> record)
    {
        Span<byte> header = stackalloc byte[FrameHeaderBytes];
        WriteUInt32LittleEndian(header, (uint)position);
        WriteInt32LittleEndian(header[4..], record.Length);
        WriteUInt64LittleEndian(header[8..], XxHash3.HashToUInt64(record, salt));
        WriteUInt64LittleEndian(header[16..], XxHash3.HashToUInt64(header[..16], salt + position));
        segments.Write(position, header);
        segments.Write(position + FrameHeaderBytes, record);
        return position + FrameHeaderBytes + record.Length;
    }

    private void Recover(Action<long, byte[]> replay)
    {
        (long Position, byte[] Record) last = (_end, []);
        while (ReadRecord(_end) is { } record)
        {
            last = (_end, record);
            replay(_end, record);
            _end += FrameHeaderBytes + record.Length;
        }

        // A frame is written only after the previous one was synced. So if another one follows, this is not a torn write.
        if (_end < _header.End || HasFrameAfter(_end))
        {
            throw new InvalidDataException($"the record at position {_end} is corrupted");
        }

        // The last writes may exist only in the operating system's cache. If their sync failed, Linux does not write them again by itself.
        if (_end > _header.End)
        {
            WriteFrame(_segments, _header.Salt, last.Position, last.Record);
        }

        // Otherwise the next torn write could complete this one, if both have equal bytes in a sector.
        Span<byte> torn = stackalloc byte[FrameHeaderBytes];
        if (_segments.TryRead(_end, torn) && torn.ContainsAnyExcept((byte)0))
        {
            torn.Clear();
            _segments.Write(_end, torn);
        }

        _header.Write(_file);
        _file.Sync();
        _isWritable = true;
    }

    /// <summary>Returns null if there is no complete, valid frame.</summary>
    private byte[]? ReadRecord(long position)
    {
        Span<byte> header = stackalloc byte[FrameHeaderBytes];
        if (!_segments.TryRead(position, header) || !IsFrameHeader(header, position))
        {
            return null;
        }

        var record = new byte[ReadInt32LittleEndian(header[4..])];
        return
            _segments.TryRead(position + FrameHeaderBytes, record)
            && ReadUInt64LittleEndian(header[8..]) == XxHash3.HashToUInt64(record, _header.Salt)
            ? record
            : null;
    }

    private bool HasFrameAfter(long position)
    {
        var buffer = new byte[LogSegments.SegmentBytes + FrameHeaderBytes];
        var limit = _segments.Limit;
        for (var start = LogSegments.SegmentOf(position) * LogSegments.SegmentBytes; start < limit; start += LogSegments.SegmentBytes)
        {
            // Where a segment is missing, the buffer keeps other bytes, which are not valid at these positions.
            _ = _segments.TryRead(start, buffer);
            for (var i = (int)Math.Max(0, position + 1 - start); i < LogSegments.SegmentBytes; i++)
            {
                if (buffer[i] == (byte)(start + i) && IsFrameHeader(buffer.AsSpan(i), start + i))
                {
                    return true;
                }
            }
        }

        return false;
    }

    private bool IsFrameHeader(ReadOnlySpan<byte> bytes, long position) =>
        ReadUInt32LittleEndian(bytes) == (uint)position
        && ReadUInt64LittleEndian(bytes[16..]) == XxHash3.HashToUInt64(bytes[..16], _header.Salt + position);

    /// <summary>The caller makes the file writable again when its write has succeeded.</summary>
    private void BeginWrite()
    {
        if (!_isWritable)
        {
            throw new IOException("An earlier write has failed.");
        }

        _isWritable = false;
    }

    private void UpdateHeader()
    {
        _header = _header with { Generation = _header.Generation + 1, Start = _start, End = _end };
        _header.Write(_file);
    }
}
