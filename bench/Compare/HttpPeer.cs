namespace DistDb.Bench.Compare;

/// <summary>A system that elects a leader and has an HTTP interface.</summary>
/// <param name="portsPerNode">Number of ports per node. Clients use the first <see cref="Peer.NodeCount"/> ports.</param>
/// <param name="nodeCount">Number of nodes.</param>
internal abstract class HttpPeer(int portsPerNode, int nodeCount = Peer.ComparedNodeCount) : ElectingPeer(portsPerNode, nodeCount)
{
    private byte[]? _write;

    public override bool HasFollowers => true;

    public override Task<Sample> RunAsync(Job job, bool throughFollower, int clients, LoadTime load, CancellationToken cancellation) =>
        RunAsync(client => RequestsOf(job, client), throughFollower, clients, load, cancellation);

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

    protected override Task WaitUntilFollowsAsync(int id, CancellationToken cancellation) =>
        HttpLoad.UntilTakenAsync([AddressOf(id)], RequestsOf(Job.StrongRead, 0)[0], cancellation);

    protected override Task<bool> TryWriteAsync(int id, CancellationToken cancellation) =>
        HttpLoad.TrySendAsync(AddressOf(id), _write ??= RequestsOf(Job.Write, 0)[0], cancellation);

    /// <summary>Returns a client's requests, which it repeats in turn.</summary>
    protected abstract byte[][] RequestsOf(Job job, int client);
}
