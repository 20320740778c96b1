namespace DistDb.Tests.Mission;

/// <summary>
/// The tests in this folder are the list of what DistDb promises. They share two clusters of real processes with default settings, because
/// a start takes seconds. They run one at a time, but beside other tests, which use the processors while these wait for their nodes.
/// </summary>
[CollectionDefinition]
public sealed class MissionClusters : ICollectionFixture<QuickStartCluster>, ICollectionFixture<OperatedCluster>;
