using System.Security.Cryptography;
using DistDb.Node.Backups.Encryption;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Backups;

/// <summary>A file that one or more <see cref="BackupList"/>s name: the backup of a database, or the tokens. It never changes.</summary>
/// <param name="Name"><c>objects/</c>, the name of its first list, and a random extension. It reveals nothing about its tenant.</param>
/// <param name="Sha256">The checksum before encryption, in hexadecimal. So no tenant's object can be put in the place of another's.</param>
internal sealed record BackupObject(string Name, string Sha256)
{
    /// <summary>The start of all names.</summary>
    public const string Folder = "objects/";

    private const int RandomDigits = 16;

    /// <summary>Its size in the target, after encryption; null in <see cref="OldFormats"/>.</summary>
    public long? Bytes { get; init; }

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

    /// <summary>
    /// Whether a failure to read an object or a list is caused by that file itself: by its content, a bad sector or its permissions. Such a
    /// failure must not stop the restore of the other databases. Others, such as a full disk, may not happen in the next attempt.
    /// </summary>
    public static bool IsDamage(Exception error, IBackupTarget target, string name) =>
        error is InvalidDataException
        || (error is IOException or UnauthorizedAccessException && target is BackupFolder folder && folder.IsUnreadable(name));

    /// <summary>Saves its content in a new file, and checks it.</summary>
    /// <exception cref="InvalidDataException">The object is missing or damaged, or its key is missing. No file is left.</exception>
    /// <exception cref="IOException">The store or the disk failed.</exception>
    public Task SaveAsync(IBackupTarget target, string path, BackupKeys? keys, CancellationToken cancellation) =>
        ReadAsync(target, path, keys, isKept: true, cancellation);

    /// <summary>Reads and checks its content. A file in a directory is read in place, unless it must be decrypted.</summary>
    /// <param name="folder">An existing directory for temporary files.</param>
    /// <returns>Why the object cannot be used, as a sentence; null if it is intact.</returns>
    /// <exception cref="IOException">The store or the disk failed.</exception>
    public async Task<string?> FindDamageAsync(IBackupTarget target, string folder, BackupKeys? keys, CancellationToken cancellation)
    {
        var path = Path.Combine(folder, Guid.NewGuid().ToString("n"));
        try
        {
            await ReadAsync(target, path, keys, isKept: false, cancellation);
            return null;
        }
        catch (InvalidDataException e)
        {
            return e.Message;
        }
        finally
        {
            TemporaryFile.Delete(path);
        }
    }

    private async Task ReadAsync(IBackupTarget target, string path, BackupKeys? keys, bool isKept, CancellationToken cancellation)
    {
        var download = path + ".download";
        try
        {
            var stored = await target.FetchAsync(Name, download, cancellation) ?? throw new InvalidDataException("It is missing.");
            var plain = EncryptedFile.Decrypt(stored, path, keys, cancellation);
            if (plain == download)
            {
                File.Move(download, plain = path);
            }
            else if (plain != path && isKept)
            {
                CountedFile.Copy(stored, plain = path);
            }

            if (await HashAsync(plain, cancellation) != Sha256)
            {
                throw new InvalidDataException("Its checksum is wrong.");
            }
        }
        catch (Exception e) when (IsDamage(e, target, Name))
        {
            File.Delete(path);
            throw new InvalidDataException($"The file {Name} cannot be used. {e.Message}", e);
        }
        finally
        {
            TemporaryFile.Delete(download);
        }
    }

    private static async Task<string> HashAsync(string path, CancellationToken cancellation) =>
        Convert.ToHexStringLower(await BackupWriter.HashAsync(path, cancellation));
}
