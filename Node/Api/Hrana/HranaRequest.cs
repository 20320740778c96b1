using DistDb.Node.Api.Pipeline;
using DistDb.Node.Database;

namespace DistDb.Node.Api.Hrana;

/// <summary>The context of a request to a stream.</summary>
/// <param name="ShownToken">Its token as sent, or null.</param>
/// <param name="Memory">The memory reservation for its results.</param>
/// <param name="Cancellation">Cancelled when the client has disconnected.</param>
internal sealed record HranaRequest(
    ClientAccess Access,
    string Client,
    string? ShownToken,
    MemoryReservation Memory,
    CancellationToken Cancellation
)
{
    /// <summary>Whether the stream is closed after this request, which may be a batch or a sequence.</summary>
    public bool EndsStream { get; init; }

    /// <summary>Whether further statements of the same batch or sequence follow.</summary>
    public bool HasMore { get; init; }

    /// <summary>Reserves memory for an error until the response, or omits its message. A request can have a million errors.</summary>
    public HranaFailure Keep(HranaFailure failure) =>
        Memory.TryGrow(failure.Message.Length)
            ? failure
            : failure with
            {
                Message = "The message is omitted: the node has reached its memory limit for requests (--request-memory).",
            };

    /// <summary>The context of an authorized request.</summary>
    public static HranaRequest Of(HttpContext context, MemoryReservation memory) =>
        new(ClientAccess.Of(context), ClientAccess.Of(context).Client, BearerToken.Of(context.Request), memory, context.RequestAborted);
}
