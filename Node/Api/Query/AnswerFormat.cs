using DistDb.Node.Api.Pipeline;
using Microsoft.Extensions.Primitives;
using Microsoft.Net.Http.Headers;

namespace DistDb.Node.Api.Query;

/// <summary>Chooses the format for results by the client's <c>Accept</c> header and the URL.</summary>
internal static class AnswerFormat
{
    public const string Json = "application/json";
    public const string Csv = "text/csv";

    private static readonly string[] _types = [Json, Csv, XlsxRowsWriter.ContentType];

    /// <summary>
    /// The media type that the client prefers. The most specific media range for a type counts, and JSON wins a tie, so <c>*/*</c> means
    /// JSON. If the client accepts none, the response is JSON too, as RFC 9110 (12.5.1) allows: that is better than an error after the
    /// work was done.
    /// </summary>
    public static string Choose(StringValues accept) =>
        accept is not ([] or ["*/*" or Json]) && MediaTypeHeaderValue.TryParseList(accept, out var ranges)
            ? _types.MaxBy(type => Quality(ranges, new(type)))!
            : Json;

    /// <summary>Whether the URL has the parameters <c>pretty</c> and <c>objects</c>. Most URLs have none, and are not parsed.</summary>
    public static (bool IsPretty, bool AsObjects) JsonOptionsOf(HttpRequest request) =>
        request.QueryString.HasValue ? (QueryFlag.Read(request, "pretty") == true, QueryFlag.Read(request, "objects") == true) : default;

    private static double Quality(IList<MediaTypeHeaderValue> accept, MediaTypeHeaderValue type) =>
        accept
            .Where(range => type.IsSubsetOf(new(range.MediaType)))
            .OrderBy(range =>
                range.MatchesAllTypes ? 2
                : range.MatchesAllSubTypes ? 1
                : 0
            )
            .Select(range => range.Quality ?? 1)
            .FirstOrDefault();
}
