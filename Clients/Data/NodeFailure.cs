using System.Net;
using System.Text.Json;
using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>An attempt to send a request to a node failed.</summary>
internal sealed class NodeFailure(Uri server, string code, string message, Exception? inner = null) : Exception(message, inner)
{
    public Uri Server { get; } = server;

    /// <summary>The node's error code, or <see cref="DistDbException.Unreachable"/>.</summary>
    public string Code { get; } = code;

    /// <summary>Whether the request may have been executed, or may still be.</summary>
    public bool MayHaveBeenExecuted { get; init; }

    /// <summary>The HTTP status; 0 if the node did not respond.</summary>
    public int Status { get; init; }

    /// <summary>The master's address if the request must go to the master.</summary>
    public Uri? Master { get; init; }

    public TimeSpan RetryAfter { get; init; }

    public int SqliteCode { get; init; }

    public int? Statement { get; init; }

    /// <summary>The connection's new counters; null if they are unchanged.</summary>
    public SessionCounters? Counters { get; init; }

    /// <summary>
    /// The state of the transaction: <c>open</c>, <c>rolled_back</c>, <c>committed</c>, <c>unknown</c>; null if the request did not belong
    /// to a transaction.
    /// </summary>
    public string? TransactionState { get; init; }

    /// <summary>The path of the transaction that the request has begun, or null.</summary>
    public string? TransactionPath { get; init; }

    /// <summary>
    /// Whether the same request may succeed on another node or after a delay. The idempotency key ensures that it is executed only once.
    /// </summary>
    public bool IsRetryable =>
        Code
            is DistDbException.Unreachable
                or "not_master"
                or "outcome_unknown"
                or "no_quorum"
                or "overloaded"
                or "not_ready"
                or "repairing";

    /// <summary>Whether the request has timed out while it waited, not in a statement (<c>SQLITE_INTERRUPT</c>).</summary>
    public bool IsWaitOver => Code == "timeout" && SqliteCode != 9 && TransactionState != "open";

    public static NodeFailure Unreachable(Uri server, string reason, bool mayBeDone, Exception? inner = null) =>
        new(
            server,
            DistDbException.Unreachable,
            $"{server.GetLeftPart(UriPartial.Authority)} cannot be reached: {reason.TrimEnd('.')}.",
            inner
        )
        {
            MayHaveBeenExecuted = mayBeDone,
        };

    /// <summary>A schema change was not executed, because the master cannot be reached.</summary>
    public static NodeFailure WithoutMaster(NodeFailure unreachable) =>
        new(
            unreachable.Server,
            "not_master",
            $"Only the master may change the schema, and {unreachable.Message} Wait until it is available, or make another node the master "
                + "with 'distdb promote <id>'.",
            unreachable
        );

    /// <param name="server">The node.</param>
    /// <param name="response">The node's error response.</param>
    /// <param name="body">The response body.</param>
    public static NodeFailure Problem(Uri server, HttpResponseMessage response, ReadOnlyMemory<byte> body)
    {
        var status = (int)response.StatusCode;
        try
        {
            using var json = JsonDocument.Parse(body);
            if (json.RootElement.ValueKind == JsonValueKind.Object && Text(json.RootElement, "code") is { } code)
            {
                return new(server, code, Text(json.RootElement, "detail") ?? Text(json.RootElement, "title") ?? code)
                {
                    // After an internal error, it is unknown what had been executed.
                    MayHaveBeenExecuted = code is "outcome_unknown" or "internal",
                    Status = status,
                    Master =
                        Text(json.RootElement, "master") is { } address && Uri.TryCreate(address, UriKind.Absolute, out var master)
                            ? master
                            : null,
                    RetryAfter = response.Headers.RetryAfter?.Delta ?? TimeSpan.Zero,
                    SqliteCode = Number(json.RootElement, "sqlite_code") ?? 0,
                    Statement = Number(json.RootElement, "statement"),
                    Counters = SessionCountersJson.Read(json.RootElement),
                    TransactionState = Text(json.RootElement, "state"),
                    TransactionPath = response.Headers.Location?.OriginalString,
                };
            }
        }
        catch (JsonException)
        {
            // Not JSON, so it comes from another server; see below.
        }

        return response.StatusCode == HttpStatusCode.RequestEntityTooLarge
            ? new(server, "too_large", "The request exceeds the size limit of a proxy. Nothing was done; send smaller requests.")
            {
                Status = status,
            }
            : NotADistDbNode(server, status);
    }

    /// <summary>The server responded, but is not a DistDb node.</summary>
    public static NodeFailure NotADistDbNode(Uri server, int status, Exception? inner = null) =>
        new(
            server,
            DistDbException.Unreachable,
            $"{server.GetLeftPart(UriPartial.Authority)} did not respond like a DistDb node (HTTP {status}). "
                + "Check the connection string's Servers.",
            inner
        )
        {
            MayHaveBeenExecuted = true,
            Status = status,
        };

    private static string? Text(JsonElement json, string name) =>
        json.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.String ? value.GetString() : null;

    private static int? Number(JsonElement json, string name) =>
        json.TryGetProperty(name, out var value) && value.TryGetInt32(out var number) ? number : null;
}
