using System.Security.Cryptography.X509Certificates;
using DistDb.Data;
using DistDb.Tests.Support;
using DistDb.Tools;
using DistDb.Tools.Client;

namespace DistDb.Tests.Integration.Tools;

public sealed class FailoverTests
{
    [Fact]
    public async Task Tools_use_the_first_reachable_address()
    {
        await using var cluster = await FakeCluster.StartAsync(3);
        await cluster.Nodes[0].DisposeAsync();

        var result = await FakeCluster.RunToolAsync("members", "--url", $"{cluster.Nodes[0].Address},{cluster.Nodes[2].Address}", "--csv");

        result.ExitCode.Should().Be(ExitCode.Success, result.Error);
        result
            .Output.Should()
            .StartWith("node,address,role,suffrage,reachable\r\n0,")
            .And.Contain($"\r\n2,{cluster.Nodes[2].Address},node,voter,yes\r\n");
    }

    [Fact]
    public async Task Tools_report_the_cluster_as_unreachable_if_no_node_responds()
    {
        await using var cluster = await FakeCluster.StartAsync(2);
        await cluster.Nodes[0].DisposeAsync();
        await cluster.Nodes[1].DisposeAsync();

        var result = await FakeCluster.RunToolAsync("members", "--url", $"{cluster.Nodes[0].Address},{cluster.Nodes[1].Address}");

        result.ExitCode.Should().Be(ExitCode.Unreachable);
        result.Error.Should().Contain($"{cluster.Nodes[0].Address} cannot be reached: connection refused");
    }

    [Fact]
    public async Task Tools_discover_other_nodes_and_switch_to_them_after_a_failure()
    {
        await using var cluster = await FakeCluster.StartAsync(3);
        using var connection = await OpenAsync(cluster.Nodes[1]);
        Uri? movedTo = null;
        connection.Moved = node => movedTo = node;
        connection.Nodes.Should().HaveCount(3);
        await cluster.Nodes[1].DisposeAsync();

        var status = await connection.ReadAsync(node => connection.Client.GetStatusAsync(node, default), default);

        status.Id.Should().NotBe(1);
        connection.Current.Should().Be(movedTo).And.NotBe(new Uri(cluster.Nodes[1].Address));
    }

    [Fact]
    public async Task Tools_skip_nodes_that_are_not_ready_but_do_not_retry_rejected_requests()
    {
        await using var cluster = await FakeCluster.StartAsync(2);
        using var connection = await OpenAsync(cluster.Nodes[0]);
        cluster.Nodes[0].Intercept = _ => new(503, "repairing");

        (await SendAsync()).Should().Be(cluster.Nodes[1].Index);
        cluster.Nodes[1].Intercept = _ => new(400, "sql_error");
        var refused = async () => await SendAsync();

        (await refused.Should().ThrowAsync<NodeFailure>()).Which.Code.Should().Be("sql_error");
        cluster.Nodes.Select(node => node.Requests.Count).Should().Equal(1, 2);

        Task<long> SendAsync() =>
            connection.ReadAsync(node => connection.Client.RunAsync(node, NodeRequest.Query("SELECT 1"), default), default);
    }

    [Fact]
    public async Task Import_that_may_have_been_executed_does_not_end_with_the_refusal_of_its_retry()
    {
        await using var cluster = await FakeCluster.StartAsync(2);
        cluster.Nodes[1].Intercept = _ => new(504, "outcome_unknown");
        cluster.Nodes[0].Intercept = _ => new(507, "disk_full");

        var result = await ImportAsync(cluster);

        result.ExitCode.Should().Be(ExitCode.Failure);
        result.Error.Should().Contain("The outcome of the write is unknown").And.NotContain("detail of disk_full");
    }

    [Fact]
    public async Task Preview_of_an_import_never_has_an_unknown_outcome()
    {
        await using var cluster = await FakeCluster.StartAsync(2);
        cluster.Nodes[1].Intercept = _ => new(504, "outcome_unknown");
        cluster.Nodes[0].Intercept = _ => new(507, "disk_full");

        var result = await ImportAsync(cluster, "--preview");

        result.Error.Trim().Should().Be("distdb: detail of disk_full.");
    }

