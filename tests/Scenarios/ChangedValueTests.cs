using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Native;
using DistDb.Node.Database.Writes;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Transactions;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Transport;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.TenantCluster;

namespace DistDb.Tests.Scenarios;

/// <summary>One node's disk has changed the balance 17 in the database <c>b</c> to 81. That value must not reach another file.</summary>
public sealed class ChangedValueTests
{
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(30);
    private static readonly TransactionOptions _deferred = new()
    {
        Database = "b",
        LocksAtFirstWrite = true,
        Client = "127.0.0.1",
    };
    private static readonly TransactionOptions _immediate = new()
    {
        Database = "b",
        Mode = TransactionMode.Immediate,
        Client = "127.0.0.1",
    };

    [ScenarioTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task It_is_not_copied_from_a_template(bool wasConfirmedBefore)
    {
        await using var cluster = await StartWithBalanceAsync();
        await ChangeAsync(cluster, 0, balance: wasConfirmedBefore ? 17 : 81);
        if (wasConfirmedBefore)
        {
            (await CopyAsync(cluster, "first")).Should().BeOfType<WriteResult.Done>();
            ChangeWhileRunning(cluster, 0);
        }

        var refused = await CopyAsync(cluster, "x");

        refused.Should().BeOfType<WriteResult.NotDone>().Which.Failure.Detail.Should().Contain("differs from the majority");
        await RequireHealedAsync(cluster, "b", 17);
        (await CopyAsync(cluster, "x")).Should().BeOfType<WriteResult.Done>();
        await RequireHealedAsync(cluster, "x", 17);
    }

    [Scenario]
    public async Task Its_copy_does_not_outvote_a_good_file_even_if_the_donor_was_confirmed_earlier()
    {
        await using var cluster = await StartWithBalanceAsync();
        await ChangeAsync(cluster, 0, balance: 17);
        (await cluster[0].Verifications.VerifyAsync(repairs: true, Caller.Node, default)).Should().BeOfType<VerifyAnswer.Done>();
        await cluster.StopAsync(2);
        cluster.DeleteDatabase(2, "b");
        ChangeWhileRunning(cluster, 0);

        using (cluster.Network.Drop(letter => letter is { To: 1, Message: SnapshotRequest }))
        {
            await cluster.StartAsync(2);
            await cluster.UntilAsync(() => cluster.Messages.Any(m => m.Contains("the copy is installed")), "node 2 has a copy");
        }

        await cluster[0].Verifications.VerifyAsync(repairs: true, Caller.Node, default);
        await Task.Delay(TimeSpan.FromSeconds(5), cluster.Time);
        cluster.QuarantineFiles(1).Should().BeEmpty();
        cluster.Messages.Should().Contain(message => message.Contains("found no majority"));
    }

    [Scenario]
    public async Task An_unchanged_template_is_compared_once()
    {
        await using var cluster = await StartWithBalanceAsync();
        (await CopyAsync(cluster, "first")).Should().BeOfType<WriteResult.Done>();

        using var comparisons = cluster.Network.Hold(letter => letter.Message is ComparisonRequest);
        (await CopyAsync(cluster, "second")).Should().BeOfType<WriteResult.Done>();

        comparisons.Count.Should().Be(0);
    }

    [Scenario]
    public async Task It_is_not_moved_to_another_cluster()
    {
        await using var cluster = await StartWithBalanceAsync();
        await ChangeAsync(cluster, 0);
        var (id, _) = await cluster[0].Moves.FreezeAsync("b", Guid.NewGuid(), "http://target:8080", Caller.Node, default);

        var failure = await cluster[0].Moves.ExportAsync("b", id, Path.Combine(cluster.Folder, "moved"), default);

        failure!.Detail.Should().Contain("differs from the majority");
        await RequireHealedAsync(cluster, "b", 17);
    }

    [ScenarioTheory]
    [InlineData(0, true)]
    [InlineData(0, false)]
    [InlineData(1, true)]
    [InlineData(1, false)]
    public async Task A_client_of_node_1_that_retries_does_not_write_it_back(int changed, bool isImmediate)
    {
        await using var cluster = await StartWithBalanceAsync();
        await ChangeAsync(cluster, changed);
        var options = isImmediate ? _immediate : _deferred;
        var comparisons = cluster.Network.Hold(letter => letter.Message is ComparisonReply);

        (await WithdrawAsync(cluster, options)).Should().Be(TransactionJournal.Differs);
        var again = WithdrawAsync(cluster, options);
        await Task.Delay(TimeSpan.FromSeconds(0.3), cluster.Time);
        comparisons.Release();
        for (var count = 0; await again is not null; count++)
        {
            count.Should().BeLessThan(20);
            await Task.Delay(TimeSpan.FromSeconds(0.3), cluster.Time);
            again = WithdrawAsync(cluster, options);
        }

        await RequireHealedAsync(cluster, "b", 7);
    }

    [Scenario]
    public async Task A_known_difference_between_two_voters_still_prevents_writes_after_a_restart()
    {
        await using var cluster = await StartWithBalanceAsync(size: 2);
        await ChangeAsync(cluster, 0);
        (await WithdrawAsync(cluster, _immediate)).Should().Be(TransactionJournal.Differs);
        await Task.Delay(TimeSpan.FromSeconds(0.2), cluster.Time);
        await Task.WhenAll(cluster.CrashAsync(0), cluster.CrashAsync(1));

        using (cluster.Network.Drop(letter => letter.Message is ComparisonReply))
        {
            await StartAllAsync(cluster);
            var write = await cluster[0].WriteAsync("b", [ScenarioCluster.Sql("UPDATE t SET n = 71")], false, null, default);
            write.Should().BeOfType<WriteResult.NotDone>();
        }

        (await cluster[1].Verifications.KeepAsync("b", Caller.Node, default)).Should().BeOfType<VerifyAnswer.Done>();
        await RequireHealedAsync(cluster, "b", 17);
    }

    [Scenario]
    public async Task A_transaction_whose_results_change_when_the_leader_is_overruled_is_left_out()
    {
        await using var cluster = await StartWithBalanceAsync();
        await DoAsync(cluster, 0, "b", "CREATE TABLE payout(amount)");
        await ChangeAsync(cluster, 0);
        using var transaction = cluster[1].Transactions.Open(_deferred with { LocksAtFirstWrite = false }, out _)!;
        (await transaction.BeginAsync(_limit, default)).Should().BeNull();
        (await RunAsync(transaction, "UPDATE t SET n = n - 50 WHERE n >= 50")).Result!.RowsAffected.Should().Be(1);
        (await RunAsync(transaction, "INSERT INTO payout VALUES (50)")).Failure.Should().BeNull();

        var result = await transaction.CommitAsync(_limit, default);

        result.Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.TransactionLost);
        await RequireHealedAsync(cluster, "b", 17);
        var payouts = await cluster[2].QueryAsync("b", ScenarioCluster.Sql("SELECT amount FROM payout"), true, default, default);
        payouts.Should().BeOfType<QueryResult.Done>().Which.Rows.Rows.Should().BeEmpty();
    }

