using DistDb.Node.Api.Pipeline;

namespace DistDb.Node.Api;

/// <summary>
/// <c>GET /openapi/v1.json</c> returns the OpenAPI document. It is written by hand (<c>openapi.json</c>), because requests are parsed by
/// hand; tests compare it with the routes, the commands' fields, the response types and the error codes.
/// </summary>
internal static class OpenApiEndpoint
{
    public static void Map(IEndpointRouteBuilder routes) =>
        routes.MapGet("/openapi/v1.json", () => Results.Stream(Open(), "application/json")).IsOpenToAll();

    /// <summary>Opens the document. Dispose the stream.</summary>
    internal static Stream Open() =>
        typeof(OpenApiEndpoint).Assembly.GetManifestResourceStream("openapi.json")
        ?? throw new InvalidOperationException("The build does not contain openapi.json.");
}
