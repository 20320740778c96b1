using System.Text.Json.Serialization;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Requests;
using DistDb.Node.Requests.Writes;

namespace DistDb.Node.Api.Admin;

/// <summary>
/// <c>GET</c>, <c>PUT</c> and <c>DELETE /saved-queries</c>: queries that the users of a database share. Any node accepts changes and
/// forwards them to the leader.
/// </summary>
internal static class SavedQueryEndpoints
{
    private const int NameLengthMax = 100;

    /// <summary>Enough for any query that a person writes. All nodes keep all queries in memory.</summary>
    private const int SqlLengthMax = 20_000;

    public static void Map(IEndpointRouteBuilder routes)
    {
        routes.MapGet("/saved-queries", ListAsync).Accepts("consistency").Needs(TokenRole.Read);
        routes.MapPut("/saved-queries", SaveAsync).Accepts("replace").Needs(TokenRole.Write);
        routes.MapDelete("/saved-queries", DeleteAsync).Accepts("name", "database").Needs(TokenRole.Write);
    }

    private static async Task<IResult> ListAsync(HttpContext context, LocalDatabases local)
    {
        await ConsistencyParameter.WaitForClusterAsync(context);
        var access = ClientAccess.Of(context);
        var queries = local.SavedQueries.Where(q => access.MayUse(q.Database)).Select(q => new SavedQueryFields(q.Name, q.Sql, q.Database));
        return Results.Json(new SavedQueriesAnswer([.. queries]), ApiJsonContext.Default.SavedQueriesAnswer);
    }

    private static async Task<IResult> SaveAsync(HttpContext context, ClusterTopology topology, WriteService writes, LocalDatabases local)
    {
        var request = await JsonBody.ReadAsync(
            context,
            ApiJsonContext.Default.SavedQueryFields,
            """{"name": "New users", "query": "SELECT * FROM users ORDER BY id DESC LIMIT 10", "database": "main"}"""
        );
        if (
            request.Name is not { Length: > 0 and <= NameLengthMax } name
            || name.Any(char.IsControl)
            || char.IsWhiteSpace(name[0])
            || char.IsWhiteSpace(name[^1])
        )
        {
            throw Bad(
                $"\"name\" must have 1 to {NameLengthMax} characters, without line breaks, and without spaces at the beginning or end"
            );
        }

        if (string.IsNullOrWhiteSpace(request.Query) || request.Query.Length > SqlLengthMax || request.Query.Contains('\0'))
        {
            throw Bad($"\"query\" must be SQL text of 1 to {SqlLengthMax} characters");
        }

        var query = new SavedQuery(DatabaseOf(context, request.Database), name, request.Query);

        // Older nodes can only replace, so during an upgrade this node checks the name itself.
        var replaces =
            QueryFlag.Read(context.Request, "replace") == true
            || (
                topology.Protocol < ProtocolVersion.KeptQueries
                && !local.SavedQueries.Any(q => q.Database == query.Database && q.Name == name)
            );
        return await ChangeAsync(context, topology, writes, new SaveQueryOperation(query, replaces), query.Database, name);
    }

    private static async Task<IResult> DeleteAsync(HttpContext context, ClusterTopology topology, WriteService writes)
    {
        var parameters = context.Request.Query;
        if (parameters["name"] is not [{ Length: > 0 } name])
        {
            throw Bad("The parameters must be \"name\", and optionally \"database\": DELETE /saved-queries?name=New+users&database=main");
        }

        var database = DatabaseOf(context, parameters["database"] is [{ } given] ? given : DatabaseName.Main.Value);
        return await ChangeAsync(context, topology, writes, new DeleteQueryOperation(database, name), database, name);
    }

    private static async Task<IResult> ChangeAsync(
        HttpContext context,
        ClusterTopology topology,
        WriteService writes,
        Operation operation,
        string database,
        string name
    )
    {
        // The change goes on if its client disconnects, so it keeps its place.
        using var slot = context.RequestServices.GetRequiredService<Gates>().SavedQueries.Enter(context);
        return ClusterEndpoints.Answer(
            await writes.SubmitAsync(operation, ClientAccess.Of(context).BeginChange(), CancellationToken.None),
            index =>
                Results.Json(
                    new SavedQueryChangeAnswer(name, database, index.Value, topology.Self.Value),
                    ApiJsonContext.Default.SavedQueryChangeAnswer
                )
        );
    }

    /// <exception cref="RequestRejectedException">The name is invalid, or the client cannot use the database.</exception>
    private static string DatabaseOf(HttpContext context, string? name)
    {
        if (name is null || !DatabaseName.TryParse(name, out var database))
        {
            throw Bad($"\"{name}\" is not a valid database name: {DatabaseName.Rule}");
        }

        ClientAccess.Of(context).Require(database);
        return database.Value;
    }

    private static RequestRejectedException Bad(string what) => new(FailureCode.BadRequest, $"{what}. Nothing was changed.");
}

/// <summary>A saved query: the body of <c>PUT /saved-queries</c>, and an element of the list.</summary>
/// <param name="Name">Its name, which is unique in the database: 1 to 100 characters.</param>
/// <param name="Query">One or more SQL statements, up to 20,000 characters.</param>
/// <param name="Database">The database that it is for. Its users can see the query.</param>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
internal sealed record SavedQueryFields(
    [property: JsonRequired] string Name,
    [property: JsonRequired] string Query,
    string Database = "main"
);

/// <summary>The response of <c>GET /saved-queries</c>.</summary>
/// <param name="Queries">The queries of all databases that the client can use, sorted by database and name.</param>
internal sealed record SavedQueriesAnswer(IReadOnlyList<SavedQueryFields> Queries);

/// <summary>The response of <c>PUT</c> and <c>DELETE /saved-queries</c>.</summary>
/// <param name="Name">The query that was saved or deleted.</param>
/// <param name="Index">The log index of the change.</param>
/// <param name="Node">The node that responds.</param>
internal sealed record SavedQueryChangeAnswer(string Name, string Database, long Index, int Node);
