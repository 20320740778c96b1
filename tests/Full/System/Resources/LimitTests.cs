using System.Diagnostics;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Resources;

/// <summary>Requests that time out, and a cluster without a majority.</summary>
public sealed class LimitTests(ITestOutputHelper output) : IAsyncLifetime
{
    private const string Endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";

    private ProcessCluster _cluster = null!;

    public async ValueTask InitializeAsync()
    {
        _cluster = await ProcessCluster.StartAsync(2, "--timeout", "2s");
        await MustSucceedAsync(() => _cluster.Master.ExecAsync("CREATE TABLE IF NOT EXISTS t (a)"));
        await MustSucceedAsync(() => _cluster.Master.ExecAsync("INSERT INTO t VALUES (0)"));
        await _cluster.ConvergeAsync();
    }

    public async ValueTask DisposeAsync()
    {
        output.WriteLine(_cluster.Logs);
        await _cluster.DisposeAsync();
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Endless_statements_are_stopped_without_affecting_the_cluster()
    {
        var before = await _cluster.ConvergeAsync();
        var leader = await _cluster.FindLeaderAsync();
        var follower = _cluster.Nodes.First(n => n != leader);
        Func<Task<Answer>>[] requests =
        [
            () => leader.QueryAsync($"{Endless} SELECT count(*) FROM n"),
            () => follower.QueryAsync($"{Endless} SELECT i FROM n WHERE i < 0"),
            () => follower.PostAsync($$"""{"command":"query","query":"{{Endless}} SELECT max(i) FROM n","consistency":"strong"}"""),
            () => leader.ExecAsync($"{Endless} INSERT INTO t SELECT i FROM n WHERE i < 0"),
            () => follower.ExecAsync($"INSERT INTO t {Endless} SELECT i FROM n WHERE i < 0"),
            () =>
                follower.PostAsync(
                    $$"""{"command":"exec","transaction":[{"query":"INSERT INTO t VALUES (1)"},{"query":"{{Endless}} DELETE FROM t WHERE a IN (SELECT i FROM n WHERE i < 0)"}]}"""
                ),
        ];
        foreach (var request in requests)
        {
            ShouldBe(await request(), 408, "timeout");
            (await _cluster.ConvergeAsync()).Should().Be(before, "what was stopped leaves nothing");
        }

        // Send all of them concurrently, several times.
        var answers = await Task.WhenAll(Enumerable.Range(0, 10).SelectMany(_ => requests.Select(r => r())));
        answers.Should().OnlyContain(a => a.Code == "timeout" || a.Code == "overloaded" || a.Code == "no_quorum");
        (await _cluster.ConvergeAsync()).Should().Be(before);
        foreach (var node in _cluster.Nodes)
        {
            await MustSucceedAsync(() => node.ExecAsync("INSERT INTO t VALUES (1)"));
            await MustSucceedAsync(() => node.QueryAsync("SELECT count(*) FROM t"));
        }

        await _cluster.ConvergeAsync();
    }

    [Theory]
    [InlineData(false, Traits = ["Suite", "large"])]
    [InlineData(true)]
    public async Task A_command_can_ask_for_more_than_the_default_time(bool isInTransaction)
    {
        var leader = await _cluster.FindLeaderAsync();
        await using var connection = new DistDb.Data.DistDbConnection($"Servers={_cluster.Nodes.First(n => n != leader).Address}");
        await connection.OpenAsync();
        await using var transaction = isInTransaction ? await connection.BeginTransactionAsync() : null;
        await using var command = connection.CreateCommand();
        command.CommandText = $"INSERT INTO t {Endless} SELECT i FROM n WHERE i < 0";
        command.CommandTimeout = 3;
        var started = Stopwatch.GetTimestamp();

        await command.Awaiting(c => c.ExecuteNonQueryAsync()).Should().ThrowAsync<DistDb.Data.DistDbException>();

        Stopwatch.GetElapsedTime(started).TotalSeconds.Should().BeGreaterThan(2.5);
    }

    [Fact]
    public async Task Read_waiting_for_a_future_index_times_out()
    {
        var answer = await _cluster[1].PostAsync("""{"command":"query","query":"SELECT 1","min_index":9223372036854775807}""");
        ShouldBe(answer, 408, "timeout");
        answer.Detail.Should().Contain("9223372036854775807");
    }

    [Fact]
    public async Task Reads_work_without_a_majority_and_writes_are_rejected()
    {
        var leader = await _cluster.FindLeaderAsync();
        var survivor = _cluster.Nodes.First(n => n != leader);
        var others = _cluster.Nodes.Where(n => n != survivor).ToList();
        others.ForEach(n => n.Kill());
        await _cluster.WaitUntilAsync("the survivor knows that it is alone", async () => !await survivor.IsReadyAsync());

        var write = await survivor.ExecAsync("INSERT INTO t VALUES (1)");
        ShouldBe(write, 503, "no_quorum");
        others.Should().OnlyContain(n => write.Detail.Contains($"node {n.Id}"), "the missing nodes are named");
        var strong = await survivor.PostAsync("""{"command":"query","query":"SELECT count(*) FROM t","consistency":"strong"}""");
        ShouldBe(strong, 503, "no_quorum");
        (await survivor.LocalQueryAsync("SELECT count(*) FROM t")).Scalar.GetInt32().Should().Be(1);
        (await survivor.GetAsync("/health/live")).Status.Should().Be(200);

        others.ForEach(n => n.Start());
        await _cluster.WaitUntilReadyAsync();
        await MustSucceedAsync(() => survivor.ExecAsync("INSERT INTO t VALUES (2)"));
        await _cluster.ConvergeAsync();
        (await survivor.QueryAsync("SELECT a FROM t")).Rows.Should().Be("[[0],[2]]", "what was refused is not done");
    }

    [Fact]
    public async Task Write_with_an_unknown_outcome_is_applied_once_when_retried()
    {
        var leader = await _cluster.FindLeaderAsync();
        var others = _cluster.Nodes.Where(n => n != leader).ToList();
        others.ForEach(n => n.Kill());
        const string Sql = "UPDATE t SET a = a + 1";
        var answer = await leader.ExecOnceAsync("the one", Sql);
        if (answer.Code != "no_quorum")
        {
            ShouldBe(answer, 504, "outcome_unknown");
            answer.Json.GetProperty("id").GetString().Should().Be("the one");
        }

        others.ForEach(n => n.Start());
        await _cluster.WaitUntilReadyAsync();
        foreach (var node in _cluster.Nodes)
        {
            await MustSucceedAsync(() => node.ExecOnceAsync("the one", Sql));
        }

        await _cluster.ConvergeAsync();
        (await leader.QueryAsync("SELECT a FROM t")).Rows.Should().Be("[[1]]");
    }

    private static void ShouldBe(Answer answer, int status, string code)
    {
        answer.Code.Should().Be(code, answer.Text);
        answer.Status.Should().Be(status);
        answer.Text.Should().NotContain("   at ");
    }

    /// <summary>Retries a request until it succeeds, because the timeout is too short for a slow machine.</summary>
    private Task MustSucceedAsync(Func<Task<Answer>> send) =>
        _cluster.WaitUntilAsync("a request succeeds", async () => (await send()).IsOk);
}
