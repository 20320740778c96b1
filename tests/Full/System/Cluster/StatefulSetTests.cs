using System.Net;
using System.Security.Cryptography.X509Certificates;
using DistDb.Tests.Support;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace DistDb.Tests.System.Cluster;

/// <summary>Nodes in a StatefulSet, with a simulated API of Kubernetes. <c>tests/run.sh kubernetes</c> uses the real one.</summary>
public sealed class StatefulSetTests : IAsyncLifetime, IDisposable
{
    private readonly TestAuthority _authority = new();
    private WebApplication _api = null!;
    private ProcessCluster _cluster = null!;
    private volatile string _scale = """{"spec":{"replicas":5}}""";

    public async ValueTask InitializeAsync()
    {
        _authority.Issue();
        File.Copy(_authority.CaPath, Path.Combine(_authority.Folder, "ca.crt"));
        await File.WriteAllTextAsync(Path.Combine(_authority.Folder, "namespace"), "shop");
        await File.WriteAllTextAsync(Path.Combine(_authority.Folder, "token"), "pod");
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder
            .WebHost.UseKestrelHttpsConfiguration()
            .ConfigureKestrel(kestrel =>
                kestrel.Listen(IPAddress.Loopback, 0, listen =>
                    listen.UseHttps(X509Certificate2.CreateFromPemFile(_authority.CertificatePath, _authority.KeyPath))
                )
            );
        _api = builder.Build();
        _api.MapGet("/apis/apps/v1/namespaces/shop/statefulsets/db/scale", (HttpRequest request) =>
            request.Headers.Authorization == "Bearer pod" ? Results.Text(_scale) : Results.StatusCode(403)
        );
        await _api.StartAsync();

        _cluster = ProcessCluster.CreateEmpty();
        var first = FreePorts.Find(5);
        var seeds = string.Join(',', Enumerable.Range(first, 5).Select(port => $"127.0.0.1:{port}"));
        string[] options = ["--base-port", $"{first}", "--peers", seeds, "--schema-changes", "forward", "--stateful-set", "db"];
        var environment = new Dictionary<string, string>
        {
            ["KUBERNETES_SERVICE_HOST"] = "127.0.0.1",
            ["KUBERNETES_SERVICE_PORT"] = $"{new Uri(_api.Urls.Single()).Port}",
            ["DISTDB_SERVICE_ACCOUNT_FOLDER"] = _authority.Folder,
        };
        for (var id = 0; id < 5; id++)
        {
            _cluster.Add(id, new($"http://127.0.0.1:{first + id}"), trust: null, options, environment).Start();
        }

        await WaitForAllAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        await _api.DisposeAsync();
    }

    public void Dispose() => _authority.Dispose();

    [Fact]
    public async Task Nodes_leave_at_a_scale_down_and_return_with_their_old_folders()
    {
        (await _cluster[3].ExecAsync("CREATE TABLE t AS SELECT 7 AS a")).Status.Should().Be(200, "all nodes accept schema changes");
        (await _cluster[4].PostAsync("/cluster/promote", """{"id": 4}""")).Status.Should().Be(200);
        await _cluster.ConvergeAsync();
        ProcessNode[] last = [_cluster[3], _cluster[4]];

        _scale = """{"spec":{"replicas":3}}""";
        (await Task.WhenAll(last.Select(node => node.StopAsync()))).Should().AllBeEquivalentTo(0, _cluster.Logs);

        await _cluster.WaitForMembersAsync("0 1 2");
        (await _cluster[1].ExecAsync("UPDATE t SET a = 8")).Status.Should().Be(200);

        Array.ForEach(last, node => node.Start());
        await WaitForAllAsync();
        foreach (var node in last)
        {
            (await node.QueryAsync("SELECT a FROM t")).Scalar.GetInt32().Should().Be(8);
            var old = node.QuarantineFiles.Single(file => Path.GetFileName(file) == "main.db");
            (await SqliteProgram.RunAsync(old, "SELECT a FROM t")).Trim().Should().Be("7");
        }
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Nodes_stay_members_at_other_stops()
    {
        await ShouldStayAsync(4, """{"spec":{"replicas":5}}""");
        await ShouldStayAsync(4, """{"spec":{}}""");
        await ShouldStayAsync(2, """{"spec":{"replicas":2}}""");
        _cluster.Logs.Should().NotContain("may still be a member");

        await ShouldStayAsync(4, "[]");
        await File.WriteAllTextAsync(Path.Combine(_authority.Folder, "token"), "expired");
        await ShouldStayAsync(4, """{"spec":{"replicas":3}}""");
        _cluster[4].Log.Should().Contain("403").And.Contain("distdb members remove 4");

        async Task ShouldStayAsync(int id, string scale)
        {
            _scale = scale;
            (await _cluster[id].StopAsync()).Should().Be(0);
            _cluster[id].Current().Should().NotContain("leaves the cluster");
            await _cluster.RestartAsync(_cluster[id]);
            _cluster[id].QuarantineFiles.Should().BeEmpty(scale);
        }
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Node_with_offline_writes_stays_a_member_at_a_scale_down()
    {
        var (node, majority) = (_cluster[4], _cluster.Nodes.Take(3).ToList());
        (await _cluster[0].ExecAsync("CREATE TABLE t (a UNIQUE)")).Status.Should().Be(200);
        await _cluster.ConvergeAsync();
        majority.ForEach(one => one.Kill());
        await _cluster.WaitUntilAsync("node 4 has no quorum", async () => !await node.IsReadyAsync());
        (await node.PostAsync("""{"command":"exec","query":"INSERT INTO t VALUES (1)","offline":true}""")).Status.Should().Be(202);
        node.Kill();
        majority.ForEach(one => one.Start());
        await _cluster.WaitUntilAsync("the quorum is back", _cluster[0].IsReadyAsync);
        (await _cluster[0].ExecOnceAsync("first", "INSERT INTO t VALUES (1)")).Status.Should().Be(200);
        await _cluster.RestartAsync(node);

        _scale = """{"spec":{"replicas":4}}""";
        (await node.StopAsync()).Should().Be(0);

        await Wait.ForAsync(() => node.Current().Should().Contain("may still be a member, because its outbox has offline writes"));
        await _cluster.WaitForMembersAsync("0 1 2 3 4");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Node_that_was_removed_while_it_was_down_joins_after_one_restart()
    {
        var node = _cluster[4];
        node.Kill();
        await _cluster.WaitUntilAsync("it is removed", async () =>
            (await _cluster[0].DeleteAsync("/cluster/members/4?abandon_outbox=true")).Status == 200
        );

        node.Start();
        (await node.WaitForExitAsync()).Should().Be(1);
        node.Start();

        await WaitForAllAsync();
        node.QuarantineFiles.Should().NotBeEmpty();
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Removed_initial_node_keeps_its_files_so_that_it_cannot_form_another_cluster()
    {
        var node = _cluster[2];
        await _cluster.WaitUntilAsync("it is removed", async () => (await _cluster[0].DeleteAsync("/cluster/members/2")).Status == 200);
        await node.WaitForExitAsync();

        node.Start();

        (await node.WaitForExitAsync()).Should().Be(1);
        node.QuarantineFiles.Should().BeEmpty();
    }

    private async Task WaitForAllAsync()
    {
        await _cluster.WaitUntilReadyAsync();
        await _cluster.WaitForMembersAsync("0 1 2 3 4");
    }
}
