using DistDb.Node.Backups;
using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Backups;

/// <summary>A damaged object is found and replaced, and affects only its own database until then.</summary>
public sealed class DamagedBackupTests : IAsyncLifetime
{
    private readonly BackupPlace _place = new() { Interval = "1h" };
    private BackedUpCluster _cluster = null!;
    private string _token = "";

    private string NewestList => Directory.GetFiles(_place.Backups, "*.list").Max(StringComparer.Ordinal)!;

    /// <summary>Makes one backup with the databases main, idle and shop, and then archives a later write to shop.</summary>
    public async ValueTask InitializeAsync()
    {
        _cluster = BackedUpCluster.Create(_place);
        await StartAndBackUpAsync();
        await _cluster.RunAsync("main", "CREATE TABLE t AS SELECT 'main' AS a");
        await _cluster.CreateTenantAsync("idle", "idle");
        _token = await _cluster.CreateTenantAsync("shop", "shop");
        await _cluster.Master.StopAsync();
        File.Delete(NewestList);
        File.Delete(Path.Combine(_cluster.Master.Folder, "used-backups"));
        await StartAndBackUpAsync();
        await _cluster.RunAsync("shop", "INSERT INTO t VALUES ('later')");
        await _cluster.WaitUntilArchivedAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        await _place.DisposeAsync();
    }

    [Fact]
    public async Task Check_names_the_damaged_database_and_a_failed_restore_makes_the_nodes_store_it_again()
    {
        var documented = Markdown.CodeBlocks("sh", Repository.Read("docs/backup.md")).Single(block => block.Contains("--check"));
        var arguments = documented.Trim().Replace("/var/backups/distdb/log", _place.Archive).Replace("/var/backups/distdb", _place.Backups);
        var (first, last) = (BackupList.Read(NewestList)!.Point.Index, await _cluster.IndexAsync());
        var intact = await _place.ToolAsync(arguments.Split(' ')[1..]);
        intact.ExitCode.Should().Be(ExitCode.Success, intact.Error);
        intact.Output.Should().MatchRegex($@"from \S+ \(entry {first}\) to \S+ \(entry {last}\)\n").And.Contain("Everything is intact");
        var list = NewestList;
        await FlipAsync("idle");

        var damaged = await _place.CheckAsync();
        damaged.ExitCode.Should().Be(ExitCode.Failure);
        damaged.Output.Should().Contain($"(entry {last}), except idle").And.Contain("checksum is wrong");
        damaged.Error.Should().Contain("These databases are affected: idle.");
        (await _cluster.ToolAsync("restore", "copy", "--source", "idle", "--at", "last")).Error.Should().Contain("checksum is wrong");

        await Wait.ForAsync(async () =>
            (await _cluster.ToolAsync("doctor")).Output.Should().Contain("damaged files").And.Contain("for idle")
        );
        (await _place.CheckAsync()).Output.Should().NotContain("except", "the new object can take the place of the damaged one");
        (await _cluster.RequireToolAsync("restore", "copy", "--source", "idle", "--from", list)).Error.Should().Contain("was used instead");
        (await _cluster.ReadAsync("copy")).Should().Be("idle");
    }

    [Fact]
    public async Task Cluster_starts_with_the_other_databases_if_main_is_damaged()
    {
        await _cluster.RequireToolAsync("backup", "main", "--to", Path.Combine(_place.Folder, "main.db"));
        _cluster.Kill();
        await FlipAsync("main");
        await using var restored = BackedUpCluster.Create(_place);

        await restored.StartAsync("--restore-from", _place.Backups);

        (await restored.ReadAsync("shop")).Should().Be("shop later");
        await Wait.ForAsync(() => restored.Processes.Logs.Should().Contain("The database main was not restored"));
        restored.Kill();
        await restored.StartAsync();
        (await restored.SendAsync("main", "CREATE TABLE t(a)")).Detail.Should().Contain("empty and read-only");
        await Wait.ForAsync(async () => (await restored.ToolAsync("doctor")).Output.Should().Contain("empty and read-only"));
        (await restored.ToolAsync("restore", "main", "--at", "last", "--replace")).Error.Should().Contain("empty and read-only");
        await restored.RequireToolAsync("restore", "main", "--from", Path.Combine(_place.Folder, "main.db"), "--replace");
        await restored.RunAsync("main", "INSERT INTO t VALUES ('again')");
        await restored.WaitUntilArchivedAsync();
        await Wait.ForAsync(() => restored.RequireToolAsync("restore", "copy", "--source", "main", "--at", "last"));
        (await restored.ReadAsync("copy")).Should().Be("main again");
    }

