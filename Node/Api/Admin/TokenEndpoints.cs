using System.Globalization;
using DistDb.Node.Api.Monitoring;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Requests;

namespace DistDb.Node.Api.Admin;

/// <summary><c>POST /tokens</c>, <c>GET /tokens</c>, <c>DELETE /tokens/{name}</c> and <c>POST /tokens/init</c>, on any node.</summary>
internal static partial class TokenEndpoints
{
    /// <summary>The name of the token that <c>POST /tokens/init</c> creates first.</summary>
    private const string FirstName = "admin";

    private const string SecretAdvice = "use \"distdb token init --cluster-secret-file\" with the secret that the nodes have now.";

    /// <summary>The most tokens of a page, which keeps a response within a few megabytes.</summary>
    private const int PageMax = 10_000;

    private const long LifetimeMaxS = 100L * 365 * 24 * 60 * 60;

    public static void Map(IEndpointRouteBuilder routes)
    {
        routes.MapPost("/tokens", CreateAsync).Needs(TokenRole.Admin);
        routes.MapGet("/tokens", ListAsync).Accepts("local", "from", "limit", "consistency").Needs(TokenRole.Admin);
        routes.MapDelete("/tokens/{name}", RevokeAsync).Needs(TokenRole.Admin);

        // Clients without a token must be able to request the first one. If the cluster has tokens, or other machines can reach
        // the node, this requires the cluster secret.
        routes.MapPost("/tokens/init", InitAsync).IsOpenToAll().IsAudited();
    }

    private static async Task<IResult> ListAsync(HttpContext context, TokenDirectory directory, TokenUses uses, ClusterPoll poll)
    {
        var (query, limit) = (context.Request.Query, PageMax);
        if (
            query.TryGetValue("limit", out var text)
            && !(int.TryParse(text, CultureInfo.InvariantCulture, out limit) && limit is >= 1 and <= PageMax)
        )
        {
            throw Bad($"\"limit\" must be from 1 to {PageMax}");
        }

        if (!ClusterPoll.IsLocal(context))
        {
            await ConsistencyParameter.WaitForClusterAsync(context);
        }

        List<StoredToken> page = [.. (directory.Current ?? TokenSet.Empty).From($"{query["from"]}").Take(limit + 1)];
        var (others, missing) = ClusterPoll.IsLocal(context)
            ? ([], [])
            : await poll.GetAsync(
                context,
                $"/tokens{QueryString.Create(query.Where(p => p.Key != "local"))}",
                ApiJsonContext.Default.TokensAnswer
            );

        // A node that is behind may list an earlier token with the same name.
        var elsewhere = others.SelectMany(other => other.Answer.Tokens).ToLookup(t => (t.Name, t.Created), t => t.LastUsed);
        var now = directory.Now;
        var tokens =
            from token in page.Take(limit)
            let created = DateTimeOffset.FromUnixTimeMilliseconds(token.CreatedMs)
            select new TokenAnswer(
                token.Name,
                TokenRoles.NameOf(token.Role),
                token.Databases.Count > 0 ? token.Databases : null,
                created,
                token.ExpiresMs is { } ms ? DateTimeOffset.FromUnixTimeMilliseconds(ms) : null,
                token.HasExpired(now),
                elsewhere[(token.Name, created)].Append(uses.LastOf(token)).Max()
            );
        var since = others.Select(other => other.Answer.UsesSince).Append(uses.Since).Max();
        return Results.Json(
            new TokensAnswer([.. tokens], since, missing, page.ElementAtOrDefault(limit)?.Name),
            ApiJsonContext.Default.TokensAnswer
        );
    }

    private static async Task<IResult> CreateAsync(
        HttpContext context,
        TokenDirectory directory,
        LocalDatabases local,
        ILogger<AccessControl> logger
    )
    {
        var request = await JsonBody.ReadAsync(
            context,
            ApiJsonContext.Default.TokenRequest,
            """{"name": "app", "role": "write", "databases": ["main"], "expires_in_s": 2592000}"""
        );

        // A client without a token can only create the first one.
        return await MakeAsync(
            context,
            directory,
            local,
            logger,
            Check(request),
            ClientAccess.Of(context).BeginChange(),
            mustBeFirst: ClientAccess.Of(context).TokenName is null
        );
    }

