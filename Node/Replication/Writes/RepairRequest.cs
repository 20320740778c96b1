using DistDb.Node.Commands;

namespace DistDb.Node.Replication.Writes;

/// <summary>A request to replace a bad file.</summary>
/// <param name="Reason">The problem, as a sentence.</param>
/// <param name="Database">The file. With the cluster's, which lists the databases, all of them are replaced.</param>
internal sealed record RepairRequest(string Reason, string Database = DatabaseName.Cluster)
{
    /// <summary>Whether a drop or restore of the database is committed, so that no copy is needed.</summary>
    public bool IsObsolete { get; init; }
}
