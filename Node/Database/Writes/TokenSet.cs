using System.Collections.Immutable;
using System.Security.Cryptography;
using DistDb.Node.Commands;
using DistDb.Node.Engine;

namespace DistDb.Node.Database.Writes;

/// <summary>All tokens as of one log entry. Immutable; a change or a search takes logarithmic time.</summary>
internal sealed class TokenSet
{
    private readonly Index<string> _byId;
    private readonly Index<string> _byDatabase;
    private readonly Index<long> _byExpiry;
    private readonly ImmutableList<StoredToken> _byName;

    private static readonly Comparer<StoredToken?> _nameOrder = Comparer<StoredToken?>.Create(
        (a, b) => string.CompareOrdinal(a?.Name, b?.Name)
    );

    private TokenSet(ImmutableList<StoredToken> byName, Index<string> byId, Index<string> byDatabase, Index<long> byExpiry) =>
        (_byName, _byId, _byDatabase, _byExpiry) = (byName, byId, byDatabase, byExpiry);

    public static TokenSet Empty { get; } =
        new(
            [],
            new(token => [token.Id], StringComparer.Ordinal),
            new(token => token.Databases, StringComparer.Ordinal),
            new(token => token.ExpiresMs is { } ms ? [ms] : [], Comparer<long>.Default)
        );

    /// <summary>Sorted by name.</summary>
    public IReadOnlyList<StoredToken> All => _byName;

    /// <summary>Finds a token by its <see cref="StoredToken.Id"/>, even if it has expired; null if it was revoked.</summary>
    public StoredToken? FindById(string id) => _byId.FindFrom(id) is { } token && token.Id == id ? token : null;

    /// <summary>Finds a token by its name, even if it has expired; null if there is none.</summary>
    public StoredToken? FindByName(string name) => From(name).FirstOrDefault() is { } token && token.Name == name ? token : null;

    /// <summary>The tokens from a name on, inclusive, sorted by name.</summary>
    public IEnumerable<StoredToken> From(string name)
    {
        var found = _byName.BinarySearch(new(name, default, [], 0, null, new byte[StoredToken.IdBytes]), _nameOrder);
        return Tail(_byName, found < 0 ? ~found : found);
    }

    /// <summary>The tokens that expire at or after a time, in milliseconds since 1970 UTC; the earliest first.</summary>
    public IEnumerable<StoredToken> ExpiringFrom(long timeMs) => _byExpiry.From(timeMs).Select(entry => entry.Token!);

    /// <summary>The number of tokens that have not expired at a time, in milliseconds since 1970 UTC.</summary>
    public int CountValid(long timeMs) => All.Count - _byExpiry.CountBelow(timeMs + 1);

    /// <summary>The number of database names in all tokens together.</summary>
    public int GrantCount => _byDatabase.Count;

    /// <summary>The tokens that list a database, sorted by name.</summary>
    public IEnumerable<StoredToken> For(string database) =>
        _byDatabase.From(database).TakeWhile(e => e.Key == database).Select(e => e.Token!);

    /// <summary>The tokens that give access to one database and no other.</summary>
    public IEnumerable<StoredToken> OnlyFor(string database) => For(database).Where(token => token.Databases.Count == 1);

    /// <summary>Returns these tokens plus additional ones, which replace any tokens with the same names.</summary>
    public TokenSet With(params IEnumerable<StoredToken> tokens)
    {
        List<StoredToken> added = [.. tokens.DistinctBy(token => token.Name)];
        var rest = Except(added.Select(token => token.Name));
        var byName = rest._byName.ToBuilder();
        added.ForEach(token => byName.Insert(~byName.BinarySearch(token, _nameOrder), token));
        return new(byName.ToImmutable(), rest._byId.With(added), rest._byDatabase.With(added), rest._byExpiry.With(added));
    }

    /// <summary>Returns these tokens without the ones that have the given names.</summary>
    public TokenSet Except(params IEnumerable<string> names)
    {
        List<StoredToken> removed = [.. names.Distinct().Select(FindByName).OfType<StoredToken>()];
        var byName = removed.Aggregate(_byName, (rest, token) => rest.RemoveAt(rest.BinarySearch(token, _nameOrder)));
        return new(byName, _byId.Except(removed), _byDatabase.Except(removed), _byExpiry.Except(removed));
    }

