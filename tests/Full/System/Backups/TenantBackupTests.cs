using System.Text.Json;
using DistDb.Node.Backups;
using DistDb.Node.Database.Files;
using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Backups;

/// <summary>No tenant can spoil the backups of the others, and each is restored alone.</summary>
public sealed class TenantBackupTests : IAsyncLifetime
{
    private readonly ProcessCluster _cluster = ProcessCluster.Create(0, _ => [], _ => Tenant.Environment);

    private ProcessNode Node => _cluster.Master;

    private string Backups => PathOf("backups");

    private string[] Options =>
        ["--backup-to", Backups, "--backup-every", "1s", "--backup-keep", "1000", "--archive", PathOf("log"), "--archive-every", "1s"];

    public async ValueTask InitializeAsync()
    {
        await File.WriteAllTextAsync(PathOf("token"), GuardedCluster.Admin);
        Node.Authenticate(GuardedCluster.Admin);
        Node.Start(Options);
        await _cluster.WaitUntilReadyAsync();
        foreach (var name in new[] { "shop", "other" })
        {
            await RunAsync("main", $"CREATE DATABASE {name}");
            await RunAsync(name, "CREATE TABLE t AS SELECT 1 AS v");
        }
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData("DROP DATABASE shop", "shop", false)]
    [InlineData("DROP DATABASE shop", "again", true)]
    [InlineData("DELETE FROM t", "shop", false)]
    public async Task One_command_undoes_a_tenants_mistake_and_reads_no_other_tenants_object(string mistake, string name, bool inTool)
    {
        var created = await Node.PostAsync("/tokens", """{"name":"app","role":"read","databases":["shop"]}""");
        await Node.PostAsync("/tokens", """{"name":"both","role":"read","databases":["shop","other"]}""");
        var (_, list) = await WaitForListAsync((await RunAsync("main", "CREATE TABLE later (a)")).Index);
        foreach (var other in list.Databases.Where(database => database.Name != "shop"))
        {
            await File.WriteAllTextAsync(Path.Combine(Backups, other.Object!.Name), "damaged");
        }

        await RunAsync("shop", "UPDATE t SET v = 2");
        var at = DateTimeOffset.UtcNow;
        await Wait.UntilAsync("the mistake is later", () => DateTimeOffset.UtcNow > at.AddMilliseconds(2));
        await Node.DeleteAsync("/tokens/app");
        await _cluster.WaitUntilArchivedAsync((await RunAsync("shop", mistake)).Index);

        var documented = Markdown.CodeBlocks("sh", Repository.Read("docs/backup.md")).Single(block => block.Contains("--tokens"));
        var arguments = documented.Trim().Replace("2026-01-31T11:59:59Z", $"{at:O}").Replace("shop", $"{name} --source shop").Split(' ')[
            1..
        ];
        var result = await ToolAsync(inTool ? [.. arguments, "--from", Backups, "--archive", PathOf("log")] : arguments);

        result.Error.Should().Contain("valid again, even if they were revoked: app.");
        Node.Authenticate(created.Json.GetProperty("token").GetString());
        (await RunAsync(name, "SELECT v FROM t")).Rows.Should().Be("[[2]]");
        (await SendAsync("other", "SELECT v FROM t")).Code.Should().Be("forbidden");
    }

