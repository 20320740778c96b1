using System.Globalization;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Requests;
using DistDb.Node.Requests.Offline;

namespace DistDb.Node.Api.Query;

/// <summary>
/// <c>GET /outbox</c> lists this node's offline writes, <c>POST /outbox/retry</c> submits a conflict again, and <c>POST /outbox/discard</c>
/// deletes a write. They need no majority. Ids are parameters, because they may contain any character.
/// </summary>
internal static class OutboxEndpoints
{
    private const int DefaultLimit = 100;
    private const int LimitMax = 10_000;

    /// <summary>A response ends after the write that reaches this size.</summary>
    private const long AnswerBytesMax = 8 << 20;

    public static void Map(IEndpointRouteBuilder routes)
    {
        // A node that has started without a majority does not know whether there are tokens, and then accepts offline writes too.
        routes.MapGet("/outbox", List).Accepts("database", "id", "state", "limit").Needs(TokenRole.Write, isLocalRead: _ => true);
        routes
            .MapPost("/outbox/retry", Retry)
            .Accepts("database", "id", "all", "accept_keys", "accept_schema", "take_over")
            .HasNoBody()
            .Needs(TokenRole.Write, isLocalRead: _ => true)
            .IsAudited();
        routes
            .MapPost("/outbox/discard", Discard)
            .Accepts("database", "id", "all")
            .HasNoBody()
            .Needs(TokenRole.Write, isLocalRead: _ => true)
            .IsAudited();
    }

    private static IResult List(
        HttpContext context,
        ClusterTopology topology,
        OfflineService offline,
        TokenDirectory directory,
        Gates gates
    )
    {
        using var slot = gates.Requests.Enter(context);
        var parameters = ReadParameters(context, offline, directory);
        var database = parameters.ContainsKey("database") ? DatabaseOf(context, parameters) : null;
        var (id, state) = (parameters.GetValueOrDefault("id"), parameters.GetValueOrDefault("state"));
        var limit = DefaultLimit;
        if (
            (state is not null && !OutboxWrite.States.Contains(state))
            || (
                parameters.TryGetValue("limit", out var text)
                && !(int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out limit) && limit <= LimitMax)
            )
        )
        {
            throw Bad($"\"state\" must be one of {string.Join(", ", OutboxWrite.States)}, and \"limit\" from 0 to {LimitMax}");
        }

        var access = ClientAccess.Of(context);
        var queues = offline.Outbox.List(name => (database is null || name == database) && access.MayUse(name), SeesOrphans(access));
        var all = queues.SelectMany(queue => queue.Writes, (queue, write) => (Write: write, Queue: queue));
        var conflictCount = all.Count(item => item.Write.Conflict is not null);
        long bytes = 0;
        var selected = all.Where(item =>
                (id is null || item.Write.Id == id) && (state is null || OutboxWrite.StateOf(item.Write, item.Queue) == state)
            )
            .OrderBy(item => (item.Write.Conflict is null, item.Write.Position))
            .Take(limit)
            .TakeWhile(item => (bytes += item.Write.Bytes) - item.Write.Bytes < AnswerBytesMax)
            .ToList();
        if (!RequestBody.OpenMemory(context).TryGrowForRead(selected.Sum(item => item.Write.Bytes)))
        {
            throw new RequestRejectedException(MemoryBudget.Exhausted);
        }

