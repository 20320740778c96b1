using System.Buffers.Binary;
using System.Numerics;
using DistDb.Node.Raft;

namespace DistDb.Node.Storage;

/// <summary>
/// CRC-32C of log entries. Numbers are hashed as eight bytes, little endian; the data is preceded by its length.
/// </summary>
internal static class Checksum
{
    private const uint Start = uint.MaxValue;

    public static long OfEntry(Entry entry) => OfEntry(entry.Index.Value, entry.Term.Value, (long)entry.Kind, entry.Data.Span);

    public static long OfEntry(long index, long term, long kind, ReadOnlySpan<byte> data) =>
        Add(Add(Add(Add(Start, index), term), kind), data);

    private static uint Add(uint crc, long number) => BitOperations.Crc32C(crc, (ulong)number);

    private static uint Add(uint crc, ReadOnlySpan<byte> bytes)
    {
        crc = Add(crc, bytes.Length);
        for (; bytes.Length >= 8; bytes = bytes[8..])
        {
            crc = BitOperations.Crc32C(crc, BinaryPrimitives.ReadUInt64LittleEndian(bytes));
        }

        foreach (var b in bytes)
        {
            crc = BitOperations.Crc32C(crc, b);
        }

        return crc;
    }
}
