using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Status;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Requests.Writes;

namespace DistDb.Node.Api.Admin;

/// <summary>
/// <c>POST /cluster/promote</c>, <c>GET /cluster/members</c>, <c>POST /cluster/members</c>, <c>DELETE /cluster/members/{id}</c>, <c>POST
/// /cluster/verify</c>, <c>POST /cluster/reset-time</c> and <c>/cluster/settings</c>. Any node accepts them and forwards changes to the
/// leader.
/// </summary>
internal static class ClusterEndpoints
{
    public static void Map(IEndpointRouteBuilder routes)
    {
        var cluster = routes.MapGroup("/cluster");
        cluster.MapPost("/promote", PromoteAsync).Needs(TokenRole.Admin);
        cluster
            .MapGet("/members", (StatusBuilder status) => Results.Json(Members(status), ApiJsonContext.Default.MembersAnswer))
            .Needs(TokenRole.Read);
        cluster.MapPost("/members", UpdateAsync).Needs(TokenRole.Admin);
        cluster.MapDelete("/members/{id:int}", RemoveAsync).Accepts("abandon_outbox").Needs(TokenRole.Admin);
        cluster.MapPost("/reset-time", ResetTimeAsync).HasNoBody().Needs(TokenRole.Admin);
        cluster.MapPost("/verify", VerifyAsync).Needs(TokenRole.Admin);
        cluster.MapGet("/settings", ShowSettingsAsync).Accepts("consistency").Needs(TokenRole.Read);
        cluster.MapPut("/settings", ChangeSettingsAsync).Needs(TokenRole.Admin);
    }

    private static async Task<IResult> ShowSettingsAsync(HttpContext context, ClusterTopology topology)
    {
        await ConsistencyParameter.WaitForClusterAsync(context);
        return Results.Json(Settings(topology.SchemaPolicy), ApiJsonContext.Default.SharedSettings);
    }

    private static async Task<IResult> PromoteAsync(HttpContext context, ClusterTopology topology, WriteService writes)
    {
        var request = await JsonBody.ReadAsync(context, ApiJsonContext.Default.PromoteRequest, """{"id": 2}""");
        return Answer(
            await writes.SubmitAsync(new PromoteOperation(request.Id), ClientAccess.Of(context).BeginChange(), context.RequestAborted),
            index => Results.Json(new PromoteAnswer(request.Id, index.Value, topology.Self.Value), ApiJsonContext.Default.PromoteAnswer)
        );
    }

    private static async Task<IResult> ResetTimeAsync(HttpContext context, WriteService writes) =>
        Answer(await writes.SubmitAsync(new ResetTimeOperation(), ClientAccess.Of(context).BeginChange(), context.RequestAborted), index =>
            Results.Json(new ResetTimeAnswer(index.Value), ApiJsonContext.Default.ResetTimeAnswer)
        );

    private static async Task<IResult> UpdateAsync(HttpContext context, MemberChanges memberChanges, StatusBuilder status)
    {
        var request = await JsonBody.ReadAsync(
            context,
            ApiJsonContext.Default.MemberRequest,
            """{"id": 2, "address": "http://127.0.0.1:9001"}"""
        );
        return
            Uri.TryCreate(request.Address, UriKind.Absolute, out var uri)
            && (uri.Scheme == Uri.UriSchemeHttp || uri.Scheme == Uri.UriSchemeHttps)
            ? Answer(
                await memberChanges.MoveAsync(
                    new(request.Id),
                    uri.GetLeftPart(UriPartial.Authority),
                    ClientAccess.Of(context).BeginChange(),
                    context.RequestAborted
                ),
                status
            )
            : Problem.ToResult(
                new(
                    FailureCode.BadRequest,
                    $"\"{request.Address}\" is not a valid node address. Example: http://127.0.0.1:9001. Nothing was done."
                )
            );
    }

    /// <summary>Also succeeds for a former member, because clients repeat a request whose response was lost.</summary>
    private static async Task<IResult> RemoveAsync(
        int id,
        HttpContext context,
        ClusterTopology topology,
        MemberChanges memberChanges,
        StatusBuilder status
    )
    {
        var (node, members) = (new NodeId(id), topology.Membership);
        var refusal =
            members.Find(node) is null && !members.Removed.ContainsKey(node) ? MembershipPolicy.NoSuchNode(node, members)
            : QueryFlag.Read(context.Request, "abandon_outbox") == true || members.Find(node) is null ? null
            : FindOfflineWrites(id, status);
        return Answer(
            refusal ?? await memberChanges.RemoveAsync(node, ClientAccess.Of(context).BeginChange(), context.RequestAborted),
            status
        );
    }

