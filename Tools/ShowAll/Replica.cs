namespace DistDb.Tools.ShowAll;

/// <summary>A node's replica during a comparison.</summary>
internal sealed class Replica(int id, Uri address)
{
    public int Id { get; } = id;

    public Uri Address { get; } = address;

    /// <summary>Why the replica cannot be compared, as a phrase such as "cannot be reached: ..."; null if it can.</summary>
    public string? Failure { get; set; }

    /// <summary>For example "node 2".</summary>
    public string Name => $"node {Id}";

    /// <summary>For example "node 2" or "nodes 0 and 1".</summary>
    public static string NamesOf(IEnumerable<Replica> replicas)
    {
        var ids = replicas.Select(replica => replica.Id).Order().ToArray();
        return ids.Length == 1 ? $"node {ids[0]}" : $"nodes {string.Join(", ", ids[..^1])} and {ids[^1]}";
    }
}
