using System.Text.Json;
using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Tools;

/// <summary><c>distdb changes</c> with its output piped to another program.</summary>
public sealed class ChangesToolTests : IAsyncDisposable
{
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(60);

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-changes-");
    private ProcessCluster _cluster = null!;

    public async ValueTask DisposeAsync()
    {
        await (_cluster?.DisposeAsync() ?? default);
        _folder.Delete(recursive: true);
    }

    [Fact]
    public async Task Changes_are_printed_once_despite_a_node_failure_until_the_database_is_dropped()
    {
        _cluster = await ProcessCluster.StartAsync();
        (await _cluster.Master.PostAsync("""{"command":"create_db","database":"x"}""")).IsOk.Should().BeTrue();
        await ExecAsync("CREATE TABLE a (id INTEGER PRIMARY KEY, v TEXT)");
        await ExecAsync("CREATE TABLE b (id INTEGER PRIMARY KEY)");
        await _cluster.ConvergeAsync();
        using var tool = Start("--url", $"{_cluster[2].Address}", "--database", "x", "--table", "a");
        await _cluster.WaitUntilAsync("it follows", () =>
            Task.FromResult(tool.Errors.Contains("showing changes after entry", StringComparison.Ordinal))
        );
        await ExecAsync("INSERT INTO a VALUES (1, 'one'), (2, 'two')");
        await ExecAsync("INSERT INTO b VALUES (1)");
        await _cluster.WaitUntilAsync("both rows are printed", () => Task.FromResult(Rows(tool).Count == 2));

        _cluster[2].Kill();
        await _cluster.WaitUntilAsync("a row is written elsewhere", async () =>
            (await _cluster.Master.PostAsync(Body("INSERT OR REPLACE INTO a VALUES (3, NULL)", id: "3"))).IsOk
        );
        await _cluster.WaitUntilAsync("it goes on at another node", () => Task.FromResult(Rows(tool).Count == 3));
        Rows(tool).Should().Equal("""{"id":1,"v":"one"}""", """{"id":2,"v":"two"}""", """{"id":3,"v":null}""");
        tool.Output.Should().MatchRegex("\"event_id\":\"[0-9]+@[0-9a-f]{8}\"");

        await _cluster.WaitUntilAsync("the database is dropped", async () =>
            (await _cluster.Master.PostAsync("""{"command":"drop_db","database":"x","id":"drop"}""")).IsOk
        );
        (await tool.WaitForExitAsync(_timeout)).Should().Be(ExitCode.Failure);
        tool.Errors.Should().Contain("the database \"x\" was dropped.");
        Rows(tool).Should().HaveCount(3);
    }

    [Fact]
    public async Task No_change_is_skipped_after_any_line_and_a_purge_removes_deleted_values()
    {
        _cluster = await ProcessCluster.StartAsync(0);
        (await _cluster.Master.PostAsync("""{"command":"create_db","database":"x"}""")).IsOk.Should().BeTrue();
        await ExecAsync("CREATE TABLE o (id INTEGER PRIMARY KEY)");
        string[] options = ["--url", $"{_cluster.Master.Address}", "--database", "x"];
        using var first = Start(options);
        await _cluster.WaitUntilAsync("it follows", () => first.Errors.Contains("showing changes", StringComparison.Ordinal));
        await ExecAsync("INSERT INTO o VALUES (1), (2), (3)");
        await ExecAsync("INSERT INTO o VALUES (4)");
        await _cluster.WaitUntilAsync("all rows are printed", () => Rows(first).Count == 4);
        var lines = first.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries);
        var ids = Array.ConvertAll(lines, line => JsonElement.Parse(line).GetProperty("event_id").GetString()!);

        foreach (var (line, repeatedFrom) in ((int, int)[])[(0, 0), (1, 0), (2, 3)])
        {
            using var next = Start([.. options, "--from", ids[line]]);
            await _cluster.WaitUntilAsync("it has caught up", () => next.Output.Contains(lines[^1], StringComparison.Ordinal));
            Rows(next).Should().Equal(Rows(first)[repeatedFrom..]);
        }

