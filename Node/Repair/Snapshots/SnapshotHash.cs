using System.Buffers.Binary;
using System.Security.Cryptography;
using DistDb.Node.Transport;

namespace DistDb.Node.Repair.Snapshots;

/// <summary>SHA-256 of a snapshot's chunks and their offsets, in the order of their numbers.</summary>
internal sealed class SnapshotHash : IDisposable
{
    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);

    public void Add(SnapshotChunk chunk)
    {
        Span<byte> offset = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(offset, chunk.Offset);
        _hash.AppendData(offset);
        _hash.AppendData(chunk.Bytes.Span);
    }

    public byte[] ToArray() => _hash.GetCurrentHash();

    public void Dispose() => _hash.Dispose();
}
