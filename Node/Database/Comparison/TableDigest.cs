namespace DistDb.Node.Database.Comparison;

/// <summary>Digest of a table's content, to compare replicas. It does not depend on the order of the rows.</summary>
/// <param name="Name">The table; <see cref="PinnedDatabase.SchemaName"/> for the schema.</param>
/// <param name="RowCount">The number of rows.</param>
/// <param name="Hash">The sum of all rows' hashes.</param>
/// <param name="Buckets">The sums of the rows' hashes in each of <see cref="BucketCount"/> buckets, shortened to 64 bits, so that differing
/// rows can be found without listing the whole table. Sorted by number, without empty buckets. Null if not all rows could be read.</param>
internal sealed record TableDigest(string Name, long RowCount, UInt128 Hash, IReadOnlyList<DigestBucket>? Buckets)
{
    /// <summary>
    /// Rows are distributed into this many buckets by the hash of their key. Not configurable, because it must be the same on all replicas.
    /// </summary>
    public const int BucketCount = 256;

    /// <summary>Whether SQLite could not read all rows.</summary>
    public bool IsDamaged => Buckets is null;

    /// <summary>The numbers of the buckets that differ from another copy; all of them if one of the two is damaged.</summary>
    public IEnumerable<int> FindDifferingBuckets(TableDigest other)
    {
        var all = Enumerable.Range(0, BucketCount);
        if (Buckets is null || other.Buckets is null)
        {
            return all;
        }

        var differences = new ulong[BucketCount];
        foreach (var (number, sum) in Buckets)
        {
            differences[number] = sum;
        }

        foreach (var (number, sum) in other.Buckets)
        {
            differences[number] = unchecked(differences[number] - sum);
        }

        return all.Where(number => differences[number] != 0);
    }

    /// <summary>Compares the content, including the elements of lists.</summary>
    public bool Equals(TableDigest? other) =>
        other is not null
        && Name == other.Name
        && RowCount == other.RowCount
        && Hash == other.Hash
        && (Buckets is null || other.Buckets is null ? Buckets == other.Buckets : Buckets.SequenceEqual(other.Buckets));

    public override int GetHashCode() => HashCode.Combine(Name, RowCount, Hash);
}

/// <summary>The digest of one bucket.</summary>
/// <param name="Sum">The sum of its rows' hashes, shortened to 64 bits.</param>
internal readonly record struct DigestBucket(byte Number, ulong Sum);
