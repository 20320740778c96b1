namespace DistDb.Node.Database.Comparison;

/// <summary>Digest of a database's content at one log entry, to compare replicas.</summary>
/// <param name="Damage">The problems found by SQLite's integrity check, or null.</param>
/// <param name="Tables">Sorted by name.</param>
internal sealed record DatabaseDigest(string Database, string? Damage, IReadOnlyList<TableDigest> Tables)
{
    /// <summary>Whether an expression in the schema has ended the integrity check early. Not sent to other nodes.</summary>
    public bool IsCheckIncomplete { get; init; }

    /// <summary>Whether both databases have the same content, as far as it can be read.</summary>
    public bool HasSameContentAs(DatabaseDigest other) => Database == other.Database && Tables.SequenceEqual(other.Tables);
}
