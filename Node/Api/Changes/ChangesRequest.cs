using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Changes;

namespace DistDb.Node.Api.Changes;

/// <summary>The parameters of <c>GET /changes</c>.</summary>
/// <param name="Tables">The tables to report; empty for all.</param>
/// <param name="From">The client's last position; null for the current one.</param>
internal sealed record ChangesRequest(DatabaseName Database, IReadOnlyList<string> Tables, FeedId? From)
{
    /// <summary>The header that browsers send when they reconnect.</summary>
    public const string LastEventId = "Last-Event-ID";

    /// <exception cref="RequestRejectedException">A parameter is invalid.</exception>
    public static ChangesRequest Read(HttpRequest request)
    {
        var query = request.Query;
        var name = query["database"].FirstOrDefault() ?? DatabaseName.Main.Value;
        if (!DatabaseName.TryParse(name, out var database))
        {
            throw StrictJson.Bad($"\"{name}\" is not a valid database name.");
        }

        if (database == DatabaseName.HistoryQuery)
        {
            throw StrictJson.Bad(
                $"The database \"{database}\" has no change feed, because each of its rows describes a write. Query "
                    + "it, or use GET /history."
            );
        }

        // A browser that reconnects sends its position in this header, with an unchanged URL.
        return request.Headers[LastEventId].ToString() is { Length: > 0 } last
                ? new(database, TablesOf(query), Parse(last, $"The header {LastEventId}"))
            : query["from"].FirstOrDefault() is { Length: > 0 } from ? new(database, TablesOf(query), Parse(from, "\"from\""))
            : new(database, TablesOf(query), null);
    }

    /// <summary>Whether to report a change. Schema changes are always reported, because they may rename a table.</summary>
    public bool Wants(Change change) => change.Table is null || Wants(change.Table);

    /// <summary>The reported table that a change replaces with one whose rows were not reported, or null.</summary>
    public string? FindReplaced(Change change) =>
        change is { NewName: { } table, Name: { } source } && Wants(table) && !Wants(source) ? table : null;

    private bool Wants(string table) => Tables.Count == 0 || Tables.Contains(table, StringComparer.OrdinalIgnoreCase);

    private static string[] TablesOf(IQueryCollection query) => [.. query["table"].Where(t => !string.IsNullOrEmpty(t)).Select(t => t!)];

    private static FeedId Parse(string text, string where) =>
        FeedId.TryParse(text)
        ?? throw StrictJson.Bad($"{where} must be a log index, such as the value of X-DistDb-Index in a response, or an event id.");
}
