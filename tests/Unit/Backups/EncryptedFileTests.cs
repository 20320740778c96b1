using DistDb.Node.Backups.Encryption;
using DistDb.Node.Machine.Settings;

namespace DistDb.Tests.Unit.Backups;

/// <summary>The format of encrypted backups.</summary>
public sealed class EncryptedFileTests : IDisposable
{
    private const int Header = ChunkCipher.HeaderBytes;
    private const int Chunk = ChunkCipher.ChunkBytes + ChunkCipher.TagBytes;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-encryption-");

    private string Plain => Path.Combine(_folder.FullName, "plain");

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(ChunkCipher.ChunkBytes - 1)]
    [InlineData(ChunkCipher.ChunkBytes)]
    [InlineData(ChunkCipher.ChunkBytes + 1)]
    [InlineData(3 * ChunkCipher.ChunkBytes)]
    public async Task Content_of_any_size_is_restored(int bytes)
    {
        var content = new byte[bytes];
        new Random(bytes).NextBytes(content);

        var file = await EncryptAsync(content);

        Decrypt(file, Keys('1')).AsSpan().SequenceEqual(content).Should().BeTrue();
        (await EncryptAsync(content))[Header..].Should().NotEqual(file[Header..], "each file has its own key");
    }

    /// <summary>Another program wrote this file from the description of the format. It must stay readable.</summary>
    [Fact]
    public void A_file_of_format_1_is_decrypted()
    {
        const string Hex =
            "44697374446220656e6372797074656401613411b159f0cb26539f39ff6f56301ae9c4893ecd421ba7ccf95f011eed967ea01e25293b726ed3"
            + "4f4ae3b17e826a9936ac6906433e345c0415e8bcf7";

        Decrypt(Convert.FromHexString(Hex), Keys('1')).Should().Equal("hello"u8.ToArray());
    }

    [Fact]
    public async Task Every_changed_byte_and_every_cut_is_detected()
    {
        var file = await EncryptAsync(new byte[20]);
        for (var at = ChunkCipher.Signature.Length; at < file.Length; at++)
        {
            ShouldBeDamaged([.. file[..at], (byte)(file[at] ^ 1), .. file[(at + 1)..]]);
            ShouldBeDamaged(file[..at]);
        }

        ShouldBeDamaged([.. file, 0]);
    }

    [Fact]
    public async Task Missing_swapped_and_foreign_chunks_are_detected()
    {
        var file = await EncryptAsync(new byte[2 * ChunkCipher.ChunkBytes]);
        var other = await EncryptAsync(new byte[2 * ChunkCipher.ChunkBytes]);
        const int Second = Header + Chunk;
        const int Last = Second + Chunk;

        ShouldBeDamaged(file[..Last]);
        ShouldBeDamaged([.. file[..Second], .. file[Last..]]);
        ShouldBeDamaged([.. file[..Header], .. file[Second..Last], .. file[Header..Second], .. file[Last..]]);
        ShouldBeDamaged([.. file[..Second], .. other[Second..]]);
    }

    [Fact]
    public async Task Any_key_in_the_file_decrypts()
    {
        var file = await EncryptAsync([7]);

        FluentActions.Invoking(() => Decrypt(file, null)).Should().Throw<InvalidDataException>().WithMessage("*--backup-key-file*");
        FluentActions.Invoking(() => Decrypt(file, Keys('2'))).Should().Throw<InvalidDataException>().WithMessage("*key is not in*");
        Decrypt(file, Keys('2', '1')).Should().Equal(7);
    }

    [Theory]
    [InlineData("")]
    [InlineData("a password")]
    [InlineData("zzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzz")]
    public void Invalid_keys_are_rejected(string text)
    {
        File.WriteAllText(Plain, text);

        FluentActions.Invoking(() => BackupKeys.Read(Plain)).Should().Throw<SettingsException>().WithMessage("*64 hexadecimal digits*");
    }

    private BackupKeys Keys(params char[] digits)
    {
        var path = Path.Combine(_folder.FullName, "keys");
        File.WriteAllLines(path, digits.Select(digit => new string(digit, 64)));
        return BackupKeys.Read(path);
    }

    private async Task<byte[]> EncryptAsync(byte[] content)
    {
        using var output = new MemoryStream();
        await EncryptedFile.WriteAsync(output, Keys('1', '3'), stream => stream.WriteAsync(content).AsTask(), default);
        return output.ToArray();
    }

    private byte[] Decrypt(byte[] file, BackupKeys? keys)
    {
        var path = Path.Combine(_folder.FullName, "encrypted");
        File.WriteAllBytes(path, file);
        return File.ReadAllBytes(EncryptedFile.Decrypt(path, Plain, keys, default));
    }

    private void ShouldBeDamaged(byte[] file)
    {
        FluentActions.Invoking(() => Decrypt(file, Keys('1'))).Should().Throw<InvalidDataException>().WithMessage("*damaged*");
        File.Exists(Plain).Should().BeFalse("a part of the content must not be used");
    }
}
