using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using DistDb.Node.Backups.Encryption;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;

namespace DistDb.Node.Backups;

/// <summary>A database in a <see cref="BackupList"/>.</summary>
/// <param name="Position">The last entry that had changed it when its object was made.</param>
/// <param name="Node">The node that has made its object.</param>
/// <param name="CopyIndex">That node's <see cref="DatabaseVersion.CopyIndex"/> then.</param>
/// <param name="Object">Its backup; null if none has succeeded since it was created.</param>
/// <param name="Gap">Set if the object is not as of the list's entry.</param>
internal sealed record ListedDatabase(
    string Name,
    long Position,
    bool ForeignKeys,
    int Node,
    long CopyIndex,
    BackupObject? Object = null,
    BackupGap? Gap = null
)
{
    /// <inheritdoc cref="BackupDescription.Origin"/>
    public DatabaseOrigin? Origin { get; init; }
}

/// <summary>An object that a scheduled backup has found to be missing or damaged. Earlier lists still name it.</summary>
/// <param name="Object">Its <see cref="BackupObject.Name"/>.</param>
/// <param name="Owner">Its database, or <see cref="TokenFile.Name"/>.</param>
/// <param name="Reason">What is wrong with it, as a sentence.</param>
/// <param name="FoundAt">When that was noticed.</param>
internal sealed record DamagedObject(string Object, string Owner, string Reason, DateTimeOffset FoundAt);

/// <summary>The backup of a database has failed. The archive after an earlier entry must make up for that.</summary>
/// <param name="Index">The entry as of which its object is valid; without an object, the one before its creation.</param>
/// <param name="TimeMs">The time of that entry, in milliseconds since 1970 UTC; 0 without an object.</param>
/// <param name="Reason">Why the last attempt has failed.</param>
internal sealed record BackupGap(long Index, long TimeMs, string Reason)
{
    /// <summary>
    /// Without an object, the name of an earlier backup, which does not expire. Either it has the database in a form that a list cannot
    /// share, such as a tar archive, or it precedes the creation, and so keeps the archived upload of an import.
    /// </summary>
    public string? EarlierBackup { get; init; }

    /// <summary>The <see cref="BackupList.UploadIndex"/> at <see cref="Index"/>; 0 if there is no earlier backup that knows it.</summary>
    public long? UploadIndex { get; init; }

    /// <inheritdoc cref="DatabaseVersion.IsLost"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsLost { get; init; }
}

