using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Requests.Reads;
using DistDb.Tests.Checkers.Linearizability;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// Creates a database, backs it up, changes it, copies it, restores the backup, and drops it or moves it away, again and again. After each
/// acknowledged step, a strong read on any node must show its effect.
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
        var update = RandomCluster.Write(Name, $"UPDATE content SET number = {second}") with { IdempotencyKey = $"update-{second}" };
        var isDropped = Random.Next(2) == 0;
        var hasSucceeded =
            await TryAsync(RandomCluster.Write(new CreateDatabaseOperation(Name, IfNotExists: false)))
            && await TryAsync(RandomCluster.Write(Name, "CREATE TABLE content(number)", $"INSERT INTO content VALUES ({first})"))
            && await Backup.TryTakeAsync(Cluster, Name) is { } backup
            && await Cluster.WriteAsync(await Cluster.DrawProcessAsync(), update) is WriteResult.Done
            && await ShowsAsync(second)
            && (Random.Next(2) == 0 || await TryCopyAsync(second))
            && await (isDropped ? TryRecreateAsync(backup) : TryRestoreAsync(backup))
            && (isDropped || await TryRepeatAsync(update))
            && await ShowsAsync(first)
            && await (Random.Next(2) == 0 ? TryDropAsync() : TryMoveAwayAsync());
        if (!hasSucceeded)
        {
            await SendAsync(RandomCluster.Write(new DropDatabaseOperation(Name, IfExists: true)), FailureCode.Conflict);
            _nameNumber++;
        }
    }

    private async Task<bool> TryAsync(WriteCommand write)
    {
        await Cluster.PauseAsync(0.3);
        return await SendAsync(write) is WriteResult.Done;
    }

    /// <summary>A write from before a restore must be refused, because the restored data may have it or not.</summary>
    private async Task<bool> TryRepeatAsync(WriteCommand write)
    {
        var outcome = OutcomeOf(await Cluster.WriteAsync(await Cluster.DrawProcessAsync(), write, FailureCode.Conflict));
        Require(outcome != Outcome.Done, $"The write {write.IdempotencyKey} has succeeded again after a restore of {Name}.");
        return outcome == Outcome.NotDone;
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
            var process = await Cluster.DrawProcessAsync(machine => machine.Node!.Topology.Master == machine.Node.Id);
            var result = await process.RequestAsync(node => node.Templates.CopyAsync(copy, command, node.Timeouts.Default, default));
            Cluster.Count($"copy: {OutcomeOf(result)}");

            // Another node may have become the master.
            Cluster.Judge(process, $"copy {Name}", (result as WriteResult.NotDone)?.Failure, FailureCode.NotMaster);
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

    /// <summary>Drops and restores the database. Neither a transaction nor a late write for the old one may reach the new one.</summary>
    private async Task<bool> TryRecreateAsync(Backup backup)
    {
        const string Spoil = "UPDATE content SET number = -1";
        TransactionOptions options = new() { Database = Name, Client = ClientAddress.Application };
        var process = await Cluster.DrawProcessAsync();
        return await OutliveAsync(process, options, Spoil, async () => await TryDropAsync() && await TryRestoreAsync(backup))
            && await SendAsync(RandomCluster.Write(Name, Spoil) with { AsOf = backup.Index }, FailureCode.NoSuchDatabase) is not null;
    }

    private async Task<bool> TryDropAsync()
    {
        if (!await TryAsync(RandomCluster.Write(new DropDatabaseOperation(Name, IfExists: false))))
        {
            return false;
        }

        Cluster.Count("drop");
        var process = await Cluster.DrawProcessAsync();
        var result = await process.RequestAsync(node => Cluster.ReadAsync(node, Name, Read, Cluster.DrawLinearizable()));
        Require(result is not QueryResult.Done, $"Node {process.Id} has read the dropped database {Name}.");
        Cluster.Judge(process, Read, (result as QueryResult.NotDone)?.Failure, FailureCode.NoSuchDatabase);
        return true;
    }

    /// <summary>The source's steps of a move, while clients write. No write may be missing from the copy.</summary>
    private async Task<bool> TryMoveAwayAsync()
    {
        var freeze = new MoveOperation(Name, new($"{Cluster.NextNumber():x32}"), MoveStep.Freeze) { Address = "http://target" };
        var isCopied = false;
        var writers = Task.WhenAll(WriteAsync(), WriteAsync(), WriteAsync());
        var copied = await TryAsync(RandomCluster.Write(freeze)) ? await TryCopyAsync(freeze.Id) : null;
        isCopied = true;
        var areOutcomesKnown = (await writers).All(isKnown => isKnown);
        if (
            copied is not { } number
            || !await ShowsAsync(number)
            || !await TryAsync(RandomCluster.Write(freeze with { Step = MoveStep.Commit }))
        )
        {
            return false;
        }

        Cluster.Count("move");
        var process = await Cluster.DrawProcessAsync();
        var result = await process.RequestAsync(node => Cluster.ReadAsync(node, Name, Read, Cluster.DrawLinearizable()));
        Require(result is not QueryResult.Done, $"Node {process.Id} has read the moved database {Name}.");
        Cluster.Judge(process, Read, (result as QueryResult.NotDone)?.Failure, FailureCode.Moved, FailureCode.Moving);
        return await TryAsync(RandomCluster.Write(new DropDatabaseOperation(Name, IfExists: false) { Move = freeze.Id }))
            && await TryAsync(RandomCluster.Write(freeze with { Step = MoveStep.Forget }))
            && areOutcomesKnown;

        async Task<bool> WriteAsync()
        {
            var isKnown = true;
            while (!isCopied)
            {
                var written = await SendAsync(RandomCluster.Write(Name, "UPDATE content SET number = number + 1"), FailureCode.Moving);
                isKnown &= written is not null;
                await Cluster.PauseAsync(0.1);
            }

            return isKnown;
        }
    }

    /// <summary>Returns the number in the copy of a random node; null after a usual error.</summary>
    private async Task<long?> TryCopyAsync(Guid move)
    {
        long? number = null;
        var process = await Cluster.DrawProcessAsync();
        var result = await Backup.TransferAsync(Cluster, process, async (node, folder) =>
        {
            var path = Path.Combine(folder, "move");
            if (await node.Moves.ExportAsync(Name, move, path, default) is { } failure)
            {
                return new WriteResult.NotDone(failure);
            }

            using var copy = PlainSqlite.Open(path);
            number = PlainSqlite.Read(copy, Read, row => row.GetInt64(0)).Single();
            return new WriteResult.Done(default, []);
        });
        Cluster.Judge(process, $"copy {Name}", (result as WriteResult.NotDone)?.Failure);
        return result is WriteResult.Done ? number : null;
    }

    private async Task<bool> TryRestoreAsync(Backup backup)
    {
        var outcome = OutcomeOf(await backup.RestoreAsync(Cluster));
        Cluster.Count($"restore: {outcome}");
        return outcome == Outcome.Done;
    }
}
