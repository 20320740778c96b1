using DistDb.Node.Commands;

namespace DistDb.Node.Database.Writes;

/// <summary>What the cluster stores about a token. The token itself is not stored.</summary>
/// <param name="Databases">The databases that it gives access to; empty for all.</param>
/// <param name="CreatedMs">The time of the log entry that created it, in milliseconds since 1970 UTC.</param>
/// <param name="ExpiresMs">When it expires, by the clock of the node that checks it; null for never.</param>
/// <param name="Hash">Its SHA-256.</param>
internal sealed record StoredToken(
    string Name,
    TokenRole Role,
    IReadOnlyList<string> Databases,
    long CreatedMs,
    long? ExpiresMs,
    ReadOnlyMemory<byte> Hash
)
{
    /// <inheritdoc cref="SharedLimit.ShareOf"/>
    public string? Share => SharedLimit.ShareOf(Name, Role);

    /// <summary>The token that an entry creates at a time, in milliseconds since 1970 UTC.</summary>
    public static StoredToken Of(CreateTokenOperation create, long timeMs) =>
        new(create.Name, create.Role, create.Databases, timeMs, timeMs + create.LifetimeMs, create.Hash);

    /// <summary>Whether it has expired.</summary>
    public bool HasExpired(DateTimeOffset now) => now.ToUnixTimeMilliseconds() >= ExpiresMs;

    /// <summary>
    /// Whether two requests use the same token, or none. The name is not enough: after a token is revoked, a new one can have the same
    /// name.
    /// </summary>
    public static bool AreSame(StoredToken? one, StoredToken? other) =>
        one is null || other is null
            ? one is null && other is null
            : one.Hash.Span.SequenceEqual(other.Hash.Span) && one.Role == other.Role && one.Databases.SequenceEqual(other.Databases);
}
