namespace DistDb.Tests.Mission;

/// <summary>
/// The tests in this folder are the list of what DistDb promises. They share two clusters of real processes with default settings, because
/// a start takes seconds. They run one at a time, after the other tests, which would take the processors from the nodes.
/// </summary>
[CollectionDefinition(DisableParallelization = true)]
public sealed class MissionClusters : ICollectionFixture<QuickStartCluster>, ICollectionFixture<OperatedCluster>;
