using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using DistDb.Node.Raft;

namespace DistDb.Node.Api.Admin;

/// <summary><c>GET /databases</c> lists a page of the client's databases with their tables and columns.</summary>
internal static class DatabasesEndpoint
{
    public static void Map(IEndpointRouteBuilder routes) =>
        routes.MapGet("/databases", ListAsync).Accepts("names[]", "after", "limit", "details", "consistency").Needs(TokenRole.Read);

    private static async Task<IResult> ListAsync(HttpContext context, DatabaseCatalog catalog, Gates gates)
    {
        using var slot = gates.Requests.Enter(context);
        var memory = RequestBody.OpenMemory(context);
        var selection = DatabaseSelection.Of(context.Request);
        await ConsistencyParameter.WaitForClusterAsync(context);
        var answer = await catalog.ReadAsync(selection, ClientAccess.Of(context), memory, context.RequestAborted);
        AnswerHeaders.Set(context.Response, new LogIndex(answer.Index), new NodeId(answer.Node));
        return Results.Json(answer, ApiJsonContext.Default.DatabasesAnswer);
    }
}
