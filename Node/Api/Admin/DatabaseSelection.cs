using System.Globalization;
using System.IO.Enumeration;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Admin;

/// <summary>The parameters of <c>GET /databases</c>.</summary>
/// <param name="Patterns">Names with the wildcards <c>*</c> and <c>?</c>, of which a database must match one; empty for all.</param>
/// <param name="After">The last name of the previous page; empty for the first page.</param>
/// <param name="Limit">The maximum number of databases, from 1.</param>
/// <param name="HasDetails">Whether their tables are listed, which opens them.</param>
internal sealed record DatabaseSelection(IReadOnlyList<string> Patterns, string After, int Limit, bool HasDetails)
{
    /// <summary>The tables of this many closed databases can be read in a fraction of a second.</summary>
    private const int DetailedCount = 100;

    /// <summary>Each is compared with each name.</summary>
    private const int PatternsMax = 32;

    private const int PatternLengthMax = 2 * DatabaseName.LengthMax;

    /// <summary>Whether the client accepts this node's own data, however old it is.</summary>
    public bool IsLocal { get; init; }

    /// <summary>Parses the parameters of a request.</summary>
    /// <exception cref="RequestRejectedException">One is invalid.</exception>
    public static DatabaseSelection Of(HttpRequest request)
    {
        var query = request.Query;
        var patterns = query["names"].ToString().Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        if (patterns.Length > PatternsMax || patterns.Any(pattern => pattern.Length > PatternLengthMax))
        {
            throw Bad($"\"names\" may have at most {PatternsMax} patterns, each of at most {PatternLengthMax} characters.");
        }

        var hasDetails = QueryFlag.Read(request, "details") ?? true;
        var limit = hasDetails ? DetailedCount : int.MaxValue;
        return query.TryGetValue("limit", out var text) && !(int.TryParse(text, CultureInfo.InvariantCulture, out limit) && limit > 0)
            ? throw Bad($"\"limit\" must be a number of at least 1, not \"{text}\".")
            : new(patterns, query["after"].ToString().ToLowerInvariant(), limit, hasDetails)
            {
                IsLocal = !ConsistencyParameter.Read(request).IsStrong,
            };
    }

    public bool Matches(string name) =>
        Patterns.Count == 0 || Patterns.Any(pattern => FileSystemName.MatchesSimpleExpression(pattern, name));

    private static RequestRejectedException Bad(string detail) => new(FailureCode.BadRequest, $"{detail} Nothing was done.");
}
