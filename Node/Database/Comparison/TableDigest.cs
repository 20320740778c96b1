namespace DistDb.Node.Database.Comparison;

/// <summary>Digest of a table's content, to compare replicas. It does not depend on the order of the rows.</summary>
/// <param name="Name">The table; <see cref="PinnedDatabase.SchemaName"/> for the schema.</param>
/// <param name="Hash">The sum of all rows' hashes.</param>
/// <param name="IsDamaged">Whether SQLite could not read all rows. The count and the hash then cover those before the damage.</param>
internal sealed record TableDigest(string Name, long RowCount, UInt128 Hash, bool IsDamaged);
