using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Changes;

/// <summary>
/// Limits the number of clients that follow changes on a node. Each has a connection, and needs memory while it receives changes.
/// </summary>
internal sealed class SubscriberGate()
    : Gate(
        FollowersMax,
        $"This node has reached its limit of {FollowersMax} clients that follow changes, {SharedLimit.OrShare}. "
            + "Nothing was done; use another node, or try again later."
    )
{
    /// <summary>A few hundred MiB if all clients are slow.</summary>
    private const int FollowersMax = 500;
}
