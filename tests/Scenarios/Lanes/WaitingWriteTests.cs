using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Tests.Support;

namespace DistDb.Tests.Scenarios.Lanes;

/// <summary>Writes that wait behind a long one get a definite answer within their own time limit.</summary>
public sealed class WaitingWriteTests
{
    [Scenario]
    public async Task A_write_that_times_out_says_what_it_waited_for()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var (running, hold) = await HoldWriteAsync(cluster);
        WriteResult waiting;
        using (hold)
        {
            waiting = await WriteAsync(cluster, "CREATE TABLE never(a)", TimeSpan.FromSeconds(1.5));
        }

        var failure = waiting.Should().BeOfType<WriteResult.NotDone>().Which.Failure;
        failure.Code.Should().Be(FailureCode.Timeout);
        failure.Detail.Should().Contain("waiting for a write to this database that has run for").And.Contain("not executed");
        (await running).Should().BeOfType<WriteResult.Done>();
        (await WriteAsync(cluster, "CREATE TABLE never(a)", TimeSpan.FromMinutes(1))).Should().BeOfType<WriteResult.Done>();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_long_write_does_not_hold_back_the_earlier_ones_of_its_batch()
    {
        const string Endless = "WITH RECURSIVE c(n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM c) INSERT INTO w SELECT 'x', max(n) FROM c";

        // However slow the machine is, the two writes share a batch.
        var options = ScenarioCluster.Options;
        await using var cluster = await ScenarioCluster.StartAsync(_ =>
            options with
            {
                Writes = new() { BatchTimeMax = TimeSpan.FromMinutes(1) },
            }
        );
        var (running, hold) = await HoldWriteAsync(cluster);
        Task<WriteResult> quick,
            endless;
        using (hold)
        {
            quick = WriteAsync(cluster, "INSERT INTO w VALUES ('quick', 1)", TimeSpan.FromSeconds(9));
            endless = WriteAsync(cluster, Endless, TimeSpan.FromSeconds(10));
        }

        (await Task.WhenAll(running, quick)).Should().AllBeOfType<WriteResult.Done>();
        (await endless).Should().BeOfType<WriteResult.NotDone>();
        (await cluster.TokensAsync(1, isStrong: true)).Should().BeEquivalentTo("large", "quick");
    }

    private static Task<WriteResult> WriteAsync(ScenarioCluster cluster, string sql, TimeSpan timeout) =>
        cluster[0].Writes.WriteAsync(new() { Statements = [ScenarioCluster.Sql(sql)] }, timeout, null, default);

    /// <summary>Keeps the leader in the execution of a write. Its row is larger than SQLite's cache, so it writes to the file.</summary>
    private static async Task<(Task<WriteResult> Write, DiskFault Hold)> HoldWriteAsync(ScenarioCluster cluster)
    {
        await cluster.SettleAsync();
        var hold = DiskFault.Hold(cluster.FolderOf(0).DatabasePath("main") + "-wal", FaultyCall.Write);
        var write = WriteAsync(cluster, "INSERT INTO w VALUES ('large', zeroblob(6000000))", TimeSpan.FromMinutes(1));
        await cluster.UntilAsync(() => hold.HeldCount > 0, "the leader executes the write");
        return (write, hold);
    }
}