        using var purge = Start([.. options, "--purge"]);
        (await purge.WaitForExitAsync(_timeout)).Should().Be(ExitCode.Success, purge.Errors);
        (await _cluster.Master.GetAsync($"/changes?database=x&from={ids[0]}")).Code.Should().Be("changes_gone");
        await ExecAsync("INSERT INTO o VALUES (5)");
        await _cluster.WaitUntilAsync("a client that was up to date continues", () => Rows(first).Count == 5);
    }

    /// <summary>Follows "Erase a value everywhere" in docs/security.md.</summary>
    [Fact]
    [Trait("Suite", "large")]
    public async Task Documented_steps_erase_a_value_from_the_files_of_all_nodes()
    {
        _cluster = await ProcessCluster.StartAsync();
        (await _cluster.Master.PostAsync("""{"command":"create_db","database":"x"}""")).IsOk.Should().BeTrue();
        await ExecAsync("CREATE VIRTUAL TABLE docs USING fts5(a)");
        await ExecAsync("INSERT INTO docs VALUES ('topsecret'), ('kept')");
        await ExecAsync("DELETE FROM docs WHERE rowid = 1");
        await ExecAsync("INSERT INTO docs(docs) VALUES ('optimize')");
        using var purge = Start("--url", $"{_cluster.Master.Address}", "--database", "x", "--purge");
        (await purge.WaitForExitAsync(_timeout)).Should().Be(ExitCode.Success, purge.Errors);

        await RestartAllAsync("--history-age", "1s", "--log-tail", "1");
        await _cluster.WaitUntilAsync("the history has expired", async () =>
        {
            await ExecAsync("DELETE FROM docs WHERE 0");
            return await _cluster.Master.GetAsync("/history?contains=topsecret") is { IsOk: true } rows && !rows.Text.Contains("topsecret");
        });
        await _cluster.WriteBeyondLogTailAsync(3, _ => ExecAsync("DELETE FROM docs WHERE 0"));
        await RestartAllAsync("--rebuild");

        foreach (var node in _cluster.Nodes)
        {
            await node.StopAsync();
            Directory.Delete(Path.Combine(node.Folder, "quarantine"), recursive: true);
            FileSearch.Containing(node.Folder, "topsecret").Should().BeEmpty();
        }

        async Task RestartAllAsync(params string[] options)
        {
            foreach (var node in _cluster.Nodes)
            {
                await node.StopAsync();
                node.Start(options);
                await _cluster.WaitUntilReadyAsync();
                await _cluster.WaitForMembersAsync("0 1 2");
            }
        }
    }

    [Theory]
    [InlineData("--purge", "--table=a", "neither")]
    [InlineData("--purge", "--database=nosuch", "nosuch")]
    [InlineData("--from", "nowhere", "from")]
    [InlineData("--database", "nosuch", "nosuch")]
    [InlineData("--from", "999999", "999999")]
    [InlineData("--from", "1@nothing", "event id")]
    [InlineData("--from", "1@00000000", "another cluster")]
    public async Task Invalid_change_feed_requests_are_rejected(string option, string value, string named)
    {
        _cluster = await ProcessCluster.StartAsync(0);
        using var tool = Start("--url", $"{_cluster.Master.Address}", option, value);
        (await tool.WaitForExitAsync(_timeout)).Should().NotBe(0, tool.Output);
        tool.Errors.Should().Contain(named).And.NotContain("   at ");
        tool.Output.Should().BeEmpty();
    }

    private static string Body(string query, string id) =>
        JsonSerializer.Serialize(
            new
            {
                command = "exec",
                database = "x",
                query,
                id,
            }
        );

    /// <summary>The values in each printed line.</summary>
    private static List<string> Rows(DistDbProcess tool) =>
        [
            .. tool
                .Output.Split('\n', StringSplitOptions.RemoveEmptyEntries)
                .Select(line => JsonElement.Parse(line).GetProperty("values").GetRawText()),
        ];

    private async Task ExecAsync(string sql) =>
        (await _cluster.Master.PostAsync(Body(sql, Guid.NewGuid().ToString()))).IsOk.Should().BeTrue();

    private DistDbProcess Start(params string[] arguments) =>
        DistDbProcess.Start(_folder.FullName, new Dictionary<string, string>(), ["changes", .. arguments]);
}
