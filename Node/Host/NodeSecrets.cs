namespace DistDb.Node.Host;

/// <summary>The cluster secret and the first token.</summary>
/// <param name="ClusterSecrets">The accepted cluster secrets; the first is this node's own.</param>
/// <param name="ClusterSecretSource">The source of the secret, for the start-up banner.</param>
/// <param name="InitialToken">The first admin token, created if the cluster has no tokens yet; or null.</param>
/// <param name="InitialTokenSource">The source of that token.</param>
internal sealed record NodeSecrets(
    IReadOnlyList<byte[]> ClusterSecrets,
    string ClusterSecretSource,
    string? InitialToken,
    string? InitialTokenSource
)
{
    /// <summary>The file with the cluster secrets, which is loaded again when it changes; null if they have another source.</summary>
    public string? ClusterSecretFile { get; init; }

    /// <summary>Whether the file with the cluster secret did not exist before this process.</summary>
    public bool IsClusterSecretNew { get; init; }

    /// <summary>The file with the initial token; null if it has another source.</summary>
    public string? InitialTokenFile => Path.IsPathRooted(InitialTokenSource) ? InitialTokenSource : null;

    /// <summary>Whether the node has generated the initial token, so that the operator does not know it yet.</summary>
    public bool IsTokenGenerated { get; init; }
}
