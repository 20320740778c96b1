using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Requests.Transactions;
using DistDb.Node.Transport;
using DistDb.Tests.Checkers.Linearizability;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// A transaction meets another writer, a change of the leader, or the stop of its own node at a difficult moment
/// (docs/design/transactions.md). During random faults, a transaction is always allowed to fail. Here there are no other faults, so only
/// one outcome is right.
/// </summary>
/// <param name="cluster">The cluster, which is healthy and has at least three voters.</param>
/// <param name="findLeader">Returns the machine of the current leader, or null.</param>
internal sealed class InterruptedTransaction(RandomCluster cluster, Func<SimulatedMachine?> findLeader) : Workload(cluster)
{
    // Its result is the same when it is repeated, so comparing results cannot hide a missing rule.
    private const string Increment = "UPDATE counter SET n = n + 1";

    private int _committedCount;

    /// <summary>The database.</summary>
    public string Name { get; } = $"counter{cluster.NextNumber()}";

    /// <summary>Whether the trial is the one with a hanging disk. It is not drawn like the others, because it takes much longer.</summary>
    public bool HangsDisk { get; init; }

    public override IReadOnlyList<string> Schema => [.. FileDamage.Schema, "CREATE TABLE counter AS SELECT 0 AS n, 0 AS time"];

    private TransactionOptions Immediate =>
        new()
        {
            Database = Name,
            Client = ClientAddress.Application,
            Mode = TransactionMode.Immediate,
        };

    private TransactionOptions Concurrent => Immediate with { Mode = TransactionMode.Concurrent };

    public override IEnumerable<Task> Start(CancellationToken stop)
    {
        var leader = findLeader()!;
        var origin = Random.Pick(Cluster.Members.Except([leader]).ToList());
        var trial = Random.Pick<Func<SimulatedMachine, SimulatedMachine, Task>>(
            ArriveLateAsync,
            LoseCommitAsync,
            MissOutcomeAsync,
            RestoreAsync,
            ExceedTimeLimitAsync,
            StopOriginAsync,
            CommitTogetherAsync,
            FollowLaterWriteAsync,
            LoseReleaseAsync,
            ResumeTooLateAsync
        );
        return [HangsDisk ? HangDiskAsync(origin) : trial(origin, leader)];
    }

    public override async Task CheckAsync()
    {
        var count = (await Cluster.QueryUntilDoneAsync(Name, "SELECT n FROM counter")).Rows.Rows[0][0].Integer;
        Require(count == _committedCount, $"The counter is {count} after {_committedCount} commits.");
    }

    private static Task HandOverAsync(SimulatedMachine leader) => leader.Node!.Replica.Cluster.Raft.TransferLeadershipAsync();

    /// <summary>The node of the lock holder is slower than that of a writer who waits for the lock.</summary>
    private async Task ArriveLateAsync(SimulatedMachine origin, SimulatedMachine leader)
    {
        Task waiting = Task.CompletedTask;
        var result = await TransactAsync(origin.Process!, Immediate, $"{Increment} RETURNING n", async () =>
        {
            waiting = IncrementAsync();
            await Cluster.PauseAsync(0.01);
            var isOvertaken = Random.Next(2) == 0;
            var requests = Cluster.Network.Hold(letter =>
                letter.From == origin.Id && letter.Message is LockRequest request && !(isOvertaken && request.Action == LockAction.Announce)
            );
            await HandOverAsync(leader);
            await DelayAsync(0.2);
            requests.Release();
        });
        await waiting;
        RequireCommitted(result, "whose node was slow");
    }

    /// <summary>The commit never reaches the old leader.</summary>
    private Task LoseCommitAsync(SimulatedMachine origin, SimulatedMachine leader) =>
        CommitDuringHandOverAsync(origin, leader, letter => letter.From == origin.Id && letter.To == leader.Id);