    [Fact]
    public async Task Cluster_starts_without_damaged_tokens_only_if_it_has_one_of_its_own()
    {
        _cluster.Kill();
        await FlipAsync("tokens.json");
        await using var open = ProcessCluster.Create(0, _ => ["--restore-from", _place.Backups]);
        await using var guarded = BackedUpCluster.Create(_place);

        open.StartAll();
        await guarded.StartAsync("--restore-from", _place.Backups);

        await Wait.ForAsync(() => open.Logs.Should().Contain("give the nodes a new first token"));
        (await open.Master.IsReadyAsync()).Should().BeFalse();
        (await guarded.ReadAsync("shop")).Should().Be("shop later");
        (await guarded.SendAsync("shop", "SELECT 1", _token)).Code.Should().Be("unauthorized");
    }

    [Fact]
    public async Task Object_that_cannot_be_read_counts_as_damaged()
    {
        var path = Path.Combine(_place.Backups, BackupList.Read(NewestList)!.Databases[0].Object!.Name);
        File.Delete(path);
        Directory.CreateDirectory(path);

        (await _place.CheckAsync()).Error.Should().Contain("These databases are affected: idle.");
        (await _cluster.ToolAsync("restore", "--from", _place.Backups, "--replace"))
            .Error.Should()
            .Contain("These databases are unchanged: idle.");
    }

    [Fact]
    public async Task Loss_of_the_newest_archive_file_is_noticed()
    {
        var index = await _cluster.IndexAsync();
        await _cluster.Processes.WaitUntilAsync("the end is recorded", () => Directory.GetFiles(_place.Archive, $"*-end-{index}-*") is [_]);
        _cluster.Kill();
        File.Delete(Directory.GetFiles(_place.Archive, $"*-{index}.db").Single());
        await using var restored = BackedUpCluster.Create(_place);

        (await _place.CheckAsync()).Output.Should().MatchRegex($"The archive is missing the entries [0-9]+ to {index} ");
        restored.Master.Start("--restore-from", _place.Backups);
        await Wait.ForAsync(() => restored.Processes.Logs.Should().MatchRegex($@"The archive is missing the entries [0-9]+ to {index}\."));
    }

    [Fact]
    public async Task Damaged_database_in_a_tar_archive_does_not_stop_the_others()
    {
        var tar = Path.Combine(_place.Folder, "all.tar");
        await _cluster.RequireToolAsync("backup", "--to", tar);
        await _place.DamageAsync("all.tar", content =>
        {
            content[content.AsSpan().IndexOf("SQLite format 3"u8) + 5000] ^= 1;
            return content;
        });
        await _cluster.RunAsync("shop", "DELETE FROM t");

        (await _place.ToolAsync("backup", "--check", "--from", tar)).Error.Should().Contain("These databases are affected: idle.");
        (await _cluster.ToolAsync("restore", "--from", tar, "--replace")).Error.Should().Contain("These databases are unchanged: idle.");
        (await _cluster.ReadAsync("shop")).Should().Be("shop later");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Tenants_take_turns_with_their_downloads()
    {
        await _cluster.RunAsync("shop", "INSERT INTO t VALUES (randomblob(5000000))");
        var (greedy, modest) = (new Tenant("shop", _token), new Tenant("idle", await _cluster.CreateTokenAsync("idle", "modest")));
        using var stop = new CancellationTokenSource();
        var loops = Task.WhenAll(Enumerable.Range(0, 3).Select(_ => Task.Run(LoopAsync)));

        List<int> statuses = [];
        for (var attempt = 0; attempt < 20; attempt++)
        {
            statuses.Add((await _cluster.Master.SendAsync(modest.Request("/backup/idle", null))).Status);
        }

        await stop.CancelAsync();
        await loops;
        statuses.Should().AllBeEquivalentTo(200);

        async Task LoopAsync()
        {
            while (!stop.IsCancellationRequested)
            {
                await _cluster.Master.SendAsync(greedy.Request("/backup/shop", null));
            }
        }
    }

    private async Task StartAndBackUpAsync()
    {
        await _cluster.StartAsync();
        await _cluster.Processes.WaitUntilAsync("there is a backup", () => _cluster.Master.Current().Contains("Backed up"));
    }

    private Task FlipAsync(string owner) =>
        _place.FlipAsync($"backups/{BackupList.Read(NewestList)!.Contents.Single(content => content.Owner == owner).Object.Name}");
}
