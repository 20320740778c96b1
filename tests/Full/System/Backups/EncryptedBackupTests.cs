using System.Text;
using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Backups;

/// <summary>Nodes and tools with <c>--backup-key-file</c>.</summary>
public sealed class EncryptedBackupTests : IAsyncLifetime
{
    private const string Confidential = "confidential";

    private readonly DirectoryInfo _place = Directory.CreateTempSubdirectory("distdb-encrypted-");
    private FakeObjectStore _server = null!;

    private Dictionary<string, string> Variables =>
        new()
        {
            ["AWS_ENDPOINT_URL_S3"] = _server.Address,
            ["AWS_ACCESS_KEY_ID"] = "key",
            ["AWS_SECRET_ACCESS_KEY"] = "a secret access key",
        };

    public async ValueTask InitializeAsync() => _server = await FakeObjectStore.StartAsync();

    public async ValueTask DisposeAsync()
    {
        await _server.DisposeAsync();
        _place.Delete(recursive: true);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true, Traits = ["Suite", "large"])]
    public async Task A_cluster_starts_from_encrypted_files_after_its_key_was_changed(bool inBucket)
    {
        var store = inBucket ? "s3://bucket" : _place.CreateSubdirectory("store").FullName;
        string[] archive = ["--archive", $"{store}/log", "--archive-every", "1s"];
        await using (var old = ProcessCluster.Create(0, _ => [], _ => Variables))
        {
            old.StartAll();
            await old.WaitUntilReadyAsync();
            (await old.Master.ExecAsync($"CREATE TABLE t AS SELECT '{Confidential} 1' AS a")).IsOk.Should().BeTrue();
            await old.Master.StopAsync();
            old.Master.Start([.. archive, "--backup-to", $"{store}/backups", .. KeyOption("1")]);
            await old.WaitUntilAsync("there is a backup", () => old.Master.Current().Contains("Backed up", StringComparison.Ordinal));
            await old.WaitUntilArchivedAsync((await old.Master.ExecAsync($"INSERT INTO t VALUES ('{Confidential} 2')")).Index);
            await old.Master.StopAsync();
            old.Master.Start([.. archive, .. KeyOption("21")]);
            await old.WaitUntilReadyAsync();
            await old.WaitUntilArchivedAsync((await old.Master.ExecAsync($"INSERT INTO t VALUES ('{Confidential} 3')")).Index);

            string[] restore = ["restore", "--from", $"{store}/backups", "--replace", "--archive", $"{store}/log", "--at", "last"];
            (await FailAsync(old, restore)).Should().Contain("The file is encrypted. Specify its key");
            (await FailAsync(old, [.. restore, .. KeyOption("1")])).Should().Contain("The archive file").And.Contain("key is not in");
            await old.Master.StopAsync();
        }

        var files = inBucket
            ? _server.Keys.Select(_server.Read)
            : Directory.GetFiles(store, "*", SearchOption.AllDirectories).Select(File.ReadAllBytes);
        files.Select(Encoding.Latin1.GetString).Should().HaveCountGreaterThan(2).And.NotContain(file => file.Contains(Confidential));

        await using var cluster = ProcessCluster.Create(
            0,
            _ => [.. archive, "--restore-from", $"{store}/backups", .. KeyOption("21")],
            _ => Variables
        );
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        (await cluster.Master.QueryAsync("SELECT substr(a, -1) FROM t")).Rows.Should().Be("""[["1"],["2"],["3"]]""");
    }

    [Fact]
    public async Task Files_from_before_the_key_are_restored_only_on_request()
    {
        var (log, plain, secret) = (PathOf("log"), PathOf("plain.db"), PathOf("secret.tar"));
        string[] archive = ["--archive", log, "--archive-every", "1s"];
        await using var cluster = await ProcessCluster.StartAsync(0, archive);
        (await cluster.Master.ExecAsync($"CREATE TABLE t AS SELECT '{Confidential}' AS a")).IsOk.Should().BeTrue();
        await SucceedAsync(cluster, ["backup", "main", "--to", plain]);
        await cluster.WaitUntilArchivedAsync((await cluster.Master.ExecAsync("INSERT INTO t VALUES (2)")).Index);
        await cluster.Master.StopAsync();
        cluster.Master.Start(KeyOption("1"));
        await cluster.WaitUntilReadyAsync();
        await cluster.WaitUntilArchivedAsync((await cluster.Master.ExecAsync("INSERT INTO t VALUES (3)")).Index);

        string[] download = ["backup", "main", "--to", PathOf("download.db")];
        (await FailAsync(cluster, download)).Should().Contain("--backup-key-file").And.Contain("--allow-unencrypted");
        File.Exists(download[^1]).Should().BeFalse();
        await SucceedAsync(cluster, [.. download, "--allow-unencrypted"]);

        string[] restore = ["restore", "rolled", "--from", plain, "--archive", log, "--at", "last", .. KeyOption("1")];
        (await FailAsync(cluster, restore)).Should().Contain("is not encrypted").And.Contain("--allow-unencrypted");
        await SucceedAsync(cluster, [.. restore, "--allow-unencrypted"]);
        var piped = await BashCommand.RunAsync(
            _place.FullName,
            $"set -eo pipefail; distdb backup --to - | tee {secret} | distdb restore piped --source rolled --from -",
            ("DISTDB_URL", $"{cluster.Master.Address}"),
            ("DISTDB_BACKUP_KEY_FILE", KeyOption("1")[1])
        );

        piped.ExitCode.Should().Be(0, piped.Output);
        (await cluster.Master.PostAsync("""{"command":"query","database":"piped","query":"SELECT count(*) FROM t"}"""))
            .Rows.Should()
            .Be("[[3]]");
        var content = await File.ReadAllBytesAsync(secret);
        Encoding.Latin1.GetString(content).Should().NotContain(Confidential);
        await File.WriteAllBytesAsync(secret, content[..^1]);
        (await FailAsync(cluster, ["restore", "--from", secret, "--replace", .. KeyOption("1")]))
            .Should()
            .Contain("damaged or incomplete")
            .And.Contain("Nothing was restored");
    }

    [Fact]
    public async Task Doctor_reports_a_node_without_the_key()
    {
        var key = KeyOption("1");
        await using var cluster = ProcessCluster.Create(1, id => ["--backup-to", PathOf("backups"), .. id == 0 ? key : []]);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();

        await Wait.ForAsync(async () =>
            (await FakeCluster.RunToolAsync(["doctor", "--url", $"{cluster.Master.Address}"]))
                .Output.Should()
                .Match("*--backup-key-file is key * on node 0, and none on node 1.*")
        );
    }

    private string PathOf(string name) => Path.Combine(_place.FullName, name);

    /// <summary>Writes a file with one key for each digit.</summary>
    private string[] KeyOption(string digits)
    {
        File.WriteAllLines(PathOf($"{digits}.key"), digits.Select(digit => new string(digit, 64)));
        return ["--backup-key-file", PathOf($"{digits}.key")];
    }

    private Task<string> SucceedAsync(ProcessCluster cluster, string[] arguments) => RunAsync(cluster, arguments, ExitCode.Success);

    private Task<string> FailAsync(ProcessCluster cluster, string[] arguments) => RunAsync(cluster, arguments, ExitCode.Failure);

    private async Task<string> RunAsync(ProcessCluster cluster, string[] arguments, int exitCode)
    {
        using var tool = DistDbProcess.Start(cluster.Folder, Variables, [.. arguments, "--url", $"{cluster.Master.Address}"]);
        (await tool.WaitForExitAsync(TimeSpan.FromMinutes(2))).Should().Be(exitCode, tool.Errors);
        return tool.Errors;
    }
}
