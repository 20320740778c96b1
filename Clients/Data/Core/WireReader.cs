using System.Buffers.Binary;
using System.Text;

namespace DistDb.Data.Core;

/// <summary>
/// Reads the formats of <see cref="WireWriter"/>. Checks all bounds, so damaged or malicious input only causes an
/// <see cref="InvalidDataException"/>.
/// </summary>
internal ref struct WireReader(ReadOnlySpan<byte> bytes)
{
    private ReadOnlySpan<byte> _rest = bytes;

    /// <summary>True when all bytes were read.</summary>
    public readonly bool AtEnd => _rest.IsEmpty;

    /// <summary>The number of unread bytes.</summary>
    public readonly int BytesLeft => _rest.Length;

    public byte ReadByte()
    {
        var value = Take(1)[0];
        return value;
    }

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
        return count <= (ulong)_rest.Length
            ? (int)count
            : throw new InvalidDataException($"The count {count} exceeds the remaining {_rest.Length} bytes.");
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

    public string[] ReadTexts()
    {
        var values = new string[ReadCount()];
        for (var i = 0; i < values.Length; i++)
        {
            values[i] = ReadText();
        }

        return values;
    }

    public byte[] ReadBytes() => Take(ReadCount()).ToArray();

    /// <summary>Reads a value of <see cref="WireWriter.WriteValue"/>.</summary>
    public SqlValue ReadValue() =>
        (SqlValueKind)ReadByte() switch
        {
            SqlValueKind.Null => SqlValue.Null,
            SqlValueKind.Integer => SqlValue.From(ReadSigned()),
            SqlValueKind.Real => SqlValue.From(BitConverter.UInt64BitsToDouble(ReadFixed64())),
            SqlValueKind.Text => SqlValue.From(ReadText()),
            SqlValueKind.Blob => SqlValue.From(ReadBytes()),
            var kind => throw new InvalidDataException($"Unknown value kind {kind}."),
        };

    /// <summary>Reads a value of <see cref="WireWriter.WriteCounters"/>.</summary>
    public SessionCounters ReadCounters()
    {
        var has = ReadByte();
        return new((has & 1) != 0 ? ReadSigned() : null, (has & 2) != 0 ? ReadSigned() : null);
    }

    /// <summary>Reads a fixed number of bytes without a length prefix.</summary>
    public ReadOnlySpan<byte> ReadRaw(int count) => Take(count);

    private ReadOnlySpan<byte> Take(int count)
    {
        if (count > _rest.Length)
        {
            throw new InvalidDataException($"{count} bytes are required, but only {_rest.Length} remain.");
        }

        var taken = _rest[..count];
        _rest = _rest[count..];
        return taken;
    }
}
