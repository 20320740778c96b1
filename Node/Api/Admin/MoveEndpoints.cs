using System.Text.Json.Serialization;
using DistDb.Master;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Status;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Requests.Writes;

namespace DistDb.Node.Api.Admin;

/// <summary>
/// The steps of <c>distdb move</c> (docs/design/feed-outbox-moves.md). <c>GET /moves/{database}</c> returns the state of a database's move,
/// and <c>POST</c> changes it. <c>GET /moves/{database}/copy</c> returns the copy at the source, and <c>PUT</c> loads it at the target's
/// master.
/// </summary>
internal static class MoveEndpoints
{
    /// <summary>Enough for the addresses of nine nodes, and short enough for an error message.</summary>
    private const int AddressLengthMax = 1000;

    public static void Map(IEndpointRouteBuilder routes)
    {
        routes.MapGet("/moves/{database}", GetAsync).Needs(TokenRole.Admin);
        routes.MapPost("/moves/{database}", StepAsync).Needs(TokenRole.Admin);
        routes.MapGet("/moves/{database}/copy", ExportAsync).Accepts("id").Needs(TokenRole.Admin).IsAudited();
        routes.MapPut("/moves/{database}/copy", ImportAsync).Accepts("forward").Needs(TokenRole.Admin);
    }

    private static async Task<IResult> GetAsync(string database, HttpContext context, ClusterTopology topology, DatabaseMoves moves)
    {
        var name = ReadName(database);
        var (move, exists, failure) = await moves.ReadAsync(name, context.RequestAborted);
        var state = move is null ? null : MoveAnswer.NameOf(move.State);
        return failure is null
            ? Results.Json(
                new MoveAnswer(name, topology.ClusterId, exists, state, move?.Id, move?.OtherCluster, move?.Address),
                ApiJsonContext.Default.MoveAnswer
            )
            : Problem.ToResult(failure);
    }

    private static async Task<IResult> StepAsync(
        string database,
        HttpContext context,
        ClusterTopology topology,
        WriteService writes,
        DatabaseMoves moves
    )
    {
        const string Example = """{"step": "cancel", "id": "0198c0de-0000-7000-8000-000000000000"}""";
        var request = await JsonBody.ReadAsync(context, ApiJsonContext.Default.MoveRequest, Example);
        var name = ReadName(database);
        var destination = request.Step == MoveRequest.Freeze ? $" to cluster {request.OtherCluster} at {ReadAddress(request.Address)}" : "";
        var (id, result) = await (request is { Step: MoveRequest.Freeze } ? FreezeAsync() : SubmitAsync());
        Audit(id);
        return result is WriteResult.Done { Index: var index }
            ? Results.Json(new MoveStepAnswer(id, index.Value), ApiJsonContext.Default.MoveStepAnswer)
            : Problem.ToResult(((WriteResult.NotDone)result).Failure);

        // Also before the step, which may succeed after the client has disconnected.
        void Audit(Guid? move) =>
            context.Features.Set(new AuditLog.Detail($"{request.Step} of move {move?.ToString() ?? "(new)"}{destination}"));

        Task<(Guid, WriteResult)> FreezeAsync()
        {
            Audit(move: null);
            return request.OtherCluster is { } target && target != topology.ClusterId
                ? moves.FreezeAsync(
                    name,
                    target,
                    ReadAddress(request.Address),
                    ClientAccess.Of(context).BeginChange(),
                    context.RequestAborted
                )
                : throw Bad("\"other_cluster\" must be the id of another cluster");
        }

        async Task<(Guid, WriteResult)> SubmitAsync()
        {
            var move = request.Id ?? throw Bad("\"id\" must be the id of the move");
            Operation operation = request.Step switch
            {
                MoveRequest.Cancel => new MoveOperation(name, move, MoveStep.Cancel),
                MoveRequest.Commit => new MoveOperation(name, move, MoveStep.Commit)
                {
                    TokenIds = [.. (request.Tokens ?? []).OfType<string>()],
                },
                MoveRequest.Activate => new MoveOperation(name, move, MoveStep.Activate),
                MoveRequest.Forget => new MoveOperation(name, move, MoveStep.Forget),
                MoveRequest.TakeBack => new MoveOperation(name, move, MoveStep.TakeBack),
                MoveRequest.Delete => new DropDatabaseOperation(name, IfExists: false) { Move = move },
                _ => throw Bad("\"step\" must be fence, cancel, commit, activate, delete, forget or take_back"),
            };
            var caller = ClientAccess.Of(context).BeginChange();
            Audit(move);
            return (move, await writes.SubmitAsync(operation, caller, context.RequestAborted));
        }
    }

