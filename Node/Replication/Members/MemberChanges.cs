using DistDb.Node.Commands;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Members;

/// <summary>Changes the cluster's members, follows the membership in the log, and decides whether a node with a new log may vote.</summary>
internal sealed partial class MemberChanges(
    NodeId self,
    NodeFolder folder,
    TimeSpan formationTimeout,
    TimeSpan requestTimeout,
    ClusterSettings cluster,
    RaftStorage storage,
    MemberDirectory directory,
    MembershipManager manager,
    RaftLoop raft,
    IPeerTransport transport,
    NodeAvailability availability,
    NodeRuntime runtime,
    ILogger logger
)
{
    private readonly TaskCompletionSource<string> _removed = runtime.NewCompletion<string>();
    private readonly TaskCompletionSource _expelled = runtime.NewCompletion();
    private readonly ClusterBootstrap _formation = new([.. cluster.Nodes.Where(n => n != self)], formationTimeout, runtime.Time)
    {
        ExpectsMoreNodes = cluster.HasSeeds,
    };
    private string? _loggedMembers;
    private Member? _loggedPartner;
    private bool _hasLoggedCluster;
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
        var change = manager.ChangeAsync(new RemoveChange(self), Caller.Node, waiting.Token);

        // The leader sends a removed node no more entries, so the news often comes from the next handshake instead of the log.
        await Task.WhenAny(change, _expelled.Task);
        await runtime.CancelAsync(waiting);
        return WasRemoved ? null : await change;
    }

    /// <summary>Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        manager.Sweep();
        WatchFormation();
        var partner = availability.ReplacedPartner;
        if (partner is not null)
        {
            raft.GiveUp(partner);
        }

        if (partner is not null && partner != _loggedPartner)
        {
            _loggedPartner = partner;
            LogContinuesAlone(partner.Id);
        }
    }

    public void OnMembershipChanged(ClusterView view)
    {
        directory.Update(view.Membership, view.IsCommitted, view.IsNew);
        if (view.IsCommitted && view.Membership.Removed.TryGetValue(self, out var logId) && logId == storage.LogId)
        {
            Expel($"node {self} was removed from this cluster");
        }

        if (view.Membership.ToString() is var members && members != _loggedMembers)
        {
            _loggedMembers = members;
            LogMembers(members);
            if (availability.IsMember && cluster.Upstream is { } upstream && view.Membership.Find(upstream) is null)
            {
                LogUnknownUpstream(upstream);
            }
        }
    }

    /// <summary>Stops this node, unless it is leaving. Its files may be outdated, and the cluster no longer counts on it.</summary>
    public void Expel(string reason)
    {
        _expelled.TrySetResult();
        if (!_isLeaving)
        {
            _removed.TrySetResult(
                $"{char.ToUpperInvariant(reason[0])}{reason[1..]}. Its files are kept in {folder.Path}; to add it "
                    + "again, start it once with --rebuild and --join <address of any node>."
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

    private async Task<Failure?> ChangeAsync(MembershipChange change, Caller caller, CancellationToken cancellationToken)
    {
        using var timeout = runtime.Time.DeadlineAfter(requestTimeout).CancelAfter(cancellationToken, availability.Stopped);
        try
        {
            return await manager.ChangeAsync(change, caller, timeout.Token);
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
                $"The change was not confirmed in time: {availability.DescribeQuorum()} It may still take effect; "
                    + "send the request again, this is safe."
            );
        }
    }

    private void WatchFormation()
    {
        if (!storage.IsVotingSuspended || cluster.IsJoining)
        {
            return;
        }

        if (transport.HasMetCluster)
        {
            if (!availability.IsMember && !_hasLoggedCluster)
            {
                _hasLoggedCluster = true;
                LogClusterExists();
            }
        }
        else if (_formation.IsNewCluster(transport.IdentityOf))
        {
            raft.AllowVoting();
        }
        else if (_formation.TakeWarning() && _formation.Missing(transport.IdentityOf) is { Count: > 0 } missing)
        {
            var names = string.Join(
                " and ",
                missing.Select(m => directory.AddressOf(m) is { Length: > 0 } at ? $"node {m} at {at}" : $"node {m}")
            );
            LogForming(names);
        }
    }

    [LoggerMessage(
        EventId = 409,
        Level = LogLevel.Information,
        Message = "This node's log is new. Waiting for {Missing} to determine whether the cluster is also new."
    )]
    private partial void LogForming(string missing);

    [LoggerMessage(
        EventId = 419,
        Level = LogLevel.Information,
        Message = "This node's log is new, but the cluster is not. Waiting for its leader to add this node."
    )]
    private partial void LogClusterExists();

    [LoggerMessage(
        EventId = 472,
        Level = LogLevel.Warning,
        Message = "The upstream, node {Upstream}, is not a member of the cluster. This replica gets the writes from the leader."
    )]
    private partial void LogUnknownUpstream(NodeId upstream);

    [LoggerMessage(
        EventId = 437,
        Level = LogLevel.Warning,
        Message = "Node {Peer}, the only other voter, was started with a new log. This node continues alone until that one has caught up."
    )]
    private partial void LogContinuesAlone(NodeId peer);

    [LoggerMessage(EventId = 408, Level = LogLevel.Information, Message = "Cluster members: {Members} (non-voters in brackets).")]
    private partial void LogMembers(string members);
}
