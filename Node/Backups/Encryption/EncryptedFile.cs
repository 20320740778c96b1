using DistDb.Node.Database.Files;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Backups.Encryption;

/// <summary>Writes and reads encrypted backups and segments of the archived log. See <see cref="ChunkCipher"/> for the format.</summary>
internal static class EncryptedFile
{
    private const int BufferBytes = ChunkCipher.ChunkBytes + ChunkCipher.TagBytes;

    /// <summary>Writes content to a stream, which stays open. After an exception, the output cannot be decrypted.</summary>
    /// <param name="keys">The keys; null to write the content unchanged.</param>
    /// <param name="write">Writes the content to the given stream, asynchronously.</param>
    public static async Task WriteAsync(Stream output, BackupKeys? keys, Func<Stream, Task> write, CancellationToken cancellation)
    {
        if (keys is null)
        {
            await write(output);
            return;
        }

        using var cipher = ChunkCipher.Create(keys);
        await output.WriteAsync(cipher.Header, cancellation);
        using var chunks = new ChunkWriter(output, cipher);
        await write(chunks);
        await chunks.WriteChunkAsync(cancellation);
    }

    /// <summary>Writes the encrypted content of a file to a stream, which stays open.</summary>
    /// <exception cref="IOException">The file cannot be read, or the stream cannot be written.</exception>
    public static async Task EncryptAsync(string path, Stream output, BackupKeys keys, CancellationToken cancellation)
    {
        using var plain = File.OpenRead(path);
        await WriteAsync(output, keys, stream => plain.CopyToAsync(stream, cancellation), cancellation);
    }

    /// <summary>Whether a file begins like an encrypted one.</summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static bool HasSignature(string path) => DatabaseFile.StartsWith(path, ChunkCipher.Signature);

    /// <summary>Decrypts a file if it is encrypted.</summary>
    /// <param name="plainPath">A new file for the content. It is deleted after an error.</param>
    /// <returns>The file with the content: <paramref name="plainPath"/>, or <paramref name="path"/> if it is not encrypted.</returns>
    /// <exception cref="InvalidDataException">The key is missing, the file was changed or cut, or the keys allow no plain file.</exception>
    /// <exception cref="IOException">A file cannot be read or written.</exception>
    public static string Decrypt(string path, string plainPath, BackupKeys? keys, CancellationToken cancellation)
    {
        if (!HasSignature(path))
        {
            return keys is null or { AllowsUnencrypted: true }
                ? path
                : throw new InvalidDataException(
                    "The file is not encrypted, so its origin cannot be verified with the key. If you trust it, add --allow-unencrypted."
                );
        }

        using var file = File.OpenRead(path);
        var header = new byte[ChunkCipher.HeaderBytes];
        if (file.ReadAtLeast(header, header.Length, throwOnEndOfStream: false) < header.Length)
        {
            throw Damaged(0);
        }

        using var cipher = ChunkCipher.Open(header, keys);
        var plain = new CountedFile(plainPath, FileMode.CreateNew);
        try
        {
            using (plain)
            {
                DecryptChunks(file, cipher, plain, cancellation);
            }

            return plainPath;
        }
        catch
        {
            File.Delete(plainPath);
            throw;
        }
    }

    private static void DecryptChunks(FileStream file, ChunkCipher cipher, FileStream plain, CancellationToken cancellation)
    {
        var buffer = new byte[BufferBytes];
        int count;
        do
        {
            cancellation.ThrowIfCancellationRequested();
            count = file.ReadAtLeast(buffer, buffer.Length, throwOnEndOfStream: false);
            if (!cipher.TryDecrypt(buffer.AsSpan(0, count)))
            {
                throw Damaged(file.Position - count);
            }

            plain.Write(buffer, 0, count - ChunkCipher.TagBytes);
        } while (count == buffer.Length);
    }

    private static InvalidDataException Damaged(long offset) =>
        new($"The encrypted file is damaged or incomplete: the part that begins at byte {offset} is not authentic.");

    /// <summary>Collects the content, and writes each full chunk.</summary>
    private sealed class ChunkWriter(Stream output, ChunkCipher cipher) : WriteOnlyStream
    {
        private readonly byte[] _chunk = new byte[BufferBytes];
        private int _count;

        public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            while (!buffer.IsEmpty)
            {
                var count = Math.Min(buffer.Length, ChunkCipher.ChunkBytes - _count);
                buffer[..count].CopyTo(_chunk.AsMemory(_count));
                _count += count;
                buffer = buffer[count..];
                if (_count == ChunkCipher.ChunkBytes)
                {
                    await WriteChunkAsync(cancellationToken);
                }
            }
        }

        /// <summary>Writes what was collected. If that is not a full chunk, it ends the file.</summary>
        public ValueTask WriteChunkAsync(CancellationToken cancellation)
        {
            var chunk = _chunk.AsMemory(0, _count + ChunkCipher.TagBytes);
            _count = 0;
            cipher.Encrypt(chunk.Span);
            return output.WriteAsync(chunk, cancellation);
        }
    }
}
