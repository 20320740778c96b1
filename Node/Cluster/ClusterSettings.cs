using DistDb.Node.Raft;

namespace DistDb.Node.Cluster;

/// <summary>The cluster settings from the command line. What the log contains takes precedence.</summary>
/// <param name="Addresses">The known URLs of the nodes of a new cluster; always includes this node.</param>
internal sealed record ClusterSettings(IReadOnlyDictionary<NodeId, Uri> Addresses)
{
    /// <summary>The nodes of a new cluster, including those whose address must be discovered.</summary>
    public IReadOnlyList<NodeId> Nodes { get; init; } = [.. Addresses.Keys.Order()];

    /// <inheritdoc cref="Transport.PeerIdentity.IsAdvertised"/>
    public bool IsAdvertised { get; init; }

    /// <summary>The addresses that were set explicitly. They override addresses that the log recorded before this start.</summary>
    public IReadOnlyDictionary<NodeId, Uri> GivenAddresses { get; init; } = new Dictionary<NodeId, Uri>();

    /// <summary>Whether other nodes are discovered. A new node then joins the cluster that it finds.</summary>
    public bool HasSeeds { get; init; }

    /// <summary>Whether this node joins an existing cluster.</summary>
    public bool IsJoining { get; init; }

    /// <summary>Whether this process has created the cluster secret.</summary>
    public bool HasNewSecret { get; init; }

    /// <summary>Whether this node never votes.</summary>
    public bool IsReadReplica { get; init; }

    /// <summary>SHA-256 of the token for the first admin, used if the cluster has no tokens yet; null if not set.</summary>
    public ReadOnlyMemory<byte>? InitialTokenHash { get; init; }

    /// <summary>The members until the log contains a configuration.</summary>
    public Membership InitialMembership =>
        IsJoining ? Membership.Empty : new(Nodes.Select(n => new Member(n, IsVoter: true, LogId: 0, AddressOf(n))));

    /// <summary>A node's base URL without a trailing slash; empty if it is unknown.</summary>
    public string AddressOf(NodeId node) => Addresses.GetValueOrDefault(node)?.GetLeftPart(UriPartial.Authority) ?? "";
}
