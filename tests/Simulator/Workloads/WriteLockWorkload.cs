using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Host;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Transactions;
using DistDb.Node.Transport;
using DistDb.Tests.Checkers.Linearizability;
using DistDb.Tests.Support;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// Transactions that have the write lock, on any node (docs/design/transactions.md). Some lose it without a notice, and some reach the
/// leader with a write that has another effect there. Each must see one state, and commit exactly what its client has seen.
/// </summary>
internal sealed class WriteLockWorkload(RandomCluster cluster) : Workload(cluster)
{
    private const string Count = "SELECT count(*) FROM locked";

    private readonly string _database = cluster.Random.Pick(RandomCluster.Databases);
    private readonly List<(long Value, Outcome Outcome)> _inserts = [];

    // The transactions that should reach the leader with a wrong result, and whether they have.
    private readonly Dictionary<Guid, bool> _falsified = [];

    public override IReadOnlyList<string> Databases => [_database];

    public override IReadOnlyList<string> Schema => ["CREATE TABLE locked(value INTEGER NOT NULL)"];

    private WriteCommand OtherWrite => RandomCluster.Write(_database, "INSERT INTO locked VALUES (0)");

    public override IEnumerable<Task> Start(CancellationToken stop)
    {
        Cluster.Network.Sending += OnSending;
        return [RepeatAsync(StepAsync, 0.3, stop), RepeatAsync(StepAsync, 0.3, stop), RepeatAsync(() => SendAsync(OtherWrite), 0.2, stop)];
    }

    public override async Task CheckAsync()
    {
        var found = (await Cluster.QueryUntilDoneAsync(_database, "SELECT value FROM locked")).Rows.Rows.ToLookup(row => row[0].Integer);
        _inserts.ForEach(insert => RequireCount(insert.Outcome, found[insert.Value].Count(), $"the transaction with {insert.Value}"));
    }

    private void OnSending(Letter letter)
    {
        // This is how a file that silently differs looks to the leader. A changed file is usually repaired before its node gets a write
        // lock.
        if (
            letter.Message is ForwardedWrite { Command.Commit: { Context.Transaction: var id, Steps: JournalStep[] steps } }
            && _falsified.TryGetValue(id, out var isFalsified)
            && !isFalsified
        )
        {
            var nothing = RandomCluster.Sql("DELETE FROM locked WHERE 0");
            (steps[^1], _falsified[id]) = (new(nothing, Digest: 0, nothing, ContinuesRowid: false), true);
        }
    }

    private async Task StepAsync()
    {
        var process = await Cluster.DrawProcessAsync();
        List<long> seen = [];
        var id = Guid.Empty;
        var missed = Random.Next(2) == 0 ? WriteUnseenAsync(process) : Task.CompletedTask;
        await Cluster.PauseAsync(0.002);
        var result = await process.RequestAsync(async node =>
        {
            using var transaction = Open(node, out var refusal);
            id = transaction?.Id ?? id;
            return refusal is null ? await RunAsync(node, transaction!, seen) : new WriteResult.NotDone(refusal);
        });
        await missed;
        var failure = (result as WriteResult.NotDone)?.Failure;
        Cluster.Judge(process, $"lock holder that has seen {string.Join(", ", seen)}", failure, TransactionErrors);
        if (result is null)
        {
            // A killed process may have read files that no longer count.
            return;
        }

        _falsified.Remove(id, out var isFalsified);
        Require(!isFalsified || failure is not null, "A transaction with a wrong result was committed.");
        Require(
            isFalsified || failure != TransactionJournal.Irreproducible,
            $"A transaction on node {process.Id} has seen other data than the leader."
        );
        Require(seen is not [_, var first, var second, ..] || first == second, $"A transaction on node {process.Id} has seen two states.");
        _inserts.AddRange(seen.Skip(3).Select(value => (value, OutcomeOf(result))));
    }

    /// <summary>
    /// Writes just before a transaction. The entry is open at the grant or just committed, and reaches the lock holder late.
    /// </summary>
    private async Task WriteUnseenAsync(SimulatedProcess holder)
    {
        var loss = Cluster.Network.Drop(letter => letter.To == holder.Id && letter.Raft is AppendEntries { Entries.Count: > 0 });
        Cluster.Loop.Schedule(TimeSpan.FromMilliseconds(15), loss.Remove);
        await SendAsync(OtherWrite);
    }

    private Transaction? Open(ClusterNode node, out Failure? refusal)
    {
        var isDeferred = Random.Next(3) == 0;
        TransactionOptions options = new()
        {
            Database = _database,
            Client = ClientAddress.Application,
            MinIndex = Cluster.SetUpAt,
            Mode = isDeferred ? TransactionMode.Deferred : TransactionMode.Immediate,
            LocksAtFirstWrite = isDeferred,
            Duration = TimeSpan.FromMilliseconds(100),
        };
        return node.Transactions.Open(options, out refusal);
    }

    /// <summary>Runs a transaction, and adds the value of each statement to <paramref name="seen"/>.</summary>
    private async Task<WriteResult> RunAsync(ClusterNode node, Transaction transaction, List<long> seen)
    {
        var limit = Cluster.RequestTimeout;
        using var notices = Cluster.Network.Drop(letter =>
            letter.To == node.Id.Value && letter.Message is LockReply { Failure.Code: FailureCode.TransactionLost }
        );
        if (Random.Next(8) == 0)
        {
            _falsified[transaction.Id] = false;
        }

        // The first statement takes the write lock for a deferred transaction, and its result does not depend on the data.
        var failure = await transaction.BeginAsync(limit, isStatementNext: Random.Next(2) == 0, default);
        failure ??= await ExecuteAsync("DELETE FROM locked WHERE 0");
        failure ??= await ExecuteAsync(Count);

        // A write that waits ends the transaction after its duration, and then changes this node's file.
        await (Random.Next(4) == 0 ? node.Writes.WriteAsync(OtherWrite, limit, null, default) : Cluster.PauseAsync(Random.Pick(0, 0.05)));
        failure ??= await ExecuteAsync(Count) ?? await ExecuteAsync("INSERT INTO locked VALUES (random()) RETURNING value");

        // This write reaches the leader before the commit, and must wait for it.
        var overtaking = Random.Next(2) == 0 ? node.Writes.WriteAsync(OtherWrite, limit, null, default) : Task.CompletedTask;
        var committed = failure is null ? await transaction.CommitAsync(limit, default) : new WriteResult.NotDone(failure);
        transaction.Dispose();
        await overtaking;
        return committed;

        async Task<Failure?> ExecuteAsync(string sql)
        {
            var outcome = await transaction.RunAsync(RandomCluster.Sql(sql), limit, default);
            seen.AddRange(outcome.Result is { } result ? [result.Rows?.Rows[0][0].Integer ?? 0] : []);
            return outcome.Failure;
        }
    }
}
