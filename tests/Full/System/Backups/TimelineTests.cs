using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Backups;

/// <summary>
/// A restore follows the history of its own cluster, and tells databases apart by more than their names (docs/design/backups.md).
/// </summary>
public sealed class TimelineTests : IAsyncLifetime
{
    private readonly BackupPlace _place = new();
    private readonly List<BackedUpCluster> _clusters = [];

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        foreach (var cluster in _clusters)
        {
            await cluster.DisposeAsync();
        }

        await _place.DisposeAsync();
    }

    [Fact]
    public async Task Staging_cluster_with_the_options_of_production_is_never_taken_for_production()
    {
        var production = await StartAsync();
        await production.CreateTenantAsync("shop", "real");
        await production.WaitUntilBackedUpAsync();
        await production.WaitUntilArchivedAsync();
        var staging = await StartAsync("--restore-from", _place.Backups);
        await staging.RunAsync("shop", "UPDATE t SET a = 'test'");
        var stagingToken = await staging.CreateTokenAsync("shop", "tester");
        await staging.WaitUntilBackedUpAsync();
        await staging.WaitUntilArchivedAsync();

        await production.RequireToolAsync("restore", "shop", "--at", await BackedUpCluster.NowAsync(), "--replace", "--tokens");
        (await production.ReadAsync("shop")).Should().Be("real");
        (await production.SendAsync("shop", "SELECT 1", stagingToken)).Code.Should().Be("unauthorized");

        var (own, other) = (await production.TimelineAsync(), await staging.TimelineAsync());
        (await production.RequireToolAsync("restore", "shop", "--from", _place.Backups, "--replace")).Error.Should().Contain(other);
        (await production.ReadAsync("shop")).Should().Be("real");
        await production.RequireToolAsync("restore", "wanted", "--source", "shop", "--at", "last", "--timeline", other);
        (await production.ReadAsync("wanted")).Should().Be("test");
        await Wait.ForAsync(async () =>
            (await production.ToolAsync("doctor")).Output.Should().Contain($"another running cluster (timeline {other})")
        );

        production.Kill();
        var next = Create();
        next.Master.Start("--restore-from", _place.Backups);
        await Wait.ForAsync(() => next.Processes.Logs.Should().ContainAll("2 branches", own, other, "--timeline"));
        next.Kill();
        await next.StartAsync("--restore-from", _place.Backups, "--timeline", own);
        (await next.ReadAsync("shop")).Should().Be("real");
        (await _place.CheckAsync()).Output.Should().Contain("--restore-from needs --timeline");

        await next.WaitUntilBackedUpAsync();
        next.Kill();
        var last = Create();
        last.Master.Start("--restore-from", _place.Backups, "--timeline", own);
        await Wait.ForAsync(() => last.Processes.Logs.Should().Contain("whose writes would be missing", "the option was not removed"));
    }

    [Fact]
    public async Task Restored_cluster_has_its_ancestor_only_up_to_the_branch()
    {
        var old = await StartAsync();
        await old.CreateTenantAsync("shop", "one");
        await old.WaitUntilBackedUpAsync();
        var early = await BackedUpCluster.NowAsync();
        var kept = (await old.RunAsync("shop", "INSERT INTO t VALUES ('two')")).Index;
        await old.RunAsync("shop", "INSERT INTO t VALUES ('undone')");
        var (abandoned, parent) = (await BackedUpCluster.NowAsync(), await old.TimelineAsync());
        await old.RunAsync("shop", "INSERT INTO t VALUES ('later')");
        await old.WaitUntilArchivedAsync();
        old.Kill();
        var cluster = await StartAsync("--restore-from", _place.Backups, "--at", $"{kept}");
        string[] restore = ["restore", "copy", "--source", "shop", "--replace", "--at"];

        await cluster.RequireToolAsync([.. restore, early]);
        (await cluster.ReadAsync("copy")).Should().Be("one");
        (await cluster.ToolAsync([.. restore, abandoned])).Error.Should().Contain($"add --timeline {parent}");
        await cluster.RequireToolAsync([.. restore, abandoned, "--timeline", parent]);
        (await cluster.ReadAsync("copy")).Should().Be("one two undone");
    }

    [Theory]
    [InlineData("nothing")]
    [InlineData("recover")]
    [InlineData("restore-from")]
    [Trait("Suite", "large")]
    public async Task Backup_of_an_earlier_tenant_is_not_restored_for_one_that_was_moved_in(string then)
    {
        await using var elsewhere = new BackupPlace();
        await using var source = BackedUpCluster.Create(elsewhere);
        await source.StartAsync();
        var token = await source.CreateTenantAsync("shop", "b");
        var cluster = await StartAsync();
        await cluster.CreateTenantAsync("shop", "a");
        await cluster.WaitUntilBackedUpAsync();
        var ofA = await BackedUpCluster.NowAsync();
        await cluster.RunAsync("main", "DROP DATABASE shop");
        await source.RequireToolAsync("move", "shop", "--to", cluster.Master.Address.Authority, "--to-token-file", cluster.TokenFile);
        var ofB = await BackedUpCluster.NowAsync();
        await cluster.RunAsync("shop", "INSERT INTO t VALUES ('mistake')");
        await cluster.CreateTokenAsync("shop", "newer");
        await cluster.WaitUntilArchivedAsync();
        if (then == "recover")
        {
            cluster.Kill();
            (await _place.ToolAsync("recover", "0", "0", "--data", cluster.Processes.Folder, "--force", "--yes"))
                .ExitCode.Should()
                .Be(ExitCode.Success);
            await cluster.StartAsync();
        }
        else if (then == "restore-from")
        {
            cluster.Kill();
            cluster = await StartAsync("--restore-from", _place.Backups);
        }

        var refused = await cluster.ToolAsync("restore", "shop", "--at", ofA, "--replace", "--tokens");

        refused.Error.Should().Contain("would gain access to its data: b, newer.");
        (await cluster.SendAsync("shop", "SELECT a FROM t", token)).Rows.Should().Be("""[["b"],["mistake"]]""");
        await cluster.RequireToolAsync("restore", "shop", "--at", ofB, "--replace");
        (await cluster.ReadAsync("shop")).Should().Be("b", "a database's own backups are restored, whatever tokens it has got since");
    }

    [Theory]
    [InlineData(false, 0)]
    [InlineData(true, 2, Traits = ["Suite", "large"])]
    public async Task Cluster_on_old_copies_of_its_directories_restores_its_new_writes(bool inBucket, int nodeCount)
    {
        await (inBucket ? _place.UseBucketAsync() : Task.CompletedTask);
        var (cluster, snapshot, manual) = (
            Create(nodeCount),
            Path.Combine(_place.Folder, "snapshot"),
            Path.Combine(_place.Folder, "shop.db")
        );
        await cluster.StartAsync();
        await cluster.CreateTenantAsync("shop", "old");
        await cluster.RequireToolAsync("backup", "shop", "--to", manual);
        var parent = await cluster.TimelineAsync();
        cluster.Kill();
        cluster.CopyDirectories(to: snapshot);
        await InsertAsync("abandoned", 5);
        var abandoned = $"{await cluster.IndexAsync()}@{parent}";
        cluster.Kill();
        cluster.CopyDirectories(from: snapshot);

        await InsertAsync("new", 9);

        var feed = await new TokenClient(cluster.Master.Address, GuardedCluster.Admin).GetAsync($"/changes?database=shop&from={abandoned}");
        feed.Status.Should().Be(410, "the cluster's id is the same, but the entry is another one");
        await cluster.RequireToolAsync("restore", "scheduled", "--source", "shop", "--at", "last");
        await cluster.RequireToolAsync("restore", "manual", "--from", manual, "--archive", _place.Archive, "--at", "last");
        await cluster.RequireToolAsync("restore", "other", "--source", "shop", "--at", "last", "--timeline", parent);
        (await cluster.ReadAsync("scheduled")).Should().Be(Rows("new", 9));
        (await cluster.ReadAsync("manual")).Should().Be(Rows("new", 9));
        (await cluster.ReadAsync("other")).Should().Be(Rows("abandoned", 5));
        cluster.Processes.Logs.Should().Contain("run on old copies of their data directories");

        static string Rows(string value, int count) => string.Join(' ', Enumerable.Repeat(value, count).Prepend("old"));

        async Task InsertAsync(string value, int count)
        {
            await cluster.StartAsync();
            for (var i = 0; i < count; i++)
            {
                await cluster.RunAsync("shop", $"INSERT INTO t VALUES ('{value}')");
            }

            await cluster.WaitUntilBackedUpAsync();
            await cluster.WaitUntilArchivedAsync();
        }
    }

    [Fact]
    public async Task Copy_of_an_idle_cluster_leaves_the_backups_of_its_original()
    {
        await using var place = new BackupPlace { Options = ["--backup-keep", "1"] };
        await using var original = BackedUpCluster.Create(place);
        await using var copy = BackedUpCluster.Create(place);
        await original.StartAsync();
        await original.CreateTenantAsync("shop", "common");
        await original.WaitUntilBackedUpAsync();
        var timeline = await original.TimelineAsync();
        await original.Master.StopAsync();
        copy.CopyDirectories(from: original.Processes.Folder, asSnapshot: false);

        await copy.StartAsync();
        for (var i = 0; i < 3; i++)
        {
            await copy.RunAsync("shop", "INSERT INTO t VALUES ('copy')");
            await copy.WaitUntilBackedUpAsync();
        }

        (await copy.TimelineAsync()).Should().NotBe(timeline);
        await copy.RequireToolAsync("restore", "kept", "--source", "shop", "--at", "last", "--timeline", timeline);
        (await copy.ReadAsync("kept")).Should().Be("common");
    }

    [Fact]
    public async Task Cluster_that_has_moved_to_new_disks_is_restored_without_naming_a_timeline()
    {
        var (old, moved) = (await StartAsync(), Create());
        await old.CreateTenantAsync("shop", "before");
        await old.WaitUntilBackedUpAsync();
        await old.Master.StopAsync();
        moved.CopyDirectories(from: old.Processes.Folder, asSnapshot: false);
        await moved.StartAsync();
        await moved.RunAsync("shop", "INSERT INTO t VALUES ('after')");
        await moved.WaitUntilArchivedAsync();
        moved.Kill();

        var restored = await StartAsync("--restore-from", _place.Backups);

        (await restored.ReadAsync("shop")).Should().Be("before after");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Copy_with_a_place_of_its_own_restores_the_later_writes_of_the_original()
    {
        await using var elsewhere = new BackupPlace();
        await using var copy = BackedUpCluster.Create(elsewhere);
        var original = await StartAsync();
        await original.CreateTenantAsync("shop", "common");
        await original.WaitUntilBackedUpAsync();
        original.Kill();
        copy.CopyDirectories(from: original.Processes.Folder);
        await Task.WhenAll(original.StartAsync(), copy.StartAsync());
        for (var i = 0; i < 5; i++)
        {
            await original.RunAsync("shop", $"INSERT INTO t VALUES ({i})");
        }

        await original.WaitUntilArchivedAsync();

        var result = await copy.RequireToolAsync(
            "restore",
            "shop",
            "--replace",
            "--from",
            _place.Backups,
            "--archive",
            _place.Archive,
            "--at",
            "last"
        );

        (await copy.ReadAsync("shop")).Should().Be("common 0 1 2 3 4");
        result.Error.Should().Contain("writes of the original cluster");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Clone_of_an_idle_cluster_and_the_original_each_restore_their_own_writes()
    {
        var (original, clone) = (await StartAsync(), Create());
        await original.CreateTenantAsync("shop", "common");
        await original.WaitUntilBackedUpAsync();
        await original.WaitUntilArchivedAsync();
        original.Master.Pause();
        clone.CopyDirectories(from: original.Processes.Folder);
        original.Master.Resume();
        await clone.StartAsync();

        foreach (var (cluster, value) in new[] { (clone, "clone"), (original, "original") })
        {
            await cluster.RunAsync("shop", $"INSERT INTO t VALUES ('{value}')");
            await cluster.WaitUntilArchivedAsync();
        }

        await original.Processes.WaitUntilAsync("they differ", async () => await original.TimelineAsync() != await clone.TimelineAsync());
        foreach (var (cluster, value) in new[] { (clone, "clone"), (original, "original") })
        {
            await cluster.WaitUntilBackedUpAsync();
            await cluster.WaitUntilArchivedAsync();
            await cluster.RequireToolAsync("restore", "copy", "--source", "shop", "--at", "last");
            (await cluster.ReadAsync("copy")).Should().Be($"common {value}");
        }
    }

    private BackedUpCluster Create(int nodeCount = 0)
    {
        _clusters.Add(BackedUpCluster.Create(_place, nodeCount));
        return _clusters[^1];
    }

    private async Task<BackedUpCluster> StartAsync(params string[] options)
    {
        var cluster = Create();
        await cluster.StartAsync(options);
        return cluster;
    }
}
