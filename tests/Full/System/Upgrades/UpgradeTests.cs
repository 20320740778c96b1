using System.Formats.Tar;
using System.Globalization;
using System.IO.Compression;
using System.Text.Json;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Raft;
using DistDb.Node.Storage;
using DistDb.Tests.Support;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.System.Upgrades;

/// <summary>Data folders, backups and archived logs of earlier versions.</summary>
public sealed class UpgradeTests(ITestOutputHelper output)
{
    /// <summary>Its data is written by the test. For a release, RELEASE_FIXTURE names the file that keeps it (CONTRIBUTING.md).</summary>
    private const string ThisVersion = "this version";

    private const string BackupFolder = "backups";
    private const string LogFolder = "log";
    private const string InsertUser = "INSERT INTO users (username, r, b) VALUES (?, random(), randomblob(100))";

    public static TheoryData<string> Releases =>
        [ThisVersion, .. new DirectoryInfo(Repository.Fixture("")).GetFiles("release-*.tar.gz").Select(file => file.Name)];

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task Data_of_a_release_can_be_used(string release)
    {
        await using var cluster = ProcessCluster.Create(2, _ => []);
        var archive = Repository.Fixture(release);
        if (release == ThisVersion)
        {
            archive = Environment.GetEnvironmentVariable("RELEASE_FIXTURE") ?? Path.Combine(cluster.Folder, "release.tar.gz");
            await WriteFixtureAsync(archive);
        }

        await ExtractAsync(archive, cluster.Folder);
        var before = ContentHash.Of(cluster[0].DatabasePath);
        await AssertRestorableAsync(cluster.Folder);

        // Set the clocks to the time of the last write, because idempotency keys expire after a day.
        var clock = Path.Combine(cluster.Folder, "clock");
        await File.WriteAllTextAsync(
            clock,
            ((long)(TimeOf(cluster[0].DatabasePath) - DateTime.UtcNow).TotalMilliseconds).ToString(CultureInfo.InvariantCulture)
        );
        foreach (var node in cluster.Nodes)
        {
            // The nodes' addresses have changed.
            node.Start("--peers", string.Join(',', cluster.Nodes.Select(n => $"{n.Id}={n.Address}")), "--clock-offset-file", clock);
        }

        try
        {
            await cluster.WaitUntilReadyAsync();
            (await cluster.ConvergeAsync()).Should().Be(before, "all that was there is there");
            cluster
                .Nodes.SelectMany(node =>
                    node.DatabaseFiles.Where(file => file.EndsWith(DatabaseFile.Extension, StringComparison.Ordinal))
                        .Select(file => node.PathOf(Path.GetFileNameWithoutExtension(file)))
                )
                .Should()
                .NotBeEmpty()
                .And.OnlyContain(path => FileHeader.Read(path)!.HasChecksums);
            var status = (await cluster[2].StatusAsync())!.Value;
            status.GetProperty("master").GetInt32().Should().Be(1, "it had been promoted");
            status.GetProperty("suffrage").GetString().Should().Be("voter");

            (await cluster[1].ExecOnceAsync("user-50", InsertUser, "user 50")).Status.Should().Be(200);
            await AssertUsableAsync(cluster[1]);
            await cluster.WaitUntilAsync("the outbox is submitted", async () =>
                (await cluster[1].PostAsync("""{"command":"query","database":"till","query":"SELECT * FROM sales"}""")).Rows
                == """[[1,"tea"]]"""
            );
            await cluster.ConvergeAsync();
        }
        catch
        {
            output.WriteLine(cluster.Logs);
            throw;
        }
    }

    /// <param name="isInLog">Whether the log begins with an old entry, or the cluster has not left the old protocol.</param>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Folder_with_the_protocol_of_version_0_4_is_refused_unchanged(bool isInLog)
    {
        await using var cluster = await ProcessCluster.StartAsync(nodeCount: 0, "--postpone-upgrade");
        var node = cluster.Master;
        (await node.ExecAsync("CREATE TABLE t AS SELECT 7 AS v")).Status.Should().Be(200);
        (await node.StopAsync()).Should().Be(0);
        var databases = Path.GetDirectoryName(node.DatabasePath)!;
        var logPath = Path.Combine(databases, "..", "raft.db");
        if (isInLog)
        {
            using var log = RaftStorage.Open(logPath, new(0), new());
            var old = new BootstrapCommand(log.ClusterId!.Value, "any SQLite") { Protocol = ProtocolVersion.Unmarked };
            var entries = log.Read(new(1), log.LastIndex, int.MaxValue);
            var first = entries.First(entry => entry.Kind == EntryKind.Command);
            log.Append(null, [.. entries.Select(entry => entry == first ? entry with { Data = LogCommandCodec.Encode(old) } : entry)]);
        }
        else
        {
            using var file = PlainSqlite.Open(DatabaseFile.PathIn(databases, DatabaseName.Cluster));
            PlainSqlite.Run(file, "DELETE FROM _distdb_settings WHERE name = 'protocol'");
        }

        string[] files = [logPath, .. Directory.GetFiles(databases, "*.db")];
        var before = files.Select(File.ReadAllBytes).ToList();
        node.Start();

        (await node.WaitForExitAsync()).Should().NotBe(0);
        node.Log.Should().Contain("uses the protocol of DistDb 0.4").And.Contain("with DistDb 0.5.0, with --log-tail 1");
        files.Select(File.ReadAllBytes).Should().Equal(before, (now, then) => now.SequenceEqual(then));
    }

