using System.Buffers.Binary;
using System.Security.Cryptography;

namespace DistDb.Node.Backups.Encryption;

/// <summary>
/// Encrypts or decrypts the chunks of one file, in their order (docs/design/backups.md). Not thread safe.
/// <code>
/// offset  bytes
///      0     16  "DistDb encrypted"
///     16      1  format, 1
///     17      8  id of the key: HKDF-SHA256(key, no salt, info "distdb backup key id")
///     25     32  random salt
///     57         chunks: 65,536 bytes of AES-256-GCM ciphertext, then its tag of 16 bytes
///
/// The last chunk, and no other, has less ciphertext, possibly none.
/// key of the chunks: HKDF-SHA256(key, salt, info = the 57 bytes of the header)
/// nonce:             the chunk's number from 0 (11 bytes, big-endian), then 1 for the last chunk and 0 for others
/// </code>
/// </summary>
internal sealed class ChunkCipher : IDisposable
{
    public const int HeaderBytes = SaltAt + 32;
    public const int ChunkBytes = 64 << 10;
    public const int TagBytes = 16;

    private const byte Format = 1;
    private const int FormatAt = 16;
    private const int KeyIdAt = 17;
    private const int SaltAt = 25;

    private readonly AesGcm _aes;
    private readonly byte[] _nonce = new byte[12];
    private long _count;

    private ChunkCipher(byte[] key, byte[] header)
    {
        Header = header;
        _aes = new(HKDF.DeriveKey(HashAlgorithmName.SHA256, key, key.Length, salt: header[SaltAt..], info: header), TagBytes);
    }

    /// <summary>The start of every encrypted file.</summary>
    public static ReadOnlySpan<byte> Signature => "DistDb encrypted"u8;

    public ReadOnlyMemory<byte> Header { get; }

    /// <summary>Begins a new file. Its random salt gives it a key of its own, so nonces are never used twice.</summary>
    public static ChunkCipher Create(BackupKeys keys)
    {
        var id = BackupKeys.IdOf(keys.Current, SaltAt - KeyIdAt);
        return new(keys.Current, [.. Signature, Format, .. id, .. RandomNumberGenerator.GetBytes(HeaderBytes - SaltAt)]);
    }

    /// <summary>Begins to read a file.</summary>
    /// <exception cref="InvalidDataException">The key is missing, or the format is unknown.</exception>
    public static ChunkCipher Open(byte[] header, BackupKeys? keys)
    {
        if (header[FormatAt] != Format)
        {
            throw new InvalidDataException("The file is damaged, or was encrypted by a newer version of DistDb.");
        }

        if (keys is null)
        {
            throw new InvalidDataException("The file is encrypted. Specify its key with --backup-key-file.");
        }

        return keys.Find(header[KeyIdAt..SaltAt]) is { } key
            ? new(key, header)
            : throw new InvalidDataException(
                $"The file's key is not in {keys.Path}. Add the key there. If it is already there, the file is damaged."
            );
    }

    /// <summary>Encrypts the next chunk in place.</summary>
    /// <param name="chunk">The content, followed by space for the tag.</param>
    public void Encrypt(Span<byte> chunk) => _aes.Encrypt(NextNonce(chunk), chunk[..^TagBytes], chunk[..^TagBytes], chunk[^TagBytes..]);

    /// <summary>Decrypts the next chunk in place. Returns false if it was changed, moved or cut.</summary>
    /// <param name="chunk">The ciphertext and the tag.</param>
    public bool TryDecrypt(Span<byte> chunk)
    {
        if (chunk.Length < TagBytes)
        {
            return false;
        }

        try
        {
            _aes.Decrypt(NextNonce(chunk), chunk[..^TagBytes], chunk[^TagBytes..], chunk[..^TagBytes]);
            return true;
        }
        catch (AuthenticationTagMismatchException)
        {
            return false;
        }
    }

    public void Dispose() => _aes.Dispose();

    private byte[] NextNonce(ReadOnlySpan<byte> chunk)
    {
        BinaryPrimitives.WriteInt64BigEndian(_nonce.AsSpan(3), _count++);
        _nonce[^1] = chunk.Length < ChunkBytes + TagBytes ? (byte)1 : (byte)0;
        return _nonce;
    }
}
