using System.Globalization;
using System.Net;
using System.Text.Json;
using DistDb.Node.Backups;
using DistDb.Node.Database.Files;
using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Backups;

/// <summary>New clusters that start from a backup in a folder.</summary>
public sealed class RestoreFromTests : IDisposable
{
    private readonly DirectoryInfo _place = Directory.CreateTempSubdirectory("distdb-restore-from-");

    private string Backups => _place.CreateSubdirectory("backups").FullName;

    private string[] Lists => Directory.GetFiles(Backups, "*.list");

    private string[] Options =>
        ["--backup-to", Backups, "--archive", Path.Combine(_place.FullName, "log"), "--archive-every", "1s", "--timeout", "60s"];

    public void Dispose() => _place.Delete(recursive: true);

    [Fact]
    public async Task All_databases_are_rolled_forward_once()
    {
        long point;
        await using (var old = await StartOldAsync())
        {
            await RunAsync(old.Master, "CREATE DATABASE later");
            await RunAsync(old.Master, "CREATE TABLE l AS SELECT 5 AS a", "later");
            point = (await RunAsync(old.Master, "INSERT INTO t VALUES (2)")).Index;
            await RunAsync(old.Master, "DROP DATABASE early");
            await old.WaitUntilArchivedAsync((await RunAsync(old.Master, "INSERT INTO t VALUES (3)")).Index);
        }

        await using (var past = await ProcessCluster.StartAsync(0, [.. Options[2..], "--restore-from", Lists.Single(), "--at", $"{point}"]))
        {
            await ShouldContainAsync(past.Master, "[[1],[2]]", "early", "later");
        }

        await using (var cluster = await ProcessCluster.StartAsync(2, [.. Options, "--restore-from", Backups]))
        {
            await ShouldContainAsync(cluster[2], "[[1],[2],[3]]", "later");
            (await RunAsync(cluster[1], "SELECT a FROM l", "later")).Rows.Should().Be("[[5]]");
            await cluster.WaitUntilAsync("the new cluster has its own backup", () => Lists.Length > 1);
            await cluster.WaitUntilArchivedAsync((await RunAsync(cluster.Master, "INSERT INTO t VALUES (4)")).Index);
            await cluster.WaitForMembersAsync("0 1 2");

            await cluster.Master.StopAsync();
            Directory.Delete(cluster.Master.Folder, recursive: true);
            await cluster.RestartAsync(cluster.Master);
            await ShouldContainAsync(cluster.Master, "[[1],[2],[3],[4]]", "later");
            cluster.Master.Current().Should().NotContain("Restoring ", "an empty node does not make the cluster new");
        }

        await using var third = await ProcessCluster.StartAsync(0, [.. Options, "--restore-from", Backups]);
        await ShouldContainAsync(third.Master, "[[1],[2],[3],[4]]", "later");
    }

