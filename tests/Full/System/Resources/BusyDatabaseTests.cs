using System.Text.Json;
using DistDb.Node.Backups.Archive;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Resources;

/// <summary>The slow writes of one database delay neither the start nor the stop of a node.</summary>
public sealed class BusyDatabaseTests : IDisposable
{
    private static readonly Dictionary<string, string> _slow = new() { [TestExtension.OtherMachine] = "1" };

    private readonly string _folder = Directory.CreateTempSubdirectory("distdb-busy-").FullName;

    private string Extensions => Path.Combine(_folder, "extensions");

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [InlineData(300, 1000)]
    [InlineData(2500, 100)]
    public async Task Follower_becomes_ready_although_one_database_needs_minutes_to_catch_up(int count, int milliseconds)
    {
        await TestExtension.CompileAsync(Extensions);
        await using var cluster = ProcessCluster.Create(2, _ => ["--extensions", Extensions], id => id == 2 ? _slow : []);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        await RunAsync(cluster.Master, "main", "CREATE DATABASE busy");
        await RunAsync(cluster.Master, "busy", "CREATE TABLE t AS SELECT 0 AS n");
        (await cluster[2].StopAsync()).Should().Be(0);
        for (var i = 0; i < count; i++)
        {
            await RunAsync(cluster.Master, "busy", $"UPDATE t SET n = n + 1 WHERE nap({milliseconds}) IS NULL");
        }

        await RunAsync(cluster.Master, "main", "CREATE TABLE t AS SELECT 'meanwhile' AS a");
        cluster[2].Start();

        await cluster.WaitUntilAsync("it is ready", cluster[2].IsReadyAsync);
        (await cluster[2].LocalQueryAsync("SELECT a FROM t")).Rows.Should().Be("""[["meanwhile"]]""");
        var old = await cluster[2].PostAsync("""{"command":"query","database":"busy","query":"SELECT n FROM t","timeout_ms":200}""");
        old.Code.Should().Be("timeout", "a ready node does not return data from before its start");
    }

    [Fact]
    public async Task Stop_ends_at_its_limit_within_a_slow_function_and_archives_the_earlier_writes()
    {
        await TestExtension.CompileAsync(Extensions);
        var archive = Path.Combine(_folder, "archive");
        string[] options = ["--extensions", Extensions, "--archive", archive, "--archive-every", "1h", "--drain-timeout", "1s"];
        await using var cluster = ProcessCluster.Create(0, _ => options, _ => _slow);
        var node = cluster.Master;
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        await Wait.UntilAsync("the archive has begun", () => Directory.Exists(archive) && ArchiveSegment.List(archive).Any());
        var index = (await RunAsync(node, "main", "CREATE TABLE t AS SELECT 1 AS n")).Json.GetProperty("index").GetInt64();
        var stuck = node.ExecAsync("UPDATE t SET n = nap(600000)");
        await Wait.UntilAsync("it runs", async () => (await node.GetAsync("/activity")).Text.Contains("nap(", StringComparison.Ordinal));
        await Wait.UntilAsync("it blocks others", async () =>
            !(await node.PostAsync("""{"command":"exec","query":"DELETE FROM t WHERE 0","timeout_ms":200}""")).IsOk
        );

        (await node.StopAsync()).Should().Be(0);

        (await stuck).IsOk.Should().BeFalse();
        node.Log.Should().Contain("did not stop in time");
        ArchiveSegment.List(archive).Max(segment => segment.Last.Value).Should().BeGreaterThanOrEqualTo(index);
        await cluster.RestartAsync(node);
        (await node.QueryAsync("SELECT n FROM t")).Rows.Should().Be("[[1]]");
    }

    [Fact]
    public async Task Removed_node_reports_it_and_fails_although_it_is_within_a_slow_function()
    {
        await TestExtension.CompileAsync(Extensions);
        string[] options = ["--extensions", Extensions, "--drain-timeout", "1s"];
        await using var cluster = ProcessCluster.Create(2, _ => options, id => id == 2 ? _slow : []);
        await cluster.StartWithFollowerAsync(cluster[2]);
        await RunAsync(cluster.Master, "main", "CREATE TABLE t AS SELECT nap(600000) AS n");
        await cluster.WaitUntilAsync("it is stuck", async () =>
            (await cluster[2].PostAsync("""{"command":"query","query":"SELECT 1","consistency":"strong","timeout_ms":500}""")).Code
            == "timeout"
        );

        await cluster.RemoveAsync(cluster.Master, 2);

        (await cluster[2].WaitForExitAsync()).Should().Be(1);
        cluster[2].Log.Should().Contain("was removed from this cluster");
    }

    private static async Task<Answer> RunAsync(ProcessNode node, string database, string query)
    {
        var answer = await node.PostAsync(
            JsonSerializer.Serialize(
                new
                {
                    command = "exec",
                    database,
                    query,
                }
            )
        );
        answer.IsOk.Should().BeTrue(answer.Text);
        return answer;
    }
}
