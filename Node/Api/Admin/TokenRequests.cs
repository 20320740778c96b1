using System.Text.Json.Serialization;
using DistDb.Node.Api.Monitoring;

namespace DistDb.Node.Api.Admin;

/// <summary>The body of <c>POST /tokens</c>.</summary>
/// <param name="Name">The token's name: 1 to 64 letters, digits, <c>_</c>, <c>-</c>, <c>.</c> and <c>@</c>, beginning with a letter or
/// digit.</param>
/// <param name="Role"><c>read</c>, <c>write</c>, <c>schema</c> or <c>admin</c>.</param>
/// <param name="Databases">The databases that it gives access to; null for all. Not allowed for <c>admin</c>.</param>
/// <param name="ExpiresInS">Seconds until it expires, from 1 to 3,153,600,000 (a hundred years); null for never.</param>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
internal sealed record TokenRequest(string Name, string Role, IReadOnlyList<string>? Databases = null, long? ExpiresInS = null);

/// <summary>The response of <c>POST /tokens</c> and <c>POST /tokens/init</c>.</summary>
/// <param name="Token">The token. It cannot be shown again.</param>
/// <param name="Warnings">What may be a mistake in the request, as sentences.</param>
internal sealed record NewTokenAnswer(string Token, string Name, IReadOnlyList<string> Warnings);

/// <summary>The response of <c>GET /tokens</c>.</summary>
/// <param name="Tokens">A page of the tokens, by name.</param>
/// <param name="UsesSince">The start of the node that has started last. Earlier uses of a token may be forgotten.</param>
/// <param name="Missing">The nodes that did not respond, and whose uses are not included.</param>
/// <param name="Next">The value of <c>from</c> for the next page; null on the last one.</param>
internal sealed record TokensAnswer(
    IReadOnlyList<TokenAnswer> Tokens,
    DateTimeOffset UsesSince,
    IReadOnlyList<MissingNode> Missing,
    string? Next = null
);

/// <summary>Information about a token, without the token itself.</summary>
/// <param name="Role"><c>read</c>, <c>write</c>, <c>schema</c> or <c>admin</c>.</param>
/// <param name="Databases">The databases that it gives access to; null for all.</param>
/// <param name="Created">When it was created.</param>
/// <param name="Expires">When it expires; null for never.</param>
/// <param name="Expired">Whether it has expired, by the clock of the node that responds.</param>
/// <param name="LastUsed">When a node last accepted it; null if none has since its start.</param>
internal sealed record TokenAnswer(
    string Name,
    string Role,
    IReadOnlyList<string>? Databases,
    DateTimeOffset Created,
    DateTimeOffset? Expires,
    bool Expired,
    DateTimeOffset? LastUsed
);

/// <summary>The response of <c>DELETE /tokens/{name}</c>.</summary>
/// <param name="Index">The log index of the change.</param>
/// <param name="Node">The node that responds.</param>
internal sealed record RevokedTokenAnswer(string Name, long Index, int Node);
