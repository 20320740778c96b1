using System.Buffers.Binary;
using System.Buffers.Text;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using DistDb.Node.Raft;

namespace DistDb.Node.Api.Sessions;

/// <summary>Identifies a stream or transaction that one node keeps between requests, so that any node can find its owner.</summary>
/// <param name="Sequence">For a stream, the number of responses, so that each baton is valid once. 0 for a transaction.</param>
internal readonly record struct StreamId(NodeId Node, Guid Id, int Sequence);

/// <summary>
/// Converts <see cref="StreamId"/>s to signed tokens for clients, and back. The key is derived from the cluster secret, so all nodes of the
/// cluster can create and verify tokens, and clients cannot forge them.
/// <code>
/// base64url of   node: 4 bytes, id: 16 bytes, sequence: 4 bytes, first 16 bytes of the HMAC-SHA256 of these
/// </code>
/// </summary>
/// <param name="getSecrets">Returns the accepted cluster secrets. The first one signs.</param>
internal sealed class StreamTokenSigner(Func<IReadOnlyList<byte[]>> getSecrets)
{
    private const int PlainBytes = 24;
    private const int SealBytes = 16;

    /// <summary>The key of each secret that is still in use.</summary>
    private readonly ConditionalWeakTable<byte[], byte[]> _keys = [];

    public string Write(StreamId stream)
    {
        Span<byte> bytes = stackalloc byte[PlainBytes + SealBytes];
        BinaryPrimitives.WriteInt32LittleEndian(bytes, stream.Node.Value);
        stream.Id.TryWriteBytes(bytes[4..]);
        BinaryPrimitives.WriteInt32LittleEndian(bytes[20..], stream.Sequence);
        Seal(getSecrets()[0], bytes[..PlainBytes], bytes[PlainBytes..]);
        return Base64Url.EncodeToString(bytes);
    }

    /// <summary>Returns null if the text was not created by a node of this cluster.</summary>
    public StreamId? Read(string text)
    {
        Span<byte> bytes = stackalloc byte[PlainBytes + SealBytes];
        if (
            text.Length != Base64Url.GetEncodedLength(bytes.Length)
            || !Base64Url.TryDecodeFromChars(text, bytes, out var written)
            || written != bytes.Length
        )
        {
            return null;
        }

        Span<byte> seal = stackalloc byte[SealBytes];
        foreach (var secret in getSecrets())
        {
            Seal(secret, bytes[..PlainBytes], seal);
            if (CryptographicOperations.FixedTimeEquals(seal, bytes[PlainBytes..]))
            {
                return new(
                    new(BinaryPrimitives.ReadInt32LittleEndian(bytes)),
                    new(bytes[4..20]),
                    BinaryPrimitives.ReadInt32LittleEndian(bytes[20..])
                );
            }
        }

        return null;
    }

    private void Seal(byte[] secret, ReadOnlySpan<byte> plain, Span<byte> seal)
    {
        Span<byte> hash = stackalloc byte[HMACSHA256.HashSizeInBytes];
        var key = _keys.GetValue(secret, static s => HKDF.DeriveKey(HashAlgorithmName.SHA256, s, 32, info: "distdb streams"u8.ToArray()));
        HMACSHA256.HashData(key, plain, hash);
        hash[..SealBytes].CopyTo(seal);
    }
}