    [Theory]
    [InlineData("send-dummy")]
    [InlineData("bench")]
    public async Task Table_that_may_have_been_created_is_not_reported_as_refused(string tool)
    {
        await using var cluster = await FakeCluster.StartAsync(1);
        var attempts = 0;
        cluster.Nodes[0].Intercept = request =>
            request.Command != "exec" ? null
            : ++attempts == 1 ? new(504, "outcome_unknown")
            : new(507, "disk_full");

        var result = await cluster.RunAsync(tool);

        result.ExitCode.Should().Be(ExitCode.Failure);
        result.Error.Should().Contain("The outcome of the write is unknown").And.NotContain("could not be created");
    }

    [Fact]
    public async Task Import_that_needs_a_missing_master_says_that_nothing_was_imported()
    {
        await using var cluster = await FakeCluster.StartAsync(2);
        cluster.Nodes[1].Intercept = _ => new(403, "not_master") { Master = cluster.Nodes[0].Address };
        await cluster.Nodes[0].DisposeAsync();

        var result = await ImportAsync(cluster, "--timeout", "1");

        result.ExitCode.Should().Be(ExitCode.Failure);
        result.Error.Should().Contain("Nothing was imported. Only the master may change the schema");
    }

    [Fact]
    public async Task Tools_that_have_reached_a_cluster_by_https_send_nothing_by_plain_http()
    {
        using var authority = new TestAuthority();
        authority.Issue();
        using var certificate = X509Certificate2.CreateFromPemFile(authority.CertificatePath, authority.KeyPath);
        await using var master = await FakeNode.StartAsync(0);
        await using var proxy = await FakeNode.StartAsync(1, certificate);
        proxy.Cluster = [master];
        using var connection = await OpenAsync(proxy, authority);
        var refusal = $"This command needs the node at {master.Address}, but the cluster was reached over https.*";

        await connection
            .Awaiting(c => c.SendToMasterAsync(NeedMasterAsync, default))
            .Should()
            .ThrowAsync<ToolException>()
            .WithMessage(refusal);
        await connection.Awaiting(c => c.ReadAsync(NeedMasterAsync, default)).Should().ThrowAsync<ToolException>().WithMessage(refusal);
        string[][] commands =
        [
            ["show-all"],
            ["send-dummy"],
            ["verify", "--keep", "0", "--database", "main"],
            ["shell", "-c", ".node 0"],
        ];
        foreach (var command in commands)
        {
            var result = await FakeCluster.RunToolAsync([.. command, "--url", proxy.Address, "--ca", authority.CaPath]);
            result.Error.Should().Match($"*{refusal}", command[0]);
        }

        Task<bool> NeedMasterAsync(Uri node) =>
            node.Scheme == Uri.UriSchemeHttp
                ? Task.FromResult(true)
                : throw NodeFailure.Of(node, new("not_master", 403, "") { Master = master.Address });
    }

    [Fact]
    public async Task Json_and_csv_cannot_be_combined()
    {
        var result = await FakeCluster.RunToolAsync("members", "--json", "--csv");

        result.ExitCode.Should().Be(ExitCode.WrongUsage);
        result.Error.Should().Contain("Use either --json or --csv.");
    }

    [Theory]
    [InlineData("import main a.csv --table t", "--null", "--preview")]
    [InlineData("import main a.csv", "--table", "--help")]
    [InlineData("restore shop --from a.db", "--source", "--replace")]
    [InlineData("shell -c .tables", "--database", "-c")]
    public async Task An_option_is_never_the_value_of_another(string command, string option, string next)
    {
        await using var cluster = await FakeCluster.StartAsync(1);

        var result = await cluster.RunAsync([.. command.Split(' '), option, next]);

        result.ExitCode.Should().Be(ExitCode.WrongUsage);
        result.Error.Should().Contain($"{option} needs a value, but is followed by the option {next}.");
    }

    private static async Task<ToolResult> ImportAsync(FakeCluster cluster, params string[] options)
    {
        var path = Path.GetTempFileName();
        try
        {
            await File.WriteAllTextAsync(path, "name\nAda\n");
            return await cluster.RunAsync(["import", "main", path, "--table", "people", .. options]);
        }
        finally
        {
            File.Delete(path);
        }
    }

    private static Task<ClusterConnection> OpenAsync(FakeNode node, TestAuthority? authority = null) =>
        ClusterConnection.OpenAsync(
            new([new(node.Address)], "127.0.0.1", 1, TimeSpan.FromSeconds(10), Json: false, Token: null, authority?.Trust),
            default
        );
}
