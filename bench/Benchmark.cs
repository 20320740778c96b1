using DistDb.Data;
using DistDb.Tools;
using DistDb.Tools.Bench;
using DistDb.Tools.Client;

namespace DistDb.Bench;

/// <summary>Measures a cluster with all combinations of the options, and the limits of the machine.</summary>
/// <param name="url">Any node.</param>
/// <param name="warmUp">Warm-up time of each measurement.</param>
/// <param name="time">Measured time of each measurement.</param>
/// <param name="progress">Shows the current measurement.</param>
internal sealed class Benchmark(Uri url, TimeSpan warmUp, TimeSpan time, TextWriter progress)
{
    private static readonly TimeSpan _requestTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Runs all measurements.</summary>
    /// <exception cref="NodeFailure">The cluster could not be prepared, or its status is not available.</exception>
    public async Task<IReadOnlyList<Measurement>> RunAsync(
        string dataFolder,
        IReadOnlyList<Operation> operations,
        IReadOnlyList<string> throughs,
        IReadOnlyList<int> clientCounts,
        CancellationToken cancellation
    )
    {
        using var client = new ClusterClient(_requestTimeout);
        var cluster = await client.GetClusterAsync(url, cancellation).ConfigureAwait(false);
        await Workload.PrepareAsync(client, cluster, cancellation).ConfigureAwait(false);

        progress.WriteLine("disk: 4 KiB write and sync");
        var measurements = new List<Measurement> { new("sync", "disk", 1, DiskProbe.Run(dataFolder, time)) };
        foreach (var operation in operations)
        {
            // This operation does not depend on the node's role.
            foreach (var through in operation == Operation.Live ? [throughs[0]] : throughs)
            {
                foreach (var clients in clientCounts)
                {
                    progress.WriteLine($"{Workload.NameOf(operation)} through {through}, {clients} clients");
                    measurements.Add(await MeasureAsync(client, operation, through, clients, cancellation).ConfigureAwait(false));
                }
            }
        }

        await Workload
            .RemoveAsync(client, await client.GetClusterAsync(url, cancellation).ConfigureAwait(false), cancellation)
            .ConfigureAwait(false);
        return measurements;
    }

    private async Task<Measurement> MeasureAsync(
        ClusterClient client,
        Operation operation,
        string through,
        int clients,
        CancellationToken cancellation
    )
    {
        // Get the status for each measurement, because the leader may change.
        var cluster = await client.GetClusterAsync(url, cancellation).ConfigureAwait(false);
        var leader = cluster.Nodes.FirstOrDefault(node => node.Id == cluster.Leader)
            ?? throw new ToolException("The cluster currently has no leader; try again later.", ExitCode.Failure);
        Uri[] nodes = through switch
        {
            "leader" => [new(leader.Address)],
            "follower" => [new(cluster.Nodes.First(node => node.Id != leader.Id || cluster.Nodes.Count == 1).Address)],
            "all" => [.. cluster.Nodes.Select(node => new Uri(node.Address))],
            _ => throw new ArgumentOutOfRangeException(nameof(through), through, null),
        };

        var before = await client.GetStatusAsync(new(leader.Address), cancellation).ConfigureAwait(false);
        var result = await new LoadGenerator(nodes, [], clients, 1, i => Workload.SourceOf(operation, i))
            .RunAsync(warmUp, time, cancellation)
            .ConfigureAwait(false);
        var after = await client.GetStatusAsync(new(leader.Address), cancellation).ConfigureAwait(false);
        var measurement = new Measurement(Workload.NameOf(operation), through, clients, result);
        return operation != Operation.Write
            ? measurement
            : measurement with
            {
                WritesPerSync = Ratio(after.Counters.Writes - before.Counters.Writes, after.Counters.LogSyncs - before.Counters.LogSyncs),
                WritesPerEntry = Ratio(after.Counters.Writes - before.Counters.Writes, after.Counters.Batches - before.Counters.Batches),
            };
    }

    private static double? Ratio(long writes, long others) => others == 0 ? null : (double)writes / others;
}
