using System.Runtime.Versioning;
using Dapper;
using DistDb.Data;
using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Cluster;

/// <summary>Requests and tokens reach only the cluster that the user means.</summary>
[SupportedOSPlatform("linux")]
public sealed class AddressTests
{
    private const string Admin = "the-admins-token-0123456789abcdef";

    [Fact]
    public async Task Another_cluster_at_the_masters_address_refuses_tools_and_the_provider()
    {
        await using var remote = await ProcessCluster.StartAsync();
        (await remote.Master.ExecAsync("CREATE TABLE t AS SELECT 'remote' AS a")).IsOk.Should().BeTrue();
        await remote.ConvergeAsync();
        var (follower, file) = ($"{remote[1].Address}", Path.Combine(remote.Folder, "main.db"));
        (await FakeCluster.RunToolAsync("backup", "main", "--to", file, "--url", follower)).ExitCode.Should().Be(ExitCode.Success);

        // For a client, that is the same as a tunnel to the follower, beside its own cluster on the master's port.
        remote.Master.Kill();
        var folder = Directory.CreateDirectory(Path.Combine(remote.Folder, "local")).FullName;
        using var local = new ProcessNode(
            0,
            remote.Master.Address,
            folder,
            ["master", "0", "--base-port", $"{remote.BasePort}"],
            new Dictionary<string, string>()
        );
        local.Start();
        await Wait.UntilAsync("both clusters are ready", async () =>
            await local.IsReadyAsync() && (await remote[1].StrongQueryAsync("SELECT 1")).IsOk
        );
        (await local.ExecAsync("CREATE TABLE t AS SELECT 'local' AS a")).IsOk.Should().BeTrue();

        string[][] commands =
        [
            ["shell", "--timeout", "3", "-c", "SELECT * FROM t; DROP TABLE t"],
            ["shell", "-c", ".node 0"],
            ["import", "main", file, "--replace"],
            ["verify", "--keep", "0", "--database", "main"],
        ];
        foreach (var command in commands)
        {
            (await FakeCluster.RunToolAsync([.. command, "--url", follower]))
                .Error.Should()
                .Contain("leads to another cluster", command[0]);
        }

        await using var connection = new DistDbConnection($"Servers={follower};Command Timeout=3");
        await connection.OpenAsync();
        foreach (var sql in new[] { "DROP TABLE t", "BEGIN; SELECT * FROM t; DROP TABLE t" })
        {
            await connection
                .Awaiting(c => c.ExecuteAsync(sql))
                .Should()
                .ThrowAsync<DistDbException>()
                .WithMessage("*leads to another cluster*");
        }

        (await local.QueryAsync("SELECT a FROM t")).Text.Should().Contain("\"local\"");
    }

    [Fact]
    public async Task Provider_that_has_connected_before_the_cluster_was_formed_finds_the_master()
    {
        await using var cluster = ProcessCluster.Create(2, _ => []);
        cluster[1].Start();
        await using var connection = new DistDbConnection($"Servers={cluster[1].Address};Command Timeout=120");
        await connection.OpenAsync();
        cluster[0].Start();
        cluster[2].Start();
        await cluster.WaitUntilReadyAsync();

        (await connection.Cluster.Network.ConnectAsync(cluster.Master.Address, default)).Node.Should().Be(0);
    }

    [Fact]
    public async Task Going_from_https_to_http_needs_an_option()
    {
        using var authority = new TestAuthority();
        authority.Issue();
        string[] tls = ["--cert", authority.CertificatePath, "--key", authority.KeyPath, "--ca", authority.CaPath];
        await using var source = ProcessCluster.Create(0, _ => tls, trust: authority.Trust);
        await using var target = await ProcessCluster.StartAsync(0);
        source.StartAll();
        await source.WaitUntilReadyAsync();
        (await source.Master.ExecAsync("CREATE DATABASE a")).IsOk.Should().BeTrue();
        string[] move = ["move", "a", "--url", $"{source.Master.Address}", "--ca", authority.CaPath, "--to", $"{target.Master.Address}"];
        var settings = $"Servers={source.Master.Address};Ca={authority.CaPath};Database=a;Trusted Servers={target.Master.Address}";

        (await FakeCluster.RunToolAsync(move)).Error.Should().Contain("add --allow-downgrade");
        (await FakeCluster.RunToolAsync("status", "--url", $"{source.Master.Address},{target.Master.Address}"))
            .Error.Should()
            .Contain("both http and https");
        this.Invoking(_ => new DistDbConnection(settings)).Should().Throw<ArgumentException>().WithMessage("*Allow Downgrade=true*");

        (await FakeCluster.RunToolAsync([.. move, "--allow-downgrade"])).Output.Should().Contain("a has moved");
        await using var connection = new DistDbConnection($"{settings};Allow Downgrade=true");
        (await connection.QuerySingleAsync<int>("SELECT 1")).Should().Be(1);
    }

    [Fact]
    public async Task Env_file_has_the_lowest_precedence_and_must_be_the_users_own()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "Requires root, to give a file to another user");
        await using var cluster = ProcessCluster.Create(0, _ => [], _ => new Dictionary<string, string> { ["DISTDB_TOKEN"] = Admin });
        cluster.Master.Authenticate(Admin);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        var reader = (await cluster.Master.PostAsync("/tokens", """{"name":"reader","role":"read"}"""))
            .Json.GetProperty("token")
            .GetString()!;
        var file = Path.Combine(cluster.Folder, ".env");
        await File.WriteAllTextAsync(Path.Combine(cluster.Folder, "admin.token"), Admin);
        await File.WriteAllTextAsync(file, $"DISTDB_URL={cluster.Master.Address}\nDISTDB_TOKEN_FILE=admin.token\n");

        (await ListAsync(token: "")).Should().Contain("initial");
        (await ListAsync(reader)).Should().Contain("role").And.NotContain("initial");
        (await ListAsync(token: "", "--base-port", $"{FreePorts.Find(5)}")).Should().Contain("connection refused");

        File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.OtherWrite);
        (await ListAsync(Admin)).Should().Contain("is writable by all users");
        File.SetUnixFileMode(file, UnixFileMode.UserRead);
        await RunAsync("chown", token: "", ["1234567890", file]);
        (await ListAsync(Admin)).Should().Contain("belongs to another user");

        Task<string> ListAsync(string token, params string[] more) => RunAsync(DistDbProcess.Executable, token, ["token", "list", .. more]);

        async Task<string> RunAsync(string program, string token, string[] arguments)
        {
            using var process = DistDbProcess.StartProgram(
                cluster.Folder,
                new Dictionary<string, string> { ["DISTDB_TOKEN"] = token },
                program,
                arguments
            );
            await process.WaitForExitAsync(TimeSpan.FromMinutes(1));
            return process.Output + process.Errors;
        }
    }
}
