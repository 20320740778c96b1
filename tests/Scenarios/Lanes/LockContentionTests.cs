using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Host;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Transactions;
using DistDb.Node.Transport;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.Lanes.LeadershipWindowTests;

namespace DistDb.Tests.Scenarios.Lanes;

/// <summary>
/// Transactions take turns with the write lock, and each one sees exactly the commits before it (docs/design/transactions.md).
/// </summary>
public sealed class LockContentionTests
{
    private const string Count = "SELECT count(*) FROM w";

    private static readonly TimeSpan _limit = ScenarioCluster.Options.RequestTimeout;
    private static readonly TransactionOptions _immediate = new() { Mode = TransactionMode.Immediate, Client = "127.0.0.1" };

    [ScenarioTheory]
    [InlineData(1, 2)]
    [InlineData(0, 1)]
    public async Task Seats_are_not_oversold_if_the_lock_holder_counts_on_another_node(int node, int readNode)
    {
        const int SeatCount = 5;
        await using var cluster = await ScenarioCluster.StartAsync();

        await Task.WhenAll(Enumerable.Range(0, 12).Select(BuyAsync));

        (await cluster.TokensAsync(readNode, isStrong: true)).Should().HaveCount(SeatCount);

        async Task BuyAsync(int buyer)
        {
            using var transaction = await BeginAsync(cluster[node], _immediate);
            if ((await cluster.TokensAsync(readNode, isStrong: true)).Count < SeatCount)
            {
                await RunAsync(transaction, Insert($"ticket {buyer}"));
                Done(await transaction.CommitAsync(_limit, default));
            }
        }
    }

    [Scenario]
    public async Task Disposed_transaction_has_not_seen_a_commit_that_fails()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var payment = await BeginAsync(cluster[1], _immediate, Insert("payment"));
        var next = BeginAsync(cluster[1], _immediate);
        Falsify(cluster);

        var commit = payment.CommitAsync(_limit, default);
        using (var reader = await next)
        {
            (await ReadAsync(reader, Count)).Should().Be(0);
        }

