using System.Text.RegularExpressions;
using DistDb.Data;
using DistDb.Tests.Support;
using DistDb.Tools;
using DistDb.Tools.Launcher;

namespace DistDb.Tests.System.Documentation;

/// <summary>Runs docs/production.md. The machines are folders, and the test starts the nodes as systemd would.</summary>
public sealed partial class ProductionTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-production-");
    private readonly List<DistDbProcess> _nodes = [];
    private readonly int _port = FreePorts.Find(4);

    /// <summary>Receives the output of the page's program.</summary>
    private StringWriter Console { get; } = new();

    private string Own => Path.Combine(_folder.FullName, "cluster");

    public void Dispose()
    {
        Console.Dispose();
        _nodes.ForEach(node => node.Dispose());
        _folder.Delete(recursive: true);
    }

    [Fact]
    public async Task The_page_leads_to_a_tested_restore_a_connected_application_and_a_fourth_node()
    {
        var blocks = Markdown.CodeBlocks("sh", Repository.Read("docs/production.md")).Select(block => block.Trim()).ToList();
        string.Join(' ', blocks.Select(block => block.Split(' ')[0]))
            .Should()
            .Be("distdb dpkg rsync systemctl distdb cd distdb curl distdb distdb rsync distdb", "tests/Ecosystem/systemd also counts them");

        var steps = await RunAsync(_folder.FullName, blocks[0]);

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

        await Wait.ForAsync(async () => (await RunAsync(_folder.FullName, blocks[5])).Should().NotMatchRegex("PROBLEM|warning"));
        (await RunAsync(Own, "distdb backup --to safe.tar")).Should().NotContain("not encrypted");

        await RunAsync(Own, blocks[6]);
        await RunApplicationAsync();
        Console.ToString().Trim().Should().Be("Saved order 1");
        (await RunAsync(Own, blocks[7])).Should().Contain("""[["coffee"]]""");

        var migration =
            blocks[7][..blocks[7].IndexOf("-d '", StringComparison.Ordinal)]
            + """-d '{"command":"exec","database":"shop","query":"CREATE TABLE IF NOT EXISTS items (name)"}'""";
        (await RunAsync(Own, migration)).Should().Contain("rows_affected");
        await RunAsync(Own, blocks[8]);
        await Wait.ForAsync(async () =>
            (await RunAsync(Own, migration.Replace("items", $"t{Guid.NewGuid():n}"))).Should().Contain("not_master")
        );

        (await RunAsync(Own, blocks[9])).Should().Contain(Hosts().Replace(blocks[10], "127.0.0.1"));
        (await BashCommand.RunAsync(Own, "find node-3 added-nodes -perm /077 -o -name ca.key")).Should().Be((0, ""));
        StartLikeTheService(3);
        await Wait.ForAsync(async () => (await RunAsync(Own, blocks[11])).Should().MatchRegex($"{_port + 3}.* voter "));
        (await RunAsync(Own, blocks[7].Replace("db1.", "db3.", StringComparison.Ordinal))).Should().Contain("""[["coffee"]]""");

        var before = await ServedCertificateAsync(3);
        var renewal = Markdown.CodeBlocks("sh", Repository.Read("docs/security.md")).Single(block => block.Contains("init --renew"));
        var renewed = await RunAsync(Own, renewal);
        renewed.Should().Contain("node-3/node.* root@127.0.0.1:/etc/distdb/");
        await Wait.ForAsync(async () => (await ServedCertificateAsync(3)).Should().NotBe(before, "the node needs no restart"));
        await Wait.ForAsync(async () =>
            (await RunAsync(Own, "distdb doctor")).Should().Contain($"valid until at least {renewed.Split("until ")[1][..10]}")
        );
        (await BashCommand.RunAsync(Own, "find node-* -perm /077")).Should().Be((0, ""));

        // With a CA, an address without a scheme means https.
        await Wait.ForAsync(() => RunAsync(SettingsOf(3), "distdb health --url db3.example.org:8080"));
    }

    [Theory]
    [Trait("Suite", "large")]
    [InlineData(0)]
    [InlineData(2)]
    public async Task A_new_machine_replaces_a_lost_one(int lost)
    {
        var page = Repository.Read("docs/production.md");
        await RunAsync(_folder.FullName, Markdown.CodeBlocks("sh", page)[0]);
        for (var id = 0; id < 3; id++)
        {
            StartLikeTheService(id);
        }

        await Wait.ForAsync(() => RunAsync(Own, "distdb doctor"));
        await RunAsync(Own, """distdb shell -c "CREATE TABLE orders AS SELECT 'tea' AS item" """);
        _nodes[lost].Kill();
        Directory.Delete(Path.Combine(_folder.FullName, $"machine-{lost}"), recursive: true);

        var join = page.Split('`').Single(code => code.StartsWith("DISTDB_JOIN=", StringComparison.Ordinal));
        await File.AppendAllTextAsync(Path.Combine(SettingsOf(lost), "distdb.env"), $"\n{OnLoopback(join)}\n");
        StartLikeTheService(lost);

        await Wait.ForAsync(() => RunAsync(Own, $"distdb health --url db{lost}.example.org:8080"));
        (await RunAsync(Own, "distdb show-all --table orders")).Should().Contain("tea").And.Contain("identical: 3 nodes");
    }

    [Fact]
    public async Task Added_nodes_get_the_next_ids_and_the_settings_of_node_0()
    {
        await RunAsync(_folder.FullName, "distdb init a.example.org b.example.org; echo AWS_REGION=north >> cluster/node-0/distdb.env");

        await RunAsync(_folder.FullName, "distdb init --add c.example.org; distdb init --add '[fd00::1]:9000'");

        var settings = await File.ReadAllLinesAsync(Path.Combine(SettingsOf(3), "distdb.env"));
        settings.Where(line => line is [not '#', ..]).Select(line => line.Split('=')[0]).Should().OnlyHaveUniqueItems();
        settings
            .Should()
            .Contain([
                "DISTDB_START=\"node 3 1\"",
                "DISTDB_HOST=::",
                "DISTDB_PORT=9000",
                "DISTDB_ADVERTISE=https://[fd00::1]:9000",
                "DISTDB_JOIN=https://a.example.org:8080,https://b.example.org:8080,https://c.example.org:8080",
                "AWS_REGION=north",
            ]);
        (await BashCommand.RunAsync(Own, "distdb init --add c.example.org")).Output.Should().Contain("two nodes");
        (await BashCommand.RunAsync(Own, "cp node-0/node.key ca.key; distdb init --add d.example.org"))
            .Output.Should()
            .Contain("must be a CA");
        Directory.Exists(SettingsOf(4)).Should().BeFalse();
    }

    [Fact]
    public async Task The_id_and_address_of_a_node_stay_in_use_without_its_folder()
    {
        await RunAsync(_folder.FullName, "distdb init a.example.org b.example.org");

        (await RunAsync(Own, "rm -r node-1; distdb init --add c.example.org")).Should().Contain("for node 2 ");
        (await RunAsync(Own, "rm -r node-2; distdb init --add d.example.org")).Should().Contain("for node 3 ");
        (await BashCommand.RunAsync(Own, "distdb init --add c.example.org")).Output.Should().Contain("two nodes");
        (await BashCommand.RunAsync(Own, "rm -r node-0; distdb init --add e.example.org")).Output.Should().Contain("copy of /etc/distdb");
    }

    [Theory]
    [InlineData(100, 0, "The CA expires on that day too")]
    [InlineData(-1, ExitCode.WrongUsage, "The CA expired on")]
    public async Task Renewed_certificates_do_not_outlive_their_CA(int daysLeft, int exitCode, string message)
    {
        await RunAsync(_folder.FullName, "distdb init a.example.org b.example.org; rm -r cluster/node-1");
        using var authority = new CertificateAuthority("old", DateTimeOffset.UtcNow.AddDays(-10), TimeSpan.FromDays(10 + daysLeft));
        await File.WriteAllTextAsync(Path.Combine(Own, "ca.pem"), authority.Certificate);
        await File.WriteAllTextAsync(Path.Combine(Own, "ca.key"), authority.Key);

        var result = await BashCommand.RunAsync(_folder.FullName, "distdb init --renew");

        result.ExitCode.Should().Be(exitCode);
        result.Output.Should().Contain(message).And.Contain($"{authority.ExpiresAt:yyyy-MM-dd}");
        File.Exists(Path.Combine(SettingsOf(1), "node.pem")).Should().Be(exitCode == 0);
    }

    [Fact]
    public async Task Printed_commands_quote_an_unusual_directory() =>
        (await RunAsync(_folder.FullName, """distdb init a.example.org --to "Ann's: keys" """))
            .Should()
            .Contain(@" './Ann'\''s: keys'/node-0/ root@");

    [Fact]
    public async Task No_node_is_added_after_the_highest_id()
    {
        await RunAsync(_folder.FullName, "distdb init a.example.org; echo 97=https://b.example.org:8080 > cluster/added-nodes");

        (await RunAsync(Own, "mkdir node-98; distdb init --add c.example.org")).Should().Contain("for node 99 ");
        (await BashCommand.RunAsync(Own, "distdb init --add d.example.org")).Output.Should().Contain("ids end at 99");
        Directory.Exists(SettingsOf(100)).Should().BeFalse();
    }

    [Theory]
    [InlineData("a.example.org a.example.org:8080", "two nodes")]
    [InlineData("--add a.example.org", "ca.key does not exist")]
    [InlineData("--add a.example.org b.example.org", "one host")]
    [InlineData("", "Name the host of each node")]
    [InlineData("--renew", "ca.key does not exist")]
    [InlineData("--renew a.example.org", "takes no host")]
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

    /// <summary>The page's program. <c>DocumentedCodeCoverageTests</c> compares the two.</summary>
    private async Task RunApplicationAsync()
    {
        var token = await File.ReadAllTextAsync(Here("shop.token"));
        var connectionString =
            Here("Servers=https://db0.example.org:8080,https://db1.example.org:8080,https://db2.example.org:8080;Database=shop;Ca=ca.pem")
            + $";Token={token.Trim()}";

        await using var connection = new DistDbConnection(connectionString);
        await connection.OpenAsync();

        await using var command = connection.CreateCommand();
        command.CommandText = "CREATE TABLE IF NOT EXISTS orders (id INTEGER PRIMARY KEY, item TEXT)";
        await command.ExecuteNonQueryAsync();

        command.CommandText = "INSERT INTO orders (item) VALUES ('coffee') RETURNING id";
        Console.WriteLine($"Saved order {await command.ExecuteScalarAsync()}");
    }

    /// <summary>The certificate that a node presents to a new connection, which curl has verified with the cluster's CA.</summary>
    private Task<string> ServedCertificateAsync(int id) =>
        RunAsync(Own, $"curl -so /dev/null --cacert ca.pem -w '%{{certs}}' https://db{id}.example.org:8080/health/ready");

    /// <summary>Runs commands of the page, which must succeed, and returns their output.</summary>
    private async Task<string> RunAsync(string folder, string commands)
    {
        var (exitCode, output) = await BashCommand.RunAsync(folder, "set -e\n" + OnLoopback(commands));
        exitCode.Should().Be(0, output);
        return output;
    }

    /// <summary>Adapts a string of the page's program, which does not run in the folder with the token and the CA.</summary>
    private string Here(string text) =>
        OnLoopback(text)
            .Replace("shop.token", Path.Combine(Own, "shop.token"), StringComparison.Ordinal)
            .Replace("ca.pem", Path.Combine(Own, "ca.pem"), StringComparison.Ordinal);

    private string OnLoopback(string text) => Hosts().Replace(text, host => $"127.0.0.1:{_port + (host.Value[2] - '0')}");

    private string SettingsOf(int id) => Path.Combine(Own, $"node-{id}");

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

    [GeneratedRegex(@"db\d\.example\.org(:8080)?")]
    private static partial Regex Hosts();
}
