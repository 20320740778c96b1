using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;

namespace DistDb.Tests.Scenarios.Master;

/// <summary>The steps by which a new cluster gets the databases of a backup.</summary>
public sealed class ClusterPhaseTests : IDisposable
{
    private readonly DirectoryInfo _files = Directory.CreateTempSubdirectory("distdb-phase-");
    private TokenSet _tokens = TokenSet.Empty;

    public void Dispose() => _files.Delete(recursive: true);

    [Scenario]
    public async Task A_node_that_has_never_been_ready_logs_the_reason()
    {
        await using var cluster = await ScenarioCluster.FormAsync(_ => ScenarioCluster.Options with { StartsFromBackup = true });

        await cluster.UntilAsync(
            () => cluster.Messages.Count(message => message.StartsWith("This node is not ready", StringComparison.Ordinal)) == cluster.Size,
            "each node has logged that it is not ready"
        );

        cluster.Messages.Should().ContainMatch("This node is not ready: This node is waiting for the cluster's data (--restore-from)*");
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Partial_restore_is_hidden_after_a_crash_and_a_complete_one_cannot_be_repeated()
    {
        await using var cluster = await ScenarioCluster.FormAsync(_ => ScenarioCluster.Options with { StartsFromBackup = true });
        await FluentActions.Awaiting(() => LoadAsync(cluster, "main", "first", "missing")).Should().ThrowAsync<FileNotFoundException>();
        for (var node = 0; node < cluster.Size; node++)
        {
            await cluster.CrashAsync(node);
            await cluster.StartAsync(node);
        }

        await cluster.ElectAsync(0);
        await cluster.UntilAsync(() => cluster[1].Readiness.IsUpToDate && cluster[0].Readiness.IsUpToDate, "the nodes have caught up");
        cluster[1].Databases.Names.Should().Contain("first");
        cluster[1].Readiness.IsReady.Should().BeFalse();
        (await cluster.InsertAsync(1, "early"))
            .Should()
            .BeOfType<WriteResult.NotDone>()
            .Which.Failure.Code.Should()
            .Be(FailureCode.NotReady);
        (await cluster[1].Backups.BackUpAsync("main", isStrong: true, _files.FullName, default))
            .Failure!.Code.Should()
            .Be(FailureCode.NotReady);

        (await LoadAsync(cluster, "main", "second")).Should().BeNull();
        await cluster.UntilAsync(() => cluster[1].Readiness.IsReady, "the restore is complete");
        (await cluster.InsertAsync(1, "kept")).Should().BeOfType<WriteResult.Done>();

        (await LoadAsync(cluster, "main"))!.Code.Should().Be(FailureCode.Conflict);
        cluster[0].Databases.Names.Should().Equal("history_query", "main", "second");
        (await cluster.TokensAsync(0, isStrong: true)).Should().Equal("kept");
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Tokens_of_a_backup_come_with_its_last_step_and_replace_none_of_the_new_cluster()
    {
        await using var cluster = await ScenarioCluster.FormAsync(_ => ScenarioCluster.Options with { StartsFromBackup = true });
        await cluster.UntilAsync(() => cluster[0].Readiness.IsUpToDate, "the master has caught up");
        var first = new CreateTokenOperation("initial", TokenRole.Admin, [], null, Token("initial", 1).Hash, MustBeFirst: true);
        (await cluster[0].Writes.SubmitAsync(first, Caller.Node, default)).Should().BeOfType<WriteResult.Done>();
        _tokens = TokenSet.Empty.With(Token("of_first_attempt", 9));
        await FluentActions.Awaiting(() => LoadAsync(cluster, "main", "missing")).Should().ThrowAsync<FileNotFoundException>();

        var shop = Token("shop", 3) with { Role = TokenRole.Write, Databases = ["shop"], CreatedMs = 5, ExpiresMs = 7 };
        _tokens = TokenSet.Empty.With(Token("initial", 2), Token("same_secret", 1), shop);
        (await LoadAsync(cluster, "main", "shop")).Should().BeNull();

        await cluster.CrashAsync(2);
        await cluster.StartAsync(2);
        await cluster.UntilAsync(() => cluster[1].Readiness.IsReady && cluster[2].Readiness.IsReady, "the restore is complete");
        for (var node = 0; node < cluster.Size; node++)
        {
            cluster[node].Tokens.Current!.All.Select(t => (t.Name, t.Hash.Span[0])).Should().Equal(("initial", 1), ("shop", 3));
            cluster[node].Tokens.Current!.All[1].Should().BeEquivalentTo(shop, options => options.Excluding(t => t.Hash));
        }

        static StoredToken Token(string name, byte secret) =>
            new(name, TokenRole.Admin, [], 1, null, Enumerable.Repeat(secret, CreateTokenOperation.HashBytes).ToArray());
    }

    [Scenario]
    public async Task Leader_rejects_the_restore_in_an_existing_cluster()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await cluster.InsertAsync(0, "kept");

        (await LoadAsync(cluster, "main"))!.Code.Should().Be(FailureCode.Conflict);

        (await cluster.TokensAsync(0)).Should().Equal("kept");
    }

    private Task<Failure?> LoadAsync(ScenarioCluster cluster, params string[] names)
    {
        // Each attempt consumes its files.
        Array.ForEach([.. names.Where(name => name != "missing")], CreateFile);
        BackupDescription[] backups = [.. names.Select(name => new BackupDescription(name, 1, 0, null, true))];
        var id = cluster[0].Topology.ClusterId;
        return cluster[0].Loader.LoadClusterAsync(backups, _files.FullName, _tokens, new(new(id), id), default);
    }

    private void CreateFile(string name)
    {
        var path = DatabaseFile.PathIn(_files.FullName, name);
        using (var connection = PlainSqlite.Open(path))
        {
            PlainSqlite.Run(connection, "CREATE TABLE w(token TEXT NOT NULL, k INTEGER UNIQUE)");
        }

        ImportedFile.Prepare(path, foreignKeys: true, SqliteExtensions.None, [], default).Should().BeNull();
    }
}
