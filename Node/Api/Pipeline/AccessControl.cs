using System.Security.Cryptography;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Requests;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;

namespace DistDb.Node.Api.Pipeline;

/// <summary>
/// Authorizes every client request before anything else processes it. Compares the client's token with the cluster's tokens, as of the last
/// entry that this node applied, and the token's role with the one that the route requires.
/// </summary>
/// <param name="browsers">Checks requests from web pages.</param>
/// <param name="connections">Counts the connections of authorized clients.</param>
/// <param name="uses">Notes when each token is accepted.</param>
/// <param name="getSecrets">Returns the accepted cluster secrets, which give full access.</param>
/// <param name="isLoopback">Whether the node is reachable from this machine only. Other nodes always require tokens.</param>
internal sealed class AccessControl(
    Authority authority,
    TokenDirectory directory,
    BrowserGuard browsers,
    ConnectionLimit connections,
    TokenUses uses,
    Func<IReadOnlyList<byte[]>> getSecrets,
    bool isLoopback
)
{
    private static readonly Failure _tokensUnknown = new(
        FailureCode.NotReady,
        "This node has not caught up with the cluster since it started, so it does not know whether this request needs a token. Nothing "
            + "was done; try again in a moment, or use another node."
    );

    /// <summary>Whether a client has proved that it knows the cluster secret: see <see cref="BearerToken.OfSecret"/>.</summary>
    public bool HasSecret(HttpRequest request) =>
        BearerToken.Of(request) is { } shown
        && getSecrets()
            .Any(secret =>
                CryptographicOperations.FixedTimeEquals(BearerToken.HashOf(shown), BearerToken.HashOf(BearerToken.OfSecret(secret)))
            );

    /// <summary>
    /// Why a client needs a token although the cluster has none, or null. Without tokens, the port gives access only to those who can also
    /// open the node's files. The user is looked up once for each connection.
    /// </summary>
    public static Failure? RefuseOtherUser(HttpContext context)
    {
        var (connection, items) = (context.Connection, context.Features.GetRequiredFeature<IConnectionItemsFeature>().Items);
        if (!items.TryGetValue(typeof(AccessControl), out var other))
        {
            items[typeof(AccessControl)] = other = HostSystem.Current.DescribeOtherUser(
                new(connection.RemoteIpAddress!, connection.RemotePort),
                new(connection.LocalIpAddress!, connection.LocalPort)
            );
        }

        return other is null
            ? null
            : new(
                FailureCode.Forbidden,
                $"This cluster has no tokens, so the node accepts only its own user and root. {other} Nothing was done; run "
                    + "\"distdb token init\" as the node's user or with --cluster-secret-file, and then send a token."
            );
    }

    /// <summary>Whether clients need tokens, as far as this node knows.</summary>
    public AccessMode Mode => ModeOf(directory.Current);

    /// <summary>When this node last accepted each token.</summary>
    public TokenUses Uses => uses;

    /// <summary>Decides whether clients need tokens.</summary>
    /// <param name="tokens">The cluster's tokens; null if unknown.</param>
    /// <param name="isLoopback">Whether the node is reachable from this machine only.</param>
    /// <param name="awaitsFirst">Whether a first token is about to be created.</param>
    public static AccessMode ModeOf(TokenSet? tokens, bool isLoopback, bool awaitsFirst) =>
        tokens switch
        {
            { All.Count: > 0 } => AccessMode.ByToken,
            _ when !isLoopback || awaitsFirst => AccessMode.Closed,
            null => AccessMode.Unknown,
            _ => AccessMode.Open,
        };

    /// <summary>Authorizes a client.</summary>
    /// <param name="mode">Whether clients need tokens.</param>
    /// <param name="shown">The client's token, or null.</param>
    /// <returns>The client's access, or why it is rejected.</returns>
    public static (ClientAccess? Access, Failure? Refusal) Authorize(
        AccessMode mode,
        TokenSet tokens,
        string? shown,
        TokenRole needed,
        DateTimeOffset now
    )
    {
        switch (mode)
        {
            case AccessMode.Open:
            case AccessMode.Unknown when needed == TokenRole.Read:
                return (ClientAccess.Unlimited, null);
            case AccessMode.Unknown:
                return (null, _tokensUnknown);
            case AccessMode.Closed:
                return (
                    null,
                    new(
                        FailureCode.NotReady,
                        "This node requires a token, but has not received the cluster's tokens yet. Nothing was done; try again in a "
                            + "moment. If the cluster has no tokens, create one: \"distdb token init --cluster-secret-file\"."
                    )
                );
            case AccessMode.ByToken:
                break;
            default:
                throw new System.Diagnostics.UnreachableException(mode.ToString());
        }

        if (shown is null)
        {
            return (
                null,
                new(
                    FailureCode.Unauthorized,
                    "This cluster requires a token: send the header \"Authorization: Bearer <token>\" (with the "
                        + "distdb tools, use DISTDB_TOKEN or --token-file). Nothing was done."
                )
            );
        }

        return tokens.Find(BearerToken.HashOf(shown)) switch
        {
            null => (null, new(FailureCode.Unauthorized, "The token is invalid or was revoked. Nothing was done.")),
            { } token when token.HasExpired(now) => (
                null,
                new(FailureCode.Unauthorized, $"The token \"{token.Name}\" has expired. Nothing was done; use a new token.")
            ),
            { } token when token.Role < needed => (null, TokenRoles.Refusal("This", needed, token.Role)),
            var token => (new(token), null),
        };
    }

    /// <summary>
    /// Chooses the error for a request that this node accepted, because it knew no tokens, and that then failed for its missing token. If
    /// the client did send a token, it may be valid.
    /// </summary>
    /// <param name="shown">The client's token, or null.</param>
    /// <param name="now">This node's own error by now; null if it accepts the client.</param>
    public static Failure Explain(Failure verdict, string? shown, Failure? now) =>
        verdict.Code != FailureCode.Unauthorized || shown is null
            ? verdict
            : now
                ?? new(
                    FailureCode.NotReady,
                    "This node has not received the cluster's tokens yet and cannot check this one. Nothing was "
                        + "done; try again in a moment, or use another node."
                );

    /// <inheritdoc cref="Explain(Failure, string?, Failure?)"/>
    public static Failure Explain(HttpContext context, Failure verdict) =>
        verdict.Code == FailureCode.Unauthorized && context.Features.Get<ClientAccess>() is { } access
            ? context.RequestServices.GetRequiredService<AccessControl>().Explain(verdict, access, BearerToken.Of(context.Request))
            : verdict;

    /// <inheritdoc cref="Explain(Failure, string?, Failure?)"/>
    /// <param name="access">The permissions with which this node has accepted the request.</param>
    public Failure Explain(Failure verdict, ClientAccess access, string? shown) =>
        verdict.Code == FailureCode.Unauthorized && access.Token is null
            ? Explain(verdict, shown, Authorize(shown, TokenRole.Read).Refusal)
            : verdict;

    /// <summary>Middleware. All routes come after it.</summary>
    public Task InvokeAsync(HttpContext context, RequestDelegate next)
    {
        if (context.Features.Get<ClientAccess>() is not null)
        {
            // The request comes from the application that contains this node.
            return next(context);
        }

        // If there is no route, ASP.NET Core responds with 404 or 405.
        if (context.GetEndpoint() is not RouteEndpoint route)
        {
            return next(context);
        }

        if (route.Metadata.GetMetadata<AccessRule>() is not { } rule)
        {
            return RefuseAsync(
                context,
                new(FailureCode.Forbidden, "This endpoint has no access rule. Nothing was done. This is a bug in DistDb; please report it.")
            );
        }

        // Read only once, so that both checks use the same tokens.
        var tokens = directory.Current;
        var mode = ModeOf(tokens);
        var isOpen = mode is AccessMode.Open or AccessMode.Unknown;
        if (browsers.Refuse(context.Request, isOpen) is { } foreign)
        {
            return RefuseAsync(context, foreign);
        }

        var (access, refusal) = Authorize(
            mode,
            tokens ?? TokenSet.Empty,
            BearerToken.Of(context.Request),
            mode == AccessMode.Unknown && rule.IsLocalRead?.Invoke(context.Request) == true
                ? TokenRole.Read
                : rule.Needed ?? TokenRole.Read,
            directory.Now
        );
        if (isOpen && RefuseOtherUser(context) is { } otherUser)
        {
            // If the tokens are unknown, the client may have a valid one, and should try again.
            (access, refusal) = (null, mode == AccessMode.Open ? otherUser : _tokensUnknown);
        }

        if (access is not null && rule.Needed is not null && connections.AddClient(context, access.Share) is { } full)
        {
            (access, refusal) = (null, full);
        }

        if (access is null)
        {
            return rule.Needed is null ? next(context) : RefuseAsync(context, Complete(refusal)!);
        }

        uses.Add(access.Token);
        var client = AddressOf(context);
        var watch = rule.Needed is null ? null : new RequestWatch(context, StoredToken.CallerOf(client, access.Token), authority);
        context.Features.Set(access with { Client = client, Watch = watch, RefusesLocalTime = !RequestNames.IsInUtc(context.Request) });
        return watch is null ? next(context) : WatchAsync(context, watch, next);
    }

    /// <summary>Authorizes a client again with the current tokens, after the middleware has accepted its connection.</summary>
    /// <returns>The client's access, or why it is rejected.</returns>
    /// <param name="shown">The client's token, or null.</param>
    public (ClientAccess? Access, Failure? Refusal) Authorize(string? shown, TokenRole needed)
    {
        var tokens = directory.Current;
        var (access, refusal) = Authorize(ModeOf(tokens), tokens ?? TokenSet.Empty, shown, needed, directory.Now);
        return (access, Complete(refusal));
    }

    /// <summary>A node that waits for other nodes has no tokens either, but only its own reason tells the operator what to do.</summary>
    private Failure? Complete(Failure? refusal) => refusal?.Code == FailureCode.NotReady ? directory.WaitRefusal ?? refusal : refusal;

    /// <summary>The client's IP address. IPv4 addresses on an IPv6 socket are converted back.</summary>
    public static string AddressOf(HttpContext context) =>
        context.Connection.RemoteIpAddress switch
        {
            null => "",
            { IsIPv4MappedToIPv6: true } mapped => mapped.MapToIPv4().ToString(),
            var address => address.ToString(),
        };

    private static async Task WatchAsync(HttpContext context, RequestWatch watch, RequestDelegate next)
    {
        if (await watch.RunAsync(next) is { } ended)
        {
            await RequestErrors.AnswerAsync(context, ended);
        }
    }

    private AccessMode ModeOf(TokenSet? tokens) => ModeOf(tokens, isLoopback, directory.AwaitsFirst);

    private static Task RefuseAsync(HttpContext context, Failure refusal) => Problem.ToResult(refusal).ExecuteAsync(context);
}

/// <summary>Whether clients need tokens.</summary>
internal enum AccessMode
{
    /// <summary>
    /// The cluster has no tokens, and the node is reachable from this machine only. See <see cref="AccessControl.RefuseOtherUser"/>.
    /// </summary>
    Open,

    /// <summary>All clients need a token.</summary>
    ByToken,

    /// <summary>All clients are rejected: tokens are required, but this node has not received them yet.</summary>
    Closed,

    /// <summary>
    /// The node knows no tokens but may have missed the first one, and it is reachable from this machine only. Clients can read, and the
    /// leader authorizes their writes.
    /// </summary>
    Unknown,
}
