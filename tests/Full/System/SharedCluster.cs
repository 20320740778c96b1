using DistDb.Tests.Support;

namespace DistDb.Tests.System;

/// <summary>
/// A three-node cluster, shared by all tests of a class. Tests must use their own tables and leave all nodes running. It has the default
/// settings, except for slow elections: a leader that a busy machine delays for 300 ms would otherwise lose the tests' transactions.
/// </summary>
public class SharedCluster : IAsyncLifetime
{
    internal ProcessCluster Cluster { get; private set; } = null!;

    /// <summary>Number of nodes in addition to the master.</summary>
    protected virtual int NodeCount => 2;

    /// <summary>Options that differ from the defaults.</summary>
    protected virtual string[] Options => [];

    public async ValueTask InitializeAsync() => Cluster = await ProcessCluster.StartAsync(NodeCount, [.. Options, "--slow-elections"]);

    public async ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        if (Cluster is not null)
        {
            await Cluster.DisposeAsync();
        }
    }
}
