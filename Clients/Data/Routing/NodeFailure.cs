using System.Text.Json;
using DistDb.Data.Calls;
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

    /// <summary>Why no node of the cluster has responded at this address, without a full stop; null after any other response.</summary>
    public string? UnreachableReason { get; private init; }

    /// <summary>The node's response; null if there is none.</summary>
    public CallError? Error { get; private init; }

    /// <summary>The master's address if the request must go to the master.</summary>
    public Uri? Master => Uri.TryCreate(Error?.Master, UriKind.Absolute, out var master) ? master : null;

    /// <summary>How long to wait before another attempt. Overload usually lasts for a moment.</summary>
    public TimeSpan RetryAfter => Code == ErrorCodes.Overloaded ? TimeSpan.FromSeconds(1) : TimeSpan.Zero;

    /// <inheritdoc cref="CallError.Statement"/>
    public int? Statement => Error?.Statement;

    /// <inheritdoc cref="CallError.TransactionState"/>
    public string? TransactionState => Error?.TransactionState;

    /// <inheritdoc cref="ErrorKind.IsRetryable"/>
    public bool IsRetryable => Code == DistDbException.Unreachable || ErrorKind.Of(Code).IsRetryable;

    /// <summary>
    /// Whether the leader has refused a write because of the data or the schema, so that it may accept the same one later.
    /// </summary>
    public bool DependsOnData => Code is ErrorCodes.Constraint or ErrorCodes.SqlError or ErrorCodes.UnexpectedRows;

    /// <summary>Whether the request has timed out while it waited, not in a statement (<c>SQLITE_INTERRUPT</c>).</summary>
    public bool IsWaitOver => Code == ErrorCodes.Timeout && Error?.SqliteCode != 9 && TransactionState != "open";

    /// <summary>This failure as that of a write, one of whose attempts may have been executed.</summary>
    public NodeFailure WithUnknownOutcome(string explanation) =>
        new(Server, Code, explanation, this)
        {
            MayHaveBeenExecuted = true,
            Status = Status,
            UnreachableReason = UnreachableReason,
            Error = Error,
        };

    public static NodeFailure Unreachable(Uri server, string reason, bool mayBeDone, Exception? inner = null) =>
        new(
            server,
            DistDbException.Unreachable,
            $"{server.GetLeftPart(UriPartial.Authority)} cannot be reached: {reason.TrimEnd('.')}.",
            inner
        )
        {
            MayHaveBeenExecuted = mayBeDone,
            UnreachableReason = reason.TrimEnd('.'),
        };

    /// <summary>A schema change was not executed, because the master cannot be reached.</summary>
    public static NodeFailure WithoutMaster(NodeFailure unreachable) =>
        new(
            unreachable.Server,
            ErrorCodes.NotMaster,
            $"Only the master may change the schema, and {unreachable.Message} Wait until it is available, or make another node the master "
                + "with 'distdb promote <id>'. Behind a proxy or tunnel, run 'distdb settings --schema-changes forward'.",
            unreachable
        );

    public static NodeFailure Of(Uri server, CallError error) =>
        new(server, error.Code, error.Detail)
        {
            MayHaveBeenExecuted = ErrorKind.Of(error.Code).MayBeExecuted,
            Status = error.Status,
            Error = error,
        };

    /// <summary>A server has responded to an HTTP request with an error.</summary>
    /// <param name="server">The server.</param>
    /// <param name="response">The response.</param>
    /// <param name="body">Its body.</param>
    /// <param name="mayBeDone">Whether the request may have had an effect, if the response is that of a proxy.</param>
    public static NodeFailure Problem(Uri server, HttpResponseMessage response, ReadOnlyMemory<byte> body, bool mayBeDone)
    {
        var status = (int)response.StatusCode;
        try
        {
            using var json = JsonDocument.Parse(body);
            if (
                json.RootElement.ValueKind == JsonValueKind.Object
                && Text(json.RootElement, "code") is { } code and not ErrorCodes.NotFound
            )
            {
                // For the caller, a node at whose address another cluster responds is like one that is down.
                return code == ErrorCodes.WrongCluster
                    ? Unreachable(server, "from this machine, that address leads to another cluster", mayBeDone: false)
                    : Of(
                        server,
                        new(code, status, Text(json.RootElement, "detail") ?? code)
                        {
                            Master = Text(json.RootElement, "master"),
                            Statement = Number(json.RootElement, "statement"),
                        }
                    );
            }
        }
        catch (JsonException)
        {
            // Not JSON, so it comes from another server.
        }

        return NotADistDbNode(server, status, mayBeDone);
    }

    /// <summary>The server responded, but is not a DistDb node, or one that does not know the request.</summary>
    public static NodeFailure NotADistDbNode(Uri server, int status, bool mayBeDone, Exception? inner = null) =>
        new(
            server,
            DistDbException.Unreachable,
            $"{server.GetLeftPart(UriPartial.Authority)} did not respond like a DistDb node (HTTP {status}). "
                + "Check the address, and any proxy in between.",
            inner
        )
        {
            MayHaveBeenExecuted = mayBeDone,
            Status = status,
        };

    private static string? Text(JsonElement json, string name) =>
        json.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.String ? value.GetString() : null;

    private static int? Number(JsonElement json, string name) =>
        json.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.Number && value.TryGetInt32(out var n) ? n : null;
}