    [Fact]
    public async Task A_restore_rolls_failed_databases_forward_from_their_own_entries_and_names_a_damaged_one()
    {
        var (_, good) = await WaitForListAsync((await RunAsync("main", "CREATE TABLE t AS SELECT 1 AS v")).Index);
        await RunAsync("shop", "UPDATE t SET v = v + 1");
        var creation = (await RunAsync("main", "CREATE DATABASE young")).Index;
        var (path, list) = await WaitForListAsync((await RunAsync("young", "CREATE TABLE t AS SELECT 7 AS v")).Index);
        await RunAsync("main", "CREATE DATABASE IF NOT EXISTS other");
        var last = (await RunAsync("shop", "UPDATE t SET v = v * 10")).Index;
        await WaitForListAsync(last);
        await _cluster.WaitUntilArchivedAsync(last);
        ListedDatabase[] databases =
        [
            .. list.Databases.Take(2),
            good.Databases[2] with
            {
                Gap = new(good.Point.Index, good.Point.TimeMs, ""),
            },
            list.Databases[3] with
            {
                Object = null,
                Gap = new(creation - 1, 0, ""),
            },
        ];

        // In the node's own folder, its next backup would store the damaged object again, and the restore would use that instead.
        list = list with { Databases = databases };
        foreach (var name in list.Contents.Select(content => content.Object.Name))
        {
            var copy = new FileInfo(Path.Combine(PathOf("copy"), name));
            copy.Directory!.Create();
            File.Copy(Path.Combine(Backups, name), copy.FullName, overwrite: true);
        }

        path = Path.Combine(PathOf("copy"), Path.GetFileName(path));
        await File.WriteAllBytesAsync(path, list.ToBytes());
        await File.WriteAllTextAsync(Path.Combine(PathOf("copy"), databases[1].Object!.Name), "damaged");

        var unchanged = await ToolAsync("restore", "--from", path, "--replace");
        unchanged
            .Error.Should()
            .Contain("\"shop\" is available only as of")
            .And.Contain("Restored 1 of 4 databases. These databases are unchanged: other, shop, young.")
            .And.Contain(databases[2].Object!.Name);
        (await RunAsync("shop", "SELECT v FROM t")).Rows.Should().Be("[[20]]");
        var older = await ToolAsync("restore", "shop", "--from", Path.Combine(PathOf("copy"), databases[2].Object!.Name), "--replace");
        older.ExitCode.Should().Be(0, older.Error);
        (await RunAsync("shop", "SELECT v FROM t")).Rows.Should().Be("[[1]]");
        await RunAsync("main", "DROP DATABASE young");
        var rolled = await ToolAsync("restore", "--from", path, "--replace", "--archive", PathOf("log"), "--at", $"{last}");

        rolled.Error.Should().Contain("checksum is wrong").And.Contain("Restored 3 of 4 databases. These databases are unchanged: other.");
        (await RunAsync("shop", "SELECT v FROM t")).Rows.Should().Be("[[20]]");
        (await RunAsync("young", "SELECT v FROM t")).Rows.Should().Be("[[7]]");
    }

    [Theory]
    [InlineData("log", "[[2]]")]
    [InlineData("empty", "no_such_database")]
    [Trait("Suite", "large")]
    public async Task A_new_cluster_rolls_a_failed_database_forward_to_the_entry_of_its_list(string archive, string rows)
    {
        var (_, good) = await WaitForListAsync((await RunAsync("main", "CREATE TABLE t (v)")).Index);
        var (path, list) = await WaitForListAsync((await RunAsync("shop", "UPDATE t SET v = 2")).Index);
        await _cluster.WaitUntilArchivedAsync((await RunAsync("shop", "UPDATE t SET v = 3")).Index);
        await Node.StopAsync();
        var failed = good.Databases[2] with { Gap = new(good.Point.Index, good.Point.TimeMs, "") };
        await File.WriteAllBytesAsync(path, (list with { Databases = [.. list.Databases.Take(2), failed] }).ToBytes());

        string[] options = ["--restore-from", path, "--archive", PathOf(archive), "--at", $"{list.Point.Index}"];
        await using var restored = await ProcessCluster.StartAsync(0, options);

        restored.Master.Authenticate(GuardedCluster.Admin);
        var answer = await restored.Master.PostAsync("""{"command":"query","database":"shop","query":"SELECT v FROM t"}""");
        (answer.IsOk ? answer.Rows : answer.Code).Should().Be(rows);
    }

