using System.Globalization;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using Dapper;
using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Node.Machine.Tls;
using DistDb.Tests.Support;
using DistDb.Tools.Client;

namespace DistDb.Tests.System.Security;

/// <summary>TLS on clusters of real processes.</summary>
public sealed class TlsClusterTests(TlsClusterTests.TlsCluster shared) : IClassFixture<TlsClusterTests.TlsCluster>
{
    [Fact]
    public async Task Clients_peers_and_tools_support_TLS()
    {
        var cluster = shared.Cluster;
        (await cluster[0].ExecAsync("CREATE TABLE t (a)")).IsOk.Should().BeTrue();
        (await cluster[2].ExecAsync("INSERT INTO t VALUES (7)")).IsOk.Should().BeTrue();
        (await cluster[1].StrongQueryAsync("SELECT a FROM t")).Rows.Should().Be("[[7]]");

        // Node 1 manages the transaction, and node 2 forwards to it.
        var begun = await cluster[1].PostAsync("/transactions", """{"mode":"immediate"}""");
        var done = await cluster[2]
            .PostAsync(
                $"/transactions/{begun.Json.GetProperty("id").GetString()}",
                """{"statements":[{"query":"INSERT INTO t VALUES (8)"}],"commit":true}"""
            );
        done.Json.GetProperty("state").GetString().Should().Be("committed", done.Text);
        (await cluster[0].StrongQueryAsync("SELECT a FROM t")).Rows.Should().Be("[[7],[8]]");
        await Wait.ForAsync(() =>
            cluster[1]
                .Log.Should()
                .Contain("with TLS")
                .And.Contain(shared.Authority.CertificatePath)
                .And.Contain("https://127.0.0.1")
                .And.NotContain("http://")
        );

        (await RunAsync(0, "members", "--ca", shared.Authority.CaPath))
            .Output.Should()
            .Contain($"https://127.0.0.1:{cluster.BasePort + 2}");
        foreach (var command in (string[])["show-all 3", "show-all", "send-dummy --count 5", "verify", "promote 0", "members"])
        {
            (await RunToolAsync(new() { ["DISTDB_CA"] = shared.Authority.CaPath }, 0, command.Split(' '))).Errors.Should().BeEmpty(command);
        }

        (await RunAsync(0, "members", "--url", $"https://localhost:{cluster.BasePort + 1}", "--ca", shared.Authority.CaPath))
            .Errors.Should()
            .BeEmpty();
    }

    [Fact]
    public async Task Tools_and_the_provider_wait_for_a_slow_TLS_handshake()
    {
        // The handshake takes a round trip of 4 s, which is longer than a client waits for a connection.
        await using var proxy = new TcpProxy { Target = new(IPAddress.Loopback, shared.Cluster.BasePort) };
        using var slow = proxy.Begin(new LinkFaultKind.Slow(TimeSpan.FromSeconds(2), BytesPerSecond: 1_000_000));
        using var client = new ClusterClient(TimeSpan.FromMinutes(1), trust: shared.Authority.Trust);
        var address = new Uri($"https://127.0.0.1:{proxy.Port}");
        await using var connection = new DistDbConnection($"Servers={address};Ca={shared.Authority.CaPath}");

        var status = client.GetStatusAsync(address, default);
        await Task.WhenAll(status, connection.OpenAsync());

        (await status).Id.Should().Be(0);
        (await connection.ExecuteScalarAsync<long>("SELECT 7")).Should().Be(7);
    }

