using Xunit.Sdk;
using Xunit.v3;

[assembly: TestCollectionOrderer(typeof(DistDb.Tests.Support.LongestFirst))]

namespace DistDb.Tests.Support;

/// <summary>Runs the longest tests first, because at the end there would be no others to run in parallel.</summary>
public sealed class LongestFirst : ITestCollectionOrderer
{
    private static readonly string[] _first =
    [
        // In tests/Full.
        "RandomSchemaTests",
        "SabotageTests",
        "SoakTests",
        "ApiTests",
        ".System.",
        ".Integration.",
        // In "dotnet test".
        "MissionClusters",
        ".Simulator.",
        "HealingTests",
        "ConnectionOracleTests",
        "CatchUpTests",
        "DiskFaultTests",
        "VerificationTests",
        "RecordedEffectsTests",
        "ClassificationTests",
        "SqlFeatureTests",
        ".RaftSimulator.",
        ".Scenarios.",
        ".Unit.Database.",
        ".Unit.Engine.",
    ];

    public IReadOnlyCollection<T> OrderTestCollections<T>(IReadOnlyCollection<T> testCollections)
        where T : ITestCollection => [.. testCollections.OrderBy(collection => Place(collection.TestCollectionDisplayName))];

    // xUnit creates a collection for each class without one, and names it after the class.
    private static int Place(string collection) =>
        Array.FindIndex(_first, name => collection.Contains(name, StringComparison.Ordinal)) is >= 0 and var place ? place : _first.Length;
}
