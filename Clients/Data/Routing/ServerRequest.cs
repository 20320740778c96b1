namespace DistDb.Data;

/// <summary>How a request that any node can answer is sent and repeated.</summary>
/// <param name="Timeout">Time limit for all attempts; <see cref="System.Threading.Timeout.InfiniteTimeSpan"/> for no limit.</param>
internal sealed record ServerRequest(TimeSpan Timeout)
{
    /// <summary>Whether the request may write. If it fails, the caller must then know whether it was executed.</summary>
    public bool MayWrite { get; init; }

    /// <summary>Whether an attempt in the cluster that had the database before may have been executed.</summary>
    public bool MayBeDone { get; init; }

    /// <summary>Whether the token has just moved to this cluster, so that a node which is behind may not know it.</summary>
    public bool HasNewToken { get; init; }

    /// <summary>Whether other nodes must forward the request, or those that follow it, to the leader.</summary>
    public bool PrefersLeader { get; init; }

    /// <summary>Whether a node on this machine is better still.</summary>
    public bool PrefersNearby { get; init; }

    /// <summary>Replaces <see cref="Cluster.RetryTimeMax"/>, for a request whose one attempt may take long; or null.</summary>
    public TimeSpan? RetryTimeMax { get; init; }

    /// <summary>Idempotency key; null for reads.</summary>
    public string? Id { get; init; }

    /// <summary>Whether to retry after a node's <c>timeout</c>; true for requests that only wait for the write lock.</summary>
    public bool WaitsForLock { get; init; }
}