    [Scenario]
    public async Task The_later_members_of_its_group_are_left_out_too()
    {
        await using var cluster = await StartWithBalanceAsync();
        await DoAsync(cluster, 0, "b", "CREATE TABLE payout(amount)");
        await ChangeAsync(cluster, 0);

        // The leader forms groups only while its transactions wait for each other, so the first one only reads.
        var results = await Task.WhenAll(
            TransactAsync("SELECT n FROM t"),
            TransactAsync("UPDATE t SET n = n - 50 WHERE n >= 50"),
            TransactAsync("SELECT n FROM t WHERE n = 31", "INSERT INTO payout VALUES (50)")
        );

        results[1..].Cast<WriteResult.Done>().Select(done => done.Index).Distinct().Should().ContainSingle();
        await RequireHealedAsync(cluster, "b", 17);
        var payouts = await cluster[2].QueryAsync("b", ScenarioCluster.Sql("SELECT amount FROM payout"), true, default, default);
        payouts.Should().BeOfType<QueryResult.Done>().Which.Rows.Rows.Should().BeEmpty();

        async Task<WriteResult> TransactAsync(params string[] statements)
        {
            using var transaction = cluster[0].Transactions.Open(_immediate, out _)!;
            (await transaction.BeginAsync(_limit, default)).Should().BeNull();
            foreach (var sql in statements)
            {
                (await RunAsync(transaction, sql)).Failure.Should().BeNull();
            }

            return await transaction.CommitAsync(ScenarioCluster.Options.RequestTimeout, default);
        }
    }

