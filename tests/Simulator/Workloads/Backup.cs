using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Host;
using DistDb.Node.Machine.Disk;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>A backup of one database, outside of the nodes' disks.</summary>
/// <param name="Database">Its name.</param>
/// <param name="Index">Its last entry.</param>
/// <param name="FilePath">Its file.</param>
internal sealed record Backup(string Database, long Index, string FilePath)
{
    /// <summary>Backs a database up on a random node.</summary>
    /// <returns>Null after a usual error.</returns>
    public static async Task<Backup?> TryTakeAsync(RandomCluster cluster, string database)
    {
        Backup? backup = null;
        var process = await cluster.DrawProcessAsync();
        var start = cluster.Promises.Begin(process, database);
        var result = await TransferAsync(cluster, process, async (node, folder) =>
        {
            List<string> gaps = [];
            var (made, failure) = await node.Backups.BackUpAsync(
                cluster.Random.Pick(database, null),
                isStrong: true,
                folder,
                default,
                gaps
            );
            failure ??= gaps.Contains(database) ? new(FailureCode.Repairing, $"The backup lacks {database}.") : null;
            if (failure is not null)
            {
                return new WriteResult.NotDone(failure);
            }

            var own = made.FirstOrDefault(one => one.Database == database)
                ?? throw new FindingException($"A backup of node {node.Id} lacks {database}.");
            backup = new(database, own.Index, DatabaseFile.PathIn(cluster.Folder, $"backup{cluster.NextNumber()}"));
            File.Copy(DatabaseFile.PathIn(folder, database), backup.FilePath);
            return new WriteResult.Done(default, []);
        });
        cluster.Judge(process, $"back up {database}", (result as WriteResult.NotDone)?.Failure);
        if (result is not WriteResult.Done)
        {
            return null;
        }

        cluster.Promises.CheckRead(start, new(IsStrong: true), new(backup!.Index));
        return backup;
    }

    /// <summary>Replaces or creates the database, at a node that takes itself for the master.</summary>
    /// <returns>Null if that node was killed.</returns>
    public async Task<WriteResult?> RestoreAsync(RandomCluster cluster)
    {
        var process = await cluster.DrawProcessAsync(machine => machine.Node!.Topology.Master == machine.Node.Id);
        var result = await TransferAsync(cluster, process, async (node, folder) =>
        {
            var path = DatabaseFile.PathIn(folder, Database);
            File.Copy(FilePath, path);
            return ImportedFile.Prepare(path, foreignKeys: true, node.Databases.Extensions, [], default) is { } refusal
                ? new WriteResult.NotDone(refusal)
                : await node.Loader.LoadAsync(path, Database, replaces: true, foreignKeys: true, RandomCluster.Client, asOf: null, default);
        });

        if (
            result is WriteResult.Done
            && process.IsRunning
            && cluster.Machines[process.Id] is var machine
            && machine.Folder.DatabasePath(Database) is var restored
            && File.Exists(restored)
            && machine.Disk.Synced!.Find(restored) is null
        )
        {
            cluster.Fail($"Node {process.Id} has restored {Database} with a file that is not on its disk.");
        }

        // Another node may have become the master.
        cluster.Judge(
            process,
            $"restore {Database}",
            (result as WriteResult.NotDone)?.Failure,
            FailureCode.Conflict,
            FailureCode.NotMaster
        );
        return result;
    }

    /// <summary>Runs a request with a folder on the node's disk, and answers the errors of that disk as the node's API does.</summary>
    public static Task<WriteResult?> TransferAsync(
        RandomCluster cluster,
        SimulatedProcess process,
        Func<ClusterNode, string, Task<WriteResult>> transfer
    ) =>
        process.RequestAsync(async node =>
        {
            var folder = Directory.CreateDirectory(Path.Combine(node.TransferFolder.Path, $"{cluster.NextNumber()}"));
            try
            {
                return await transfer(node, folder.FullName);
            }
            catch (Exception e)
                when (e
                        is StorageFailedException { SqliteCode: SqliteErrors.Interrupt or SqliteErrors.Busy }
                            or StorageFailedException { IsDamage: true }
                    || DiskFullException.Find(e) is not null
                )
            {
                // The files are being replaced or were damaged, or the disk is full.
                return new WriteResult.NotDone(new(FailureCode.Overloaded, e.Message));
            }
            finally
            {
                folder.Delete(recursive: true);
            }
        });
}