        Failed(await commit);
        (await cluster.TokensAsync(2, isStrong: true)).Should().BeEmpty();
    }

    [Scenario]
    public async Task Leader_refuses_a_commit_that_an_older_node_has_run_on_uncommitted_rows()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var member = await BeginAsync(cluster[1], _immediate, Insert("member"));
        using var dropped = cluster.Network.Drop(letter => letter.Message is ForwardedWrite { Command.Commit: not null });
        ForwardedWrite? sent = null;
        cluster.Network.Sending += letter => sent ??= letter.Message as ForwardedWrite;
        var commit = member.CommitAsync(_limit, default);
        await cluster.UntilAsync(() => sent is not null, "the commit is sent");

        var marked = sent!.Command with { Commit = sent.Command.Commit! with { HasSeenUncommitted = true } };
        cluster[0].Replica.Execution.Writes.Enqueue(sent with { Command = marked });

        Failed(await commit).Should().Be(CommitRequest.GroupRefusal);
        Done(await cluster.InsertAsync(2, "later"));
        (await cluster.TokensAsync(2)).Should().Equal("later");
    }

    [ScenarioTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Leader_that_was_replaced_without_noticing_grants_no_lock(bool hasHadLease)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        if (hasHadLease)
        {
            (await BeginAsync(cluster[0], _immediate)).Dispose();
        }

        cluster.Network.CutOff(0);
        await cluster.ElectAsync(1);
        Done(await cluster.InsertAsync(1, "newer"));
        cluster[0].Monitor.View.Role.Should().Be(Role.Leader);
        using var impatient = cluster[0].Transactions.Open(_immediate, out _)!;

        var refusal = await impatient.BeginAsync(TimeSpan.FromMilliseconds(50), default);

        (refusal?.Code).Should().Be(FailureCode.NoQuorum);
        var begin = BeginAsync(cluster[0], _immediate);
        cluster.Network.Heal();
        using var patient = await begin;
        (await ReadAsync(patient, Count)).Should().Be(1);
    }

    [Scenario]
    public async Task Leader_with_a_lease_grants_the_lock_without_asking_a_follower()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        Done(await AppendAsync(cluster[0]));
        using var held = cluster.Network.Hold(letter => letter.To == 0);

        using var transaction = await BeginAsync(cluster[0], _immediate).WaitAsync(TimeSpan.FromMilliseconds(10), cluster.Time);

        (await ReadAsync(transaction, Count)).Should().Be(1);
    }

    [Scenario]
    public async Task Every_node_and_plain_writes_get_their_turn()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var end = cluster.Loop.Now + TimeSpan.FromSeconds(0.5);
        var counts = new int[4];

        await Task.WhenAll(
            Enumerable
                .Range(0, 13)
                .Select(async client =>
                {
                    for (var kind = client / 4; cluster.Loop.Now < end; counts[kind]++)
                    {
                        Done(await (kind < 3 ? AppendAsync(cluster[kind]) : cluster.InsertAsync(2, $"plain {counts[kind]}")));
                    }
                })
        );

        counts.Take(3).Min().Should().BeGreaterThan(counts.Take(3).Max() / 2);
        counts[3].Should().BeGreaterThan(counts.Take(3).Min() / 8);
    }

    [ScenarioTheory]
    [InlineData(1, "sent in vain")]
    [InlineData(2, "sent in vain")]
    [InlineData(1, "in the log")]
    public async Task Commit_and_waiting_transactions_survive_the_failure_of_their_leader(int node, string stage)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var first = await BeginAsync(cluster[node], _immediate, Insert("0"));
        List<Task<WriteResult>> commits = [AppendAsync(cluster[node]), AppendAsync(cluster[node]), AppendAsync(cluster[3 - node])];
        await Task.Delay(TimeSpan.FromMilliseconds(5), cluster.Time);
        cluster.Network.Drop(letter => stage == "in the log" ? (letter.From, letter.To) == (0, node) : letter.To == 0);
        commits.Add(first.CommitAsync(_limit, default));
        await Task.Delay(TimeSpan.FromMilliseconds(200), cluster.Time);

        await cluster.CrashAsync(0);
        await cluster.ElectAsync(2);

        (await Task.WhenAll(commits)).Should().AllBeOfType<WriteResult.Done>();
        await cluster.CheckAsync();
        (await cluster.TokensAsync(1)).Should().Equal("0", "1", "2", "3");
    }

    [Scenario]
    public async Task Holder_that_violates_a_deferred_foreign_key_keeps_the_lock()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await TenantCluster.DoAsync(cluster, 0, "main", "CREATE TABLE child(k REFERENCES w(k) DEFERRABLE INITIALLY DEFERRED)");
        using var holder = await BeginAsync(cluster[1], _immediate, "INSERT INTO child VALUES (7)");
        var next = BeginAsync(cluster[1], _immediate);

        Failed(await holder.CommitAsync(_limit, default)).Code.Should().Be(FailureCode.Constraint);

        next.IsCompleted.Should().BeFalse();
        await RunAsync(holder, "INSERT INTO w VALUES ('parent', 7)");
        Done(await holder.CommitAsync(_limit, default));
        (await next).Dispose();
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Write_freeze_of_a_move_waits_for_the_commit_of_the_holder()
    {
        await using var cluster = await TenantCluster.StartAsync(ScenarioCluster.Options);
        using var holder = await BeginAsync(cluster[0], _immediate with { Database = "b" }, "UPDATE t SET n = 1");
        var freeze = cluster[0].Moves.FreezeAsync("b", Guid.NewGuid(), "http://target:8080", Caller.Node, default);

        var commit = Done(await holder.CommitAsync(_limit, default));

        Done((await freeze).Result).Index.Should().BeGreaterThan(commit.Index);
    }

    internal static string Insert(string token) => $"INSERT INTO w(token) VALUES ('{token}')";

    internal static async Task<Transaction> BeginAsync(ClusterNode node, TransactionOptions options, string? write = null)
    {
        var transaction = node.Transactions.Open(options, out _)!;
        (await transaction.BeginAsync(_limit, default)).Should().BeNull();
        await (write is null ? Task.CompletedTask : RunAsync(transaction, write));
        return transaction;
    }

    internal static async Task<StatementResult> RunAsync(Transaction transaction, string sql)
    {
        var outcome = await transaction.RunAsync(ScenarioCluster.Sql(sql), _limit, default);
        outcome.Failure.Should().BeNull();
        return outcome.Result!;
    }

    internal static async Task<long> ReadAsync(Transaction transaction, string sql) =>
        (await RunAsync(transaction, sql)).Rows!.Rows.Single()[0].Integer;

    /// <summary>Gives each commit a wrong result, which is how a file that silently differs looks to the leader.</summary>
    private static void Falsify(ScenarioCluster cluster) =>
        cluster.Network.Sending += letter =>
        {
            if (letter.Message is ForwardedWrite { Command.Commit.Steps: JournalStep[] steps })
            {
                steps[^1] = new(ScenarioCluster.Sql("DELETE FROM w WHERE 0"), 0, ScenarioCluster.Sql("DELETE FROM w WHERE 0"), false);
            }
        };

    /// <summary>Inserts the number of rows that a new transaction sees, and commits it.</summary>
    private static async Task<WriteResult> AppendAsync(ClusterNode node)
    {
        using var transaction = await BeginAsync(node, _immediate);
        await RunAsync(transaction, $"{Insert($"{await ReadAsync(transaction, Count)}")} RETURNING random(), strftime('%f')");
        return await transaction.CommitAsync(_limit, default);
    }
}
