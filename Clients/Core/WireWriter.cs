using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Text;

namespace DistDb.Data.Core;

/// <summary>
/// Writes the binary formats of the log, the peer messages, the change log and the provider's calls. Integers are varints of seven-bit
/// groups, least significant first (signed ones in zigzag encoding); text and bytes have a length prefix. <see cref="WireReader"/> reads
/// them.
/// </summary>
internal sealed class WireWriter
{
    // Up to this size, the buffer doubles when it grows. Above it, the buffer grows by an eighth, because a large value is usually followed
    // by little data.
    private const int DoubledBytesMax = 1 << 20;

    private byte[] _bytes = new byte[256];

    public int BytesWritten { get; private set; }

    /// <summary>The size of the buffer, in bytes.</summary>
    public int Capacity => _bytes.Length;

    /// <summary>The bytes written so far; valid until the next write.</summary>
    public ReadOnlyMemory<byte> Written => _bytes.AsMemory(0, BytesWritten);

    /// <summary>A copy of the bytes written so far.</summary>
    public byte[] ToArray() => Written.ToArray();

    /// <summary>Discards all bytes, but keeps the buffer.</summary>
    public void Clear() => BytesWritten = 0;

    /// <summary>Keeps only the first <paramref name="count"/> bytes.</summary>
    public void CutTo(int count)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan((uint)count, (uint)BytesWritten, nameof(count));
        BytesWritten = count;
    }

    public void DropFirst(int count)
    {
        Written.Span[count..].CopyTo(_bytes);
        BytesWritten -= count;
    }

    public void WriteByte(byte value)
    {
        Reserve(1)[0] = value;
        BytesWritten++;
    }

    public void WriteBool(bool value) => WriteByte(value ? (byte)1 : (byte)0);

    public void WriteUnsigned(ulong value)
    {
        var span = Reserve(10);
        var count = 0;
        while (value >= 0x80)
        {
            span[count++] = (byte)(value | 0x80);
            value >>= 7;
        }

        span[count++] = (byte)value;
        BytesWritten += count;
    }

    public void WriteSigned(long value) => WriteUnsigned((ulong)((value << 1) ^ (value >> 63)));

    public void WriteFixed64(ulong value)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(Reserve(8), value);
        BytesWritten += 8;
    }

    public void WriteText(ReadOnlySpan<char> value)
    {
        var count = Encoding.UTF8.GetByteCount(value);
        WriteUnsigned((ulong)count);
        BytesWritten += Encoding.UTF8.GetBytes(value, Reserve(count));
    }

    /// <summary>Writes the number of items, followed by the items.</summary>
    public void WriteList<T>(IReadOnlyList<T> items, Action<WireWriter, T> write)
    {
        WriteUnsigned((ulong)items.Count);
        for (var i = 0; i < items.Count; i++)
        {
            write(this, items[i]);
        }
    }

    public void WriteTexts(IReadOnlyList<string> values) => WriteList(values, (w, value) => w.WriteText(value));

    /// <summary>Writes whether there is a text, followed by the text.</summary>
    public void WriteOptionalText(string? value)
    {
        WriteBool(value is not null);
        if (value is not null)
        {
            WriteText(value);
        }
    }

    public void WriteBytes(ReadOnlySpan<byte> value)
    {
        WriteUnsigned((ulong)value.Length);
        WriteRaw(value);
    }

    /// <summary>Writes the kind of a value, followed by its content.</summary>
    public void WriteValue(SqlValue value)
    {
        WriteByte((byte)value.Kind);
        switch (value.Kind)
        {
            case SqlValueKind.Null:
                break;
            case SqlValueKind.Integer:
                WriteSigned(value.Integer);
                break;
            case SqlValueKind.Real:
                WriteFixed64(BitConverter.DoubleToUInt64Bits(value.Real));
                break;
            case SqlValueKind.Text:
                WriteText(value.Text);
                break;
            case SqlValueKind.Blob:
                WriteBytes(value.Blob);
                break;
            default:
                throw new ArgumentException("The value has an unknown kind.", nameof(value));
        }
    }

    /// <summary>Writes the number of values, followed by the values.</summary>
    public void WriteValues(IReadOnlyList<SqlValue> values)
    {
        WriteUnsigned((ulong)values.Count);
        if (values is PackedValues packed)
        {
            WriteRaw(packed.Bytes);
            return;
        }

        for (var i = 0; i < values.Count; i++)
        {
            WriteValue(values[i]);
        }
    }

    /// <summary>Writes which counters are known (1: the rowid, 2: the changes, 4: the total), followed by those.</summary>
    public void WriteCounters(SessionCounters counters)
    {
        WriteByte(
            (byte)(
                (counters.LastInsertRowid is null ? 0 : 1) | (counters.Changes is null ? 0 : 2) | (counters.TotalChanges is null ? 0 : 4)
            )
        );
        if (counters.LastInsertRowid is { } rowid)
        {
            WriteSigned(rowid);
        }

        if (counters.Changes is { } changes)
        {
            WriteSigned(changes);
        }

        if (counters.TotalChanges is { } total)
        {
            WriteSigned(total);
        }
    }

    /// <summary>Writes the bytes without a length prefix.</summary>
    public void WriteRaw(ReadOnlySpan<byte> value)
    {
        value.CopyTo(Reserve(value.Length));
        BytesWritten += value.Length;
    }

    /// <summary>Replaces bytes that were already written, for example with a length that is known only at the end.</summary>
    public void Overwrite(int start, ReadOnlySpan<byte> value) => value.CopyTo(_bytes.AsSpan(start, BytesWritten - start));

    /// <summary>Returns space for at least <paramref name="count"/> more bytes.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private Span<byte> Reserve(int count)
    {
        if (_bytes.Length - BytesWritten < count)
        {
            Grow((long)BytesWritten + count);
        }

        return _bytes.AsSpan(BytesWritten);
    }

    private void Grow(long needed)
    {
        var doubled = 2L * _bytes.Length;
        var wanted = Math.Max(needed + (needed / 8), doubled <= DoubledBytesMax ? doubled : 0);
        Array.Resize(ref _bytes, (int)Math.Max(needed, Math.Min(Array.MaxLength, wanted)));
    }
}
