using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine.Native;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Requests.Transactions;
using DistDb.Node.Transport;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.TenantCluster;

namespace DistDb.Tests.Scenarios.Repair;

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
            ChangeRowInPlace(cluster, 0);
        }

        var refused = await CopyAsync(cluster, "x");

        refused.Should().BeOfType<WriteResult.NotDone>().Which.Failure.Detail.Should().Contain("differs from the majority");
        await RequireHealedAsync(cluster, "b", 17);
        (await CopyAsync(cluster, "x")).Should().BeOfType<WriteResult.Done>();
        await RequireHealedAsync(cluster, "x", 17);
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

    /// <summary>A power failure can take the creation from the cluster's file. Its replay then replaces the copy.</summary>
    [Scenario]
    public async Task A_file_that_is_created_again_from_the_log_no_longer_counts_as_a_copy()
    {
        await using var cluster = await StartWithBalanceAsync();
        await ChangeAsync(cluster, 2);
        await cluster[0].Verifications.VerifyAsync(repairs: true, Caller.Node, default);
        await RequireHealedAsync(cluster, "b", 17);
        cluster[2].Replica.Storage.Copies.IndexOf("b").Value.Should().BePositive();

        await cluster.StopAsync(2);
        DatabaseFile.Delete(cluster.FolderOf(2).DatabasePath(DatabaseName.Cluster));
        await cluster.StartAsync(2);

        cluster[2].Replica.Storage.Copies.IndexOf("b").Value.Should().Be(0);
        await RequireHealedAsync(cluster, "b", 17);
    }

    [Scenario]
    public async Task It_raises_an_alarm_between_two_voters_even_if_an_index_shows_the_damage()
    {
        await using var cluster = await StartWithBalanceAsync(size: 2);
        await DoAsync(cluster, 0, "b", "CREATE INDEX i ON t(n)");
        await ChangeStoppedAsync(cluster, 0, () => ChangeRowInPlace(cluster, 0));

        await cluster[1].Verifications.VerifyAsync(repairs: true, Caller.Node, default);

        await AwaitAlarmAsync(cluster, "b");
        await KeepAsync(cluster, 1, "b");
        await RequireHealedAsync(cluster, "b", 17);
    }

    [Scenario]
    public async Task Its_copy_does_not_end_an_alarm()
    {
        await using var cluster = await StartAsync(Options with { Maintenance = ScenarioCluster.Options.Maintenance });
        await DoAsync(cluster, 0, "b", "UPDATE t SET n = 17");
        await ChangeAsync(cluster, 0);
        await cluster.StopAsync(2);
        await WriteAsync(cluster, 0, "b");
        await AwaitAlarmAsync(cluster, "b");
        await OutrunAsync(cluster);

        await cluster.StartAsync(2);

        await Task.Delay(TimeSpan.FromSeconds(20), cluster.Time);
        (await ValuesAsync(cluster, 2, "SELECT n FROM t")).Should().Equal([82], "node 2 has copied the leader's file");
        await KeepAsync(cluster, 1, "b");
        await RequireHealedAsync(cluster, "b", 18);
    }

    [Scenario]
    public async Task A_copy_that_was_on_its_way_does_not_end_an_alarm()
    {
        await using var cluster = await StartWithBalanceAsync();
        await ChangeAsync(cluster, 0);
        await cluster.StopAsync(2);
        DatabaseFile.Delete(cluster.FolderOf(2).DatabasePath("b"));
        var otherDonor = cluster.Network.Drop(letter => letter is { To: 1, Message: SnapshotRequest });
        var chunks = cluster.Network.Hold(letter => letter.Message is SnapshotChunk);
        await cluster.StartAsync(2);
        await cluster.UntilAsync(() => chunks.Count > 0, "node 0 sends its file");
        await cluster[0].Verifications.VerifyAsync(repairs: true, Caller.Node, default);
        await AwaitAlarmAsync(cluster, "b");

        chunks.Release();

        await Task.Delay(TimeSpan.FromSeconds(20), cluster.Time);
        await cluster[0].Verifications.VerifyAsync(repairs: true, Caller.Node, default);
        await cluster.StopAsync(2);
        await cluster.StartAsync(2);
        await cluster[0].Verifications.VerifyAsync(repairs: true, Caller.Node, default);
        cluster.QuarantineFiles(1).Should().BeEmpty();
        otherDonor.Dispose();
        await KeepAsync(cluster, 1, "b");
        await RequireHealedAsync(cluster, "b", 17);
    }

    [Scenario]
    public async Task A_leader_that_has_lost_a_comparison_executes_no_write_before_its_repair()
    {
        await using var cluster = await StartWithBalanceAsync();
        await ChangeAsync(cluster, 0);
        using var verdicts = cluster.Network.Hold(letter => letter.Message is ForwardedWrite { Command.Operation: RepairOperation });
        _ = cluster[1].Verifications.VerifyAsync(repairs: true, Caller.Node, default);
        await cluster.UntilAsync(() => verdicts.Count > 0, "node 1 has proposed its verdict");

        var write = WriteAsync(cluster, 2, "b");
        await Task.Delay(TimeSpan.FromSeconds(0.5), cluster.Time);
        verdicts.Release();

        await write;
        await RequireHealedAsync(cluster, "b", 18);
    }

    [ScenarioTheory]
    [InlineData(0, 1)]
    [InlineData(1, 0)]
    [InlineData(1, 2)]
    public async Task An_open_transaction_commits_or_fails_cleanly_across_a_repair(int origin, int kept)
    {
        await using var cluster = await StartWithBalanceAsync();
        using var transaction = cluster[origin].Transactions.Open(_immediate, out _)!;
        (await transaction.BeginAsync(_limit, default)).Should().BeNull();
        (await transaction.RunAsync(ScenarioCluster.Sql("UPDATE t SET n = n + 1"), _limit, default)).Failure.Should().BeNull();

        await KeepAsync(cluster, kept, "b");
        var next = await transaction.RunAsync(ScenarioCluster.Sql("UPDATE t SET n = n + 1"), _limit, default);
        var result = next.Failure is null ? await transaction.CommitAsync(_limit, default) : null;
        transaction.Dispose();

        var isCommitted = result is WriteResult.Done or WriteResult.NotDone { Failure.Code: FailureCode.OutcomeUnknown };
        await RequireHealedAsync(cluster, "b", isCommitted ? 19 : 17);
        await WriteAsync(cluster, 2, "b");
    }

    [Scenario]
    public async Task A_known_difference_between_two_voters_still_prevents_writes_after_a_restart()
    {
        await using var cluster = await StartWithBalanceAsync(size: 2);
        await ChangeAsync(cluster, 0);
        await cluster[1].Verifications.VerifyAsync(repairs: true, Caller.Node, default);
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
    public async Task A_payout_without_its_debit_is_never_served()
    {
        await using var cluster = await StartWithBalanceAsync();
        await DoAsync(cluster, 0, "b", "CREATE TABLE payout(amount)");
        await ChangeAsync(cluster, 0);
        using var transaction = cluster[0].Transactions.Open(_deferred with { LocksAtFirstWrite = false }, out _)!;
        (await transaction.BeginAsync(_limit, default)).Should().BeNull();
        (await RunAsync(transaction, "UPDATE t SET n = n - 50 WHERE n >= 50")).Result!.RowsAffected.Should().Be(1);
        (await RunAsync(transaction, "INSERT INTO payout VALUES (50)")).Failure.Should().BeNull();

        var result = await transaction.CommitAsync(_limit, default);

        result.Should().BeOfType<WriteResult.Done>();
        await AwaitAlarmAsync(cluster, "b");
        (await QueryAsync(cluster, 2, "b")).Should().BeOfType<QueryResult.NotDone>();

        // Only the unmarked file has the debit that belongs to the payout.
        await KeepAsync(cluster, 0, "b");
        await RequireHealedAsync(cluster, "b", 31);
        var payouts = await cluster[2].QueryAsync("b", ScenarioCluster.Sql("SELECT amount FROM payout"), true, default, default);
        payouts.Should().BeOfType<QueryResult.Done>().Which.Rows.Rows.Should().ContainSingle();
    }

    /// <summary>Nothing is compared unless there is a reason.</summary>
    private static async Task<ScenarioCluster> StartWithBalanceAsync(int size = 3)
    {
        var cluster = await StartAsync(ScenarioCluster.Options, size);
        await DoAsync(cluster, 0, "b", "UPDATE t SET n = 17");
        await cluster.SettleAsync();
        return cluster;
    }

    private static Task ChangeAsync(ScenarioCluster cluster, int node, int balance = 81) =>
        ChangeStoppedAsync(cluster, node, () => cluster.Tamper(node, $"UPDATE t SET n = {balance}", "b"));

    /// <summary>Changes no index and no position. The row must be in the main file, as it is after a restart.</summary>
    private static void ChangeRowInPlace(ScenarioCluster cluster, int node)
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

    private static async Task<(StatementResult? Result, Failure? Failure)> RunAsync(Transaction transaction, string sql)
    {
        var outcome = await transaction.RunAsync(ScenarioCluster.Sql(sql), _limit, default);
        return (outcome.Result, outcome.Failure);
    }
}
