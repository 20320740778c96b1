using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Transport;

namespace DistDb.Tests.Scenarios.Master;

/// <summary><c>CREATE DATABASE ... TEMPLATE</c>.</summary>
public sealed class TemplateTests
{
    /// <summary>It may change the schema on every node.</summary>
    private static readonly Caller _application = new(ClientAddress.Application, null);

    [Scenario]
    public async Task A_copy_made_by_a_follower_has_one_moment_of_a_template_that_is_being_written()
    {
        await using var cluster = await StartAsync();
        var copying = CopyAsync(cluster, 1, "copy");
        var transfers = 0;
        for (; !copying.IsCompleted; transfers++)
        {
            await DoAsync(cluster, "UPDATE debit SET amount = amount + 1", "UPDATE credit SET amount = amount + 1");
        }

        (await copying).Should().BeOfType<WriteResult.Done>();
        transfers.Should().BeGreaterThan(1, "the template takes writes during the copy");
        await cluster.SettleAsync();
        for (var node = 0; node < cluster.Size; node++)
        {
            using var copy = Connection.OpenReader(cluster.CopyDatabase(cluster[node], "copy"));
            copy.ReadTexts("SELECT debit.amount - credit.amount FROM debit, credit").Should().Equal("0");
            cluster[node].Databases.HasForeignKeys("copy").Should().BeFalse("the template does not enforce them");
        }

        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [InlineData("fts3(body)")]
    [InlineData("fts4(body)")]
    [InlineData("fts5(body)")]
    [InlineData("fts5(body, content='', contentless_delete=1)")]
    public async Task A_copy_has_no_words_of_rows_that_were_deleted_from_a_full_text_index(string module)
    {
        await using var cluster = await StartAsync();
        await DoAsync(cluster, $"CREATE VIRTUAL TABLE docs USING {module}");
        await DoAsync(cluster, "INSERT INTO docs(rowid, body) VALUES (1, 'confidential'), (2, 'welcome')");
        await DoAsync(cluster, "DELETE FROM docs WHERE rowid = 1");

        (await CopyAsync(cluster, 0, "copy")).Should().BeOfType<WriteResult.Done>();

        await cluster.SettleAsync();
        var path = cluster.CopyDatabase(cluster[0], "copy");
        File.ReadAllBytes(path).AsSpan().IndexOf("confidential"u8).Should().Be(-1);
        using var copy = Connection.OpenReader(path);
        copy.ReadTexts("SELECT rowid FROM docs WHERE docs MATCH 'welcome'").Should().Equal("2");
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Of_concurrent_copies_with_one_name_one_is_made_and_its_id_can_be_repeated()
    {
        await using var cluster = await StartAsync();

        var results = await Task.WhenAll(CopyAsync(cluster, 1, "copy", id: "0"), CopyAsync(cluster, 2, "copy", id: "1"));

        var done = results.OfType<WriteResult.Done>().Should().ContainSingle().Subject;
        results.OfType<WriteResult.NotDone>().Single().Failure.Detail.Should().Contain("already exists");
        var repeated = await CopyAsync(cluster, 0, "copy", id: $"{Array.IndexOf(results, done)}");
        repeated.Should().BeOfType<WriteResult.Done>().Which.Index.Should().Be(done.Index);
        (await CopyAsync(cluster, 2, "copy", ifNotExists: true)).Should().BeOfType<WriteResult.Done>();
        await cluster.UntilAsync(() => StagedFiles(cluster).Length == 0, "the other copy is dropped", TimeSpan.FromMinutes(2));
        await cluster.CheckAsync();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_copy_whose_node_crashes_creates_nothing_and_leaves_nothing()
    {
        await using var cluster = await StartAsync();
        await DoAsync(cluster, "CREATE TABLE filler AS SELECT zeroblob(8000000)");

        // Otherwise the copy could be complete before the crash.
        cluster.Network.Drop(letter => letter is { From: 1, Message: ForwardedWrite { Command.Operation: LoadDatabaseOperation } });
        _ = CopyAsync(cluster, 1, "copy");
        await cluster.UntilAsync(() => StagedFiles(cluster).Length > 0, "the copy is being replicated");
        await cluster.CrashAsync(1);

        await cluster.UntilAsync(() => StagedFiles(cluster).Length == 0, "the master drops it", TimeSpan.FromMinutes(2));
        cluster[0].Databases.Names.Should().NotContain("copy");
        (await CopyAsync(cluster, 2, "copy")).Should().BeOfType<WriteResult.Done>();
    }

    private static string[] StagedFiles(ScenarioCluster cluster) => Directory.GetFiles(cluster.FolderOf(0).DatabasesPath, "*staging*.db");

    private static async Task<ScenarioCluster> StartAsync()
    {
        var cluster = await ScenarioCluster.StartAsync();
        var create = new CreateDatabaseOperation("shop", IfNotExists: false, ForeignKeys: false);
        (await cluster[0].Writes.SubmitAsync(create, Caller.Node, default)).Should().BeOfType<WriteResult.Done>();
        await DoAsync(cluster, "CREATE TABLE debit AS SELECT 0 AS amount", "CREATE TABLE credit AS SELECT 0 AS amount");
        return cluster;
    }

    private static async Task DoAsync(ScenarioCluster cluster, params string[] statements)
    {
        var write = new WriteCommand
        {
            Database = "shop",
            Statements = [.. statements.Select(sql => ScenarioCluster.Sql(sql))],
            IsTransaction = true,
        };
        (await cluster[0].Writes.WriteAsync(write, cluster[0].Timeouts.Default, memory: null, default))
            .Should()
            .BeOfType<WriteResult.Done>();
    }

    private static Task<WriteResult> CopyAsync(
        ScenarioCluster cluster,
        int node,
        string name,
        string? id = null,
        bool ifNotExists = false
    ) =>
        cluster[node]
            .Templates.CopyAsync(
                new(name, "shop", ifNotExists),
                new() { Caller = _application, IdempotencyKey = id },
                TimeSpan.FromSeconds(30),
                default
            );
}
