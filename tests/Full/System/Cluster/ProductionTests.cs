using System.Text.RegularExpressions;
using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Cluster;

/// <summary>Runs docs/production.md. The three machines are folders, and the test starts the nodes as systemd would.</summary>
public sealed partial class ProductionTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-production-");
    private readonly List<DistDbProcess> _nodes = [];

    public void Dispose()
    {
        _nodes.ForEach(node => node.Dispose());
        _folder.Delete(recursive: true);
    }

    [Fact]
    public async Task Five_commands_lead_to_a_tested_restore()
    {
        var blocks = Markdown.CodeBlocks("sh", Repository.Read("docs/production.md")).Select(block => block.Trim()).ToList();
        blocks.Select(block => block.Split(' ')[0]).Should().Equal("distdb", "dpkg", "rsync", "systemctl", "distdb", "distdb");
        var port = FreePorts.Find(3);
        var init = Hosts().Replace(blocks[0], host => $"127.0.0.1:{port + (host.Value[2] - '0')}");

        var (exitCode, steps) = await BashCommand.RunAsync(_folder.FullName, init);

        exitCode.Should().Be(0, steps);
        steps.Should().ContainAll(Hosts().Replace(string.Join('\n', blocks[2..5]), "127.0.0.1").Split('\n'));
        (await BashCommand.RunAsync(_folder.FullName, "find cluster -perm /077")).Should().Be((0, ""));
        (await BashCommand.RunAsync(_folder.FullName, "find cluster -name ca.key")).Should().Be((0, "cluster/ca.key\n"));
        for (var id = 0; id < 3; id++)
        {
            StartLikeTheService(id);
        }

        var restore = OnMachine(1, blocks[4]);
        await Wait.UntilAsync(
            "the restore succeeds",
            async () => (await BashCommand.RunAsync(SettingsOf(1), restore)).ExitCode == 0,
            () => string.Concat(_nodes.Select(node => node.Output + node.Errors))
        );
        var backup = await File.ReadAllBytesAsync(Directory.GetFiles(OnMachine(1, "/var/backups/distdb"), "*.list")[0]);
        backup.AsSpan().IndexOf("SQLite format 3"u8).Should().Be(-1, "it is encrypted");

        var own = Path.Combine(_folder.FullName, "cluster");
        await Wait.ForAsync(async () =>
            (await BashCommand.RunAsync(own, "distdb doctor")).Output.Should().NotMatchRegex("PROBLEM|warning")
        );
        (exitCode, var output) = await BashCommand.RunAsync(own, "set -e\n" + blocks[5]);
        exitCode.Should().Be(0, output);
        (await BashCommand.RunAsync(own, "distdb backup --to safe.tar")).Output.Should().NotContain("not encrypted");
        (await BashCommand.RunAsync(own, "DISTDB_BACKUP_KEY_FILE= distdb backup --to plain.tar --backup-key-file ''"))
            .Output.Should()
            .Contain("Warning: this backup is not encrypted");
    }

    [Theory]
    [InlineData("a.example.org a.example.org:8080", "given twice")]
    [InlineData("https://a.example.org", "not a valid host")]
    [InlineData("a.example.org:0", "not a valid host")]
    [InlineData("1234", "not a valid host")]
    [InlineData("a.example.org:443", "cannot use the port")]
    [InlineData("localhost b.example.org", "loopback")]
    [InlineData("0.0.0.0", "not a valid host")]
    [InlineData("a.example.org --backup-to backups", "absolute path")]
    public async Task Wrong_arguments_write_nothing(string arguments, string error)
    {
        var (exitCode, output) = await BashCommand.RunAsync(_folder.FullName, $"distdb init {arguments}");

        exitCode.Should().Be(ExitCode.WrongUsage);
        output.Should().Contain(error);
        _folder.GetFileSystemInfos().Should().BeEmpty();
    }

    [Fact]
    public async Task Keys_of_an_earlier_run_are_never_replaced()
    {
        const string Init = "distdb init a.example.org [fd00::1]:9000 --to keys --backup-to s3://bucket/db/";
        (await BashCommand.RunAsync(_folder.FullName, Init)).Output.Should().Contain("AWS_").And.Contain("fewer than three nodes");
        var (key, settings) = (Path.Combine(_folder.FullName, "keys/backup.key"), Path.Combine(_folder.FullName, "keys/node-1/distdb.env"));
        var before = await File.ReadAllTextAsync(key);

        (await BashCommand.RunAsync(_folder.FullName, Init)).ExitCode.Should().Be(ExitCode.WrongUsage);

        (await File.ReadAllTextAsync(key)).Should().Be(before);
        (await File.ReadAllLinesAsync(settings))
            .Should()
            .Contain(["DISTDB_PEERS=0=https://a.example.org:8080,1=https://[fd00::1]:9000", "DISTDB_ARCHIVE=s3://bucket/db/log"]);
    }

    private string SettingsOf(int id) => Path.Combine(_folder.FullName, "cluster", $"node-{id}");

    /// <summary>Replaces the paths of a machine by folders of this test.</summary>
    private string OnMachine(int id, string text) =>
        text.Replace("/var/", $"{_folder.FullName}/machine-{id}/", StringComparison.Ordinal)
            .Replace("/etc/distdb", SettingsOf(id), StringComparison.Ordinal);

    private void StartLikeTheService(int id)
    {
        var settings = File.ReadLines(Path.Combine(SettingsOf(id), "distdb.env"))
            .Where(line => line is [not '#', ..])
            .Select(line => line.Split('=', 2))
            .ToDictionary(pair => pair[0], pair => OnMachine(id, pair[1].Trim('"')));
        settings["DISTDB_HOST"].Should().Be("0.0.0.0");
        settings["DISTDB_HOST"] = "127.0.0.1";
        Directory.CreateDirectory(settings["DISTDB_BACKUP_TO"]);
        var data = Directory.CreateDirectory(settings["DISTDB_DATA"]).FullName;
        _nodes.Add(DistDbProcess.Start(data, settings, settings["DISTDB_START"].Split(' ')));
    }

    [GeneratedRegex(@"db\d\.example\.org")]
    private static partial Regex Hosts();
}