/// <summary>
/// A scheduled backup: all databases and tokens as of one log entry, in objects that it shares with other backups (docs/design/backups.md).
/// <code>
/// line 1    "distdb backup list 1 ", and the SHA-256 of the rest in hexadecimal
/// line 2    this record as JSON
/// </code>
/// </summary>
/// <param name="Point">The entry, as the description of <c>main</c>.</param>
/// <param name="Tokens">The <see cref="TokenFile"/>.</param>
/// <param name="Databases">The databases, sorted by name.</param>
/// <param name="Key">The id of the key that encrypts its objects, except those with a gap; null for none.</param>
internal sealed partial record BackupList(
    BackupDescription Point,
    BackupObject Tokens,
    IReadOnlyList<ListedDatabase> Databases,
    string? Key = null
)
{
    private const string Signature = "distdb backup list ";

    /// <summary>A list is read into memory. This is enough for half a million databases.</summary>
    private const int BytesMax = 256 << 20;

    /// <inheritdoc cref="IBackupSnapshot.UploadIndex"/>
    public long? UploadIndex { get; init; }

    /// <summary>Whether the node that made it was archiving its log; null in <see cref="OldFormats"/>.</summary>
    public bool? HasArchive { get; init; }

    /// <summary>When the shared objects were checked for this backup. The next check continues from there.</summary>
    public DateTimeOffset? CheckedAt { get; init; }

    /// <summary>
    /// The damaged objects of earlier lists. Each is remembered until those lists expire, so that no later one inherits it.
    /// </summary>
    public IReadOnlyList<DamagedObject>? Damaged { get; init; }

    /// <summary>All its objects, each with its database or <see cref="TokenFile.Name"/>.</summary>
    [JsonIgnore]
    public IEnumerable<(string Owner, BackupObject Object)> Contents =>
        Databases.Where(one => one.Object is not null).Select(one => (one.Name, one.Object!)).Append((TokenFile.Name, Tokens));

    /// <summary>The names of all its objects.</summary>
    [JsonIgnore]
    public IEnumerable<string> Objects => Contents.Select(content => content.Object.Name);

    /// <summary>The entry after which it needs the archive.</summary>
    [JsonIgnore]
    public long OldestIndex =>
        Math.Min(UploadIndex ?? Point.Index, Databases.Min(one => one.Gap?.UploadIndex ?? one.Gap?.Index) ?? Point.Index);

    /// <summary>Reads a list from a target.</summary>
    /// <param name="isTrusted">Whether its objects will be used. Then it must be encrypted if the keys demand that.</param>
    /// <param name="folder">A directory for temporary files; created if necessary.</param>
    /// <exception cref="InvalidDataException">It is missing or damaged, or its key is missing.</exception>
    /// <exception cref="IOException">The store or the disk failed.</exception>
    public static async Task<BackupList> FetchAsync(
        IBackupTarget target,
        BackupName name,
        BackupKeys? keys,
        bool isTrusted,
        string folder,
        CancellationToken cancellation
    )
    {
        var plain = Path.Combine(Directory.CreateDirectory(folder).FullName, Guid.NewGuid().ToString("n"));
        var download = plain + ".download";
        try
        {
            var stored = await target.FetchAsync($"{name}", download, cancellation) ?? throw new InvalidDataException("It is missing.");
            var path = EncryptedFile.Decrypt(stored, plain, isTrusted || EncryptedFile.HasSignature(stored) ? keys : null, cancellation);
            return Read(path) ?? throw new InvalidDataException("It is damaged.");
        }
        catch (InvalidDataException e)
        {
            throw new InvalidDataException($"{name} cannot be read. {e.Message}", e);
        }
        finally
        {
            File.Delete(download);
            File.Delete(plain);
        }
    }

    /// <summary>Reads a file that is not encrypted; null if it is another kind of file.</summary>
    /// <exception cref="InvalidDataException">It is damaged, or of a later version.</exception>
    /// <exception cref="IOException">It cannot be read.</exception>
    public static BackupList? Read(string path)
    {
        using var file = File.OpenRead(path);
        var header = new byte[HeaderOf(new byte[SHA256.HashSizeInBytes]).Length];
        _ = file.ReadAtLeast(header, header.Length, throwOnEndOfStream: false);
        if (!header.AsSpan().StartsWith(Encoding.ASCII.GetBytes(Signature)))
        {
            return null;
        }

        if (file.Length > BytesMax)
        {
            throw new InvalidDataException("The list is damaged: it is too large.");
        }

        if (!header.AsSpan().SequenceEqual(HeaderOf(SHA256.HashData(file))))
        {
            throw new InvalidDataException("The list is damaged, or was written by a later version of DistDb.");
        }

        try
        {
            // Only known names are accepted, so that no file is read or written outside of its directory.
            file.Position = header.Length;
            return
                JsonSerializer.Deserialize(file, ListJson.Default.BackupList) is { } list
                && list.Databases.All(one =>
                    one is not (null or { Object: null, Gap: null })
                    && DatabaseName.TryParse(one.Name, out var name)
                    && name.Value == one.Name
                )
                && list.Databases.DistinctBy(one => one.Name).Count() == list.Databases.Count
                && list.Objects.All(name => BackupObject.OriginOf(name) is not null)
                ? list
                : throw new InvalidDataException("The list has an invalid name.");
        }
        catch (JsonException e)
        {
            throw new InvalidDataException($"The list is invalid: {e.Message}", e);
        }
    }

    /// <summary>Describes the object of a database: as of its list's <see cref="Point"/>, or of the start of its gap.</summary>
    public static BackupDescription Describe(BackupDescription point, ListedDatabase database) =>
        (database.Gap is { } gap ? point with { Index = gap.Index, TimeMs = gap.TimeMs, LastWrite = null } : point) with
        {
            Database = database.Name,
            ForeignKeys = database.ForeignKeys,
            Origin = database.Origin,
        };

    public byte[] ToBytes()
    {
        var json = JsonSerializer.SerializeToUtf8Bytes(this, ListJson.Default.BackupList);
        return [.. HeaderOf(SHA256.HashData(json)), .. json];
    }

    /// <summary>Names the first databases whose backups have failed, as a clause; null if there are none.</summary>
    public string? DescribeGaps() =>
        Databases.Where(database => database.Gap is not null).ToList() is [var first, ..] failed
            ? $"{failed.Count} of {Databases.Count} databases were not backed up: "
                + NameList.Abbreviate([.. failed.Select(one => one.Name)])
                + $". The reason for {first.Name}: "
                + first.Gap!.Reason.TrimEnd('.')
            : null;

    private static byte[] HeaderOf(byte[] hash) => Encoding.ASCII.GetBytes($"{Signature}1 {Convert.ToHexStringLower(hash)}\n");

    [JsonSourceGenerationOptions(
        PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
        RespectNullableAnnotations = true,
        RespectRequiredConstructorParameters = true
    )]
    [JsonSerializable(typeof(BackupList))]
    private sealed partial class ListJson : JsonSerializerContext;
}