    private static async Task<IResult> InitAsync(
        HttpContext context,
        TokenDirectory directory,
        LocalDatabases local,
        AccessControl door,
        ILogger<AccessControl> logger
    ) =>
        door.Mode switch
        {
            AccessMode.Open when !door.HasSecret(context.Request) && AccessControl.RefuseOtherUser(context) is { } refusal =>
                Problem.ToResult(refusal),
            var mode when mode == AccessMode.Open || (LacksFirstToken(directory) && door.HasSecret(context.Request)) => await MakeAsync(
                context,
                directory,
                local,
                logger,
                new(FirstName, TokenRole.Admin, [], LifetimeMs: null),
                Caller.Node,
                mustBeFirst: true
            ),
            AccessMode.ByToken when door.HasSecret(context.Request) => await MakeAsync(
                context,
                directory,
                local,
                logger,
                new(RecoveryName(directory.Now), TokenRole.Admin, [], LifetimeMs: null),
                Caller.Node,
                mustBeFirst: false
            ),
            AccessMode.ByToken => Problem.ToResult(
                new(
                    FailureCode.Conflict,
                    "The cluster already has tokens, and the request does not contain the current cluster secret. Nothing was done; "
                        + $"create a token with an admin token. If all admin tokens are lost, {SecretAdvice}"
                )
            ),
            AccessMode.Closed when LacksFirstToken(directory) => Problem.ToResult(
                new(
                    FailureCode.Unauthorized,
                    $"Other machines can reach this node, so the first token requires the cluster secret. Nothing was done; {SecretAdvice}"
                )
            ),
            _ => Problem.ToResult(
                new(
                    FailureCode.NotReady,
                    "This node has not received the cluster's tokens yet. Nothing was done; try again in a moment, or use another node."
                )
            ),
        };

    /// <summary>Whether the cluster is known to have no tokens, and the node's settings do not add one.</summary>
    private static bool LacksFirstToken(TokenDirectory directory) => directory.Current is { All.Count: 0 } && !directory.AwaitsFirst;

    private static async Task<IResult> RevokeAsync(
        string name,
        HttpContext context,
        ClusterTopology topology,
        TokenDirectory directory,
        TokenConfirmation confirmation,
        ILogger<AccessControl> logger
    )
    {
        switch (await directory.ChangeAsync(new RevokeTokenOperation(name), ClientAccess.Of(context).BeginChange(), context.RequestAborted))
        {
            case WriteResult.Done { Index: var index }:
                var by = ByWhom(context);
                LogRevoked(logger, name, by);
                return await ConfirmAsync(index.Value, "is revoked")
                    ?? Results.Json(
                        new RevokedTokenAnswer(name, index.Value, topology.Self.Value),
                        ApiJsonContext.Default.RevokedTokenAnswer
                    );
            case WriteResult.NotDone { Failure: { Code: FailureCode.NoSuchToken } failure }:
                // A client that repeats its request takes this error for a success.
                return await ConfirmAsync(directory.Index, "is revoked or unknown") ?? Problem.ToResult(failure);
            case WriteResult.NotDone { Failure: { Code: FailureCode.OutcomeUnknown } failure }:
                return Problem.ToResult(
                    failure with
                    {
                        Detail =
                            $"The cluster did not confirm in time that the token \"{name}\" was revoked; it may still be valid. You can "
                            + "safely revoke it again.",
                    }
                );
            case WriteResult.NotDone { Failure: var failure }:
                return Problem.ToResult(failure);
            case var result:
                throw new System.Diagnostics.UnreachableException(result.GetType().Name);
        }

        async Task<IResult?> ConfirmAsync(long index, string state) =>
            await confirmation.WaitAsync(index, $"The token \"{name}\" {state}", "still accept it", context.RequestAborted) is { } partly
                ? Problem.ToResult(partly)
                : null;
    }

