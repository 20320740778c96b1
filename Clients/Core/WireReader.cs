using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Text;

namespace DistDb.Data.Core;

/// <summary>
/// Reads the formats of <see cref="WireWriter"/>. Checks all bounds, so damaged or malicious input only causes an
/// <see cref="InvalidDataException"/>.
/// </summary>
internal ref struct WireReader(ReadOnlySpan<byte> bytes)
{
    private readonly ReadOnlySpan<byte> _bytes = bytes;
    private int _position;

    public delegate T ItemReader<T>(ref WireReader reader);

    /// <summary>True when all bytes were read.</summary>
    public readonly bool AtEnd => BytesLeft == 0;

    public readonly int BytesLeft => _bytes.Length - _position;

    public byte ReadByte() => Take(1)[0];

    public bool ReadBool() =>
        ReadByte() switch
        {
            0 => false,
            1 => true,
            var other => throw new InvalidDataException($"Invalid boolean value {other}."),
        };

    public ulong ReadUnsigned()
    {
        ulong value = 0;
        for (var shift = 0; shift < 64; shift += 7)
        {
            var group = ReadByte();
            value |= (ulong)(group & 0x7f) << shift;
            if (group < 0x80)
            {
                return value;
            }
        }

        throw new InvalidDataException("An integer has more than ten bytes.");
    }

    public long ReadSigned()
    {
        var value = ReadUnsigned();
        return (long)(value >> 1) ^ -(long)(value & 1);
    }

    /// <summary>
    /// Reads a count of items that take at least one byte each. A damaged count therefore cannot request more memory than there is input.
    /// </summary>
    public int ReadCount()
    {
        var count = ReadUnsigned();
        return count <= (ulong)BytesLeft ? (int)count : throw TooFew(count, BytesLeft);
    }

    public int ReadInt32()
    {
        var value = ReadSigned();
        return value is >= int.MinValue and <= int.MaxValue
            ? (int)value
            : throw new InvalidDataException($"{value} does not fit in 32 bits.");
    }

    public ulong ReadFixed64() => BinaryPrimitives.ReadUInt64LittleEndian(Take(8));

    public string ReadText() => Encoding.UTF8.GetString(Take(ReadCount()));

    /// <summary>Reads a value of <see cref="WireWriter.WriteOptionalText"/>.</summary>
    public string? ReadOptionalText() => ReadBool() ? ReadText() : null;

    /// <summary>Reads a list of <see cref="WireWriter.WriteList"/>.</summary>
    public T[] ReadList<T>(ItemReader<T> read)
    {
        var items = new T[ReadCount()];
        for (var i = 0; i < items.Length; i++)
        {
            items[i] = read(ref this);
        }

        return items;
    }

    public string[] ReadTexts() => ReadList((ref r) => r.ReadText());

    public byte[] ReadBytes() => Take(ReadCount()).ToArray();

    public SqlValue ReadValue() =>
        (SqlValueKind)ReadByte() switch
        {
            SqlValueKind.Null => SqlValue.Null,
            SqlValueKind.Integer => SqlValue.From(ReadSigned()),
            SqlValueKind.Real => SqlValue.From(BitConverter.UInt64BitsToDouble(ReadFixed64())),
            SqlValueKind.Text => SqlValue.FromUtf8(Take(ReadCount())),
            SqlValueKind.Blob => SqlValue.From(ReadBytes()),
            var kind => throw Unknown(kind),
        };

    public SqlValue[] ReadValues(int count)
    {
        var values = new SqlValue[count];
        for (var i = 0; i < values.Length; i++)
        {
            values[i] = ReadValue();
        }

        return values;
    }

    /// <summary>Reads a value without copying it.</summary>
    /// <param name="kind">Its kind.</param>
    /// <param name="number">An integer, or the bits of a real; otherwise 0.</param>
    /// <returns>The bytes of a text or a blob; otherwise none.</returns>
    public ReadOnlySpan<byte> ReadRawValue(out SqlValueKind kind, out long number)
    {
        kind = (SqlValueKind)ReadByte();
        number = kind switch
        {
            SqlValueKind.Integer => ReadSigned(),
            SqlValueKind.Real => (long)ReadFixed64(),
            SqlValueKind.Null or SqlValueKind.Text or SqlValueKind.Blob => 0,
            _ => throw Unknown(kind),
        };
        return kind is SqlValueKind.Text or SqlValueKind.Blob ? Take(ReadCount()) : [];
    }

    /// <summary>Reads a value of <see cref="WireWriter.WriteCounters"/>.</summary>
    public SessionCounters ReadCounters()
    {
        var has = ReadByte();
        return new((has & 1) != 0 ? ReadSigned() : null, (has & 2) != 0 ? ReadSigned() : null)
        {
            TotalChanges = (has & 4) != 0 ? ReadSigned() : null,
        };
    }

    /// <summary>Reads a fixed number of bytes without a length prefix.</summary>
    public ReadOnlySpan<byte> ReadRaw(int count) => Take(count);

    // A method that formats a message is not inlined, and these run for each value.
    private static InvalidDataException TooFew(ulong count, int left) => new($"{count} bytes are required, but only {left} remain.");

    private static InvalidDataException Unknown(SqlValueKind kind) => new($"Unknown value kind {kind}.");

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ReadOnlySpan<byte> Take(int count)
    {
        var taken = count <= BytesLeft ? _bytes.Slice(_position, count) : throw TooFew((ulong)count, BytesLeft);
        _position += count;
        return taken;
    }
}
