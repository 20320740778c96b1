using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Admin;

/// <summary><c>GET /access</c> returns the client's permissions, so that programs can adapt their user interface.</summary>
internal static class AccessEndpoint
{
    public static void Map(IEndpointRouteBuilder routes) => routes.MapGet("/access", Show).Needs(TokenRole.Read);

    private static IResult Show(HttpContext context)
    {
        var access = ClientAccess.Of(context);
        return Results.Json(
            new AccessAnswer(access.TokenName, TokenRoles.NameOf(access.Role), access.Databases.Count > 0 ? access.Databases : null),
            ApiJsonContext.Default.AccessAnswer
        );
    }
}

/// <summary>The response of <c>GET /access</c>.</summary>
/// <param name="Token">The name of the client's token; null if the cluster has no tokens.</param>
/// <param name="Role"><c>read</c>, <c>write</c>, <c>schema</c> or <c>admin</c>.</param>
/// <param name="Databases">The databases that the client can use; null for all.</param>
internal sealed record AccessAnswer(string? Token, string Role, IReadOnlyList<string>? Databases);
