using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Requests.Readiness;
using DistDb.Tests.Support;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>What an operator does while the clients work. None of it may harm them, or stop a node.</summary>
internal sealed class OperatorWorkload(RandomCluster cluster) : Workload(cluster)
{
    private readonly Dictionary<(string Name, long Position), string> _backups = [];

    public override IEnumerable<Task> Start(CancellationToken stop) =>
        [
            RepeatAsync(LookAsync, 0.5, stop),
            RepeatAsync(BackUpAsync, 4, stop),
            RepeatAsync(
                () => Random.Pick(VerifyAsync, PromoteAsync, MigrateAsync, MigrateAsync, SaveQueryAsync, OptimizeAsync, ResetTimeAsync)(),
                3,
                stop
            ),
        ];

    /// <summary>Reads what the status pages show, and sometimes cancels a request.</summary>
    private async Task LookAsync()
    {
        var node = (await Cluster.DrawProcessAsync()).Node!;
        var activity = node.Activity.List();
        object?[] status =
        [
            node.Monitor.View.Counters,
            node.Monitor.View.Queue,
            node.Monitor.MeasureStorage(),
            node.Monitor.View.Staleness,
            node.Monitor.View.Archive,
            node.Monitor.View.Repair,
            node.Monitor.View.SnapshotProgress,
            node.Monitor.View.VerificationProgress,
            node.Monitor.View.BlockedWrites,
            node.Databases.TotalBytes,
            node.Activity.Statistics.List(_ => true).Count(),
            .. node.Topology.Peers.Select(node.Topology.ViewOf),
            .. Enum.GetValues<ReadinessAspect>().Select(node.Readiness.ProblemWith),
        ];
        Cluster.Timeline.AddDetail([], () => ("status", $"node {node.Id}: {string.Join("; ", status.OfType<object>())}"));
        if (activity.Count > 0 && Random.Next(3) == 0 && node.Activity.Cancel(Random.Pick(activity).Id))
        {
            Cluster.Count("cancellation");
        }
    }

    /// <summary>A scheduled backup skips a database whose last entry is the same. So its content must be the same, on any node.</summary>
    private async Task BackUpAsync() => await Backup.TransferAsync(Cluster, await Cluster.DrawProcessAsync(), async (node, folder) =>
        {
            using var snapshot = (await node.Backups.PinAsync(name: null, isStrong: false, default)).Snapshot;
            foreach (var database in snapshot?.Databases.Where(database => database.Problem is null) ?? [])
            {
                var content = ContentHash.Of(snapshot!.Write(database, folder, default));
                if (!_backups.TryAdd((database.Name, database.Position), content) && !Cluster.HasChangedFiles)
                {
                    Cluster.Count("backup of an unchanged database");
                    Require(_backups[(database.Name, database.Position)] == content, $"Node {node.Id} has other content in {database}.");
                }
            }

            return new WriteResult.Done(default, []);
        });

    private async Task VerifyAsync()
    {
        var process = await Cluster.DrawProcessAsync();
        var result = (
            await process.RequestAsync(node => node.Verifications.VerifyAsync(repairs: true, Caller.Node, default)) as VerifyAnswer.Done
        )?.Result;
        Require(
            result is not { HasFindings: true } || process.IsKilled || Cluster.HasChangedFiles,
            $"A verification has found differences, although no file was changed: {string.Join(", ", result?.Nodes ?? [])}"
        );
    }

    private async Task PromoteAsync() =>
        await SendAsync(
            RandomCluster.Write(new PromoteOperation(Random.Pick(Cluster.Voters).Id)),
            FailureCode.Conflict,
            FailureCode.NoSuchNode
        );

    private async Task OptimizeAsync() => await SendAsync(StatisticsUpdate.Request(Random.Pick(RandomCluster.Databases), rowsMin: 0));

    private async Task ResetTimeAsync() => await SendAsync(RandomCluster.Write(new ResetTimeOperation()), FailureCode.Conflict);

    private async Task MigrateAsync() =>
        await SendAsync(
            RandomCluster.Write(
                Random.Pick(RandomCluster.Databases),
                "DROP TABLE IF EXISTS migrated",
                "CREATE TABLE migrated(a UNIQUE, b DEFAULT CURRENT_TIMESTAMP)",
                "INSERT INTO migrated(a) VALUES (random()), (random())",
                "ALTER TABLE migrated ADD COLUMN c"
            )
        );

    private async Task SaveQueryAsync() =>
        await SendAsync(RandomCluster.Write(new SaveQueryOperation(new(Random.Pick(RandomCluster.Databases), "look", FileDamage.Look))));
}
