using DistDb.Node.Database.Comparison;

namespace DistDb.Tests.Support;

internal static class Digests
{
    /// <summary>Reads all databases of a snapshot, in the order of their names.</summary>
    public static List<DatabaseDigest> Digest(this PinnedDatabases snapshot) => [.. snapshot.Names.Select(n => snapshot.Open(n).Digest())];
}
