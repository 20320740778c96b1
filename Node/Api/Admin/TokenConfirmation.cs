using DistDb.Node.Api.Status;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Machine;
using DistDb.Node.Raft;

namespace DistDb.Node.Api.Admin;

/// <summary>
/// Waits until all members enforce a change of the tokens that takes access away. A commit needs only a majority, and a member that is cut
/// off would continue to serve local reads to the clients that the operator has just locked out. Thread safe.
/// </summary>
internal sealed class TokenConfirmation(ClusterTopology topology, RequestTimeouts timeouts)
{
    /// <summary>Twenty reports of each node, and short enough for the time limits of clients and proxies.</summary>
    private static readonly TimeSpan _waitMax = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>Returns null when every member has reported an entry, or else the error that names the other members.</summary>
    /// <param name="index">The entry of the change.</param>
    /// <param name="done">What has happened, as a clause.</param>
    /// <param name="risk">What the other members may still do, as a predicate.</param>
    public async Task<Failure?> WaitAsync(long index, string done, string risk, CancellationToken cancellationToken)
    {
        var deadline = timeouts.Time.DeadlineAfter(_waitMax);
        List<NodeId> behind;
        while ((behind = [.. topology.Peers.Where(IsBehind)]).Count > 0 && !deadline.HasPassed)
        {
            await Task.Delay(_pollInterval, timeouts.Time, cancellationToken);
        }

        var names = string.Join(", ", behind.Order().Select(node => $"node {node} ({topology.AddressOf(node)})"));
        return behind is []
            ? null
            : new(
                FailureCode.PartlyApplied,
                $"{done} on all other nodes, but {names} did not confirm that within {_waitMax.TotalSeconds} s, and may {risk}. Stop "
                    + "each such node until it can reach the cluster again. It then applies the change by itself."
            );

        // A node of 0.7 reports only the second index, which a long write to any database holds back.
        bool IsBehind(NodeId peer) =>
            StatusBuilder.StatusOf(topology.ViewOf(peer)) is var status && !(status?.TokensIndex >= index || status?.ReachedIndex >= index);
    }
}