    [Fact]
    public async Task A_column_that_depends_on_itself_is_refused_but_one_from_an_earlier_version_is_backed_up()
    {
        const string Loop = "ALTER TABLE t ADD g AS (g)";
        (await SendAsync("shop", Loop)).Detail.Should().Contain("generated column loop");
        await Node.StopAsync();
        using (var file = PlainSqlite.Open(Node.PathOf("shop")))
        {
            PlainSqlite.Run(file, Loop);
        }

        Node.Start(Options);
        await _cluster.WaitUntilReadyAsync();
        var (path, list) = await WaitForListAsync((await RunAsync("shop", "CREATE TABLE u (a)")).Index);

        list.DescribeGaps().Should().BeNull();
        await RequireToolAsync("backup", "--to", PathOf("all.tar"));
        await RequireToolAsync("restore", "copy", "--source", "shop", "--from", path);
        (await RunAsync("copy", "SELECT v FROM t")).Rows.Should().Be("[[1]]");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task A_slow_generated_column_delays_neither_a_template_nor_a_new_cluster_for_long()
    {
        await RunAsync("shop", "WITH n(i) AS (SELECT 2 UNION ALL SELECT i + 1 FROM n LIMIT 99999) INSERT INTO t SELECT i FROM n");
        var added = await RunAsync("shop", "ALTER TABLE t ADD g TEXT AS (length(hex(zeroblob(4000000 + v))))");
        var (path, _) = await WaitForListAsync(added.Index);

        (await Node.PostAsync("""{"command":"run","query":"CREATE DATABASE copy TEMPLATE shop","timeout_ms":1000}"""))
            .Code.Should()
            .Be("timeout");
        await using var restored = await ProcessCluster.StartAsync(0, "--restore-from", path);

        restored.Master.Authenticate(GuardedCluster.Admin);
        (await restored.Master.PostAsync("""{"command":"query","database":"shop","query":"SELECT count(*) FROM t"}"""))
            .Rows.Should()
            .Be("[[100000]]");
        restored.Logs.Should().Contain("Not all rows and indexes were checked");
    }

    [Theory]
    [InlineData("CREATE TABLE a#(v); CREATE TABLE b#(v); CREATE VIEW v# AS SELECT 1; ALTER TABLE b# ADD g AS (nosuch(v))", 300)]
    [InlineData("CREATE TABLE c#(v); CREATE VIRTUAL TABLE f# USING fts4(content=c#); CREATE VIRTUAL TABLE g# USING fts5(v)", 20)]
    [InlineData("CREATE TABLE pragma_index_info(x); CREATE TABLE pragma_table_xinfo(x); CREATE TABLE pragma_index_list(x)", 1)]
    [InlineData("CREATE TABLE k(rowid, oid, _rowid_, a INTEGER, PRIMARY KEY(a, oid)); INSERT INTO k(a) VALUES (9223372036854775807)", 1)]
    [Trait("Suite", "large")]
    public async Task An_odd_schema_that_was_accepted_is_copied_in_time(string script, int count)
    {
        const string Schema = "SELECT sql FROM sqlite_master ORDER BY name";
        await Node.StopAsync();
        using (var file = PlainSqlite.Open(Node.PathOf("shop")))
        {
            PlainSqlite.Run(
                file,
                $"BEGIN; {string.Concat(Enumerable.Range(0, count).Select(i => script.Replace("#", $"{i}") + ";"))} COMMIT"
            );
        }

        Node.Start();
        await _cluster.WaitUntilReadyAsync();
        var copy = await Node.PostAsync("""{"command":"run","query":"CREATE DATABASE copy TEMPLATE shop","timeout_ms":20000}""");

        copy.IsOk.Should().BeTrue(copy.Text);
        (await RunAsync("copy", Schema)).Rows.Should().Be((await RunAsync("shop", Schema)).Rows);
    }

    [Fact]
    public async Task A_backup_is_not_restored_for_the_tokens_of_a_later_tenant_with_its_name()
    {
        var (path, _) = await WaitForListAsync((await RunAsync("shop", "UPDATE t SET v = 2")).Index);
        await RunAsync("main", "DROP DATABASE shop");
        await RunAsync("main", "CREATE DATABASE shop");
        await Node.PostAsync("/tokens", """{"name":"bob","role":"read","databases":["shop"]}""");
        string[] restore = ["restore", "shop", "--from", path, "--replace"];

        (await ToolAsync(restore)).Error.Should().Contain("would gain access to its data: bob.");
        (await SendAsync("shop", "SELECT v FROM t")).Detail.Should().Contain("no such table");
        await Node.DeleteAsync("/tokens/bob");
        await RequireToolAsync(restore);
    }

    private string PathOf(string name) => Path.Combine(_cluster.Folder, name);

    private Task<Answer> SendAsync(string database, string query) =>
        Node.PostAsync(
            JsonSerializer.Serialize(
                new
                {
                    command = "run",
                    database,
                    query,
                }
            )
        );

    private async Task<Answer> RunAsync(string database, string query)
    {
        var answer = await SendAsync(query.Contains(" DATABASE ") ? "main" : database, query);
        answer.IsOk.Should().BeTrue(answer.Text);
        return answer;
    }

    private Task<ToolResult> ToolAsync(params string[] arguments) =>
        FakeCluster.RunToolAsync([.. arguments, "--url", $"{Node.Address}", "--token-file", PathOf("token")]);

    private async Task RequireToolAsync(params string[] arguments)
    {
        var result = await ToolAsync(arguments);
        result.ExitCode.Should().Be(ExitCode.Success, result.Error);
    }

    /// <summary>Waits for a backup that includes an entry.</summary>
    private async Task<(string Path, BackupList List)> WaitForListAsync(long index)
    {
        BackupName? name = null;
        await _cluster.WaitUntilAsync($"a backup has entry {index}", async () =>
            (name = (await BackupSource.ListBackupsAsync(Backups, default)).FirstOrDefault(backup => backup.Index >= index)) is not null
        );
        var path = BackupSource.LocationIn(Backups, name!);
        return (path, BackupList.Read(path)!);
    }
}
