using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using Microsoft.AspNetCore.Http.Features;

namespace DistDb.Node.Api.Pipeline;

/// <summary>
/// The permissions of a request's client. <see cref="AccessControl"/> sets it as a feature of the <see cref="HttpContext"/>.
/// </summary>
/// <param name="Token">The client's token; null if the cluster has none.</param>
internal sealed record ClientAccess(StoredToken? Token)
{
    /// <summary>The permissions of all clients if the cluster has no tokens.</summary>
    public static ClientAccess Unlimited { get; } = new(Token: null);

    /// <summary>The permissions of the application that contains this node.</summary>
    public static ClientAccess Application { get; } = new(Token: null) { IsApplication = true, Client = ClientAddress.Application };

    /// <summary>Whether the client is the application that contains this node.</summary>
    public bool IsApplication { get; private init; }

    /// <summary>The client's address, or <see cref="ClientAddress.Application"/>.</summary>
    public string Client { get; init; } = "";

    /// <inheritdoc cref="Commands.Caller.RefusesLocalTime"/>
    public bool RefusesLocalTime { get; init; }

    /// <summary>The client and its token, for reads. Changes get theirs from <see cref="BeginChange"/>.</summary>
    public Caller Caller => StoredToken.CallerOf(Client, Token) with { RefusesLocalTime = RefusesLocalTime };

    public string? TokenName => Token?.Name;

    /// <inheritdoc cref="SharedLimit.ShareOf"/>
    public string? Share => Token?.Share;

    public TokenRole Role => Token?.Role ?? TokenRole.Admin;

    /// <summary>The databases that it can use; empty for all.</summary>
    public IReadOnlyList<string> Databases => Token?.Databases ?? [];

    /// <summary>Ends the request with its token; null if it needs none in any case.</summary>
    public IRequestWatch? Watch { get; init; }

    /// <summary>The permissions for an authorized request.</summary>
    /// <exception cref="InvalidOperationException">The request was not authorized.</exception>
    public static ClientAccess Of(HttpContext context) => context.Features.GetRequiredFeature<ClientAccess>();

    /// <summary>Rejects the request if the client's role is lower.</summary>
    /// <param name="what">What requires it, as the beginning of a sentence: "To change rows".</param>
    /// <exception cref="RequestRejectedException">The client has a lower role.</exception>
    public void Require(TokenRole needed, string what)
    {
        if (Role < needed)
        {
            throw new RequestRejectedException(TokenRoles.Refusal(what, needed, Role));
        }
    }

    /// <summary>
    /// Checks the token before a change, and returns the caller for the leader. From now on, the request does not end by itself with its
    /// token: a client whose change was committed must not be told that nothing was done. Its statements are still checked and ended.
    /// </summary>
    /// <exception cref="OperationCanceledException">The token has ended. The client gets 401.</exception>
    public Caller BeginChange()
    {
        Watch?.Release();
        return Caller;
    }

    /// <summary>Whether the client can use the database that has a name now, which need not be the one at the request's start.</summary>
    public bool MayUse(string database) => RefusalOf(database) is null;

    /// <summary>Rejects the request if the client cannot use the database, or if the database is internal.</summary>
    /// <exception cref="RequestRejectedException">The client cannot use it.</exception>
    public void Require(DatabaseName database)
    {
        if (database.IsInternal)
        {
            throw new RequestRejectedException(DatabaseSet.NoSuchDatabase(database.Value));
        }

        if (RefusalOf(database.Value) is { } refusal)
        {
            throw new RequestRejectedException(refusal);
        }
    }

    /// <summary>The query history has the SQL of all databases, including values that were deleted before a token was created.</summary>
    private Failure? RefusalOf(string database) =>
        database == DatabaseName.HistoryQuery.Value && Role < TokenRole.Admin
            ? TokenRoles.Refusal("Reading the query history", TokenRole.Admin, Role)
        : Token is not { Databases.Count: > 0 } ? null
        : Watch is not null ? Watch.Authority.CheckToken(Caller, database)
        : Token.MayUse(database) ? null
        : Token.RefusalOf(database);
}
