namespace DistDb.Node.Commands;

/// <summary>
/// Identifies a database among all that the cluster ever had. A name does not, because names are reused (docs/design/security.md).
/// </summary>
/// <param name="Name">A <see cref="DatabaseName.Value"/>.</param>
/// <param name="Creation">The log entry that has created it; 0 if every cluster has it.</param>
internal readonly record struct DatabaseId(string Name, long Creation = 0);
