using DistDb.Node.Commands;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Node.Cluster.Members;

/// <summary>Changes the cluster's members for operators, and knows when this node must leave the cluster. Thread safe.</summary>
internal sealed class MemberChanges(
    NodeId self,
    NodeFolder folder,
    FounderMark founder,
    RequestTimeouts timeouts,
    MembershipRequests requests,
    NodeAvailability availability,
    NodeRuntime runtime
)
{
    private readonly TaskCompletionSource<string> _removed = runtime.NewCompletion<string>();
    private readonly TaskCompletionSource _expelled = runtime.NewCompletion();
    private volatile bool _isLeaving;

    /// <summary>Completes with the reason if this node must stop, because it is no longer a member.</summary>
    public Task<string> Removed => _removed.Task;

    /// <summary>Whether this node knows that its removal is committed.</summary>
    public bool WasRemoved => _expelled.Task.IsCompleted;

    /// <summary>Removes a member permanently. Returns null when that is committed, otherwise the reason for the failure.</summary>
    /// <param name="cancellationToken">Cancels the wait, not the change.</param>
    public Task<Failure?> RemoveAsync(NodeId node, Caller caller, CancellationToken cancellationToken) =>
        ChangeAsync(new RemoveChange(node), caller, cancellationToken);

    /// <summary>Changes the address of a member. Returns null when that is committed, otherwise the reason for the failure.</summary>
    /// <param name="address">Its base URL without a trailing slash.</param>
    /// <param name="cancellationToken">Cancels the wait, not the change.</param>
    public Task<Failure?> MoveAsync(NodeId node, string address, Caller caller, CancellationToken cancellationToken) =>
        ChangeAsync(new AddressChange(node, address), caller, cancellationToken);

    /// <summary>Removes this node during its stop. Returns null when that is committed, otherwise the reason for the failure.</summary>
    /// <exception cref="OperationCanceledException">Cancelled; the node may still be removed.</exception>
    public async Task<Failure?> LeaveAsync(CancellationToken cancellationToken)
    {
        _isLeaving = true;
        using var waiting = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var change = requests.ChangeAsync(new RemoveChange(self), Caller.Node, waiting.Token);

        // The leader sends no more entries to a removed node, so the node often learns of its removal from the next handshake.
        await Task.WhenAny(change, _expelled.Task);
        await runtime.CancelAsync(waiting);
        return WasRemoved ? null : await change;
    }

    /// <summary>Stops this node, unless it is leaving. Its files may be outdated, and the cluster no longer counts on it.</summary>
    public void Expel(string reason)
    {
        _expelled.TrySetResult();
        if (!_isLeaving)
        {
            _removed.TrySetResult(
                $"{char.ToUpperInvariant(reason[0])}{reason[1..]}. Its files are kept in {folder.Path}; to add it "
                    + "again, start it once with --rebuild and --join <address of any node>. If its outbox has offline writes, that is "
                    + "the only way to submit them."
            );
        }
    }

    /// <summary>
    /// The cluster has continued without entries that are committed in this node's log. This node's files may be the only ones that contain
    /// them.
    /// </summary>
    public void OnConflict(LogConflict conflict) =>
        _removed.TrySetResult(
            $"This node's log conflicts with the cluster's, which node {conflict.Leader} leads: "
                + $"both have committed entry {conflict.Index}, but with different content. "
                + "A node was probably started with an older copy of its files, and the cluster continued without the latest writes. "
                + $"This node does not join it; its files are kept unchanged in {folder.Path}. "
                + "Copy its databases if you need data that only they contain, "
                + "then start it once with --rebuild, which moves the files aside and copies all data from the other nodes."
        );

    /// <summary>A node of another cluster has this node as a member; see <see cref="IPeerTransport.Claimed"/>.</summary>
    public void OnClaim(PeerIdentity peer)
    {
        if (founder.OnClaim(peer.Node, peer.Address) is { } reason)
        {
            _removed.TrySetResult(reason);
        }
    }

    private async Task<Failure?> ChangeAsync(MembershipChange change, Caller caller, CancellationToken cancellationToken)
    {
        using var timeout = timeouts.NewDeadline().CancelAfter(cancellationToken, availability.Stopped);
        try
        {
            return await requests.ChangeAsync(change, caller, timeout.Token);
        }
        catch (OperationCanceledException) when (WasRemoved && change == new RemoveChange(self))
        {
            // The removal has stopped this node.
            return null;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return new(
                FailureCode.OutcomeUnknown,
                $"The change was not confirmed in time: {availability.DescribeQuorum()} It may still take effect; you "
                    + "can safely send the request again."
            );
        }
    }
}
