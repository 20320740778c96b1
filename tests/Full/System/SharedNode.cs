namespace DistDb.Tests.System;

/// <summary>A shared cluster with only the master, for tool tests that need many databases and no failover.</summary>
public sealed class SharedNode : SharedCluster
{
    protected override int NodeCount => 0;
}
