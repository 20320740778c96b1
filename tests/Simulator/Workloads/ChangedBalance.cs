using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Lanes.Transactions;
using DistDb.Tests.Support;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// Uses a database in which one node's disk has changed the balance from 17 to 81, in a way that could spread that value.
/// </summary>
/// <param name="cluster">The cluster, which has no other faults meanwhile.</param>
/// <param name="changed">That node.</param>
internal sealed class ChangedBalance(RandomCluster cluster, SimulatedMachine changed) : Workload(cluster)
{
    /// <summary>What the disk does.</summary>
    public const string Change = "UPDATE account SET balance = 81";

    private const string Read = "SELECT balance FROM account";

    /// <summary>The database.</summary>
    public string Name { get; } = $"account{cluster.NextNumber()}";

    public override IReadOnlyList<string> Schema =>
        [.. FileDamage.Schema, "CREATE TABLE account AS SELECT 17 AS balance", "CREATE TABLE payout(amount)"];

    public override IEnumerable<Task> Start(CancellationToken stop)
    {
        // A payout can go wrong only if the changed file is the leader's.
        var isLeader = changed.Node!.Topology.Leader == changed.Node.Id;
        return [isLeader && Random.Next(3) == 0 ? PayOutAsync() : Random.Pick(CopyAsync, ExportAsync, PayOutAsync)()];
    }

    public override async Task CheckAsync()
    {
        var found = (await Cluster.QueryUntilDoneAsync(Name, "SELECT balance, (SELECT count(*) FROM payout) FROM account")).Rows.Rows[0];
        Require(found[0].Integer == 17, $"All nodes have stored the balance {found[0]} from the file of node {changed.Id}.");
        Require(found[1].Integer == 0, "A payout was stored without its debit, and without an alarm.");
    }

    private async Task CopyAsync()
    {
        var copy = new CopyDatabaseOperation($"copy{Cluster.NextNumber()}", Name, IfNotExists: false);
        var result = await changed.Process!.RequestAsync(node =>
            node.Templates.CopyAsync(copy, new() { Caller = RandomCluster.Client }, node.Timeouts.Default, default)
        );
        Cluster.Judge(changed.Process, $"copy {Name}", (result as WriteResult.NotDone)?.Failure);
        if (result is WriteResult.Done)
        {
            var balance = (await Cluster.QueryUntilDoneAsync(copy.Name, Read)).Rows.Rows[0][0].Integer;
            Require(balance == 17, $"The copy of a template has the balance {balance}.");
        }

        await Cluster.PersistAsync(RandomCluster.Write(new DropDatabaseOperation(copy.Name, IfExists: true)));
    }

    private async Task ExportAsync()
    {
        var freeze = new MoveOperation(Name, new($"{Cluster.NextNumber():x32}"), MoveStep.Freeze) { Address = "http://target" };
        await Cluster.PersistAsync(RandomCluster.Write(freeze));
        var result = await Backup.TransferAsync(Cluster, changed.Process!, async (node, folder) =>
        {
            var path = Path.Combine(folder, "move");
            if (await node.Moves.ExportAsync(Name, freeze.Id, path, default) is { } failure)
            {
                return new WriteResult.NotDone(failure);
            }

            using var copy = PlainSqlite.Open(path);
            var balance = PlainSqlite.Read(copy, Read, row => row.GetInt64(0)).Single();
            Require(balance == 17, $"A move has exported the balance {balance}.");
            return new WriteResult.Done(default, []);
        });
        Cluster.Judge(changed.Process!, $"export {Name}", (result as WriteResult.NotDone)?.Failure);
        await Cluster.PersistAsync(RandomCluster.Write(freeze with { Step = MoveStep.Cancel }));
    }

    private async Task PayOutAsync() =>
        await RunAsync(
            Random.Pick(changed.Process!, await Cluster.DrawProcessAsync()),
            NewOptions(),
            "UPDATE account SET balance = balance - 50 WHERE balance >= 50",
            debit => debit.RowsAffected > 0 ? "INSERT INTO payout VALUES (50)" : Read
        );

    private TransactionOptions NewOptions() => new() { Database = Name, Client = ClientAddress.Application };

    /// <summary>Runs a transaction whose second statement depends on the result of the first.</summary>
    private async Task<WriteResult?> RunAsync(
        SimulatedProcess process,
        TransactionOptions options,
        string first,
        Func<StatementResult, string> second
    )
    {
        var result = await process.RequestAsync(async node =>
        {
            var limit = Cluster.RequestTimeout;
            using var transaction = node.Transactions.Open(options, out var refusal);
            var step = (refusal ?? await transaction!.BeginAsync(limit, default)) is { } failure
                ? new(null, failure)
                : await transaction!.RunAsync(RandomCluster.Sql(first), limit, default);
            step = step.Failure is null ? await transaction!.RunAsync(RandomCluster.Sql(second(step.Result!)), limit, default) : step;
            return step.Failure is null ? await transaction!.CommitAsync(limit, default) : new WriteResult.NotDone(step.Failure);
        });
        Cluster.Judge(process, first, (result as WriteResult.NotDone)?.Failure, TransactionErrors);
        return result;
    }
}
