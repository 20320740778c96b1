using System.Text;
using DistDb.Node.Api.Query;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>Writes with <c>"wait": false</c>.</summary>
[Collection(nameof(ApiTests))]
public sealed class QueuedWriteTests(ApiCluster api)
{
    private ProcessCluster Cluster => api.Cluster;

    [Fact]
    public async Task Queued_writes_are_accepted_at_once_and_executed_in_order()
    {
        (await Cluster.Master.ExecAsync("CREATE TABLE queued (id INTEGER PRIMARY KEY, at INTEGER)")).IsOk.Should().BeTrue();
        foreach (var node in Cluster.Nodes)
        {
            var ids = new List<string>();
            for (var i = 0; i < 200; i++)
            {
                var answer = await node.PostAsync(
                    $$"""{"command":"exec","query":"INSERT INTO queued (at) VALUES (?) RETURNING id","params":[{{i}}],"wait":false}"""
                );
                answer.Status.Should().BeOneOf(200, 202);
                if (answer.Status == 202)
                {
                    answer.Json.GetProperty("node").GetInt32().Should().Be(node.Id);
                    ids.Add(answer.Json.GetProperty("id").GetString()!);
                }
            }

            ids.Should().HaveCountGreaterThan(100, "most writes take longer than the response").And.OnlyHaveUniqueItems();
            var last = await ResultAsync(node, ids[^1]);
            last.RowsAffected.Should().Be(1);
            last.Json.TryGetProperty("rows", out _).Should().BeFalse("rows are not kept");
            (await node.QueryAsync("SELECT count(*), sum(at = (id - 1) % 200) FROM queued"))
                .Rows.Should()
                .Be($"[[{200 * (node.Id + 1)},{200 * (node.Id + 1)}]]");
        }
    }

    [Fact]
    public async Task Queued_writes_with_large_results_keep_their_order()
    {
        (await Cluster.Master.ExecAsync("CREATE TABLE queued_large (at)")).IsOk.Should().BeTrue();
        foreach (var node in Cluster.Nodes)
        {
            for (var i = 0; i < 20; i++)
            {
                var query = $"INSERT INTO queued_large VALUES ({(20 * node.Id) + i + 1}) RETURNING zeroblob({(i % 2 == 0 ? 50_000 : 1)})";
                await node.PostAsync($$"""{"command":"exec","query":"{{query}}","wait":false}""");
            }

            var last = await node.PostAsync(
                """{"command":"exec","transaction":[{"query":"SELECT count(*) FROM queued_large WHERE at = rowid"}]}"""
            );
            last.Json.GetProperty("results")[0].GetProperty("rows")[0][0].GetInt32().Should().Be(20 * (node.Id + 1));
        }
    }

    [Fact]
    public async Task Queued_writes_keep_their_order_if_the_leader_fails()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE queued (at)")).IsOk.Should().BeTrue();
        var leader = await cluster.FindLeaderAsync();
        var node = cluster.Nodes.First(n => n != leader);
        var count = 0;
        async Task QueueAsync() =>
            await node.PostAsync(
                $$"""{"command":"exec","query":"INSERT INTO queued VALUES ({{++count}})","id":"{{count}}","wait":false}"""
            );

        while (count < 20)
        {
            await QueueAsync();
        }

        leader.Kill();
        var unanswered = count + 1;
        do
        {
            await QueueAsync();
        } while ((await node.GetAsync($"/writes/{unanswered}")).Status == 202);

        await QueueAsync();
        await ResultAsync(node, $"{count}");
        var rows = await node.QueryAsync("SELECT at FROM queued ORDER BY rowid");
        rows.Json.GetProperty("rows").EnumerateArray().Select(row => row[0].GetInt32()).Should().BeInAscendingOrder().And.EndWith(count);
    }

    [Fact]
    public async Task Result_of_a_queued_write_is_the_response_that_it_would_have_had()
    {
        var node = Cluster[1];
        (await node.PostAsync("""{"command":"insert","table":"t","data":{"a":1},"id":"queued-duplicate","wait":false}"""))
            .Status.Should()
            .BeOneOf(202, 409);
        var refused = await ResultAsync(node, "queued-duplicate");
        (refused.Status, refused.Code).Should().Be((409, "constraint"));

        (
            await node.PostAsync(
                """
                {"command":"exec","id":"queued-two","wait":false,
                 "transaction":[{"query":"DELETE FROM t WHERE a = 77"},{"query":"SELECT 1"}]}
                """
            )
        ).Status.Should().BeOneOf(202, 200);
        (await ResultAsync(node, "queued-two")).Json.GetProperty("results").GetArrayLength().Should().Be(2);
        (await Cluster[2].GetAsync("/writes/queued-two")).Code.Should().Be("no_such_write", "only the other node accepted it");
    }

    [Fact]
    public async Task Databases_have_their_own_ids_and_results()
    {
        var node = Cluster.Master;
        (await node.ExecAsync("CREATE DATABASE queued_other")).IsOk.Should().BeTrue();
        await node.PostAsync("""{"command":"exec","query":"DELETE FROM t WHERE a = 77","id":"queued-same","wait":false}""");
        await node.PostAsync("""{"command":"exec","query":"DELETE FROM t","database":"queued_other","id":"queued-same","wait":false}""");
        (await ResultAsync(node, "queued-same?database=queued_other")).Code.Should().Be("sql_error");
        (await ResultAsync(node, "queued-same")).Status.Should().Be(200);
        (await node.GetAsync("/writes/queued-same?database=../x")).Code.Should().Be("bad_request");
        (await node.ExecAsync("DROP DATABASE queued_other")).IsOk.Should().BeTrue();
    }

    [Fact]
    public void Results_of_a_busy_database_do_not_displace_those_of_another()
    {
        var writes = new DetachedWrites(TimeProvider.System, resultsMax: 4);
        Add("quiet", "0");
        foreach (var id in Enumerable.Range(0, 10))
        {
            Add("busy", $"{id}");
        }

        writes.Find("quiet", "0").Should().NotBeNull();
        Enumerable.Range(0, 10).Where(id => writes.Find("busy", $"{id}") is not null).Should().Equal(7, 8, 9);

        // The results of many statements count as several.
        Add("busy", "large", statementCount: 10);
        Enumerable.Range(0, 10).Should().OnlyContain(id => writes.Find("busy", $"{id}") == null);
        writes.Find("busy", "large").Should().NotBeNull();
        writes.Find("quiet", "0").Should().NotBeNull();

        void Add(string database, string id, int statementCount = 0) =>
            writes.Add(
                id,
                QueryRequestParser.Parse(
                    Encoding.UTF8.GetBytes($$"""{"command":"exec","query":"DELETE FROM t","database":"{{database}}"}""")
                ),
                Task.FromResult<WriteResult>(
                    new WriteResult.Done(new(1), [.. Enumerable.Repeat(new StatementResult(0, 0, null), statementCount)])
                )
            );
    }

    [Theory]
    [InlineData("""{"command":"query","query":"SELECT 1","wait":false}""")]
    [InlineData("""{"command":"exec","query":"DELETE FROM t","wait":0}""")]
    public Task Invalid_requests_are_rejected_at_once(string body) =>
        api.ShouldRefuseAsync(() => Cluster.Master.PostAsync(body), 400, "bad_request");

    private async Task<Answer> ResultAsync(ProcessNode node, string id)
    {
        Answer? answer = null;
        await Cluster.WaitUntilAsync($"{id} is done", async () => (answer = await node.GetAsync($"/writes/{id}")).Status != 202);
        return answer!;
    }
}
