using DistDb.Node.Commands;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Writes;
using DistDb.Tests.Checkers.Linearizability;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// Creates a database, backs it up, changes it, copies it, restores the backup, and drops it, again and again. After each acknowledged step,
/// a strong read on any node must show its effect.
/// </summary>
internal sealed class DatabaseWorkload(RandomCluster cluster) : Workload(cluster)
{
    private const string Read = "SELECT number FROM content";

    private int _nameNumber;

    private string Name => $"tenant{_nameNumber}";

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
            && await Backup.TryTakeAsync(Cluster, Name) is { } backup
            && await TryAsync(RandomCluster.Write(Name, $"UPDATE content SET number = {second}"))
            && await ShowsAsync(second)
            && (Random.Next(2) == 0 || await TryCopyAsync(second))
            && (Random.Next(2) == 0 || await TryDropAsync())
            && await TryRestoreAsync(backup)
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

    /// <summary>Uses the database as a template. The request is sent twice with one id, as after a lost response.</summary>
    private async Task<bool> TryCopyAsync(long number)
    {
        var copy = new CopyDatabaseOperation($"copy{Cluster.NextNumber()}", Name, IfNotExists: false);
        var command = new WriteCommand { Caller = RandomCluster.Client, IdempotencyKey = copy.Name };
        var (first, second) = (await CopyAsync(), await CopyAsync());
        Require(
            first is not WriteResult.Done(var index, _) || second is not WriteResult.Done(var repeated, _) || index == repeated,
            $"{copy.Name} was created twice."
        );
        var isCopied = (first is WriteResult.Done || second is WriteResult.Done) && await ShowsAsync(number, copy.Name);
        await SendAsync(RandomCluster.Write(new DropDatabaseOperation(copy.Name, IfExists: true)));
        return isCopied;

        async Task<WriteResult?> CopyAsync()
        {
            var process = await Cluster.DrawProcessAsync(machine => machine.Node!.Master == machine.Node.Id);
            var result = await process.RequestAsync(node => node.Transfers.CopyAsync(copy, command, node.RequestTimeout, default));
            Cluster.Count($"copy: {OutcomeOf(result)}");

            // Another node may have become the master.
            var failure = (result as WriteResult.NotDone)?.Failure;
            Require(failure?.Detail.Contains("already exists", StringComparison.Ordinal) != true, $"{copy.Name} has lost its id.");
            Cluster.Judge(process, $"copy {Name}", failure, FailureCode.Conflict, FailureCode.NotMaster);
            return result;
        }
    }

    private async Task<bool> ShowsAsync(long number, string? name = null)
    {
        var rows = (await Cluster.QueryUntilDoneAsync(name ??= Name, Read)).Rows.Rows;
        Require(
            rows is [[var found]] && found.Integer == number,
            $"{name} has {string.Join(", ", rows.Select(row => row[0]))}, not {number}."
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

    private async Task<bool> TryRestoreAsync(Backup backup)
    {
        var outcome = OutcomeOf(await backup.RestoreAsync(Cluster));
        Cluster.Count($"restore: {outcome}");
        return outcome == Outcome.Done;
    }
}
