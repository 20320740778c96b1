using DistDb.Node.Commands;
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

    private async Task<bool> TryRestoreAsync(Backup backup)
    {
        var outcome = OutcomeOf(await backup.RestoreAsync(Cluster));
        Cluster.Count($"restore: {outcome}");
        return outcome == Outcome.Done;
    }
}
