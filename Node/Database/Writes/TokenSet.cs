using System.Security.Cryptography;
using DistDb.Node.Commands;

namespace DistDb.Node.Database.Writes;

/// <summary>All tokens as of one log entry. Immutable.</summary>
internal sealed class TokenSet
{
    private readonly Dictionary<Guid, List<StoredToken>> _byHash;
    private readonly Dictionary<string, StoredToken> _byId;

    /// <param name="tokens">Sorted by name.</param>
    public TokenSet(IReadOnlyList<StoredToken> tokens)
    {
        All = tokens;
        _byId = tokens.DistinctBy(t => t.Id).ToDictionary(t => t.Id);
        _byHash = tokens.GroupBy(t => KeyOf(t.Hash.Span)).ToDictionary(g => g.Key, g => g.ToList());
    }

    /// <summary>A set without tokens.</summary>
    public static TokenSet Empty { get; } = new([]);

    /// <summary>Sorted by name.</summary>
    public IReadOnlyList<StoredToken> All { get; }

    /// <summary>Finds a token by its <see cref="StoredToken.Id"/>, even if it has expired; null if it was revoked.</summary>
    public StoredToken? FindById(string id) => _byId.GetValueOrDefault(id);

    /// <summary>The tokens that give access to one database and no other.</summary>
    public IEnumerable<StoredToken> OnlyFor(string database) => All.Where(t => t.Databases is [var only] && only == database);

    /// <summary>These tokens and further ones.</summary>
    public TokenSet With(params IEnumerable<StoredToken> added) => new([.. All.Concat(added).OrderBy(t => t.Name, StringComparer.Ordinal)]);

    /// <summary>The tokens after a database was dropped, as <see cref="TokenTable.RemoveDatabase"/> leaves them.</summary>
    public TokenSet Without(string database) =>
        new([
            .. All.Where(t => !(t.Databases is [var only] && only == database))
                .Select(t => t.Databases.Contains(database) ? t with { Databases = [.. t.Databases.Where(d => d != database)] } : t),
        ]);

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

    private static Guid KeyOf(ReadOnlySpan<byte> hash) =>
        hash.Length == CreateTokenOperation.HashBytes
            ? new(hash[..16])
            : throw new ArgumentException(
                $"The hash has {hash.Length} bytes instead of {CreateTokenOperation.HashBytes} (SHA-256).",
                nameof(hash)
            );
}
