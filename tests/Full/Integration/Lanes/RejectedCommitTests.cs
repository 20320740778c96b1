using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Tests.Scenarios;
using DistDb.Tests.Support;

namespace DistDb.Tests.Integration.Lanes;

/// <summary>An extension can fail during the commit, when the entry is already in the log.</summary>
public sealed class RejectedCommitTests : IAsyncLifetime
{
    private readonly DirectoryInfo _extensions = Directory.CreateTempSubdirectory("distdb-module-");

    public async ValueTask InitializeAsync() => await TestModule.CompileAsync(_extensions.FullName);

    public ValueTask DisposeAsync()
    {
        _extensions.Delete(recursive: true);
        return ValueTask.CompletedTask;
    }

    [ScenarioTheory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task Commits_rejected_by_SQLite_on_all_nodes_undo_only_writes_to_that_database(int size)
    {
        await using var cluster = await ScenarioCluster.StartAsync(
            _ => ScenarioCluster.Options with { Raft = new(), Maintenance = new() },
            size,
            new() { Extensions = SqliteExtensions.Read(_extensions.FullName) }
        );
        int[] nodes = [.. Enumerable.Range(0, size)];
        await DoAsync("CREATE VIRTUAL TABLE f USING tally");
        (await WriteAsync("INSERT INTO f VALUES (-1)"))
            .Should()
            .BeOfType<WriteResult.NotDone>()
            .Which.Failure.Should()
            .Match<Failure>(failure => failure.Code == FailureCode.OutcomeUnknown && failure.Detail.Contains("rejected the commit"));

        await cluster.UntilAsync(
            () => nodes.All(node => cluster[node].Monitor.View.Repair == null),
            "the nodes agree on what the entry does"
        );
        (await cluster.InsertAsync(size - 1, "after")).Should().BeOfType<WriteResult.Done>();
        await DoAsync("INSERT INTO f VALUES (1)");

        // After the schema was read again, DROP destroys a second instance of the table, and the first one still takes part in the commit.
        string[] dropping = ["INSERT INTO f VALUES (-1)", "CREATE TABLE x(a)", "DROP TABLE f"];
        (await cluster[0].WriteAsync("main", [.. dropping.Select(sql => ScenarioCluster.Sql(sql))], true, null, default))
            .Should()
            .BeOfType<WriteResult.NotDone>()
            .Which.Failure.Detail.Should()
            .Contain("rejected the commit");
        await cluster.UntilAsync(() => nodes.All(node => cluster[node].Monitor.View.Repair == null), "the nodes agree again");
        await cluster.CheckAsync();
        cluster.Messages.Should().NotContain(message => message.Contains("Alarm"));
        nodes.SelectMany(cluster.QuarantineFiles).Should().BeEmpty();

        async Task DoAsync(string sql) => (await WriteAsync(sql)).Should().BeOfType<WriteResult.Done>();
        Task<WriteResult> WriteAsync(string sql) => cluster[0].WriteAsync("main", [ScenarioCluster.Sql(sql)], false, null, default);
    }

    [ScenarioTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Replaying_a_confirmed_rejection_raises_no_alarm(bool joins)
    {
        await using var cluster = await ScenarioCluster.StartAsync(
            _ => ScenarioCluster.Options with { Raft = joins ? new() : ScenarioCluster.Options.Raft },
            joins ? 1 : 2,
            new() { Extensions = SqliteExtensions.Read(_extensions.FullName) }
        );
        await TenantCluster.DoAsync(cluster, 0, "main", "CREATE VIRTUAL TABLE f USING tally");
        await cluster[0].WriteAsync("main", [ScenarioCluster.Sql("INSERT INTO f VALUES (-1)")], false, null, default);
        await Task.Delay(TimeSpan.FromSeconds(5), cluster.Time);
        (await cluster.InsertAsync(0, "after")).Should().BeOfType<WriteResult.Done>();

        if (joins)
        {
            await cluster.JoinAsync(1);
        }
        else
        {
            await cluster.StopAsync(1);
            cluster.WipeDatabase(1);
            await cluster.StartAsync(1);
        }

        await Task.Delay(TimeSpan.FromSeconds(30), cluster.Time);
        cluster[0].Monitor.View.Alarms.Should().BeEmpty();
    }
}