    /// <summary>The old rows, trigger and full-text index work with new writes.</summary>
    private static async Task AssertUsableAsync(ProcessNode master)
    {
        (await master.QueryAsync("SELECT count(*) FROM users")).Rows.Should().Be("[[50]]");
        (await master.ExecAsync(InsertUser, "new")).Status.Should().Be(200);
        (await master.QueryAsync("SELECT n FROM words WHERE word = 'new'")).Rows.Should().Be("[[1]]");
        (await master.QueryAsync("SELECT count(*) FROM notes WHERE notes MATCH 'note'")).Rows.Should().Be("[[50]]");
        (await master.ExecAsync("ALTER TABLE users ADD COLUMN later")).Status.Should().Be(200);
    }

    /// <summary>The fixture's backup is older than its rows, so they must come from its archived log.</summary>
    private static async Task AssertRestorableAsync(string folder)
    {
        var (backups, log) = (Path.Combine(folder, BackupFolder), Path.Combine(folder, LogFolder));
        await using var restored = await ProcessCluster.StartAsync(nodeCount: 0, "--restore-from", backups, "--archive", log);
        await AssertUsableAsync(restored.Master);
    }

    /// <summary>Writes the folders of three nodes, one of them with an outbox, a scheduled backup, and the archived log.</summary>
    private static async Task WriteFixtureAsync(string archive)
    {
        await using var cluster = await ProcessCluster.StartAsync(
            2,
            "--backup-to",
            BackupFolder,
            "--archive",
            LogFolder,
            "--archive-every",
            "1s"
        );
        await cluster.WaitUntilAsync("there is a backup", () => cluster.Files.Any(file => Path.GetExtension(file) is ".tar" or ".list"));
        string[] schema =
        [
            "CREATE DATABASE till",
            "CREATE TABLE users (id INTEGER PRIMARY KEY, username TEXT UNIQUE, created_at DEFAULT CURRENT_TIMESTAMP, r REAL, b BLOB)",
            "CREATE VIRTUAL TABLE notes USING fts5(body)",
            "CREATE TABLE words (word TEXT PRIMARY KEY, n INTEGER NOT NULL DEFAULT 1) WITHOUT ROWID",
            "CREATE TRIGGER count_words AFTER INSERT ON users BEGIN INSERT INTO words (word) VALUES (new.username); END",
        ];
        foreach (var sql in schema)
        {
            (await cluster.Master.ExecAsync(sql)).Status.Should().Be(200);
        }

        for (var i = 1; i <= 50; i++)
        {
            (await cluster[1].ExecOnceAsync($"user-{i}", InsertUser, $"user {i}")).Status.Should().Be(200);
        }

        (await cluster[1].ExecAsync("INSERT INTO notes (body) SELECT 'a note about ' || username FROM users")).Status.Should().Be(200);
        var create = """{"command":"exec","database":"till","query":"CREATE TABLE sales (id INTEGER PRIMARY KEY, article)"}""";
        (await cluster.Master.PostAsync(create)).Status.Should().Be(200);
        var promoted = await cluster.Master.PostAsync("/cluster/promote", """{"id":1}""");
        await cluster.WaitUntilArchivedAsync(promoted.Index);
        await cluster.ConvergeAsync();
        await Task.WhenAll(cluster[0].StopAsync(), cluster[1].StopAsync());
        await cluster.WaitUntilAsync("node 2 has no leader", async () =>
            (await cluster[2].StatusAsync())?.GetProperty("leader").ValueKind == JsonValueKind.Null
        );
        var sale = """{"command":"insert","database":"till","table":"sales","data":{"article":"tea"},"offline":true}""";
        (await cluster[2].PostAsync(sale)).Status.Should().Be(202);
        await cluster[2].StopAsync();

        await using var content = new GZipStream(new FileStream(archive, FileMode.CreateNew), CompressionLevel.SmallestSize);
        await TarFile.CreateFromDirectoryAsync(cluster.Folder, content, includeBaseDirectory: false);
    }

    private static async Task ExtractAsync(string archive, string folder)
    {
        await using var content = new GZipStream(File.OpenRead(archive), CompressionMode.Decompress);
        await TarFile.ExtractToDirectoryAsync(content, folder, overwriteFiles: true);
    }

    /// <summary>Returns the time of the last insert.</summary>
    private static DateTime TimeOf(string path)
    {
        using var connection = new SqliteConnection($"Data Source={path};Mode=ReadOnly;Pooling=False");
        connection.Open();
        using var command = connection.CreateCommand();
        command.CommandText = "SELECT max(created_at) FROM users";
        return DateTime.Parse(
            (string)command.ExecuteScalar()!,
            CultureInfo.InvariantCulture,
            DateTimeStyles.AssumeUniversal | DateTimeStyles.AdjustToUniversal
        );
    }
}
