using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using DistDb.Node.Cluster;
using Microsoft.AspNetCore.Http.Features;

namespace DistDb.Node.Api.Pipeline;

/// <summary>
/// Reads small JSON bodies of requests other than queries. Ignores the Content-Type, because curl sends that of a form by default.
/// </summary>
internal static class JsonBody
{
    /// <summary>Enough for the longest saved query with all characters escaped.</summary>
    private const int BytesMax = 128 * 1024;

    /// <param name="example">An example of a valid body, for the error message.</param>
    /// <param name="ifEmpty">The value for an empty body; null if that is an error.</param>
    /// <exception cref="RequestRejectedException">The body is invalid.</exception>
    public static async Task<T> ReadAsync<T>(HttpContext context, JsonTypeInfo<T> type, string example, T? ifEmpty = null)
        where T : class
    {
        // ASP.NET Core rejects larger bodies.
        context.Features.GetRequiredFeature<IHttpMaxRequestBodySizeFeature>().MaxRequestBodySize = BytesMax;
        var timeout = context.RequestServices.GetRequiredService<RequestTimeouts>().Default;
        byte[] bytes;
        try
        {
            bytes = await RequestBody.ReadAsync(context, timeout, RequestBody.OpenMemory(context), body => body.ToArray());
        }
        catch (BadHttpRequestException e) when (e.StatusCode == StatusCodes.Status413PayloadTooLarge)
        {
            throw new RequestRejectedException(Problem.BodyTooLarge("this address"));
        }

        if (bytes.Length == 0 && ifEmpty is not null)
        {
            return ifEmpty;
        }

        try
        {
            return JsonSerializer.Deserialize(bytes, type)
                ?? throw StrictJson.Bad($"The body is null; it must be a JSON object such as {example}.");
        }
        catch (JsonException e) when (e.InnerException is JsonException syntax && bytes is [(byte)'{', ..])
        {
            throw StrictJson.Invalid(bytes, syntax);
        }
        catch (JsonException e)
        {
            var where = e.Path is { Length: > 1 } path ? $" at {path[2..]}" : "";
            throw StrictJson.Bad($"The body is invalid{where}; it must be a JSON object such as {example}. Nothing was done.");
        }
    }
}