    private static Task<IResult> ExportAsync(string database, HttpContext context, DatabaseMoves moves, BackupEndpoints files) =>
        files.TransferAsync(context, async folder =>
        {
            var (name, path) = (ReadName(database), Path.Combine(folder, "move"));
            var id = Guid.TryParse(context.Request.Query["id"], out var parsed) ? parsed : throw Bad("\"id\" must be the id of the move");
            if (await moves.ExportAsync(name, id, path, context.RequestAborted) is { } failure)
            {
                return Problem.ToResult(failure);
            }

            context.Response.ContentType = BackupEndpoints.SqliteType;
            await BackupEndpoints.SendAsync(context, path);
            return Results.Empty;
        });

    private static Task<IResult> ImportAsync(string database, HttpContext context, DatabaseMoves moves, BackupEndpoints files) =>
        files.TransferAtMasterAsync(context, async folder =>
        {
            var (name, path) = (ReadName(database), Path.Combine(folder, "upload"));
            if (files.RefusalToRestore(BackupEndpoints.ReadName(name)) is { } refusal)
            {
                return refusal;
            }

            await BackupEndpoints.ReceiveAsync(context, path);
            List<string> warnings = [];
            var (tokens, failure) = await moves.ImportAsync(
                name,
                path,
                ClientAccess.Of(context).BeginChange(),
                warnings,
                context.RequestAborted
            );
            return failure is null
                ? Results.Json(new ArrivalAnswer(tokens, warnings), ApiJsonContext.Default.ArrivalAnswer)
                : Problem.ToResult(failure);
        });

    /// <summary>A move drops the database at its source.</summary>
    private static string ReadName(string text) =>
        BackupEndpoints.ReadName(text) is var name && name.RefusalToDrop() is null
            ? name.Value
            : throw new RequestRejectedException(
                FailureCode.Forbidden,
                $"The database \"{name}\" cannot be moved, because every cluster has its own. Nothing was done."
            );

    /// <summary>Returns the addresses in the form in which clients compare them.</summary>
    private static string ReadAddress(string? text)
    {
        var nodes = (text ?? "")
            .Split(',', StringSplitOptions.TrimEntries)
            .Select(node =>
                Uri.TryCreate(node, UriKind.Absolute, out var url) && url is { Scheme: "http" or "https", PathAndQuery: "/", UserInfo: "" }
                    ? url.GetLeftPart(UriPartial.Authority)
                    : throw Bad("\"address\" must be addresses such as http://127.0.0.1:8080, separated by commas")
            );
        return string.Join(',', nodes) is { Length: <= AddressLengthMax } address
            ? address
            : throw Bad($"\"address\" can have at most {AddressLengthMax} characters");
    }

    private static RequestRejectedException Bad(string rule) => new(FailureCode.BadRequest, $"{rule}. Nothing was done.");
}

/// <summary>The body of <c>POST /moves/{database}</c>.</summary>
/// <param name="Step">One of the constants.</param>
/// <param name="Id">The id of the move; not for a write freeze, which begins one.</param>
/// <param name="OtherCluster">For a write freeze, the id of the target.</param>
/// <param name="Address">For a write freeze, the target's nodes as clients reach them, separated by commas.</param>
/// <param name="Tokens">For a commit, <see cref="ArrivalAnswer.Tokens"/>.</param>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
internal sealed record MoveRequest(
    [property: JsonRequired] string Step,
    Guid? Id = null,
    Guid? OtherCluster = null,
    string? Address = null,
    IReadOnlyList<string>? Tokens = null
)
{
    public const string Freeze = "fence";
    public const string Cancel = "cancel";
    public const string Commit = "commit";
    public const string Activate = "activate";
    public const string Delete = "delete";
    public const string Forget = "forget";
    public const string TakeBack = "take_back";
}

/// <summary>The response of <c>POST /moves/{database}</c>.</summary>
/// <param name="Index">The log index of the step.</param>
internal sealed record MoveStepAnswer(Guid Id, long Index);

/// <summary>The response of <c>PUT /moves/{database}/copy</c>, if the copy equals the source.</summary>
/// <param name="Tokens">The ids of the tokens that came with it.</param>
/// <param name="Warnings">Objects that need attention, such as views that do not compile.</param>
internal sealed record ArrivalAnswer(IReadOnlyList<string> Tokens, IReadOnlyList<string> Warnings);
