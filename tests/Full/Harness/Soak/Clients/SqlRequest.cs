using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace DistDb.Tests.Harness.Soak.Clients;

/// <summary>A SQL request to a node.</summary>
/// <param name="IsRead">Whether the request only reads.</param>
/// <param name="Statements">One statement, or several as a transaction.</param>
internal sealed record SqlRequest(bool IsRead, params IReadOnlyList<(string Query, object[] Params)> Statements)
{
    private static readonly JsonSerializerOptions _json = new()
    {
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    };

    /// <summary>The database.</summary>
    public string Database { get; init; } = "main";

    /// <summary>Whether the request changes the schema or the databases, which requires the master.</summary>
    public bool IsSchema { get; init; }

    /// <summary>The time limit to ask for with a single statement; null for the node's.</summary>
    public TimeSpan? Timeout { get; init; }

    /// <summary>Whether a write may wait in the node's outbox.</summary>
    public bool IsOffline { get; init; }

    /// <summary>Creates the body of the request.</summary>
    /// <param name="id">The idempotency key of a write, or null.</param>
    /// <param name="isStrong">Whether a read is linearizable instead of local. Most linearizable reads are leased.</param>
    public byte[] Body(string? id, bool isStrong) =>
        Statements.Count == 1
            ? JsonSerializer.SerializeToUtf8Bytes(
                new
                {
                    command = IsRead ? "query" : "exec",
                    database = Database,
                    query = Statements[0].Query,
                    @params = Statements[0].Params,
                    consistency = isStrong ? (Random.Shared.Next(4) == 0 ? "strong" : "leased")
                    : IsRead ? "local"
                    : null,
                    timeout_ms = (long?)Timeout?.TotalMilliseconds,
                    id,
                    offline = IsOffline ? (bool?)true : null,
                },
                _json
            )
            : JsonSerializer.SerializeToUtf8Bytes(
                new
                {
                    command = "exec",
                    database = Database,
                    transaction = Statements.Select(s => new { query = s.Query, @params = s.Params }),
                    id,
                    offline = IsOffline ? (bool?)true : null,
                },
                _json
            );
}
