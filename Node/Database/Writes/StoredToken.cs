using DistDb.Node.Commands;
using DistDb.Node.Engine;

namespace DistDb.Node.Database.Writes;

/// <summary>What the cluster stores about a token. The token itself is not stored.</summary>
/// <param name="Databases">The databases that the token gives access to; empty for all.</param>
/// <param name="CreatedMs">The time of the log entry that created it, in milliseconds since 1970 UTC.</param>
/// <param name="ExpiresMs">When it expires, by the clock of the node that checks it; null for never.</param>
/// <param name="Hash">The SHA-256 hash of the token.</param>
internal sealed record StoredToken(
    string Name,
    TokenRole Role,
    IReadOnlyList<string> Databases,
    long CreatedMs,
    long? ExpiresMs,
    ReadOnlyMemory<byte> Hash
)
{
    /// <summary>Bytes of the hash that make up the <see cref="Id"/>.</summary>
    public const int IdBytes = 16;

    public const int DatabasesMax = 100;

    private const int NameLengthMax = 64;

    /// <summary>See <see cref="Caller.TokenId"/>. Every token is newly generated, so its hash identifies it.</summary>
    public string Id { get; } = IdOf(Hash.Span);

    /// <summary>
    /// The entry that has created it. Null without <see cref="EntryRules.RecordsTokenEntries"/>, and if it has come from another cluster,
    /// together with its databases.
    /// </summary>
    public long? CreatedIndex { get; init; }

    /// <inheritdoc cref="SharedLimit.ShareOf"/>
    public string? Share => SharedLimit.ShareOf(Id, Role);

    /// <summary>
    /// Whether the token may exceed the default time limits. Tenants may not, because long statements use up shared resources.
    /// </summary>
    public bool MayTakeLong => Role >= TokenRole.Schema && Databases.Count == 0;

    public static string IdOf(ReadOnlySpan<byte> hash) => Convert.ToHexStringLower(hash[..IdBytes]);

    /// <summary>A client with a token, or without one.</summary>
    /// <param name="client">See <see cref="Caller.Client"/>.</param>
    public static Caller CallerOf(string? client, StoredToken? token) =>
        new(client, token?.Name) { TokenId = token?.Id, Role = token?.Role ?? TokenRole.Admin };

    /// <summary>The token that an entry creates at a time, in milliseconds since 1970 UTC.</summary>
    public static StoredToken Of(CreateTokenOperation create, long timeMs) =>
        new(create.Name, create.Role, create.Databases, timeMs, timeMs + create.LifetimeMs, create.Hash);

    /// <summary>The token that an entry creates.</summary>
    public static StoredToken Of(CreateTokenOperation create, EntryContext entry) =>
        Of(create, entry.TimeMs) with
        {
            CreatedIndex = entry.Rules.RecordsTokenEntries ? entry.Index : null,
        };

    /// <summary>The token that another cluster has described with <see cref="ToArriving"/>.</summary>
    public static StoredToken Of(Arrival.Token token) => Of(token.Creation, token.TimeMs);

    /// <summary>Describes the token for another cluster, where it expires at the same time.</summary>
    public Arrival.Token ToArriving() => new(new(Name, Role, Databases, ExpiresMs - CreatedMs, Hash, MustBeFirst: false), CreatedMs);

    /// <summary>Whether this is an admin token that never expires. A cluster that has tokens always has such a token.</summary>
    public bool IsLasting => Role == TokenRole.Admin && ExpiresMs is null;

    /// <summary>The rule that the token violates, without a final period, or null. The API, backups and moves use the same rules.</summary>
    public string? FindFault() =>
        Name is not { Length: > 0 and <= NameLengthMax }
        || !char.IsAsciiLetterOrDigit(Name[0])
        || !Name.All(c => char.IsAsciiLetterOrDigit(c) || c is '_' or '-' or '.' or '@')
            ? $"\"name\" must have 1 to {NameLengthMax} letters, digits, \"_\", \"-\", \".\" and \"@\", and begin with a letter or a digit"
        : Role == TokenRole.Admin && Databases.Count > 0
            ? "\"databases\" cannot be used with the role \"admin\", which applies to the whole cluster; omit it, or choose another role"
        : Databases.Count > DatabasesMax || Databases.Distinct().Count() < Databases.Count
            ? $"\"databases\" must contain 1 to {DatabasesMax} database names, each once, or be omitted for access to all databases"
        : Databases.Select(text => text ?? "").FirstOrDefault(text => !DatabaseName.TryParse(text, out var name) || name.Value != text)
            is { } wrong
            ? $"\"{wrong}\" in \"databases\" is not a valid database name: {DatabaseName.Rule}"
        : CreatedMs is < 0 or > DatabaseWriter.TimeMsMax || ExpiresMs <= CreatedMs || ExpiresMs > DatabaseWriter.TimeMsMax
            ? "Its creation and then its expiry must be between the years 1970 and 9999"
        : null;

    /// <summary>
    /// Whether the token may see the changes of an entry. An entry from before its creation can contain values that were deleted before
    /// the client got access. The time is only a substitute for the index, because many entries can have the same time.
    /// </summary>
    public bool MaySee(long index, long timeMs) =>
        Role == TokenRole.Admin || (CreatedIndex is { } created ? index > created : timeMs >= CreatedMs);

    public bool HasExpired(DateTimeOffset now) => now.ToUnixTimeMilliseconds() >= ExpiresMs;

    /// <summary>Whether the token gives access to the database that now has this name. A drop removes the name from all tokens.</summary>
    public bool MayUse(string database) => Databases.Count == 0 || Databases.Contains(database);

    /// <summary>The error for a database that the token does not give access to.</summary>
    public Failure RefusalOf(string database) =>
        new(
            FailureCode.Forbidden,
            $"This token is not valid for the database \"{database}\". It is valid for "
                + $"{string.Join(", ", Databases.Select(d => $"\"{d}\""))}. Nothing was done."
        );
}
