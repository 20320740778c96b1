using DistDb.Node.Commands;

namespace DistDb.Node.Api.Pipeline;

/// <summary>Limits the number of concurrent requests to <c>/query</c> and <c>/databases</c>.</summary>
/// <param name="requestsMax">The maximum number, at least 1.</param>
internal sealed class RequestGate(int requestsMax)
    : Gate(
        requestsMax,
        $"This node has reached its limit of {requestsMax} concurrent requests (--max-requests), {SharedLimit.OrShare}. "
            + "Nothing was done; try again in a moment."
    );
