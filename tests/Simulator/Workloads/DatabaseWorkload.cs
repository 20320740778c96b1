using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Statements;
using DistDb.Node.Disk;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Writes;
using DistDb.Tests.Checkers.Linearizability;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// Creates a database, backs it up, changes it, restores the backup, and drops it, again and again. After each acknowledged step, a strong
/// read on any node must show its effect.
/// </summary>
internal sealed class DatabaseWorkload(RandomCluster cluster) : Workload(cluster)
{
    private const string Read = "SELECT number FROM content";

    private int _nameNumber;

    private string Name => $"tenant{_nameNumber}";

    private string BackupFolder => Path.Combine(Cluster.Folder, "backups");

    public override IEnumerable<Task> Start(CancellationToken stop) => [RepeatAsync(LiveAsync, 1, stop)];

    /// <summary>
    /// The next database has the same name, unless a step has failed. A step with an unknown outcome could still affect that one.
    /// </summary>
    private async Task LiveAsync()
    {
        var (first, second) = (Cluster.NextNumber(), Cluster.NextNumber());
        var hasSucceeded =
            await TryAsync(RandomCluster.Write(new CreateDatabaseOperation(Name, IfNotExists: false)))
            && await TryAsync(RandomCluster.Write(Name, "CREATE TABLE content(number)", $"INSERT INTO content VALUES ({first})"))
            && await TryBackUpAsync()
            && await TryAsync(RandomCluster.Write(Name, $"UPDATE content SET number = {second}"))
            && await ShowsAsync(second)
            && (Random.Next(2) == 0 || await TryDropAsync())
            && await TryRestoreAsync()
            && await ShowsAsync(first)
            && await TryDropAsync();
        if (!hasSucceeded)
        {
            await SendAsync(RandomCluster.Write(new DropDatabaseOperation(Name, IfExists: true)));
            _nameNumber++;
        }
    }

    private async Task<bool> TryAsync(WriteCommand write)
    {
        await Cluster.PauseAsync(0.3);
        return await SendAsync(write) is WriteResult.Done;
    }

    private async Task<bool> ShowsAsync(long number)
    {
        var rows = (await Cluster.QueryUntilDoneAsync(Name, Read)).Rows.Rows;
        Require(
            rows is [[var found]] && found.Integer == number,
            $"{Name} has {string.Join(", ", rows.Select(row => row[0]))}, not {number}."
        );
        return true;
    }

    private async Task<bool> TryDropAsync()
    {
        if (!await TryAsync(RandomCluster.Write(new DropDatabaseOperation(Name, IfExists: false))))
        {
            return false;
        }

        Cluster.Count("drop");
        var process = await Cluster.DrawProcessAsync();
        var result = await process.RequestAsync(node => Cluster.ReadAsync(node, Name, Read, new(IsStrong: true)));
        Require(result is not QueryResult.Done, $"Node {process.Id} has read the dropped database {Name}.");
        Cluster.Judge(process, Read, (result as QueryResult.NotDone)?.Failure, FailureCode.NoSuchDatabase);
        return true;
    }

    private async Task<bool> TryBackUpAsync()
    {
        var process = await Cluster.DrawProcessAsync();
        var result = await TransferAsync(process, async (node, folder) =>
        {
            var (made, failure) = await node.Transfers.BackUpAsync(Random.Pick(Name, null), isStrong: true, folder, default);
            if (failure is not null)
            {
                return new WriteResult.NotDone(failure);
            }

            Require(made.Any(backup => backup.Database == Name), $"A backup of node {node.Id} lacks {Name}.");
            Directory.CreateDirectory(BackupFolder);
            File.Copy(DatabaseFile.PathIn(folder, Name), DatabaseFile.PathIn(BackupFolder, Name), overwrite: true);
            return new WriteResult.Done(default, []);
        });
        Cluster.Judge(process, $"back up {Name}", (result as WriteResult.NotDone)?.Failure);
        return result is WriteResult.Done;
    }

    private async Task<bool> TryRestoreAsync()
    {
        var process = await Cluster.DrawProcessAsync(machine => machine.Node!.Master == machine.Node.Id);
        var result = await TransferAsync(process, async (node, folder) =>
        {
            var path = DatabaseFile.PathIn(folder, Name);
            File.Copy(DatabaseFile.PathIn(BackupFolder, Name), path);
            return ImportedFile.Prepare(path, foreignKeys: true, node.Extensions, [], default) is { } refusal
                ? new WriteResult.NotDone(refusal)
                : await node.Transfers.LoadAsync(path, Name, replaces: true, foreignKeys: true, RandomCluster.Client, asOf: null, default);
        });

        // Another node may have become the master.
        Cluster.Judge(process, $"restore {Name}", (result as WriteResult.NotDone)?.Failure, FailureCode.Conflict, FailureCode.NotMaster);
        Cluster.Count($"restore: {OutcomeOf(result)}");
        return OutcomeOf(result) == Outcome.Done;
    }

    /// <summary>Runs a request with a folder on the node's disk, and answers the errors of that disk as the node's API does.</summary>
    private Task<WriteResult?> TransferAsync(SimulatedProcess process, Func<ClusterNode, string, Task<WriteResult>> transfer) =>
        process.RequestAsync(async node =>
        {
            var folder = Directory.CreateDirectory(Path.Combine(node.Transfers.Folder, $"{Cluster.NextNumber()}"));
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
