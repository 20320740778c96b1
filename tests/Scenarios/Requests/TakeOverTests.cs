using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Transactions;
using DistDb.Node.Transport;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.Lanes.LeadershipWindowTests;
using static DistDb.Tests.Scenarios.Lanes.LockContentionTests;

namespace DistDb.Tests.Scenarios.Requests;

/// <summary>
/// A client takes its transaction to another node with a ticket, because its own node has failed (docs/design/transactions.md).
/// </summary>
public sealed class TakeOverTests
{
    private const string Append = "INSERT INTO w(token) SELECT count(*) FROM w RETURNING rowid, token, random(), strftime('%f')";

    private static readonly TimeSpan _limit = ScenarioCluster.Options.RequestTimeout;
    private static readonly TransactionOptions _immediate = new()
    {
        Mode = TransactionMode.Immediate,
        Client = "127.0.0.1",
        WantsTickets = true,
    };

    [ScenarioTheory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task The_holder_comes_before_the_writers_that_have_waited(int origin)
    {
        await using var cluster = await StartAsync();
        var kept = Keep(await BeginAsync(cluster[origin], _immediate, Append));
        var waiting = cluster.InsertAsync(2, "waited");
        await Task.Delay(TimeSpan.FromMilliseconds(50), cluster.Time);

        await cluster.CrashAsync(origin);
        var resuming = ResumeAsync(cluster, 1 - origin, kept);
        await cluster.ElectAsync(origin == 0 ? 2 : 0);

        Done(await (await resuming).CommitAsync(_limit, default));
        Done(await waiting);
        (await cluster.TokensAsync(2, isStrong: true)).Should().Equal("0", "waited");
    }

    [Scenario]
    public async Task Writers_continue_as_soon_as_the_resumed_holder_has_committed()
    {
        await using var cluster = await StartAsync();
        var kept = Keep(await BeginAsync(cluster[1], _immediate, Append));
        await cluster.CrashAsync(1);
        var resumed = await ResumeAsync(cluster, 2, kept);
        var waiting = cluster.InsertAsync(0, "waited");

        Done(await resumed.CommitAsync(_limit, default));

        Done(await waiting.WaitAsync(TimeSpan.FromMilliseconds(150), cluster.Time));
    }

    [Scenario]
    public async Task A_holder_is_not_resumed_after_another_write_even_with_equal_results()
    {
        await using var cluster = await StartAsync();
        var kept = Keep(await BeginAsync(cluster[1], _immediate, Append));
        await Task.Delay(TimeSpan.FromMilliseconds(200), cluster.Time);
        await cluster.CrashAsync(1);
        await TenantCluster.DoAsync(cluster, 0, "main", "CREATE TABLE other(a)");

        (await TryResumeAsync(cluster, 2, kept)).Failure.Should().Be(TransactionJournal.Overtaken);
    }

    [Scenario]
    public async Task A_ticket_neither_jumps_the_queue_nor_takes_the_lock_from_a_node_that_responds()
    {
        await using var cluster = await StartAsync();
        var first = await BeginAsync(cluster[1], _immediate, Append);
        var kept = Keep(first);
        (await TryResumeAsync(cluster, 2, kept)).Failure.Should().Be(TransactionJournal.Overtaken);
        first.IsOver.Should().BeFalse();
        first.Dispose();
        var holder = await BeginAsync(cluster[1], _immediate);
        var waiting = cluster.InsertAsync(0, "waited");
        await Task.Delay(TimeSpan.FromMilliseconds(50), cluster.Time);

        var jumping = TryResumeAsync(cluster, 2, kept);
        await Task.Delay(TimeSpan.FromMilliseconds(50), cluster.Time);
        holder.Dispose();

        Done(await waiting);
        (await jumping).Failure.Should().Be(TransactionJournal.Overtaken);
    }

    [Scenario]
    public async Task A_claim_that_was_made_in_advance_does_not_undo_a_cancellation()
    {
        await using var cluster = await StartAsync();
        var holder = await BeginAsync(cluster[1], _immediate, Append);
        var waiting = cluster.InsertAsync(0, "waited");
        var claim = TryResumeAsync(cluster, 2, Keep(holder));
        await Task.Delay(TimeSpan.FromMilliseconds(50), cluster.Time);

        cluster[1].Transactions.Cancel(holder.ActivityIdOn(new(1))).Should().BeTrue();

        (await claim).Failure.Should().Be(TransactionJournal.Overtaken);
        Done(await waiting);
    }

    [Scenario]
    public async Task A_ticket_does_not_put_an_old_time_after_later_writes()
    {
        const string Now = "INSERT INTO w(token) VALUES (unixepoch())";
        await using var cluster = await StartAsync();
        var first = await BeginAsync(cluster[1], _immediate with { Mode = TransactionMode.Deferred }, "SELECT 1");
        await RunAsync(first, Now);
        var kept = Keep(first);
        await Task.Delay(TimeSpan.FromSeconds(3), cluster.Time);
        await TenantCluster.DoAsync(cluster, 2, "main", Now);

        var (resumed, _) = await TryResumeAsync(cluster, 2, kept, "SELECT 1");
        await RunAsync(resumed, Now);

        Done(await resumed.CommitAsync(_limit, default));
        (await cluster.TokensAsync(2)).Distinct().Should().ContainSingle();
    }

    [Scenario]
    public async Task A_claim_on_a_node_that_is_behind_delays_other_writers_no_longer_than_a_silent_node()
    {
        await using var cluster = await StartAsync();
        Task<(Transaction Transaction, Failure? Failure)> claim;
        using (cluster.Network.Drop(letter => letter is { To: 2, Raft: AppendEntries { Entries.Count: > 0 } }))
        {
            Done(await cluster.InsertAsync(0, "missed"));
            var kept = Keep(await BeginAsync(cluster[1], _immediate, Append));
            cluster.Network.Drop(letter => letter is { From: 1, Message: LockRequest });
            var waiting = cluster.InsertAsync(0, "waited");
            await Task.Delay(TimeSpan.FromMilliseconds(400), cluster.Time);

            claim = TryResumeAsync(cluster, 2, kept);
            await Task.Delay(TimeSpan.FromSeconds(3), cluster.Time);

            waiting.IsCompletedSuccessfully.Should().BeTrue();
        }

        (await claim).Failure!.Code.Should().Be(FailureCode.TransactionLost);
        (await cluster.TokensAsync(0, isStrong: true)).Should().Equal("missed", "waited");
    }

    [Scenario]
    public async Task A_claim_keeps_the_lock_if_its_node_has_caught_up_before_a_writer_arrives()
    {
        await using var cluster = await StartAsync();
        Task<Transaction> claim;
        using (cluster.Network.Drop(letter => letter is { To: 2, Raft: AppendEntries { Entries.Count: > 0 } }))
        {
            Done(await cluster.InsertAsync(0, "missed"));
            var kept = Keep(await BeginAsync(cluster[1], _immediate, Append));
            await cluster.CrashAsync(1);
            claim = ResumeAsync(cluster, 2, kept);
            await Task.Delay(TimeSpan.FromSeconds(3.3), cluster.Time);
        }

        using var transaction = await claim;
        var waiting = cluster.InsertAsync(0, "waited");
        await Task.Delay(TimeSpan.FromSeconds(0.2), cluster.Time);

        Done(await transaction.CommitAsync(_limit, default));
        Done(await waiting);
        (await cluster.TokensAsync(0, isStrong: true)).Should().Equal("1", "missed", "waited");
    }

    [Scenario]
    public async Task A_ticket_does_not_make_its_transaction_younger()
    {
        await using var cluster = await StartAsync();
        var kept = Keep(await BeginAsync(cluster[1], _immediate, Append));
        await cluster.CrashAsync(1);

        await Task.Delay(cluster[0].Transactions.Limits.Lifetime + TimeSpan.FromSeconds(1), cluster.Time);

        (await TryResumeAsync(cluster, 2, kept)).Failure!.Code.Should().Be(FailureCode.TransactionTimeout);
    }

    [ScenarioTheory]
    [InlineData(nameof(TransactionMode.Immediate), "restore")]
    [InlineData(nameof(TransactionMode.Concurrent), "restore")]
    [InlineData(nameof(TransactionMode.Immediate), "recreate")]
    [InlineData(nameof(TransactionMode.Concurrent), "recreate")]
    public async Task A_ticket_does_not_outlive_its_database(string mode, string change)
    {
        await using var cluster = await TenantCluster.StartAsync(ScenarioCluster.Options with { Transactions = new() });
        var options = _immediate with { Database = "a", Mode = Enum.Parse<TransactionMode>(mode) };
        var kept = Keep(await BeginAsync(cluster[1], options, "UPDATE t SET n = n + 1"));
        await cluster.StopAsync(1);
        await cluster.StartAsync(1);

        await (change == "restore" ? TenantCluster.RestoreAsync(cluster, "b", "a") : TenantCluster.RecreateAsync(cluster, "a"));

        (await TryResumeAsync(cluster, 2, kept, "UPDATE t SET n = n + 1")).Failure.Should().NotBeNull();
    }

    private static Task<ScenarioCluster> StartAsync() =>
        ScenarioCluster.StartAsync(_ => ScenarioCluster.Options with { Transactions = new() { Lifetime = TimeSpan.FromSeconds(30) } });

    private static Kept Keep(Transaction transaction) =>
        new(transaction.Options with { Resumes = transaction.CreateTicket() }, transaction.Digest!.Value);

    private static async Task<Transaction> ResumeAsync(ScenarioCluster cluster, int node, Kept kept)
    {
        var (transaction, failure) = await TryResumeAsync(cluster, node, kept);
        (failure, transaction.Digest).Should().Be((null, kept.Digest));
        return transaction;
    }

    private static async Task<(Transaction Transaction, Failure? Failure)> TryResumeAsync(
        ScenarioCluster cluster,
        int node,
        Kept kept,
        string sql = Append
    )
    {
        var transaction = cluster[node].Transactions.Open(kept.Options, out _)!;
        var failure = await transaction.BeginAsync(_limit, default);
        return (transaction, failure ?? (await transaction.RunAsync(ScenarioCluster.Sql(sql), _limit, default)).Failure);
    }

    /// <summary>What a client keeps of a transaction.</summary>
    private sealed record Kept(TransactionOptions Options, UInt128 Digest);
}
