using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Requests.Reads;
using DistDb.Tests.Checkers.Linearizability;
using DistDb.Tests.Checkers.Linearizability.Models;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>Transfers between accounts, which a constraint often rejects. Results and errors must be linearizable.</summary>
internal sealed class BankWorkload(RandomCluster cluster) : Workload(cluster)
{
    private const int ClientCount = 3;
    private const int AccountCount = 3;
    private const long Balance = 200;
    private const string Read = "SELECT balance FROM accounts ORDER BY account";

    /// <summary>Each transfer with an unknown outcome can double the work of the checker.</summary>
    private const int UnknownMax = 6;

    private readonly string _database = cluster.Random.Pick(RandomCluster.Databases);
    private readonly List<Operation<BankCall>> _history = [];

    public override IReadOnlyList<string> Databases => [_database];

    public override IReadOnlyList<string> Schema =>
        [
            "CREATE TABLE accounts(account INTEGER PRIMARY KEY, balance INTEGER NOT NULL CHECK (balance >= 0))",
            "INSERT INTO accounts VALUES " + string.Join(", ", Enumerable.Range(0, AccountCount).Select(id => $"({id}, {Balance})")),
        ];

    public override IEnumerable<Task> Start(CancellationToken stop) =>
        Enumerable.Range(0, ClientCount).Select(client => RepeatAsync(() => StepAsync($"client {client}"), 0.3, stop));

    public override async Task CheckAsync()
    {
        var invoked = Now;
        Record("last look", await Cluster.QueryUntilDoneAsync(_database, Read), invoked);
        var result = LinearizabilityChecker.Check(new BankModel(AccountCount, Balance), _history);
        Require(result.Verdict == Verdict.Linearizable, $"The bank's history is {result.Verdict}: {result.Report}");
    }

    private async Task StepAsync(string client)
    {
        var invoked = Now;
        if (Random.Next(3) == 0 || _history.Count(operation => operation.Outcome == Outcome.Unknown) >= UnknownMax)
        {
            if (await Cluster.QueryAsync(await Cluster.DrawProcessAsync(), _database, Read, Cluster.DrawLinearizable()) is { } balances)
            {
                Record(client, balances, invoked);
            }

            return;
        }

        var (accounts, amount) = (Random.Shuffled(Enumerable.Range(0, AccountCount)), Random.Next(1, (int)Balance));
        string[] statements =
        [
            $"UPDATE accounts SET balance = balance - {amount} WHERE account = {accounts[0]}",
            $"UPDATE accounts SET balance = balance + {amount} WHERE account = {accounts[1]}",
        ];
        var write = RandomCluster.Write(_database, Random.Shuffled(statements));
        var result = await SendWithKeyAsync(write, FailureCode.Constraint);
        var isRejected = result is WriteResult.NotDone { Failure.Code: FailureCode.Constraint };
        var transfer = new BankCall.Transfer(accounts[0], accounts[1], amount, Accepted: result is null ? null : !isRejected);
        _history.Add(new(client, transfer, isRejected ? Outcome.Done : OutcomeOf(result), invoked, Now));
    }

    private void Record(string client, QueryResult.Done balances, long invoked) =>
        _history.Add(new(client, new BankCall.Read([.. balances.Rows.Rows.Select(row => row[0].Integer)]), Outcome.Done, invoked, Now));
}