    /// <summary>The commit is in the log, but its node learns that only from the new leader.</summary>
    private Task MissOutcomeAsync(SimulatedMachine origin, SimulatedMachine leader) =>
        CommitDuringHandOverAsync(origin, leader, letter => letter.From == leader.Id && letter.To == origin.Id);

    private async Task CommitDuringHandOverAsync(SimulatedMachine origin, SimulatedMachine leader, Func<Letter, bool> isLost)
    {
        Task handingOver = Task.CompletedTask;
        var result = await TransactAsync(origin.Process!, Immediate, Increment, () =>
        {
            handingOver = HandOverSoonAsync();
            return Task.CompletedTask;
        });
        await handingOver;
        RequireCommitted(result, "that was committing");

        var started = Cluster.Loop.Now;
        await IncrementAsync();
        Require(Cluster.Loop.Now - started < TimeSpan.FromSeconds(2), "A resumed transaction has kept the write lock after its commit.");

        async Task HandOverSoonAsync()
        {
            using var lost = Cluster.Network.Drop(isLost);
            await DelayAsync(0.02);
            await HandOverAsync(leader);
        }
    }

    /// <summary>The database is restored, with the same rows, before the new leader hears of the transaction.</summary>
    private async Task RestoreAsync(SimulatedMachine origin, SimulatedMachine leader)
    {
        if (await Backup.TryTakeAsync(Cluster, Name) is not { } backup)
        {
            return;
        }

        WriteResult? restored = null;
        var result = await TransactAsync(origin.Process!, Concurrent, Increment, async () =>
        {
            using var requests = Cluster.Network.Drop(letter => letter.Message is LockRequest);
            await HandOverAsync(leader);
            restored = await backup.RestoreAsync(Cluster);
        });
        Require(restored is not WriteResult.Done || result is not WriteResult.Done, "A resumed transaction has outlived a restore.");
        _committedCount += result is WriteResult.Done ? 1 : 0;
    }

    /// <summary>The transaction has used up its time under the old leader, when another client begins to wait for it.</summary>
    private async Task ExceedTimeLimitAsync(SimulatedMachine origin, SimulatedMachine leader)
    {
        Task waiting = Task.CompletedTask;
        var result = await TransactAsync(origin.Process!, Immediate with { Duration = TimeSpan.FromSeconds(2) }, Increment, async () =>
        {
            await DelayAsync(2.5);
            await HandOverAsync(leader);
            waiting = IncrementAsync();
            await DelayAsync(1);
        });
        await waiting;
        Require(result is not WriteResult.Done, "The time limit of a resumed transaction has begun again.");
    }

    /// <summary>The transaction's node stops in the same steps as after a signal.</summary>
    private async Task StopOriginAsync(SimulatedMachine origin, SimulatedMachine leader)
    {
        origin = Random.Pick(origin, leader);
        var (stopping, pause) = (Task.CompletedTask, Task.CompletedTask);
        var result = await TransactAsync(origin.Process!, Immediate, Increment, () =>
        {
            stopping = StopAsync();
            return pause = DelayAsync(0.5);
        });
        Require(pause.IsCompleted, "A node has stopped without waiting for the client of an open transaction.");
        await stopping;
        RequireCommitted(result, "whose node was stopping");

        async Task StopAsync()
        {
            origin.Node!.BeginDrain();
            await origin.Node.Transactions.DrainAsync(default);
            await origin.StopAsync(drains: true);
        }
    }

    /// <summary>Two commits without the lock wait for a holder that rolls back, so both reach the same position in one entry.</summary>
    private async Task CommitTogetherAsync(SimulatedMachine origin, SimulatedMachine leader)
    {
        using var holder = await BeginAsync(Random.Pick(Cluster.Members.Except([origin, leader]).ToList()), Immediate);
        var commits = Task.WhenAll(
            from machine in new[] { origin, leader }
            select TransactAsync(machine.Process!, Concurrent, $"{Increment} RETURNING n")
        );
        await DelayAsync(0.3);
        holder.Dispose();
        var count = (await commits).Count(result => result is WriteResult.Done);
        var values = (await commits).OfType<WriteResult.Done>().Select(done => done.Results[0].Rows!.Rows[0][0].Integer);
        Require(values.Distinct().Count() == count, "Two transactions have committed the same value of the counter.");
        _committedCount += count;
    }

