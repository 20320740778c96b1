using DistDb.Node.Database.Changes;

namespace DistDb.Node.Api.Changes;

/// <summary>
/// The id of an event in the change feed, such as <c>17@3fa2b1c0</c>. It names the cluster, because a cluster that was restored or
/// recovered uses the same indexes for other entries.
/// </summary>
/// <param name="Cluster">The start of the cluster's id; null for a plain index, such as that of a query.</param>
internal readonly record struct FeedId(ChangePosition Position, string? Cluster)
{
    /// <summary>Enough to distinguish the few clusters that a client can meet at one address.</summary>
    private const int ClusterDigits = 8;

    /// <summary>The <see cref="Cluster"/> in the ids of a cluster.</summary>
    public static string ClusterOf(Guid id) => id.ToString("n")[..ClusterDigits];

    /// <summary>Parses the result of <see cref="ToString"/>; null if it is invalid.</summary>
    public static FeedId? TryParse(string text)
    {
        var parts = text.Split('@', 2);
        var cluster = parts.ElementAtOrDefault(1);
        var isCluster = cluster is null || (cluster.Length == ClusterDigits && cluster.All(char.IsAsciiHexDigitLower));
        return isCluster && ChangePosition.TryParse(parts[0], out var position) ? new(position, cluster) : null;
    }

    public override string ToString() => Cluster is null ? $"{Position}" : $"{Position}@{Cluster}";
}
