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
    public static ClientAccess Application { get; } = new(Token: null) { IsApplication = true };

    /// <summary>Whether the client is the application that contains this node.</summary>
    public bool IsApplication { get; private init; }

    /// <summary>The token's name, or null.</summary>
    public string? TokenName => Token?.Name;

    /// <inheritdoc cref="SharedLimit.ShareOf"/>
    public string? Share => Token?.Share;

    /// <summary>The client's role.</summary>
    public TokenRole Role => Token?.Role ?? TokenRole.Admin;

    /// <summary>The databases that it can use; empty for all.</summary>
    public IReadOnlyList<string> Databases => Token?.Databases ?? [];

    /// <summary>
    /// Repeats the authorization after the data was read. Set if the client sent no token, because the cluster may have tokens by then. For
    /// writes, the leader does this.
    /// </summary>
    public Func<Failure?>? Recheck { get; init; }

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

    /// <summary>Whether the client can use a database.</summary>
    public bool MayUse(string database) => Databases.Count == 0 || Databases.Contains(database);

    /// <summary>Rejects the request if the client cannot use the database, or if the database is internal.</summary>
    /// <exception cref="RequestRejectedException">The client cannot use it.</exception>
    public void Require(DatabaseName database)
    {
        if (database.IsInternal)
        {
            throw new RequestRejectedException(DatabaseSet.NoSuchDatabase(database.Value));
        }

        if (!MayUse(database.Value))
        {
            throw new RequestRejectedException(
                new(
                    FailureCode.Forbidden,
                    $"This token is not valid for the database \"{database}\". It is valid for "
                        + $"{string.Join(", ", Databases.Select(d => $"\"{d}\""))}. Nothing was done."
                )
            );
        }
    }
}
