using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Requests;

namespace DistDb.Node.Api.Calls;

/// <summary>
/// The client of a connection for calls. It sends its token once, but each call gets the permissions that a new request with that token
/// would get now. Thread safe.
/// </summary>
/// <param name="initial">Its permissions when it has connected.</param>
/// <param name="shownToken">Its token as sent, or null.</param>
internal sealed class ConnectedClient(
    Authority authority,
    TokenDirectory directory,
    AccessControl accessControl,
    ClientAccess initial,
    string? shownToken
)
{
    // The token is hashed and looked up again only when the cluster's tokens have changed.
    private volatile Tuple<TokenSet?, ClientAccess>? _accepted;

    public string Address => initial.Client;

    /// <summary>Its token as sent, or null.</summary>
    public string? ShownToken => shownToken;

    /// <summary>Returns its current permissions, or why it is rejected.</summary>
    public (ClientAccess? Access, Failure? Refusal) Authorize()
    {
        if (initial.IsApplication)
        {
            return (initial, null);
        }

        var tokens = directory.Current;
        if (_accepted is var (known, accepted) && ReferenceEquals(known, tokens) && authority.Check(accepted.Caller) is null)
        {
            accessControl.Uses.Add(accepted.Token);
            return (accepted, null);
        }

        var (access, refusal) = accessControl.Authorize(shownToken, TokenRole.Read);
        access = access is null ? null : access with { Client = initial.Client };
        _accepted = access is null ? null : new(tokens, access);
        return (access, refusal);
    }
}
