using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>SQLite extensions. Tests with a real one are in <c>tests/Ecosystem/libsql/vectors.mjs</c>.</summary>
public sealed class ExtensionTests : IAsyncLifetime
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-extensions-");

    public async ValueTask InitializeAsync() => await TestExtension.CompileAsync(_folder.FullName);

    public ValueTask DisposeAsync()
    {
        _folder.Delete(recursive: true);
        return ValueTask.CompletedTask;
    }

    [Fact]
    public async Task Writes_can_call_only_deterministic_functions()
    {
        await using var cluster = await ProcessCluster.StartAsync(nodeCount: 1, "--extensions", _folder.FullName);
        (await cluster.Master.ExecAsync("CREATE TABLE t (a DEFAULT (steady()), b)")).Status.Should().Be(200);
        (await cluster[1].ExecAsync("INSERT INTO t (b) VALUES (steady() + 1)")).Status.Should().Be(200);
        await cluster.ConvergeAsync();
        (await cluster.Master.QueryAsync("SELECT a, b, steady(), moody() FROM t")).Rows.Should().Be("[[42,43,42,42]]");

        (await cluster.Master.ExecAsync("CREATE TRIGGER tr AFTER UPDATE ON t BEGIN INSERT INTO t VALUES (moody(), 0); END"))
            .Status.Should()
            .BeOneOf(200, 403);
        foreach (var write in (string[])["INSERT INTO t (b) VALUES (moody())", "UPDATE t SET b = moody()"])
        {
            var refused = await cluster[1].ExecAsync(write);
            refused.Code.Should().Be("forbidden");
            refused.Detail.Should().StartWith("moody() is not available in writes");
        }

        (await cluster.Master.ExecAsync("CREATE TABLE defaults (a, b DEFAULT (moody()))")).Status.Should().Be(200);
        (await cluster[1].ExecAsync("INSERT INTO defaults VALUES (1, 2)")).Status.Should().Be(200);
        var unstable = await cluster[1].ExecAsync("INSERT INTO defaults (a) VALUES (1)");
        unstable.Code.Should().Be("forbidden", "SQLite does not ask the authorizer about column defaults");
        unstable.Detail.Should().StartWith("A column default calls a function");

        await cluster.ConvergeAsync();
    }

    [Fact]
    public async Task Unknown_virtual_tables_hide_their_shadow_tables_and_stop_a_dump()
    {
        await TestModule.CompileAsync(_folder.FullName);
        await using var cluster = await ProcessCluster.StartAsync(nodeCount: 0, "--extensions", _folder.FullName);
        (await cluster.Master.ExecAsync("CREATE VIRTUAL TABLE votes USING shadow_tally")).Status.Should().Be(200);
        var from = (await cluster.Master.ExecAsync("CREATE TABLE votes_labels (a)")).Index;
        (await cluster.Master.ExecAsync("INSERT INTO votes VALUES (1)")).Status.Should().Be(200);
        (await cluster.Master.ExecAsync("INSERT INTO votes_labels VALUES (1)")).Status.Should().Be(200);
        using var feed = await EventStream.OpenAsync(cluster.Master.Address, $"/changes?from={from}");
        (await feed.NextAsync())!.Value.Data.GetRawText().Should().Contain("votes_labels");

        var (exitCode, output) = await BashCommand.RunAsync(_folder.FullName, $"distdb shell --url {cluster.Master.Address} -c .dump");
        exitCode.Should().Be(1, output);
        output.Should().Contain("The table votes uses the module shadow_tally").And.NotContain("CREATE");
    }

    [Fact]
    public async Task Node_stops_repairing_itself_if_every_copy_is_bad_on_its_machine()
    {
        Dictionary<string, string> other = new() { [TestExtension.OtherMachine] = "1" };
        await using var cluster = ProcessCluster.Create(2, _ => ["--extensions", _folder.FullName], id => id == 2 ? other : []);

        // If node 2 were the leader, the two others would mark their files, and the database would get an alarm instead of a repair.
        await cluster.StartWithFollowerAsync(cluster[2]);
        await cluster.WaitUntilReadyAsync();
        (await cluster.FindLeaderAsync()).Id.Should().NotBe(2);

        // Only copies of confirmed files count, and the INSERT can start a repair before the nodes' own first comparison.
        // On a busy machine, a node can miss a comparison, or learn its result late.
        await cluster.WaitUntilAsync("every node knows that its files are confirmed", async () =>
            (await cluster.Master.VerifyAsync(repair: true)).IsOk
            && cluster.Nodes.All(node => node.Log.Contains("3 of 3 nodes have identical data", StringComparison.Ordinal))
        );
        foreach (var sql in (string[])["CREATE TABLE t (a)", "CREATE INDEX i ON t (steady(a))", "INSERT INTO t VALUES (steady())"])
        {
            var response = await cluster.Master.ExecAsync(sql);
            response.Status.Should().Be(200, "{0}\n{1}", response.Text, cluster.Logs);
        }

        await cluster.Master.VerifyAsync(repair: true);
        await cluster.WaitUntilAsync("the node gives up", () =>
            cluster[2].Log.Contains("stopped repairing itself", StringComparison.Ordinal)
        );
        (cluster[2].Log.Split("the copy is installed").Length - 1)
            .Should()
            .Be(3, "it gives up after three bad copies\n{0}", cluster[2].Log);
        (await cluster[2].GetAsync("/status")).Text.Should().Contain("3 copies in a row turned out to be bad");
        (await cluster[2].IsReadyAsync()).Should().BeFalse();
        (await cluster[1].ExecAsync("INSERT INTO t VALUES (1)")).Status.Should().Be(200);
    }

    [Fact]
    public async Task Nodes_with_other_extensions_are_rejected()
    {
        await using var cluster = await ProcessCluster.StartAsync(nodeCount: 0, "--extensions", _folder.FullName);
        var other = cluster.Add(1, "--join", cluster.Master.Address.AbsoluteUri);
        other.Start();
        await cluster.WaitUntilAsync("the node explains why", () =>
            other.Log.Contains("node 0 has the SQLite extensions numbers ", StringComparison.Ordinal)
        );
        (await other.StopAsync()).Should().Be(0);
        other.Start("--extensions", _folder.FullName);
        await cluster.WaitForMembersAsync("0 1");
    }

    [Fact]
    public async Task Folders_without_valid_extensions_are_rejected()
    {
        await using var cluster = ProcessCluster.Create(0, _ => []);
        foreach (
            var (file, problem) in ((string?, string)[])
                [(null, "contains no SQLite extensions"), ("broken.so", "cannot load the extension")]
        )
        {
            var folder = _folder.CreateSubdirectory(file ?? "empty");
            if (file is not null)
            {
                await File.WriteAllTextAsync(Path.Combine(folder.FullName, file), "no library");
            }

            cluster.Master.Start("--extensions", folder.FullName);
            (await cluster.Master.WaitForExitAsync()).Should().Be(2);
            cluster.Master.Current().Should().Contain(problem);
        }
    }
}
