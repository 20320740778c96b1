using System.Collections.Concurrent;
using DistDb.Node.Database.Writes;

namespace DistDb.Node.Api.Pipeline;

/// <summary>
/// When this node last accepted each token. The times are only in memory: storing them in the cluster would make a write of every read.
/// Thread safe.
/// </summary>
/// <param name="getTokens">Returns the cluster's tokens; null if they are unknown.</param>
internal sealed class TokenUses(Func<TokenSet?> getTokens, TimeProvider time)
{
    // In seconds since 1970 UTC, by the ids of the tokens. So a busy token changes its entry only once a second.
    private readonly ConcurrentDictionary<string, long> _seconds = [];

    /// <summary>When this node began to note the uses.</summary>
    public DateTimeOffset Since { get; } = time.GetUtcNow();

    /// <summary>Notes that a token is used now.</summary>
    /// <param name="token">Null if the cluster has no tokens.</param>
    public void Add(StoredToken? token)
    {
        if (token is null)
        {
            return;
        }

        var now = time.GetUtcNow().ToUnixTimeSeconds();
        var isKnown = _seconds.TryGetValue(token.Id, out var last);
        if (last != now)
        {
            _seconds[token.Id] = now;
        }

        if (!isKnown && _seconds.Count > 2 * TokenTable.CountMax && getTokens() is { } tokens)
        {
            foreach (var revoked in _seconds.Keys.Where(id => tokens.FindById(id) is null))
            {
                _seconds.TryRemove(revoked, out _);
            }
        }
    }

    /// <summary>The last use of a token, rounded down to a second; null if there was none <see cref="Since"/>.</summary>
    public DateTimeOffset? LastOf(StoredToken token) =>
        _seconds.TryGetValue(token.Id, out var seconds) ? DateTimeOffset.FromUnixTimeSeconds(seconds) : null;
}
