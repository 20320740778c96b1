using System.IO.Hashing;

namespace DistDb.Node.Database.Comparison;

/// <summary>Digest of a database's content at one log entry, to compare replicas.</summary>
/// <param name="Damage">The problems found by SQLite's check of the file, or null.</param>
/// <param name="Tables">Sorted by name.</param>
internal sealed record DatabaseDigest(string? Damage, IReadOnlyList<TableDigest> Tables)
{
    /// <summary>Whether an expression in the schema has ended the check early.</summary>
    public bool IsCheckIncomplete { get; init; }

    /// <summary>Whether the schema and all tables could be read to their ends.</summary>
    public bool HasAllRows => Tables.Count > 0 && Tables.All(t => !t.IsDamaged);

    /// <summary>One hash of the content, as far as it can be read.</summary>
    public UInt128 Hash => XxHash128.HashToUInt128(ContentCodec.Encode(Tables));
}
