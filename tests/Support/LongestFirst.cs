using Xunit.Abstractions;

[assembly: TestCollectionOrderer("DistDb.Tests.Support.LongestFirst", "DistDb.Tests")]

namespace DistDb.Tests.Support;

/// <summary>
/// Runs the longest tests first, because at the end there would be no others to run in parallel.
/// </summary>
public sealed class LongestFirst : ITestCollectionOrderer
{
    private static readonly string[] _first =
    [
        nameof(Database.RandomSchemaTests),
        nameof(Simulation.SimulationTests),
        "DistDb.Tests.Soak.",
        nameof(Api.ApiTests),
        "DistDb.Tests.Cluster.",
        "DistDb.Tests.Overload.",
        "DistDb.Tests.Tools.",
        "DistDb.Tests.Archive.",
        "DistDb.Tests.Replication.",
    ];

    public IEnumerable<ITestCollection> OrderTestCollections(IEnumerable<ITestCollection> testCollections) =>
        testCollections.OrderBy(Place);

    // xUnit creates a collection for each class without one, and names it after the class.
    private static int Place(ITestCollection collection) =>
        Array.FindIndex(_first, name => collection.DisplayName.Contains(name, StringComparison.Ordinal)) is >= 0 and var place
            ? place
            : _first.Length;
}