    private static async Task<IResult> MakeAsync(
        HttpContext context,
        TokenDirectory directory,
        LocalDatabases local,
        ILogger logger,
        CheckedToken wanted,
        Caller caller,
        bool mustBeFirst
    )
    {
        var token = BearerToken.Create();
        var operation = new CreateTokenOperation(
            wanted.Name,
            wanted.Role,
            wanted.Databases,
            wanted.LifetimeMs,
            BearerToken.HashOf(token),
            mustBeFirst
        );
        if (StoredToken.Of(operation, directory.Now.ToUnixTimeMilliseconds()).FindFault() is { } fault)
        {
            // The leader checks this too, but its error is meant for a list of tokens.
            throw Bad(fault);
        }

        switch (await directory.ChangeAsync(operation, caller, context.RequestAborted))
        {
            case WriteResult.Done { Index.Value: var index }:
                var by = ByWhom(context);
                LogCreated(logger, wanted.Name, wanted.Role, by);
                var confirmation = context.RequestServices.GetRequiredService<TokenConfirmation>();
                var (done, risk) = (
                    $"The token \"{wanted.Name}\" was created, and tokens are required",
                    "still serve clients without a token"
                );
                if (mustBeFirst && await confirmation.WaitAsync(index, done, risk, context.RequestAborted) is { } partly)
                {
                    // The operator needs the token, because it is the only one.
                    return Problem.ToResult(partly, KeyValuePair.Create<string, object?>("token", token));
                }

                // Not an error: a token may be created before its database, or be meant for metrics only.
                var warnings = wanted
                    .Databases.Where(name => !local.Contains(name))
                    .Select(name =>
                        $"The database \"{name}\" does not exist. The token will be valid for a database that is created "
                        + "with this name later."
                    );
                return Results.Json(new NewTokenAnswer(token, wanted.Name, [.. warnings]), ApiJsonContext.Default.NewTokenAnswer);
            case WriteResult.NotDone { Failure: { Code: FailureCode.OutcomeUnknown } failure }:
                return Problem.ToResult(
                    failure with
                    {
                        Detail =
                            $"The cluster did not confirm in time that the token \"{wanted.Name}\" was created. If "
                            + "it is listed, revoke it, because its value is lost; then create another one.",
                    }
                );
            case WriteResult.NotDone { Failure: var failure }:
                return Problem.ToResult(failure);
            case var result:
                throw new System.Diagnostics.UnreachableException(result.GetType().Name);
        }
    }

    /// <exception cref="RequestRejectedException">A field cannot be converted.</exception>
    private static CheckedToken Check(TokenRequest request)
    {
        var role = TokenRoles.Find(request.Role ?? "")
            ?? throw Bad($"\"role\" must be one of {string.Join(", ", TokenRoles.All.Select(r => $"\"{TokenRoles.NameOf(r)}\""))}");
        if (request.ExpiresInS is < 1 or > LifetimeMaxS)
        {
            throw Bad($"\"expires_in_s\" must be from 1 to {LifetimeMaxS} seconds, or be omitted for a token that does not expire");
        }

        if (request.Databases is [])
        {
            throw Bad(
                $"\"databases\" must contain 1 to {StoredToken.DatabasesMax} database names, or be omitted for access to all databases"
            );
        }

        var databases = (request.Databases ?? []).Select(text => DatabaseName.TryParse(text ?? "", out var name) ? name.Value : text ?? "");
        if (databases.Contains(DatabaseName.HistoryQuery.Value))
        {
            throw Bad($"Only the role \"admin\" can read \"{DatabaseName.HistoryQuery}\", so remove it from \"databases\"");
        }

        return new(request.Name, role, [.. databases.Distinct().Order(StringComparer.Ordinal)], request.ExpiresInS * 1000);
    }

    /// <summary>A name with the current second, because a token from an earlier recovery may exist.</summary>
    private static string RecoveryName(DateTimeOffset now) => now.ToString("'admin-'yyyyMMdd'T'HHmmss'Z'", CultureInfo.InvariantCulture);

    private static string ByWhom(HttpContext context) =>
        context.Features.Get<ClientAccess>() switch
        {
            null => "the cluster secret",
            { TokenName: var name } => name ?? "none",
        };

    private static RequestRejectedException Bad(string what) => new(FailureCode.BadRequest, $"{what}. Nothing was done.");

    [LoggerMessage(
        EventId = 601,
        Level = LogLevel.Information,
        Message = "Token \"{Name}\" with the role {Role} created; client token: {By}."
    )]
    private static partial void LogCreated(ILogger logger, string name, TokenRole role, string by);

    [LoggerMessage(EventId = 602, Level = LogLevel.Information, Message = "Token \"{Name}\" revoked; client token: {By}.")]
    private static partial void LogRevoked(ILogger logger, string name, string by);

    private sealed record CheckedToken(string Name, TokenRole Role, IReadOnlyList<string> Databases, long? LifetimeMs);
}