    /// <summary>A transaction without the lock commits after a write that began later. Neither counts if the time goes back.</summary>
    private async Task FollowLaterWriteAsync(SimulatedMachine origin, SimulatedMachine leader)
    {
        const string Stamp = "UPDATE counter SET n = n + (unixepoch('subsec') >= time), time = unixepoch('subsec')";
        var result = await TransactAsync(origin.Process!, Concurrent, Stamp, async () =>
        {
            await DelayAsync(0.2);
            await IncrementAsync(Stamp);
        });
        RequireCommitted(result, "that has followed another write");
    }

    /// <summary>The leader never hears of a rollback.</summary>
    private async Task LoseReleaseAsync(SimulatedMachine origin, SimulatedMachine leader)
    {
        var holder = await BeginAsync(origin, Immediate);
        using (Cluster.Network.Drop(letter => letter.Message is LockRequest))
        {
            holder.Dispose();
        }

        var started = Cluster.Loop.Now;
        await IncrementAsync();
        Require(Cluster.Loop.Now - started < TimeSpan.FromSeconds(1.5), "A lost message has kept the write lock of a rollback.");
    }

    /// <summary>A client brings its ticket to a new leader, after another client has written.</summary>
    private async Task ResumeTooLateAsync(SimulatedMachine origin, SimulatedMachine leader)
    {
        TransactionTicket? ticket;
        using (var first = await BeginAsync(origin, Immediate with { WantsTickets = true }))
        {
            ticket = first.CreateTicket();
        }

        await IncrementAsync();
        await HandOverAsync(leader);
        using var resumed = origin.Node!.Transactions.Open(Immediate with { Resumes = ticket }, out _)!;
        Require(await resumed.BeginAsync(Cluster.RequestTimeout, default) is not null, "A lock was resumed after another client's write.");
    }

    /// <summary>The lock holder's statement hangs on the disk of a node that is otherwise alive, so nothing can interrupt it.</summary>
    private async Task HangDiskAsync(SimulatedMachine origin)
    {
        // The value exceeds SQLite's cache, so the statement has to write to the disk.
        origin.Disk.HangDatabases();
        var stuck = TransactAsync(origin.Process!, Immediate, "UPDATE counter SET time = zeroblob(10000000)");
        await DelayAsync(0.5);
        var writing = IncrementAsync(isWanted: machine => machine != origin);
        await Cluster.UntilAsync(() => writing.IsCompleted, "a node with a hanging disk has lost the write lock", TimeSpan.FromSeconds(25));
        origin.Disk.Heal();
        await Task.WhenAll(stuck, writing);
    }

    private async Task<Transaction> BeginAsync(SimulatedMachine machine, TransactionOptions options)
    {
        var transaction = machine.Node!.Transactions.Open(options, out var failure);
        failure ??= await transaction!.BeginAsync(Cluster.RequestTimeout, default);
        Require(failure is null, $"A transaction could not begin in a healthy cluster: {failure}");
        return transaction!;
    }

    private async Task IncrementAsync(string sql = Increment, Func<SimulatedMachine, bool>? isWanted = null)
    {
        await Cluster.PersistAsync(RandomCluster.Write(Name, sql), isWanted);
        _committedCount++;
    }

    private Task DelayAsync(double seconds) => Cluster.Loop.DelayAsync(TimeSpan.FromSeconds(seconds));

    private void RequireCommitted(WriteResult? result, string which)
    {
        Require(OutcomeOf(result) == Outcome.Done, $"A transaction {which} was not committed: {result}");
        _committedCount++;
    }
}
