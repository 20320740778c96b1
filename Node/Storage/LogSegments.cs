using System.Collections.Concurrent;
using System.IO.Hashing;
using DistDb.Node.Machine.Disk;
using static System.Buffers.Binary.BinaryPrimitives;

namespace DistDb.Node.Storage;

/// <summary>
/// Stores an endless stream of bytes in a file of limited size. The stream is divided into numbered segments. Each is in a slot of the
/// file, which is reused once the segment is no longer needed. One thread may write while others read.
/// <code>
/// slot: segment number (8 bytes), checksum (8 bytes), the segment's bytes
/// </code>
/// </summary>
internal sealed class LogSegments
{
    /// <summary>The bytes of the stream in one segment.</summary>
    public const int SegmentBytes = SlotBytes - LabelBytes;

    /// <summary>Small enough that adding a slot delays a write by about a millisecond.</summary>
    private const int SlotBytes = 256 << 10;

    /// <summary>
    /// Linux caches a large write as one unit, and then spends time on all of it for each small write and sync within it.
    /// </summary>
    private const int PageBytes = 4096;

    private const int LabelBytes = 16;

    private static readonly byte[] _zeros = new byte[SlotBytes];

    private readonly DiskFile _file;
    private readonly long _salt;

    // Slots are identified by their offset in the file.
    private readonly ConcurrentDictionary<long, long> _slotOfSegment = [];
    private readonly Queue<long> _freeSlots = [];
    private long _nextSlot;
    private long _firstSegment;

    /// <summary>Finds the segments from the header's start on.</summary>
    public LogSegments(DiskFile file, LogHeader header)
    {
        (_file, _salt, _firstSegment) = (file, header.Salt, SegmentOf(header.Start));
        Span<byte> label = stackalloc byte[LabelBytes];
        for (_nextSlot = LogHeader.ReservedBytes; file.TryRead(_nextSlot, label); _nextSlot += SlotBytes)
        {
            var segment = ReadInt64LittleEndian(label);
            if (segment < _firstSegment || !label.SequenceEqual(Label(segment, _nextSlot)))
            {
                _freeSlots.Enqueue(_nextSlot);
            }
            else if (!_slotOfSegment.TryAdd(segment, _nextSlot))
            {
                throw new InvalidDataException($"it contains segment {segment} twice");
            }
        }
    }

    /// <summary>The position after the last segment that has a slot.</summary>
    public long Limit => (_slotOfSegment.Keys.DefaultIfEmpty(-1).Max() + 1) * SegmentBytes;

    /// <summary>The segment that contains a position of the stream.</summary>
    public static long SegmentOf(long position) => position / SegmentBytes;

    /// <summary>Fills the buffer from a position of the stream. Stops and returns false at a missing segment.</summary>
    public bool TryRead(long position, Span<byte> buffer)
    {
        while (!buffer.IsEmpty)
        {
            var (segment, offset, count) = Locate(position, buffer.Length);
            if (!_slotOfSegment.TryGetValue(segment, out var slot) || !_file.TryRead(slot + LabelBytes + offset, buffer[..count]))
            {
                return false;
            }

            position += count;
            buffer = buffer[count..];
        }

        return true;
    }

    /// <summary>Writes at a position of the stream, without a sync. There must be no gap before it.</summary>
    public void Write(long position, ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            var (segment, offset, count) = Locate(position, bytes.Length);
            if (!_slotOfSegment.TryGetValue(segment, out var slot))
            {
                _slotOfSegment[segment] = slot = _freeSlots.TryDequeue(out var free) ? free : AddSlot(bytes.Length);
            }

            if (offset == 0)
            {
                _file.Write(slot, Label(segment, slot));
            }

            _file.Write(slot + LabelBytes + offset, bytes[..count]);
            position += count;
            bytes = bytes[count..];
        }
    }

    /// <summary>The bytes that can be written from the end of the stream on, without making the file larger.</summary>
    public long RoomAfter(long end) =>
        ((long)_freeSlots.Count * SegmentBytes) + (_slotOfSegment.ContainsKey(SegmentOf(end)) ? SegmentBytes - (end % SegmentBytes) : 0);

    /// <summary>Makes the file larger, until <see cref="RoomAfter"/> is at least this many bytes.</summary>
    /// <exception cref="DiskFullException">The disk has no room for all of them.</exception>
    public void Extend(long end, long bytes)
    {
        if (bytes - RoomAfter(end) is > 0 and var missing)
        {
            // The file rarely shrinks, so it must not grow for an entry that is refused in the end.
            _file.Disk.Require(missing, DiskScope.Current.Use);
        }

        while (RoomAfter(end) < bytes)
        {
            _freeSlots.Enqueue(AddSlot(bytes));
        }
    }

    /// <summary>Frees the slots of all segments before that of a position.</summary>
    public void Recycle(long start)
    {
        for (; _firstSegment < SegmentOf(start); _firstSegment++)
        {
            if (_slotOfSegment.TryRemove(_firstSegment, out var slot))
            {
                _freeSlots.Enqueue(slot);
            }
        }
    }

    private static (long Segment, int Offset, int Count) Locate(long position, int length)
    {
        var offset = (int)(position % SegmentBytes);
        return (SegmentOf(position), offset, Math.Min(length, SegmentBytes - offset));
    }

    /// <summary>Extends the file. Zeros are written, because syncs of space that is only reserved must also write metadata.</summary>
    /// <param name="neededBytes">The size of the write that needs the slot. Those that follow are probably similar.</param>
    private long AddSlot(long neededBytes)
    {
        var (slot, pieceBytes) = (_nextSlot, neededBytes < SlotBytes ? PageBytes : SlotBytes);
        CountedFile.Write(_file.Disk, SlotBytes, () =>
        {
            for (var at = 0; at < SlotBytes; at += pieceBytes)
            {
                _file.Write(slot + at, _zeros.AsSpan(0, pieceBytes));
            }
        });
        _nextSlot += SlotBytes;
        return slot;
    }

    private byte[] Label(long segment, long slot)
    {
        var label = new byte[LabelBytes];
        WriteInt64LittleEndian(label, segment);
        WriteUInt64LittleEndian(label.AsSpan(8), XxHash3.HashToUInt64(label.AsSpan(0, 8), _salt + slot));
        return label;
    }
}