    [Fact]
    public async Task Documented_curl_command_works()
    {
        var line = File.ReadLines(Repository.PathOf("docs/security.md"))
            .Single(line => line.StartsWith("curl --cacert", StringComparison.Ordinal));
        var command = line.Replace("ca.pem", shared.Authority.CaPath, StringComparison.Ordinal)
            .Replace("8081", $"{shared.Cluster.BasePort + 1}", StringComparison.Ordinal);
        (await BashCommand.RunAsync(shared.Cluster.Folder, command)).Output.Should().Contain("[[1]]");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Documented_certificates_work()
    {
        var commands = Markdown
            .CodeBlocks("sh", Repository.Read("docs/security.md"))
            .Single(block => block.StartsWith("openssl req", StringComparison.Ordinal));
        var folder = Directory.CreateDirectory(Path.Combine(shared.Cluster.Folder, "documented")).FullName;
        var (exitCode, output) = await BashCommand.RunAsync(folder, "set -e\n" + commands);
        exitCode.Should().Be(0, output);

        var ca = Path.Combine(folder, "ca.pem");
        string[] options = ["--cert", Path.Combine(folder, "node.pem"), "--key", Path.Combine(folder, "node.key"), "--ca", ca];
        await using var cluster = ProcessCluster.Create(1, _ => options, trust: CertificateTrust.Read(ca));
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();

        (await cluster[1].StrongQueryAsync("SELECT 1")).Rows.Should().Be("[[1]]");
    }

    [Fact]
    public async Task Data_provider_supports_TLS_and_custom_CAs()
    {
        var servers = $"Servers=https://127.0.0.1:{shared.Cluster.BasePort + 1},https://localhost:{shared.Cluster.BasePort}";
        await using (var connection = new DistDbConnection($"{servers};Ca={shared.Authority.CaPath};Consistency=Strong"))
        {
            await connection.OpenAsync();
            await connection.ExecuteAsync("CREATE TABLE provided (a); INSERT INTO provided VALUES (7)");
            (await connection.ExecuteScalarAsync<long>("SELECT a FROM provided")).Should().Be(7);
        }

        await using var stranger = new DistDbConnection($"{servers};Command Timeout=1");
        (await FluentActions.Awaiting(() => stranger.OpenAsync()).Should().ThrowAsync<DistDbException>())
            .Which.Message.Should()
            .Contain("certificate")
            .And.Contain("cannot be reached");
    }

    [Fact]
    public async Task Clients_with_wrong_TLS_settings_receive_a_reason()
    {
        var port = shared.Cluster.BasePort;
        using var other = new TestAuthority("Other CA");
        (await RunAsync(3, "members", "--ca", other.CaPath))
            .Errors.Should()
            .Contain("signed by CN=Test CA")
            .And.Contain($"is not signed by a CA trusted by {other.CaPath}");
        (await RunAsync(3, "members", "--url", $"https://127.0.0.1:{port}"))
            .Errors.Should()
            .Contain("not signed by a CA trusted by the operating system")
            .And.Contain("--ca");
        (await RunAsync(1, "members")).Errors.Should().Contain("This port requires TLS: use https://");
        (await RunAsync(2, "members", "--ca", "missing.pem")).Errors.Should().Contain("missing.pem");

        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        using var response = await http.PostAsync(new Uri($"http://127.0.0.1:{port}/query"), new StringContent("{}"));
        ((int)response.StatusCode).Should().Be(400);
        response.Content.Headers.ContentType!.MediaType.Should().Be("application/problem+json");
        JsonElement.Parse(await response.Content.ReadAsStringAsync()).GetProperty("code").GetString().Should().Be("bad_request");
    }

    [Fact]
    public async Task TLS_versions_before_1_2_are_rejected()
    {
        using var client = new TcpClient();
        await client.ConnectAsync("127.0.0.1", shared.Cluster.BasePort);

        // A ClientHello for TLS 1.1 with two cipher suites and no extensions, because the local TLS library does not offer this version.
        byte[] hello = [3, 2, .. new byte[32], 0, 0, 4, 0xc0, 0x0a, 0xc0, 0x09, 1, 0];
        await client.GetStream().WriteAsync((byte[])[22, 3, 1, 0, (byte)(hello.Length + 4), 1, 0, 0, (byte)hello.Length, .. hello]);
        var answer = new byte[7];
        await client.GetStream().ReadExactlyAsync(answer).AsTask().WaitAsync(TimeSpan.FromSeconds(60));
        (answer[0], answer[6]).Should().Be(((byte)21, (byte)70), "it is an alert: protocol_version");

        await using var tls = await ConnectAsync(shared.Cluster[0], SslProtocols.Tls12);
        tls.SslProtocol.Should().Be(SslProtocols.Tls12);
    }

    [Fact]
    public async Task Peers_with_certificates_of_different_CAs_do_not_connect()
    {
        var cluster = shared.Cluster;
        using var other = new TestAuthority("Other CA");
        other.Issue();
        var stranger = cluster.Add(7, [.. other.Options, "--join", cluster[0].Address.AbsoluteUri]);
        try
        {
            stranger.Start();
            await cluster.WaitUntilAsync("it refuses the members", () =>
                stranger.Log.Contains($"is not signed by a CA trusted by {other.CaPath}", StringComparison.Ordinal)
            );
            stranger.Log.Should().NotContain("Connected to");
            stranger.Kill();

            // The node now trusts the members, but they do not trust it.
            await File.WriteAllTextAsync(other.CaPath, other.Pem + "\n" + shared.Authority.Pem);
            stranger.Start();
            await cluster.WaitUntilAsync("a member refuses it", () =>
                cluster.Nodes.Any(n =>
                    n != stranger
                    && n.Log.Contains(
                        $"Cannot connect to node 7 at 127.0.0.1:{stranger.Address.Port}: its certificate (CN=node, "
                            + $"signed by CN=Other CA) is not signed by a CA trusted by {shared.Authority.CaPath}",
                        StringComparison.Ordinal
                    )
                )
            );

            // The members added the node through the link that it opened, but cannot connect to it.
            await cluster.WaitUntilAsync("it is removed again", async () =>
                (await cluster[0].DeleteAsync("/cluster/members/7?abandon_outbox=true")).IsOk
            );
        }
        finally
        {
            cluster.Forget(stranger);
        }
    }

    [Fact]
    public async Task Certificates_can_be_replaced_without_a_restart()
    {
        var cluster = shared.Cluster;
        (await cluster[0].ExecAsync("CREATE TABLE IF NOT EXISTS w (a)")).IsOk.Should().BeTrue();
        using var stop = new CancellationTokenSource();
        var writing = Task.Run(async () =>
        {
            var count = 0;
            for (; !stop.IsCancellationRequested; count++)
            {
                (await cluster[count % 3].ExecAsync("INSERT INTO w VALUES (1)")).IsOk.Should().BeTrue();
            }

            return count;
        });

        // Replace the certificate first and the key later, so that they do not match for some time.
        var old = await SerialAsync(cluster[1]);
        var (certificate, key) = shared.Authority.Create([]);
        await File.WriteAllTextAsync(shared.Authority.CertificatePath, certificate);
        await cluster.WaitUntilAsync("they were found not to fit", () =>
            cluster.Nodes.All(n => n.Log.Contains("have changed but cannot be used", StringComparison.Ordinal))
        );
        (await SerialAsync(cluster[1])).Should().Be(old);
        await File.WriteAllTextAsync(shared.Authority.KeyPath, key);
        foreach (var node in cluster.Nodes)
        {
            await cluster.WaitUntilAsync("new connections get the new one", async () =>
                await SerialAsync(node) == TestAuthority.SerialOf(certificate)
            );
            node.Log.Split("have changed but cannot be used").Should().HaveCount(2, "it is said once");
        }

        await stop.CancelAsync();
        var written = await writing;
        (await cluster[2].StrongQueryAsync("SELECT count(*) FROM w")).Rows.Should().Be($"[[{written}]]");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Cluster_can_switch_to_TLS_node_by_node()
    {
        using var authority = new TestAuthority();
        authority.Issue();
        await using var cluster = await ProcessCluster.StartAsync(2, "--ca", authority.CaPath);
        (await cluster[0].ExecAsync("CREATE TABLE t (a)")).IsOk.Should().BeTrue();
        string[] certificate = ["--cert", authority.CertificatePath, "--key", authority.KeyPath];
        var changed = new List<int>();
        foreach (var id in (int[])[2, 0])
        {
            (await cluster[id].StopAsync()).Should().Be(0);
            cluster[id].Start(certificate);
            changed.Add(id);
            using var secured = cluster.Secured(id, authority.Trust);
            await cluster.WaitUntilAsync($"node {id} is back", secured.IsReadyAsync);
            await cluster.WaitUntilAsync($"node {id} is recorded at its new address, and all have met", async () =>
                (await secured.GetAsync("/cluster")) is { IsOk: true, Json: var answer }
                && answer
                    .GetProperty("nodes")
                    .EnumerateArray()
                    .All(n =>
                        n.GetProperty("reachable").GetBoolean()
                        && new Uri(n.GetProperty("address").GetString()!).Scheme
                            == (changed.Contains(n.GetProperty("id").GetInt32()) ? "https" : "http")
                    )
            );
            (await secured.ExecAsync("INSERT INTO t VALUES (?)", id)).IsOk.Should().BeTrue();
        }

        (await cluster[1].StrongQueryAsync("SELECT a FROM t")).Rows.Should().Be("[[2],[0]]");
    }

    /// <summary>Returns the serial number of the certificate that a new connection receives.</summary>
    private async Task<string> SerialAsync(ProcessNode node)
    {
        await using var tls = await ConnectAsync(node, CertificatePolicy.Protocols);
        return ((X509Certificate2)tls.RemoteCertificate!).SerialNumber;
    }

    private async Task<SslStream> ConnectAsync(ProcessNode node, SslProtocols protocols)
    {
        var client = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await client.ConnectAsync("127.0.0.1", node.Address.Port);
        var tls = new SslStream(new NetworkStream(client, ownsSocket: true));
        var options = shared.Authority.Trust.CreateClientOptions();
        options.TargetHost = "127.0.0.1";
        options.EnabledSslProtocols = protocols;
        await tls.AuthenticateAsClientAsync(options);
        return tls;
    }

    private Task<(string Output, string Errors)> RunAsync(int exitCode, params string[] arguments) => RunToolAsync([], exitCode, arguments);

    private async Task<(string Output, string Errors)> RunToolAsync(
        Dictionary<string, string> variables,
        int exitCode,
        params string[] arguments
    )
    {
        variables["DISTDB_BASE_PORT"] = shared.Cluster.BasePort.ToString(CultureInfo.InvariantCulture);
        using var tool = DistDbProcess.Start(shared.Cluster.Folder, variables, arguments);
        var actual = await tool.WaitForExitAsync(TimeSpan.FromSeconds(60));
        actual.Should().Be(exitCode, $"{string.Join(' ', arguments)}: {tool.Errors}");
        return (tool.Output, tool.Errors);
    }

    /// <summary>A three-node cluster with a shared certificate. Tests must leave a valid certificate in its files.</summary>
    public sealed class TlsCluster : IAsyncLifetime
    {
        internal TestAuthority Authority { get; } = new();

        internal ProcessCluster Cluster { get; private set; } = null!;

        public async ValueTask InitializeAsync()
        {
            Authority.Issue();
            Cluster = ProcessCluster.Create(2, _ => Authority.Options, trust: Authority.Trust);
            Cluster.StartAll();
            await Cluster.WaitUntilReadyAsync();
        }

        public async ValueTask DisposeAsync()
        {
            if (Cluster is not null)
            {
                await Cluster.DisposeAsync();
            }

            Authority.Dispose();
        }
    }
}
