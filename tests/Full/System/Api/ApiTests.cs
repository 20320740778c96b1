namespace DistDb.Tests.System.Api;

/// <summary>
/// Tests that share a cluster. They run one after another, because a concurrent write would look like a side effect of a rejected request.
/// </summary>
[CollectionDefinition(nameof(ApiTests))]
public sealed class ApiTests : ICollectionFixture<ApiCluster>;
