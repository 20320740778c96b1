using System.Text.Json;

namespace DistDb.Data.Core;

/// <summary>Which errors are worth a retry, and which leave the outcome unknown. Clients and nodes share this table.</summary>
/// <param name="IsRetryable">Whether a client sends its request again, to any node. Its idempotency key prevents a second effect.</param>
/// <param name="MayResend">Whether a write did not get through in time, so that the same node may send it again in a moment.</param>
/// <param name="MayBeCutOff">Whether the node may be unable to reach a majority.</param>
/// <param name="MayBeExecuted">Whether the request may have been executed, or may still be.</param>
internal readonly record struct ErrorKind(
    bool IsRetryable = false,
    bool MayResend = false,
    bool MayBeCutOff = false,
    bool MayBeExecuted = false
)
{
    public static ErrorKind Of(string code) =>
        code switch
        {
            ErrorCodes.OutcomeUnknown => new(IsRetryable: true, MayResend: true, MayBeCutOff: true, MayBeExecuted: true),
            ErrorCodes.NoQuorum => new(IsRetryable: true, MayResend: true, MayBeCutOff: true),
            ErrorCodes.Overloaded => new(IsRetryable: true, MayResend: true),

            // The client's time is over. Only a node that writes in several steps has a later deadline.
            ErrorCodes.Timeout => new(MayResend: true),

            // These can last for long at one node, while another node or cluster accepts the request.
            ErrorCodes.NotReady => new(IsRetryable: true, MayBeCutOff: true),
            ErrorCodes.Repairing or ErrorCodes.Moving or ErrorCodes.NotMaster => new(IsRetryable: true),

            // A retry would get the same error.
            ErrorCodes.Internal or ErrorCodes.ResultGone => new(MayBeExecuted: true),
            _ => default,
        };

    /// <param name="code">A node's <c>FailureCode</c>, whose members are named like the codes of the API.</param>
    public static ErrorKind Of(Enum code) => Of(JsonNamingPolicy.SnakeCaseLower.ConvertName(code.ToString()));
}