    /// <summary>The tokens after databases were dropped, as <see cref="TokenTable.RemoveDatabase"/> leaves them.</summary>
    public TokenSet Without(params HashSet<string> databases)
    {
        List<StoredToken> changed =
        [
            .. databases.SelectMany(For).Select(t => t with { Databases = [.. t.Databases.Where(d => !databases.Contains(d))] }),
        ];

        // An empty list means all databases, so a token must not be left with one.
        return Except(changed.Select(token => token.Name)).With(changed.Where(token => token.Databases.Count > 0));
    }

    /// <summary>
    /// Selects the tokens of a backup that can be added to this set. A token of the new cluster takes precedence over a restored token with
    /// the same name. A restored token with the same secret is left out too, because revoking either token would leave the secret valid.
    /// </summary>
    public List<StoredToken> SelectNew(IEnumerable<Arrival.Token> restored)
    {
        var (names, ids) = (All.Select(t => t.Name).ToHashSet(), All.Select(t => t.Id).ToHashSet());
        return [.. restored.Select(StoredToken.Of).Where(t => names.Add(t.Name) && ids.Add(t.Id))];
    }

    /// <summary>The tokens after a committed operation. A database that moved away counts as dropped; expired tokens are kept.</summary>
    /// <param name="operation">Null for a write of statements.</param>
    /// <param name="batch">The operation's entry.</param>
    public TokenSet After(Operation? operation, WriteBatch batch, long index) =>
        operation switch
        {
            CreateTokenOperation create => With(StoredToken.Of(create, EntryContext.Of(index, batch))),
            RevokeTokenOperation revoke => Except(revoke.Name),
            DropDatabaseOperation { RestoredTokens: [_, ..] restored } => With(SelectNew(restored)),
            DropDatabaseOperation drop when batch.Scope.Others.Contains(drop.Name) => Without(drop.Name),
            MoveOperation { Step: MoveStep.Forget } move => Without(move.Name),
            LoadDatabaseOperation { Arrival: { } arrival } load => Without(load.Name).With(arrival.Tokens.Select(StoredToken.Of)),
            _ => this,
        };

    /// <summary>Finds a token by its hash, even if it has expired; null if there is none.</summary>
    /// <param name="hash">SHA-256 of the client's token. The lookup time depends on the hash, which reveals nothing about a token, because
    /// clients cannot choose a token's hash.</param>
    public StoredToken? Find(ReadOnlySpan<byte> hash) =>
        FindById(StoredToken.IdOf(hash)) is { } token && CryptographicOperations.FixedTimeEquals(token.Hash.Span, hash) ? token : null;

    /// <summary>The items from a position on. In native builds, LINQ's <c>Skip</c> may visit all earlier items.</summary>
    internal static IEnumerable<T> Tail<T>(IReadOnlyList<T> list, int first) =>
        Enumerable.Range(first, list.Count - first).Select(i => list[i]);

    /// <summary>The tokens in the order of a key, and then of their names. A token has any number of keys.</summary>
    private sealed class Index<TKey>(
        Func<StoredToken, IEnumerable<TKey>> keysOf,
        ImmutableSortedSet<(TKey Key, StoredToken? Token)> entries
    )
    {
        public Index(Func<StoredToken, IEnumerable<TKey>> keysOf, IComparer<TKey> order)
            : this(
                keysOf,
                ImmutableSortedSet.Create(
                    comparer: Comparer<(TKey Key, StoredToken? Token)>.Create(
                        (a, b) => order.Compare(a.Key, b.Key) is not 0 and var result ? result : _nameOrder.Compare(a.Token, b.Token)
                    )
                )
            ) { }

        public int Count => entries.Count;

        // An entry without a token is never found, and sorts before all entries with the same key.
        public int CountBelow(TKey key) => ~entries.IndexOf((key, null));

        public StoredToken? FindFrom(TKey key) =>
            CountBelow(key) is var position && position < entries.Count ? entries[position].Token : null;

        public IEnumerable<(TKey Key, StoredToken? Token)> From(TKey key) => Tail(entries, CountBelow(key));

        public Index<TKey> With(List<StoredToken> tokens) => new(keysOf, entries.Union(EntriesOf(tokens)));

        public Index<TKey> Except(List<StoredToken> tokens) => new(keysOf, entries.Except(EntriesOf(tokens)));

        private List<(TKey, StoredToken?)> EntriesOf(List<StoredToken> tokens) =>
            [.. tokens.SelectMany(keysOf, (token, key) => (key, token))];
    }
}