    [Fact]
    public async Task Tokens_are_restored_as_of_the_same_point_as_the_data()
    {
        const string NewFirst = "the-first-token-of-the-new-cluster";
        Dictionary<string, string> tokens = [];
        await using (var old = await ProcessCluster.StartAsync(0))
        {
            tokens["admin"] = (await old.Master.PostAsync("/tokens/init", "")).Json.GetProperty("token").GetString()!;
            old.Master.Authenticate(tokens["admin"]);
            await RunAsync(old.Master, "CREATE DATABASE shop");
            await CreateAsync("app", "main");
            await CreateAsync("stolen", "main");
            await CreateAsync("old_tenant", "shop");
            await old.Master.StopAsync();
            old.Master.Start(Options);
            await old.WaitUntilAsync("there is a backup", async () => Lists.Length > 0 && await old.Master.IsReadyAsync());

            (await old.Master.DeleteAsync("/tokens/stolen")).IsOk.Should().BeTrue();
            await RunAsync(old.Master, "DROP DATABASE shop");
            await RunAsync(old.Master, "CREATE DATABASE shop");
            await CreateAsync("new_tenant", "shop");
            await old.WaitUntilArchivedAsync((await RunAsync(old.Master, "CREATE TABLE t(a)")).Index);

            async Task CreateAsync(string name, string database) =>
                tokens[name] = (
                    await old.Master.PostAsync("/tokens", $$"""{"name":"{{name}}","role":"read","databases":["{{database}}"]}""")
                )
                    .Json.GetProperty("token")
                    .GetString()!;
        }

        var stored = Path.Combine(Backups, BackupList.Read(Lists.Single())!.Tokens.Name);
        (await File.ReadAllTextAsync(stored)).Should().Contain("old_tenant").And.NotContainAny(tokens.Values);
        await ShouldAcceptOnlyAsync(Options[2..], "admin", "app", "new_tenant");
        await ShouldAcceptOnlyAsync([], "admin", "app", "stolen", "old_tenant");

        async Task ShouldAcceptOnlyAsync(string[] archive, params string[] valid)
        {
            await using var cluster = ProcessCluster.Create(
                0,
                _ => [.. archive, "--restore-from", Backups],
                _ => new Dictionary<string, string> { ["DISTDB_TOKEN"] = NewFirst }
            );
            cluster.StartAll();
            await cluster.WaitUntilReadyAsync();
            await Wait.ForAsync(() =>
                cluster.Logs.Should().ContainAll("revoked later are valid again", "\"initial\", but is not in the backup")
            );
            foreach (var (name, token) in tokens.Append(new("initial", NewFirst)))
            {
                cluster.Master.Authenticate(token);
                (await cluster.Master.GetAsync("/databases"))
                    .Status.Should()
                    .Be(name == "initial" || valid.Contains(name) ? 200 : 401, name);
            }
        }
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Time_between_the_last_write_and_an_orderly_stop_is_restored()
    {
        string time;
        await using (var old = await StartOldAsync())
        {
            await RunAsync(old.Master, "INSERT INTO t VALUES (2)");
            var idle = DateTimeOffset.UtcNow.AddMilliseconds(2);
            await old.WaitUntilAsync("the time has passed", () => DateTimeOffset.UtcNow > idle);
            time = idle.ToString("yyyy-MM-dd HH:mm:ss.ffffffzz", CultureInfo.InvariantCulture);
            await old.Master.StopAsync();
        }

        await using var cluster = await ProcessCluster.StartAsync(0, [.. Options[2..], "--restore-from", Backups, "--at", time]);

        await ShouldContainAsync(cluster.Master, "[[1],[2]]", "early");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Cluster_is_not_ready_until_there_is_a_good_backup()
    {
        await (await StartOldAsync()).DisposeAsync();
        var list = Lists.Single();
        var content = await File.ReadAllBytesAsync(list);
        File.Delete(list);
        await using var cluster = ProcessCluster.Create(0, _ => ["--backup-to", Backups, "--archive", "other"]);

        await ShouldFailAsync("There is no backup");
        Lists.Should().BeEmpty();
        await File.WriteAllBytesAsync(list, content[..^50]);
        await ShouldFailAsync("The list is damaged");

        await File.WriteAllBytesAsync(list, content);
        await ShouldFailAsync("contains no log from the cluster that made the backup");
        var entry = Path.GetFileNameWithoutExtension(list).Split('-')[^1];
        await ShouldFailAsync("The timeline 00000000 cannot be restored", "--timeline", "00000000");

        cluster.Master.Start("--restore-from", list, "--at", entry);
        await cluster.WaitUntilReadyAsync();
        await ShouldContainAsync(cluster.Master, "[[1]]", "early");

        async Task ShouldFailAsync(string reason, params string[] options)
        {
            cluster.Master.Start(["--restore-from", Backups, .. options]);
            await cluster.WaitUntilAsync(reason, async () =>
                cluster.Logs.Contains(reason) && await cluster.Master.StatusAsync() is not null
            );
            (await cluster.Master.IsReadyAsync()).Should().BeFalse();
            (await cluster.Master.QueryAsync("SELECT 1")).Code.Should().Be("not_ready");
            (await cluster.Master.ExecAsync("CREATE TABLE x(a)")).Code.Should().Be("not_ready");
            cluster.Master.Kill();
        }
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Database_that_fails_does_not_stop_the_restore_of_the_others()
    {
        await using (var old = await StartOldAsync())
        {
            await RunAsync(old.Master, "CREATE TABLE e(a)", "early");
            await RunAsync(old.Master, "CREATE DATABASE later");
            await old.WaitUntilArchivedAsync((await RunAsync(old.Master, "INSERT INTO t VALUES (2)")).Index);
            await ChangeBackupAsync("early", "CREATE TABLE e(in_the_way)");
            await old.Master.StopAsync();
        }

        await using (var cluster = await ProcessCluster.StartAsync(0, [.. Options[2..], "--restore-from", Backups]))
        {
            await ShouldContainAsync(cluster.Master, "[[1],[2]]", "later");
            await Wait.ForAsync(() => cluster.Logs.Should().Contain("The database early was not restored"));
        }

        await using var empty = await ProcessCluster.StartAsync(0);
        string[] restore = ["restore", "--from", Backups, "--url", $"{empty.Master.Address}"];
        var replayed = await FakeCluster.RunToolAsync([.. restore, .. Options[2..4], "--at", "last"]);
        replayed.ExitCode.Should().Be(ExitCode.Failure);
        replayed.Error.Should().Contain("\"early\" was not restored").And.Contain("different result");
        await ShouldContainAsync(empty.Master, "[[1],[2]]", "later");

        await ChangeBackupAsync("early", "CREATE VIEW _distdb_reserved AS SELECT 1");
        var rejected = await FakeCluster.RunToolAsync([.. restore, "--replace"]);
        rejected.ExitCode.Should().Be(ExitCode.Failure);
        rejected.Error.Should().Contain("\"early\" was not restored").And.Contain("reserved");
        await ShouldContainAsync(empty.Master, "[[1]]", "later");
    }

    [Fact]
    public async Task Change_feed_does_not_continue_from_an_id_of_the_old_cluster()
    {
        string? id;
        long index;
        await using (var old = await StartOldAsync())
        {
            for (var i = 0; i < 30; i++)
            {
                await RunAsync(old.Master, "INSERT INTO t VALUES ('lost')");
            }

            using var feed = await EventStream.OpenAsync(old.Master.Address, "/changes");
            index = (await feed.NextAsync())!.Value.Data.GetProperty("index").GetInt64();
            id = feed.LastId;
        }

        await using var cluster = await ProcessCluster.StartAsync(0, "--restore-from", Backups);
        while ((await RunAsync(cluster.Master, "INSERT INTO t VALUES ('new')")).Index <= index) { }

        foreach (var (path, header) in ((string, string?)[])[("/changes", id), ($"/changes?from={id}", null)])
        {
            var refusal = await FluentActions
                .Awaiting(() => EventStream.OpenAsync(cluster.Master.Address, path, header))
                .Should()
                .ThrowAsync<HttpRequestException>()
                .WithMessage("*another cluster*");
            refusal.Which.StatusCode.Should().Be(HttpStatusCode.Gone);
        }

        (await new TokenClient(cluster.Master.Address, "none").GetAsync($"/changes?from={index}")).Status.Should().Be(400);
    }

    /// <summary>Executes a statement in one database of the backup, which keeps valid checksums.</summary>
    private async Task ChangeBackupAsync(string database, string sql)
    {
        var folder = _place.CreateSubdirectory("changed").FullName;
        var names = (await new BackupSource(Lists.Single()).ExtractAsync(folder, only: null, withTokens: true, keys: null, default)).Names;
        using (var connection = PlainSqlite.Open(DatabaseFile.PathIn(folder, database)))
        {
            PlainSqlite.Run(connection, sql);
        }

        var backup = await BackupWriter.OfAsync(
            [.. names.Select(n => BackupFile.Describe(DatabaseFile.PathIn(folder, n))!)],
            folder,
            default
        );
        await using var tar = File.Create(Lists.Single());
        await backup.WriteToAsync(tar, default);
    }

    private static async Task<Answer> RunAsync(ProcessNode node, string query, string database = "main")
    {
        var request = new Dictionary<string, string>
        {
            ["command"] = "run",
            ["query"] = query,
            ["database"] = database,
        };
        var answer = await node.PostAsync(JsonSerializer.Serialize(request));
        answer.IsOk.Should().BeTrue(answer.Text);
        return answer;
    }

    private static async Task ShouldContainAsync(ProcessNode node, string rows, params string[] databases)
    {
        (await RunAsync(node, "SELECT a FROM t")).Rows.Should().Be(rows);
        var found = (await node.GetAsync("/databases")).Json.GetProperty("databases").EnumerateArray();
        found.Select(d => d.GetProperty("name").GetString()).Should().BeEquivalentTo([.. databases, "main", "history_query"]);
    }

    /// <summary>Starts a cluster with one backup, which contains the row 1 and the database "early".</summary>
    private async Task<ProcessCluster> StartOldAsync()
    {
        var old = await ProcessCluster.StartAsync(0);
        try
        {
            await RunAsync(old.Master, "CREATE TABLE t AS SELECT 1 AS a");
            await RunAsync(old.Master, "CREATE DATABASE early");
            await old.Master.StopAsync();
            old.Master.Start(Options);
            await old.WaitUntilAsync("there is a backup", async () => Lists.Length > 0 && await old.Master.IsReadyAsync());
            return old;
        }
        catch
        {
            await old.DisposeAsync();
            throw;
        }
    }
}
