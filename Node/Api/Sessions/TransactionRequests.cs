using System.Text.Json.Serialization;

namespace DistDb.Node.Api.Sessions;

/// <summary>The body of <c>POST /transactions</c>.</summary>
/// <param name="Database">The database; null for <c>main</c>.</param>
/// <param name="Mode"><c>deferred</c>, <c>immediate</c> or <c>read_only</c>; null for <c>deferred</c>.</param>
/// <param name="ForeignKeys">Whether foreign keys are enforced.</param>
/// <param name="Schema">Whether the transaction must begin on the master, because it will change the schema.</param>
/// <param name="MinIndex">The minimum log index that its reads must see; zero for any.</param>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
internal sealed record BeginTransactionRequest(
    string? Database = null,
    string? Mode = null,
    bool ForeignKeys = true,
    bool Schema = false,
    long MinIndex = 0
);

/// <summary>The response of <c>POST /transactions</c>.</summary>
/// <param name="Id">The id for <c>POST /transactions/{id}</c>, on any node.</param>
/// <param name="Node">The node that owns it.</param>
/// <param name="IdleMs">It is rolled back if the client sends nothing for this long.</param>
internal sealed record BeginTransactionAnswer(string Id, string Database, string Mode, int Node, long IdleMs, long TimeoutMs);
