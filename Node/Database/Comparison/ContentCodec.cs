using DistDb.Data.Core;

namespace DistDb.Node.Database.Comparison;

/// <summary>
/// Encodes the digests of tables for other nodes.
/// <code>
/// count, count x (name: text, rows: signed, hash: 16 bytes, is damaged: bool)
/// </code>
/// </summary>
internal static class ContentCodec
{
    public static byte[] Encode(IReadOnlyList<TableDigest> tables)
    {
        var writer = new WireWriter();
        writer.WriteUnsigned((ulong)tables.Count);
        foreach (var table in tables)
        {
            writer.WriteText(table.Name);
            writer.WriteSigned(table.RowCount);
            WriteHash(writer, table.Hash);
            writer.WriteBool(table.IsDamaged);
        }

        return writer.ToArray();
    }

    /// <exception cref="InvalidDataException">The bytes are damaged.</exception>
    public static IReadOnlyList<TableDigest> DecodeTables(ReadOnlySpan<byte> bytes) =>
        new WireReader(bytes).ReadList<TableDigest>((ref r) => new(r.ReadText(), r.ReadSigned(), ReadHash(ref r), r.ReadBool()));

    public static void WriteHash(WireWriter writer, UInt128 hash)
    {
        writer.WriteFixed64((ulong)hash);
        writer.WriteFixed64((ulong)(hash >> 64));
    }

    public static UInt128 ReadHash(ref WireReader reader)
    {
        var low = reader.ReadFixed64();
        return new(reader.ReadFixed64(), low);
    }
}
