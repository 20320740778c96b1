using DistDb.Node.Commands;

namespace DistDb.Node.Lanes;

/// <summary>A request to replace a bad file.</summary>
/// <param name="Reason">The problem, as a sentence.</param>
/// <param name="Database">
/// The database whose file is bad. If it is the cluster's file, which lists the databases, all files are replaced.
/// </param>
internal sealed record RepairRequest(string Reason, string Database = DatabaseName.Cluster)
{
    /// <summary>Whether an operation on the database is committed, which must be applied even if no copy can arrive.</summary>
    public bool IsObsolete { get; init; }
}
