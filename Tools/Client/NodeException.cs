using System.Net;

namespace DistDb.Tools.Client;

/// <summary>A request to a node failed.</summary>
internal abstract class NodeException(Uri node, string message, Exception? inner) : Exception(message, inner)
{
    /// <summary>The node that received the request.</summary>
    public Uri Node { get; } = node;

    /// <summary>
    /// Whether the same request may succeed later, on this or another node. It may already have been applied, so repeat only reads and
    /// writes with an idempotency key.
    /// </summary>
    public abstract bool IsTransient { get; }
}

/// <summary>The node cannot be reached, or the connection was lost before it responded.</summary>
internal sealed class NodeUnreachableException(Uri node, string reason, Exception? inner)
    : NodeException(node, $"{node.GetLeftPart(UriPartial.Authority)} cannot be reached: {reason}", inner)
{
    /// <summary>The reason, without the address and without a full stop.</summary>
    public string Reason { get; } = reason;

    public override bool IsTransient => true;
}

/// <summary>The node responded with a problem (RFC 9457).</summary>
/// <param name="code">The stable error code, such as <c>no_quorum</c>.</param>
/// <param name="detail">The node's error message.</param>
/// <param name="retryAfter">The delay that the node requests before a retry.</param>
internal sealed class NodeProblemException(Uri node, HttpStatusCode status, string code, string detail, TimeSpan? retryAfter)
    : NodeException(node, detail, null)
{
    public HttpStatusCode Status { get; } = status;

    public string Code { get; } = code;

    public TimeSpan? RetryAfter { get; } = retryAfter;

    /// <summary>The master's address if the request must go to the master; otherwise null.</summary>
    public Uri? Master { get; init; }

    /// <summary>Index, from 0, of the failed statement in a transaction; null if the whole request failed.</summary>
    public int? Statement { get; init; }

    public override bool IsTransient => Code is "outcome_unknown" or "no_quorum" or "overloaded" or "not_ready" or "repairing" or "moving";
}
