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

    /// <summary>The tokens after databases were dropped, as <see cref="TokenTable.RemoveDatabase"/> leaves them.</summary>
    public TokenSet Without(params HashSet<string> databases) =>
        new([
            // An empty list means all databases, so a token must not be left with one.
            .. All.Where(t => t.Databases.Count == 0 || !t.Databases.All(databases.Contains))
                .Select(t =>
                    t.Databases.Any(databases.Contains) ? t with { Databases = [.. t.Databases.Where(d => !databases.Contains(d))] } : t
                ),
        ]);

    /// <summary>
    /// Selects the tokens of a backup that can be added to these. A token that the operator has given to the new cluster takes precedence
    /// over one with the same name. One with the same secret is left out too, because revoking either would leave the secret valid.
    /// </summary>
    public List<StoredToken> SelectNew(IEnumerable<Arrival.Token> restored)
    {
        var (names, ids) = (All.Select(t => t.Name).ToHashSet(), _byId.Keys.ToHashSet());
        return [.. restored.Select(StoredToken.Of).Where(t => names.Add(t.Name) && ids.Add(t.Id))];
    }

    /// <summary>The tokens after a committed operation. A database that has moved away counts as dropped.</summary>
    /// <param name="operation">Null for a write of statements.</param>
    /// <param name="batch">The operation's entry.</param>
    public TokenSet After(Operation? operation, WriteBatch batch) =>
        operation switch
        {
            CreateTokenOperation create => With(StoredToken.Of(create, batch.TimeMs)),
            RevokeTokenOperation revoke => new([.. All.Where(t => t.Name != revoke.Name)]),
            DropDatabaseOperation { RestoredTokens: [_, ..] restored } => With(SelectNew(restored)),
            DropDatabaseOperation drop when batch.Scope.Others.Contains(drop.Name) => Without(drop.Name),
            MoveOperation { Step: MoveStep.Forget } move => Without(move.Name),
            LoadDatabaseOperation { Arrival: { } arrival } load => Without(load.Name).With(arrival.Tokens.Select(StoredToken.Of)),
            _ => this,
        };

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
