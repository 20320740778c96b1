using System.Diagnostics;
using System.Globalization;

namespace DistDb.Bench.Compare;

/// <summary>A system that elects a leader and has an HTTP interface.</summary>
/// <param name="portsPerNode">Number of ports per node. Clients use the first <see cref="Peer.NodeCount"/> ports.</param>
/// <param name="nodeCount">Number of nodes.</param>
internal abstract class HttpPeer(int portsPerNode, int nodeCount = Peer.ComparedNodeCount) : Peer(nodeCount)
{
    protected int BasePort { get; } = FreePorts.Find(portsPerNode * nodeCount);

    public override bool HasFollowers => true;

    public override async Task StartAsync(CancellationToken cancellation)
    {
        for (var id = 0; id < NodeCount; id++)
        {
            Start(id);
        }

        await WaitUntilReadyAsync(cancellation).ConfigureAwait(false);
        await PrepareAsync(cancellation).ConfigureAwait(false);
    }

    public override Task<Sample> RunAsync(Job job, bool throughFollower, int clients, LoadTime load, CancellationToken cancellation) =>
        RunAsync(client => RequestsOf(job, client), throughFollower, clients, load, cancellation);

    public override async Task<TimeSpan?> FailOverAsync(CancellationToken cancellation)
    {
        var leader = await FindLeaderAsync(cancellation).ConfigureAwait(false);
        var write = RequestsOf(Job.Write, 0)[0];
        var started = Stopwatch.GetTimestamp();
        Nodes[leader]!.Kill();
        await HttpLoad
            .UntilTakenAsync(Enumerable.Range(0, NodeCount).Where(id => id != leader).Select(AddressOf), write, cancellation)
            .ConfigureAwait(false);
        var elapsed = Stopwatch.GetElapsedTime(started);
        Nodes[leader]!.Dispose();
        Start(leader);
        await WaitUntilReadyAsync(cancellation).ConfigureAwait(false);

        // Otherwise the next failure would overlap with the recovery from this one.
        await HttpLoad.UntilTakenAsync([AddressOf(leader)], RequestsOf(Job.StrongRead, 0)[0], cancellation).ConfigureAwait(false);
        return elapsed;
    }

    /// <summary>The address at which a node serves clients.</summary>
    public Uri AddressOf(int id) => new(string.Create(CultureInfo.InvariantCulture, $"http://127.0.0.1:{BasePort + id}"));

    /// <summary>Runs a load of HTTP requests.</summary>
    protected async Task<Sample> RunAsync(
        Func<int, byte[][]> requestsOf,
        bool throughFollower,
        int clients,
        LoadTime load,
        CancellationToken cancellation
    )
    {
        var leader = await FindLeaderAsync(cancellation).ConfigureAwait(false);
        return await HttpLoad
            .RunAsync(AddressOf(throughFollower ? (leader + 1) % NodeCount : leader), clients, load, requestsOf, cancellation)
            .ConfigureAwait(false);
    }

    /// <summary>Starts a node; also restarts it with its existing files.</summary>
    protected abstract void Start(int id);

    /// <summary>Inserts the data for the reads.</summary>
    protected abstract Task PrepareAsync(CancellationToken cancellation);

    protected abstract Task WaitUntilReadyAsync(CancellationToken cancellation);

    protected abstract Task<int> FindLeaderAsync(CancellationToken cancellation);

    /// <summary>Returns a client's requests, which it repeats in turn.</summary>
    protected abstract byte[][] RequestsOf(Job job, int client);
}
