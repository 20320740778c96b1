namespace DistDb.Data;

/// <summary>A request that any node can answer.</summary>
/// <param name="Path">The path, such as <c>/query</c>.</param>
internal sealed record ServerRequest(string Path)
{
    /// <summary>Creates the body from the value for <c>timeout_ms</c>; null for a GET.</summary>
    public Func<int, ReadOnlyMemory<byte>>? Body { get; init; }

    /// <summary>Whether the request may write. If it fails, the caller must then know whether it was executed.</summary>
    public required bool MayWrite { get; init; }

    /// <summary>Whether a request that may write can also be a query, which the node executes by itself.</summary>
    public bool MayRead { get; init; }

    /// <summary>Whether other nodes must forward the request, or those that follow it, to the leader.</summary>
    public bool PrefersLeader => (MayWrite && !MayRead) || Path == "/transactions";

    /// <summary>Idempotency key; null for reads.</summary>
    public string? Id { get; init; }

    /// <summary>Whether to retry after a node's <c>timeout</c>; true for requests that only wait for their turn.</summary>
    public bool WaitsForTurn { get; init; }

    /// <summary>Time limit for all attempts; <see cref="System.Threading.Timeout.InfiniteTimeSpan"/> for no limit.</summary>
    public required TimeSpan Timeout { get; init; }
}
