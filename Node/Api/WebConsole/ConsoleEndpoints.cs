using System.Security.Cryptography;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using Microsoft.AspNetCore.Http.HttpResults;
using Microsoft.AspNetCore.StaticFiles;
using Microsoft.Net.Http.Headers;

namespace DistDb.Node.Api.WebConsole;

/// <summary>
/// <c>GET /</c> returns the web console to browsers and a few lines of text to other clients. <c>GET /assets/{name}</c> returns the
/// console's files.
/// </summary>
internal static class ConsoleEndpoints
{
    /// <summary>The console's placeholder for the page's nonce.</summary>
    private const string NoncePlace = "__CSP_NONCE__";

    private const int NonceBytes = 16;

    /// <summary>The encodings of the prebuilt files, the best first.</summary>
    private static readonly (string Encoding, string Extension)[] _encodings = [("br", ".br"), ("gzip", ".gz")];

    private static readonly FileExtensionContentTypeProvider _types = new();

    public static void Map(IEndpointRouteBuilder routes)
    {
        // The page must load before a user can sign in. It contains no information about the cluster.
        // Mail programs and proxies add parameters to links, which cannot change the meaning of a static file.
        routes.MapGet("/", Root).Accepts("*").IsOpenToAll();
        routes.MapGet("/assets/{name}", Asset).Accepts("*").IsOpenToAll();
    }

    private static ContentHttpResult Root(HttpContext context, ClusterTopology topology)
    {
        context.Response.Headers.Vary = HeaderNames.Accept;
        if (!context.Request.GetTypedHeaders().Accept.Any(a => a.MediaType.Equals("text/html", StringComparison.OrdinalIgnoreCase)))
        {
            return Hello(context, topology);
        }

        return ConsoleFiles.Index is { } index ? Page(context, index) : Hello(context, topology);
    }

    private static ContentHttpResult Page(HttpContext context, string index)
    {
        // A new nonce for each response: only scripts and styles of the console are allowed, whatever text the page displays.
        var nonce = Convert.ToBase64String(RandomNumberGenerator.GetBytes(NonceBytes));
        var headers = context.Response.Headers;
        headers.ContentSecurityPolicy = string.Join(
            "; ",
            "default-src 'none'",
            "script-src 'self'",
            $"style-src 'self' 'nonce-{nonce}'",
            "img-src 'self' data:",
            "font-src 'self'",
            // Only clients with a token may know the members' addresses. Once the page knows them, it restricts itself to them.
            "connect-src 'self' http: https:",
            "base-uri 'none'",
            "form-action 'none'",
            "frame-ancestors 'none'"
        );
        headers["Referrer-Policy"] = "no-referrer";
        headers["Cross-Origin-Opener-Policy"] = "same-origin";
        return TypedResults.Content(index.Replace(NoncePlace, nonce, StringComparison.Ordinal), "text/html; charset=utf-8");
    }

    private static IResult Asset(string name, HttpContext context)
    {
        var file = "assets/" + name;
        if (!ConsoleFiles.Has(file) || !_types.TryGetContentType(name, out var type))
        {
            return Results.StatusCode(StatusCodes.Status404NotFound);
        }

        var headers = context.Response.Headers;
        var accepted = context.Request.GetTypedHeaders().AcceptEncoding;
        foreach (var (encoding, extension) in _encodings)
        {
            if (
                ConsoleFiles.Has(file + extension)
                && accepted.Any(a => a.Value.Equals(encoding, StringComparison.OrdinalIgnoreCase) && a.Quality is null or > 0)
            )
            {
                headers.ContentEncoding = encoding;
                file += extension;
                break;
            }
        }

        // The name contains a hash of the content, so the file never changes.
        headers.CacheControl = "public, max-age=31536000, immutable";
        headers.Vary = HeaderNames.AcceptEncoding;
        return Results.Stream(ConsoleFiles.Open(file), type, entityTag: new($"\"{Path.GetFileName(file)}\""));
    }

    /// <summary>The response for curl, and for builds without the console.</summary>
    private static ContentHttpResult Hello(HttpContext context, ClusterTopology topology) =>
        TypedResults.Text(
            $$"""
        This is DistDb.

        POST /query             {"command":"query","query":"SELECT 1"}
        GET  /databases         all databases, with their tables
        GET  /status            this node
        GET  /cluster           all nodes
        GET  /events            all nodes, as a stream of updates
        GET  /openapi/v1.json   API description

        {{(ConsoleFiles.Index is null
            ? "This build does not include the web console, because npm was missing: install Node.js 26 or newer and build again."
            : "Browsers get the web console at this address.")}}
        {{(context.Features.Get<ClientAccess>() is null
            ? "This cluster requires a token: send the header \"Authorization: Bearer <token>\"."
            : $"This is node {topology.Self}. Master (schema changes): node {topology.Master} at {topology.AddressOf(topology.Master)}")}}

        """
        );
}
