using DistDb.Node.Commands;

namespace DistDb.Node.Replication.Writes;

/// <summary>A request to replace a bad file.</summary>
/// <param name="Reason">The problem, as a sentence.</param>
/// <param name="Database">The file. With the cluster's, which lists the databases, all of them are replaced.</param>
internal sealed record RepairRequest(string Reason, string Database = DatabaseName.Cluster)
{
    /// <summary>Whether an operation on the database is committed, which must be applied even if no copy can arrive.</summary>
    public bool IsObsolete { get; init; }
}
