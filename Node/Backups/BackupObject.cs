using System.Security.Cryptography;
using DistDb.Node.Disk;
using DistDb.Node.Encryption;

namespace DistDb.Node.Backups;

/// <summary>A file that one or more <see cref="BackupList"/>s name: the backup of a database, or the tokens. It never changes.</summary>
/// <param name="Name"><c>objects/</c>, the name of its first list, and a random extension. It reveals nothing about its tenant.</param>
/// <param name="Sha256">The checksum before encryption, in hexadecimal. So no tenant's object can be put in the place of another's.</param>
internal sealed record BackupObject(string Name, string Sha256)
{
    /// <summary>The start of all names.</summary>
    public const string Folder = "objects/";

    private const int RandomDigits = 16;

    /// <summary>Several small objects at a time hide the delays of a store. Each needs room on the disk, and a buffer.</summary>
    public static ParallelOptions Transfers(CancellationToken cancellation) =>
        new() { MaxDegreeOfParallelism = 4, CancellationToken = cancellation };

    /// <summary>Describes a local file as a new object of a backup.</summary>
    /// <exception cref="IOException">It cannot be read.</exception>
    public static async Task<BackupObject> OfAsync(string path, BackupName backup, CancellationToken cancellation) =>
        new(
            Folder + Path.ChangeExtension($"{backup}", RandomNumberGenerator.GetHexString(RandomDigits, lowercase: true)),
            await HashAsync(path, cancellation)
        );

    /// <summary>The backup that has written an object; null if the name is not an object's.</summary>
    public static BackupName? OriginOf(string name) =>
        name.StartsWith(Folder, StringComparison.Ordinal)
        && name[Folder.Length..].Split('.') is [var backup, { Length: RandomDigits } random]
        && random.All(char.IsAsciiHexDigitLower)
            ? BackupName.TryParse($"{backup}.list")
            : null;

    /// <summary>Saves its content in a new file, and checks it.</summary>
    /// <param name="keys">The keys, or null.</param>
    /// <exception cref="InvalidDataException">The object is missing or damaged, or its key is missing. No file is left.</exception>
    /// <exception cref="IOException">The store or the disk failed.</exception>
    public async Task SaveAsync(IBackupTarget target, string path, BackupKeys? keys, CancellationToken cancellation)
    {
        var download = path + ".download";
        try
        {
            var stored = await target.FetchAsync(Name, download, cancellation) ?? throw new InvalidDataException("It is missing.");
            if (EncryptedFile.Decrypt(stored, path, keys, cancellation) is var plain && plain == download)
            {
                File.Move(download, path);
            }
            else if (plain != path)
            {
                CountedFile.Copy(plain, path);
            }

            if (await HashAsync(path, cancellation) != Sha256)
            {
                throw new InvalidDataException("Its checksum is wrong.");
            }
        }
        catch (InvalidDataException e)
        {
            File.Delete(path);
            throw new InvalidDataException($"The file {Name} cannot be used. {e.Message}", e);
        }
        finally
        {
            File.Delete(download);
        }
    }

    private static async Task<string> HashAsync(string path, CancellationToken cancellation) =>
        Convert.ToHexStringLower(await BackupWriter.HashAsync(path, cancellation));
}
