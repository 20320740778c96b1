using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Serialization;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Database.Files;

/// <summary>
/// The tokens in a backup of all databases, as of the same log entry. The file is a JSON array with the fields of
/// <see cref="StoredToken"/>. Like the cluster, it has only the hashes, so a backup reveals no token.
/// </summary>
internal static partial class TokenFile
{
    /// <summary>The file's name in a backup's archive and directory. No database can have it.</summary>
    public const string Name = "tokens.json";

    /// <summary>The SHA-256 of the file if there are no tokens, in hexadecimal. Such a file need not be read.</summary>
    public static string Sha256OfNone { get; } = Convert.ToHexStringLower(SHA256.HashData("[]"u8));

    /// <summary>Creates or replaces the file in a directory.</summary>
    /// <exception cref="IOException">The disk failed, or is full.</exception>
    public static void Write(string folder, TokenSet tokens)
    {
        // A restore rejects an invalid token, so a single one would make the whole backup unusable.
        var valid = tokens.All.Where(token => token.FindFault() is null);
        Row[] rows = [.. valid.Select(t => new Row(t.Name, TokenRoles.NameOf(t.Role), t.Databases, t.CreatedMs, t.ExpiresMs, t.Hash))];
        using var file = new CountedFile(Path.Combine(folder, Name));
        JsonSerializer.Serialize(file, rows, Json.Default.RowArray);
    }

    /// <summary>Reads the file in a directory; null if there is none.</summary>
    /// <exception cref="InvalidDataException">The file is invalid.</exception>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static TokenSet? Read(string folder)
    {
        var path = Path.Combine(folder, Name);
        if (!File.Exists(path))
        {
            return null;
        }

        // It is read into memory. This is enough for a million tokens.
        const int BytesMax = 256 << 20;
        if (new FileInfo(path).Length > BytesMax)
        {
            throw Invalid("it is too large");
        }

        try
        {
            var rows = JsonSerializer.Deserialize(File.ReadAllBytes(path), Json.Default.RowArray) ?? throw Invalid("it is null");
            return TokenSet.Empty.With(rows.Select(Check));
        }
        catch (JsonException e)
        {
            throw Invalid(e.Message.TrimEnd('.'));
        }
    }

    private static StoredToken Check(Row? row) =>
        row is { Sha256.Length: CreateTokenOperation.HashBytes }
        && TokenRoles.Find(row.Role) is { } role
        && new StoredToken(row.Name, role, row.Databases, row.CreatedMs, row.ExpiresMs, row.Sha256) is var token
        && token.FindFault() is null
            ? token
            : throw Invalid($"the token \"{row?.Name}\" has a wrong field");

    private static InvalidDataException Invalid(string reason) => new($"{Name} in the backup is invalid: {reason}.");

    private sealed record Row(
        string Name,
        string Role,
        IReadOnlyList<string> Databases,
        long CreatedMs,
        long? ExpiresMs,
        ReadOnlyMemory<byte> Sha256
    );

    [JsonSourceGenerationOptions(
        PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
        RespectNullableAnnotations = true,
        RespectRequiredConstructorParameters = true,
        WriteIndented = true
    )]
    [JsonSerializable(typeof(Row[]))]
    private sealed partial class Json : JsonSerializerContext;
}
