using System.Buffers;
using System.Buffers.Text;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text;

namespace DistDb.Node.Api.Sessions;

/// <summary>
/// Signs the ids of transactions and the batons of streams, and verifies them. The key is derived from the cluster secret, so all nodes of
/// the cluster can do both, and clients cannot forge them.
/// <code>
/// base64url of   content, first 16 bytes of the HMAC-SHA256 of (length of the content: 1 byte, content, scope)
/// </code>
/// </summary>
/// <param name="getSecrets">Returns the accepted cluster secrets. The first one signs.</param>
internal sealed class StreamTokenSigner(Func<IReadOnlyList<byte[]>> getSecrets)
{
    private const int SealBytes = 16;

    /// <summary>The key of each secret that is still in use.</summary>
    private readonly ConditionalWeakTable<byte[], byte[]> _keys = [];

    public string Write(StreamId transaction)
    {
        Span<byte> content = stackalloc byte[StreamId.Bytes];
        transaction.Write(content);
        return Sign(content, scope: "");
    }

    /// <summary>Reads the id of a transaction. Returns null if it was not created by a node of this cluster.</summary>
    public StreamId? Read(string text) => Verify(text, StreamId.Bytes, scope: "") is { } content ? StreamId.Read(content) : null;

    /// <summary>Returns the content with its signature.</summary>
    /// <param name="content">At most 255 bytes.</param>
    /// <param name="scope">Not part of the result, but <see cref="Verify"/> must get the same.</param>
    public string Sign(ReadOnlySpan<byte> content, string scope) =>
        Base64Url.EncodeToString([.. content, .. Seal(getSecrets()[0], content, scope)]);

    /// <summary>Returns the content; null unless it has this length, and a node of this cluster has signed it for this scope.</summary>
    public byte[]? Verify(string text, int contentBytes, string scope)
    {
        var bytes = new byte[contentBytes + SealBytes];
        if (
            text.Length != Base64Url.GetEncodedLength(bytes.Length)
            || Base64Url.DecodeFromChars(text, bytes, out _, out var written) != OperationStatus.Done
            || written != bytes.Length
        )
        {
            return null;
        }

        var (content, seal) = (bytes[..contentBytes], bytes[contentBytes..]);
        return getSecrets().Any(secret => CryptographicOperations.FixedTimeEquals(Seal(secret, content, scope), seal)) ? content : null;
    }

    private byte[] Seal(byte[] secret, ReadOnlySpan<byte> content, string scope)
    {
        var key = _keys.GetValue(secret, static s => HKDF.DeriveKey(HashAlgorithmName.SHA256, s, 32, info: "distdb streams"u8.ToArray()));
        byte[] signed = [checked((byte)content.Length), .. content, .. Encoding.UTF8.GetBytes(scope)];
        return HMACSHA256.HashData(key, signed)[..SealBytes];
    }
}
