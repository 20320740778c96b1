using System.Buffers;

namespace DistDb.Node.Api.Pipeline;

/// <summary>
/// Middleware that ends each JSON response with a newline. Without it, curl prints consecutive responses and the shell's prompt on one
/// line. A response that sets its own Content-Length cannot be extended here, so it must already contain the newline.
/// </summary>
internal static class FinalNewline
{
    public static async Task InvokeAsync(HttpContext context, RequestDelegate next)
    {
        await next(context);
        var response = context.Response;
        if (response.ContentLength is null && IsJson(response.ContentType) && context.Features.Get<Included>() is null)
        {
            // The web server sends this together with the end of the response, so it needs no packet of its own.
            response.BodyWriter.Write("\n"u8);
        }
    }

    /// <summary>Leaves the response as it is, because it is a copy of another node's complete response.</summary>
    public static void Skip(HttpContext context) => context.Features.Set(new Included());

    private static bool IsJson(ReadOnlySpan<char> contentType) =>
        contentType.StartsWith("application/json") || contentType.StartsWith("application/problem+json");

    private sealed class Included;
}
