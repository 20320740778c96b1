using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Transport;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.Lanes.LeadershipWindowTests;

namespace DistDb.Tests.Scenarios.Requests;

/// <summary>Forwarding writes to the leader and returning the results, with lost, duplicate and late messages.</summary>
public sealed class ForwardingTests
{
    [Scenario]
    public async Task Lost_forwarded_writes_are_sent_again()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var loss = cluster.Network.Drop(m => m.Message is ForwardedWrite);
        var write = cluster.InsertAsync(1, "x");
        await cluster.UntilAsync(() => loss.Count >= 2, "the write was lost twice");
        loss.Remove();
        Done(await write);
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Lost_queued_writes_are_not_overtaken(bool leaderChanges)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var loss = cluster.Network.Drop(m => m.Message is ForwardedWrite { Command.Statements: [{ Sql: var sql }] } && sql.Contains("'a'"));
        Task[] writes = [QueueAsync(cluster, "('a', 1)"), QueueAsync(cluster, "('b', 2)"), cluster.InsertAsync(2, "c")];
        await cluster.UntilAsync(() => loss.Count >= 3, "the write was lost three times");
        await cluster.ElectAsync(leaderChanges ? 1 : 0);
        loss.Remove();
        await Task.WhenAll(writes);
        var read = await cluster[2].QueryAsync("main", ScenarioCluster.Sql("SELECT token FROM w ORDER BY rowid"), true, default, default);
        read.Should().BeOfType<QueryResult.Done>().Which.Rows.Rows.Select(row => row[0].Text).Should().Equal("a", "b", "c");
    }

    [Scenario]
    public async Task Rejected_queued_writes_are_not_repeated_after_later_ones()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        Done(await QueueAsync(cluster, "('a', 1)"));
        var loss = cluster.Network.Drop(m => m.Message is WriteRefused);
        var rejected = QueueAsync(cluster, "('b', 1)");
        Done(
            await cluster[2]
                .Writes.QueueAsync(new() { Statements = [ScenarioCluster.Sql("DELETE FROM w")] }, ScenarioCluster.Options.RequestTimeout)
        );
        await cluster.ElectAsync(1);
        (await rejected).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.Conflict);
        (await cluster.TokensAsync(2, isStrong: true)).Should().BeEmpty();
        loss.Remove();
    }

    private static Task<WriteResult> QueueAsync(ScenarioCluster cluster, string row) =>
        cluster[2]
            .Writes.QueueAsync(
                new() { Statements = [ScenarioCluster.Sql($"INSERT INTO w(token, k) VALUES {row}")] },
                ScenarioCluster.Options.RequestTimeout
            );

    [Scenario]
    public async Task Duplicate_messages_have_no_effect()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        cluster.Network.Duplicate(_ => true);
        var writes = Enumerable.Range(0, 60).Select(i => cluster.InsertAsync(i % 3, $"x{i}", k: i % 50)).ToArray();
        var results = await Task.WhenAll(writes);
        results.Count(r => r is WriteResult.Done).Should().Be(50);
        results.OfType<WriteResult.NotDone>().Should().HaveCount(10).And.OnlyContain(r => r.Failure.Code == FailureCode.Constraint);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Forwarded_writes_for_an_earlier_term_are_ignored()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var late = cluster.Network.Hold(m => m.Message is ForwardedWrite && m.To == 0);
        var write = cluster.InsertAsync(2, "x");
        await cluster.UntilAsync(() => late.Count > 0, "the first copy is under way");
        await cluster.ElectAsync(1);
        Done(await write);
        late.Release();
        Done(await cluster.InsertAsync(2, "y"));
        await cluster.ElectAsync(0);
        late.Release();
        Done(await cluster.InsertAsync(2, "z"));
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Duplicates_of_applied_writes_are_ignored()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var copies = cluster.Network.Duplicate(m => m.Message is ForwardedWrite);
        Done(await cluster.InsertAsync(1, "x"));
        copies.Release();
        Done(await cluster.InsertAsync(1, "y"));
        copies.Release();
        Done(await cluster.InsertAsync(1, "z"));
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Lost_rejections_are_repeated_without_executing_the_write_again()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        Done(await cluster.InsertAsync(0, "first", k: 1));
        var loss = cluster.Network.Drop(m => m.Message is WriteRefused);
        var write = cluster.InsertAsync(1, "second", k: 1);
        await cluster.UntilAsync(() => loss.Count > 0, "the verdict was lost");

        // If the write were executed again, it would now succeed.
        await cluster[0].WriteAsync("main", [ScenarioCluster.Sql("UPDATE w SET k = NULL")], false, null, default);
        loss.Remove();
        Failed(await write).Code.Should().Be(FailureCode.Constraint);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Duplicate_rejections_affect_only_one_write()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        Done(await cluster.InsertAsync(0, "first", k: 1));
        var verdicts = cluster.Network.Duplicate(m => m.Message is WriteRefused);
        Failed(await cluster.InsertAsync(1, "second", k: 1)).Code.Should().Be(FailureCode.Constraint);
        verdicts.Release();
        Done(await cluster.InsertAsync(1, "third", k: 2));
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Rejections_for_a_previous_process_are_ignored()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        Done(await cluster.InsertAsync(0, "first", k: 1));
        var verdict = cluster.Network.Hold(m => m.Message is WriteRefused);
        _ = cluster.InsertAsync(1, "second", k: 1);
        await cluster.UntilAsync(() => verdict.Count > 0, "the verdict is under way");
        await cluster.CrashAsync(1);
        await cluster.StartAsync(1);
        await cluster.SettleAsync();

        // The new process also numbers its writes from 1, and the leader's term has not changed.
        var forwarded = cluster.Network.Hold(m => m.Message is ForwardedWrite);
        var write = cluster.InsertAsync(1, "third", k: 3);
        verdict.Release();
        forwarded.Release();
        Done(await write);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Writes_are_forwarded_to_a_new_leader_immediately()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ =>
            ScenarioCluster.Options with
            {
                Writes = ScenarioCluster.Options.Writes with { ResendInterval = TimeSpan.FromHours(1) },
            }
        );
        for (var round = 1; round <= 6; round++)
        {
            await cluster.ElectAsync(round % 3);
            Done(await cluster.InsertAsync((round + 1) % 3, $"x{round}"));
        }

        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Nodes_cannot_forward_writes_on_behalf_of_other_nodes()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var command = new WriteCommand
        {
            Id = new(0, 1, 1),
            Database = "main",
            Statements = [ScenarioCluster.Sql("CREATE TABLE stolen(a)")],
        };
        cluster.Network.Inject(new(1, 0, new ForwardedWrite(cluster[0].Monitor.View.Term, 1, 10_000, 0, command)));
        Done(await cluster.InsertAsync(1, "x"));
        (await cluster.UserTablesAsync(0)).Should().Equal("w");
        await cluster.CheckAsync();
    }
}
