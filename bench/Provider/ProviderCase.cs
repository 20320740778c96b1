using DistDb.Bench.Applications;

namespace DistDb.Bench.Provider;

/// <summary>A case of the providers' comparison.</summary>
/// <param name="Name">The name in options and results.</param>
/// <param name="Application">The workload. Cases with the same instance share its tables, and the results of equal loads.</param>
/// <param name="Callers">Number of concurrent callers.</param>
internal sealed record ProviderCase(string Name, Application Application, int Callers)
{
    private static readonly KeyRead _keyRead = new();
    private static readonly LargeResult _largeResult = new();

    /// <summary>All cases.</summary>
    public static IReadOnlyList<ProviderCase> All { get; } =
    [
        new("key", _keyRead, Callers: 64) { HasLocalReads = true },
        new("key-alone", _keyRead, Callers: 1) { HasLocalReads = true },
        new("ef-row", new EntityRead(), Callers: 16) { HasLocalReads = true },
        new("rows", _largeResult, Callers: 1),
        new("rows-embedded", _largeResult, Callers: 1) { IsEmbedded = true },
        new("blobs", new BlobRead(), Callers: 1),
        new("insert", new Inserts(hasPausingClient: false), Callers: 64),
        new("bulk", new BulkLoad(), Callers: 1),
    ];

    /// <summary>Whether DistDb is a single node in this process, instead of the cluster.</summary>
    public bool IsEmbedded { get; init; }

    /// <summary>Whether DistDb is also measured with <c>local</c> reads, which shows the cost of the default, <c>leased</c>.</summary>
    public bool HasLocalReads { get; init; }
}