    /// <summary>
    /// Refuses the removal of a member that has offline writes, or may have some. A node accepts them precisely when the others cannot
    /// reach it, so an old report proves nothing. Every node gets the reports, so the leader need not know of the operator's confirmation.
    /// </summary>
    private static Failure? FindOfflineWrites(int id, StatusBuilder status)
    {
        // Several intervals, so that a busy node does not count as unreachable.
        const long ReportAgeMsMax = 3000;
        var member = status.Cluster(listsDatabases: false).Nodes.FirstOrDefault(node => node.Id == id);
        var count = member?.Status?.Outbox is { } outbox ? outbox.Waiting + outbox.Conflicts : 0;
        var writes = $"{count} offline write{(count == 1 ? "" : "s")}";
        var (problem, advice) = member switch
        {
            { Status: not null, LastContactMs: < ReportAgeMsMax } when count == 0 => (null, ""),
            { Reachable: true } when count > 0 => ($"has {writes} in its outbox", "Let it submit its writes, and resolve their conflicts."),
            _ => (
                $"does not respond, and may have offline writes in its outbox{(count == 0 ? "" : $"; it last reported {writes}")}",
                "Start it first, if your clients send offline writes."
            ),
        };
        return problem is null
            ? null
            : new(
                FailureCode.Conflict,
                $"Node {id} {problem}. No other node has a copy of such writes, so the node was not removed. {advice} To remove the node "
                    + "and lose any offline writes, add ?abandon_outbox=true."
            );
    }

    private static async Task<IResult> VerifyAsync(HttpContext context, OperatorVerifications verifications)
    {
        var request = await JsonBody.ReadAsync(context, ApiJsonContext.Default.VerifyRequest, """{"repair": true}""", ifEmpty: new());
        var (caller, aborted) = (ClientAccess.Of(context).Caller, context.RequestAborted);
        var running =
            request.Keep is null ? verifications.VerifyAsync(request.Repair, caller, aborted)
            : DatabaseName.TryParse(request.Keep, out var name) ? verifications.KeepAsync(name.Value, caller, aborted)
            : throw StrictJson.Bad("\"keep\" must be the name of a database. Nothing was done.");
        return await running switch
        {
            VerifyAnswer.Done { Result: var found } => Results.Json(
                VerificationStatus.Of(found),
                ApiJsonContext.Default.VerificationStatus
            ),
            VerifyAnswer.NotDone { Failure: var failure } => Problem.ToResult(failure),
        };
    }

    private static async Task<IResult> ChangeSettingsAsync(HttpContext context, WriteService writes)
    {
        var request = await JsonBody.ReadAsync(context, ApiJsonContext.Default.SharedSettings, """{"schema_changes": "forward"}""");
        var policy = request.SchemaChanges switch
        {
            "master" => SchemaPolicy.Master,
            "forward" => SchemaPolicy.Forward,
            var other => throw StrictJson.Bad(
                $"\"schema_changes\" must be \"master\" or \"forward\", not \"{other}\". Nothing was changed."
            ),
        };
        return Answer(
            await writes.SubmitAsync(new SetSchemaPolicyOperation(policy), ClientAccess.Of(context).BeginChange(), context.RequestAborted),
            _ => Results.Json(Settings(policy), ApiJsonContext.Default.SharedSettings)
        );
    }

    private static SharedSettings Settings(SchemaPolicy policy) => new(policy == SchemaPolicy.Forward ? "forward" : "master");

    /// <summary>Responds to a change with its log index, or with the error.</summary>
    internal static IResult Answer(WriteResult result, Func<LogIndex, IResult> done) =>
        result switch
        {
            WriteResult.Done { Index: var index } => done(index),
            WriteResult.NotDone { Failure: var failure } => Problem.ToResult(failure),
            _ => throw new System.Diagnostics.UnreachableException(result.GetType().Name),
        };

    private static IResult Answer(Failure? failure, StatusBuilder status) =>
        failure is null ? Results.Json(Members(status), ApiJsonContext.Default.MembersAnswer) : Problem.ToResult(failure);

    private static MembersAnswer Members(StatusBuilder status) =>
        new([.. status.Cluster().Nodes.Select(n => new MemberAnswer(n.Id, n.Address, n.Role, n.Suffrage, n.Reachable))]);
}
