using System.Diagnostics;
using System.Globalization;

namespace DistDb.Bench.Compare;

/// <summary>A system that elects a leader.</summary>
/// <param name="portsPerNode">Number of ports per node. Clients use the first <see cref="Peer.NodeCount"/> ports.</param>
/// <param name="nodeCount">Number of nodes.</param>
internal abstract class ElectingPeer(int portsPerNode, int nodeCount = Peer.ComparedNodeCount) : Peer(nodeCount)
{
    protected int BasePort { get; } = FreePorts.Find(portsPerNode * nodeCount);

    public override async Task StartAsync(CancellationToken cancellation)
    {
        for (var id = 0; id < NodeCount; id++)
        {
            Start(id);
        }

        await WaitUntilReadyAsync(cancellation).ConfigureAwait(false);
        await PrepareAsync(cancellation).ConfigureAwait(false);
    }

    /// <summary>Sends a signal to the leader, and restarts it when another node accepts writes.</summary>
    /// <param name="signal"><c>KILL</c>, which closes its connections; or <c>STOP</c>, which is as silent as a failed machine.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    /// <returns>The time from the signal to the next successful write on another node.</returns>
    public async Task<TimeSpan> FailOverAsync(string signal, CancellationToken cancellation)
    {
        var leader = await FindLeaderAsync(cancellation);
        await Nodes[leader]!.SignalAsync(signal, cancellation);
        var started = Stopwatch.GetTimestamp();
        await Waiting.UntilAnySucceedsAsync([.. Enumerable.Range(0, NodeCount).Except([leader])], TryWriteAsync, cancellation);
        var elapsed = Stopwatch.GetElapsedTime(started);
        Nodes[leader]!.Dispose();
        Start(leader);
        await WaitUntilReadyAsync(cancellation);

        // Otherwise the next failure would overlap with the recovery from this one. Followers may need a second to connect to each other.
        await WaitUntilFollowsAsync(leader, cancellation);
        await Task.Delay(TimeSpan.FromSeconds(1.5), cancellation);
        return elapsed;
    }

    /// <summary>The address at which a node serves clients.</summary>
    public Uri AddressOf(int id) => new(string.Create(CultureInfo.InvariantCulture, $"http://127.0.0.1:{BasePort + id}"));

    /// <summary>Starts a node; also restarts it with its existing files.</summary>
    protected abstract void Start(int id);

    /// <summary>Inserts the data for the reads.</summary>
    protected abstract Task PrepareAsync(CancellationToken cancellation);

    protected abstract Task WaitUntilReadyAsync(CancellationToken cancellation);

    protected abstract Task<int> FindLeaderAsync(CancellationToken cancellation);

    /// <summary>Waits until a restarted node is in contact with the leader.</summary>
    protected abstract Task WaitUntilFollowsAsync(int id, CancellationToken cancellation);

    /// <summary>Sends one write to a node on a new connection; see <see cref="Waiting.UntilAnySucceedsAsync"/>.</summary>
    protected abstract Task<bool> TryWriteAsync(int id, CancellationToken cancellation);
}