        return Results.Json(
            new(
                topology.Self.Value,
                queues.Sum(queue => queue.Writes.Count) - conflictCount,
                conflictCount,
                [.. selected.Select(item => OutboxWrite.Of(item.Write, item.Queue))]
            ),
            ApiJsonContext.Default.OutboxAnswer
        );
    }

    private static IResult Retry(HttpContext context, Authority authority, OfflineService offline, TokenDirectory directory)
    {
        var parameters = ReadParameters(context, offline, directory);
        var (database, id, acceptsKeys) = (DatabaseOf(context, parameters), IdOf(parameters), IsSet(parameters, "accept_keys"));
        var (access, takesOver, acceptsSchema) = (
            ClientAccess.Of(context),
            IsSet(parameters, "take_over"),
            IsSet(parameters, "accept_schema")
        );
        var (caller, databaseId) = (access.BeginChange(), offline.IdOf(database));
        return Answer(offline.Outbox.Retry(database, id, Change, SeesOrphans(access)));

        OfflineWrite Change(OfflineWrite write)
        {
            if (write.IsOrphan && authority.CreationOf(database) is null)
            {
                throw new RequestRejectedException(Outbox.Dropped);
            }

            var (ended, isMoved) = (authority.CheckToken(write.Command.Caller, database), write.DatabaseId != databaseId);

            // A client that names a conflict has seen its reason. Otherwise, it may not know whose writes it would commit.
            var isKnown = id is not null && write.Conflict?.Failure.Code is FailureCode.Unauthorized or FailureCode.NoSuchDatabase;
            if ((ended is not null || isMoved) && !takesOver && !isKnown)
            {
                var origin = isMoved
                    ? "for an earlier database with this name, or before the cluster was recovered"
                    : $"with {(write.Command.Token is { } token ? $"the token \"{token}\"" : "no token")}, which is no longer accepted";
                throw new RequestRejectedException(
                    FailureCode.Conflict,
                    $"The write \"{write.Id}\" was made {origin}. Nothing was done; check the writes (GET /outbox), and discard them or "
                        + "commit them with your own token: add take_over=true (distdb outbox --take-over)."
                );
            }

            return write with
            {
                DatabaseId = databaseId,
                Command = write.Command with
                {
                    Caller = ended is null ? write.Command.Caller : caller,
                    Statements = [.. write.Command.Statements.Select(s => acceptsKeys ? s.WithoutTentativeResult() : s)],
                    Offline = acceptsSchema ? write.Command.Offline! with { Tables = [] } : write.Command.Offline,
                },
            };
        }
    }

    /// <summary>A token for some databases was not made for the earlier ones with their names.</summary>
    private static bool SeesOrphans(ClientAccess access) => access.Databases.Count == 0;

    private static IResult Discard(HttpContext context, OfflineService offline, TokenDirectory directory)
    {
        var parameters = ReadParameters(context, offline, directory);
        var (database, id, access) = (DatabaseOf(context, parameters), IdOf(parameters), ClientAccess.Of(context));
        _ = access.BeginChange();
        return Answer(offline.Outbox.Discard(database, id, SeesOrphans(access)));
    }

    private static IResult Answer(Failure? failure) => failure is null ? Results.NoContent() : Problem.ToResult(failure);

    /// <summary>Also rejects the request if this node has no data, and so cannot know whether the client needs a token.</summary>
    private static Dictionary<string, string> ReadParameters(HttpContext context, OfflineService offline, TokenDirectory directory) =>
        directory.Current is null && !ClientAccess.Of(context).IsApplication && offline.Refusal is { } refusal
            ? throw new RequestRejectedException(refusal)
            : context.Request.Query.ToDictionary(parameter => parameter.Key, parameter => parameter.Value.ToString());

    private static bool IsSet(Dictionary<string, string> parameters, string name) =>
        parameters.GetValueOrDefault(name) switch
        {
            null or "false" => false,
            "true" => true,
            _ => throw Bad($"\"{name}\" must be true or false"),
        };

    /// <summary>Null for all writes of the database.</summary>
    private static string? IdOf(Dictionary<string, string> parameters) =>
        parameters.GetValueOrDefault("id") is var id && IsSet(parameters, "all") == id is null
            ? id
            : throw Bad("The request needs either \"id\", which GET /outbox lists, or all=true");

    private static string DatabaseOf(HttpContext context, Dictionary<string, string> parameters)
    {
        var name = parameters.GetValueOrDefault("database", DatabaseName.Main.Value);
        if (!DatabaseName.TryParse(name, out var database))
        {
            throw Bad($"\"{name}\" is not a valid database name: {DatabaseName.Rule}");
        }

        ClientAccess.Of(context).Require(database);
        return database.Value;
    }

    private static RequestRejectedException Bad(string what) => new(FailureCode.BadRequest, $"{what}. Nothing was done.");
}
