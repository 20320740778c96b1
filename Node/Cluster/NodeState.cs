using System.Diagnostics.CodeAnalysis;

namespace DistDb.Node.Cluster;

/// <summary>
/// Records whether this node is running, is stopping or has failed. A node never returns to an earlier state. Thread safe.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The source needs no disposal.")]
internal sealed class NodeState
{
    // Never disposed: it has no timer, and requests may use it at any time.
    private readonly CancellationTokenSource _stopping = new();
    private volatile bool _hasFailed;
    private volatile bool _isDraining;

    /// <summary>Cancelled when requests must stop waiting for the cluster. Later ones are rejected.</summary>
    public CancellationToken Stopping => _stopping.Token;

    public bool IsStopping => _stopping.IsCancellationRequested;

    /// <summary>Whether an orderly stop has begun, so that the node is no longer ready. It still serves all requests.</summary>
    public bool IsDraining => _isDraining;

    /// <summary>Whether the node stops because of an error, or because it must leave the cluster.</summary>
    public bool HasFailed => _hasFailed;

    public void BeginDrain() => _isDraining = true;

    /// <summary>Ends the requests that are waiting for the cluster, reporting whatever is known about their outcome.</summary>
    public void Stop() => _stopping.Cancel();

    /// <summary>Stops because of an error, or because the node must leave the cluster.</summary>
    public void Fail()
    {
        _hasFailed = true;
        Stop();
    }
}