    [Scenario]
    public async Task A_follower_answers_all_members_that_are_left_out()
    {
        await using var cluster = await StartWithBalanceAsync();
        await ChangeAsync(cluster, 0);

        // The results are equal on both nodes. Only the hash of the changed row shows the difference.
        var results = await Task.WhenAll(TransactAsync("UPDATE t SET n = n + 1"), TransactAsync("UPDATE t SET n = 5"));

        results.Select(result => (result as WriteResult.NotDone)?.Failure.Code).Should().AllBeEquivalentTo(FailureCode.TransactionLost);
        await RequireHealedAsync(cluster, "b", 17);

        async Task<WriteResult> TransactAsync(string sql)
        {
            using var transaction = cluster[1].Transactions.Open(_immediate, out _)!;
            (await transaction.BeginAsync(_limit, default)).Should().BeNull();
            (await RunAsync(transaction, sql)).Failure.Should().BeNull();
            return await transaction.CommitAsync(ScenarioCluster.Options.RequestTimeout, default);
        }
    }

    [ScenarioTheory]
    [InlineData("SELECT random(), n FROM t")]
    [InlineData("SELECT strftime('%f'), n FROM t")]
    [InlineData("SELECT rootpage FROM sqlite_master")]
    [InlineData("PRAGMA table_info(t)")]
    [InlineData("SELECT * FROM missing")]
    [InlineData("SELECT machine()")]
    public async Task Reads_that_may_differ_between_sound_files_raise_no_suspicion(string read)
    {
        await using var cluster = await StartAsync(ScenarioCluster.Options, hasExtension: true);
        using var transaction = cluster[1].Transactions.Open(_deferred, out _)!;
        (await transaction.BeginAsync(_limit, default)).Should().BeNull();
        await RunAsync(transaction, read);

        (await RunAsync(transaction, "UPDATE t SET n = 1")).Failure.Should().BeNull();

        (await transaction.CommitAsync(_limit, default)).Should().BeOfType<WriteResult.Done>();
    }

    /// <summary>Nothing is compared unless there is a reason.</summary>
    private static async Task<ScenarioCluster> StartWithBalanceAsync(int size = 3)
    {
        var cluster = await StartAsync(ScenarioCluster.Options, size);
        await DoAsync(cluster, 0, "b", "UPDATE t SET n = 17");
        await cluster.SettleAsync();
        return cluster;
    }

    private static async Task ChangeAsync(ScenarioCluster cluster, int node, int balance = 81)
    {
        await cluster.SettleAsync();
        await cluster.StopAsync(node);
        cluster.Tamper(node, $"UPDATE t SET n = {balance}", "b");
        await cluster.StartAsync(node);
        await cluster.ElectAsync(0);
        await cluster.SettleAsync();
    }

    /// <summary>The database's last entry stays the same. Its row must be in the main file, as it is after a restart.</summary>
    private static void ChangeWhileRunning(ScenarioCluster cluster, int node)
    {
        var path = cluster.FolderOf(node).DatabasePath("b");
        var (bytes, time) = (File.ReadAllBytes(path), File.GetLastWriteTimeUtc(path));

        // These bytes are the row, with its length and rowid.
        var at = bytes.AsSpan().IndexOf((byte[])[3, 1, 2, 1, 17]) + 4;
        bytes[at] = 81;

        // Faulty memory changes a value before its checksum is computed.
        PageChecksum.Store(bytes.AsSpan(at - (at % PageChecksum.PageBytes), PageChecksum.PageBytes), PageChecksum.NumberAt(at));
        File.WriteAllBytes(path, bytes);
        File.SetLastWriteTimeUtc(path, time);
    }

    private static Task<WriteResult> CopyAsync(ScenarioCluster cluster, string name) =>
        cluster[0].Templates.CopyAsync(new(name, "b", IfNotExists: false), new(), _limit, default);

    /// <summary>Reads the balance at node 1, and writes it back reduced by 10. Returns the first error, or null.</summary>
    private static async Task<Failure?> WithdrawAsync(ScenarioCluster cluster, TransactionOptions options)
    {
        using var transaction = cluster[1].Transactions.Open(options, out var refusal);
        if ((refusal ?? await transaction!.BeginAsync(_limit, default)) is { } failure)
        {
            return failure;
        }

        var read = await RunAsync(transaction!, "SELECT n FROM t");
        return read.Failure
            ?? (await RunAsync(transaction!, $"UPDATE t SET n = {read.Result!.Rows!.Rows[0][0].Integer - 10}")).Failure
            ?? (await transaction!.CommitAsync(_limit, default) as WriteResult.NotDone)?.Failure;
    }

    private static async Task<(StatementResult? Result, Failure? Failure)> RunAsync(Transaction transaction, string sql)
    {
        var outcome = await transaction.RunAsync(ScenarioCluster.Sql(sql), _limit, default);
        return (outcome.Result, outcome.Failure);
    }
}
