using System.Buffers.Binary;

namespace DistDb.Node.Backups.ObjectStorage;

/// <summary>A stored object.</summary>
/// <param name="ETag">Identifies its current content.</param>
/// <param name="Checksum">The CRC32 of its content; null if the store does not provide it.</param>
internal sealed record ObjectDescription(long Bytes, string ETag, uint? Checksum)
{
    /// <summary>Decodes a checksum from a header. Returns null for the checksum of an object's parts, which has a suffix.</summary>
    public static uint? ReadChecksum(string? header)
    {
        Span<byte> bytes = stackalloc byte[sizeof(uint)];
        return header is not null && Convert.TryFromBase64String(header, bytes, out var count) && count == sizeof(uint)
            ? BinaryPrimitives.ReadUInt32BigEndian(bytes)
            : null;
    }
}
