using System.Security.Cryptography;
using DistDb.Node.Commands;

namespace DistDb.Node.Database.Writes;

/// <summary>All tokens as of one log entry. Immutable.</summary>
internal sealed class TokenSet
{
    private readonly Dictionary<Guid, List<StoredToken>> _byHash;
    private readonly HashSet<string> _names;

    /// <param name="tokens">Sorted by name.</param>
    public TokenSet(IReadOnlyList<StoredToken> tokens)
    {
        All = tokens;
        _names = [.. tokens.Select(t => t.Name)];
        _byHash = tokens.GroupBy(t => KeyOf(t.Hash.Span)).ToDictionary(g => g.Key, g => g.ToList());
    }

    /// <summary>A set without tokens.</summary>
    public static TokenSet Empty { get; } = new([]);

    /// <summary>Sorted by name.</summary>
    public IReadOnlyList<StoredToken> All { get; }

    /// <summary>Whether there is a token with a name, even if it has expired.</summary>
    public bool Contains(string name) => _names.Contains(name);

    /// <summary>Finds a token by its hash, even if it has expired; null if there is none.</summary>
    /// <param name="hash">SHA-256 of the client's token. The lookup time depends on the hash, which reveals nothing about a token, because
    /// clients cannot choose a token's hash.</param>
    public StoredToken? Find(ReadOnlySpan<byte> hash)
    {
        StoredToken? found = null;
        foreach (var token in _byHash.GetValueOrDefault(KeyOf(hash), []))
        {
            if (CryptographicOperations.FixedTimeEquals(token.Hash.Span, hash))
            {
                found = token;
            }
        }

        return found;
    }

    /// <summary>Whether a client that was accepted earlier is still accepted.</summary>
    /// <param name="token">Its token, or null.</param>
    public bool StillAccepts(StoredToken? token, DateTimeOffset now) =>
        token is null ? All.Count == 0 : !token.HasExpired(now) && StoredToken.AreSame(token, Find(token.Hash.Span));

    private static Guid KeyOf(ReadOnlySpan<byte> hash) =>
        hash.Length == CreateTokenOperation.HashBytes
            ? new(hash[..16])
            : throw new ArgumentException(
                $"The hash has {hash.Length} bytes instead of {CreateTokenOperation.HashBytes} (SHA-256).",
                nameof(hash)
            );
}
