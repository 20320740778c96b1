using DistDb.Tests.Support;

namespace DistDb.Tests.System.Cluster;

/// <summary>Nodes find each other with a real DNS server. Like pods, they have the same port and different IP addresses.</summary>
public sealed class DiscoveryTests : IAsyncLifetime, IDisposable
{
    private readonly ProcessCluster _cluster = ProcessCluster.CreateEmpty();
    private readonly DnsServer _dns = new();

    private string Name => $"db.test:{_cluster.BasePort}";

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync() => await _cluster.DisposeAsync();

    public void Dispose() => _dns.Dispose();

    [Fact]
    public async Task Nodes_form_a_cluster_and_find_each_other_after_all_have_moved()
    {
        _dns.Serve();
        Start(0, 10, "--peers", Name);
        Start(1, 11, "--peers", Name);
        await _cluster.WaitUntilAsync("the missing name is reported", () => _cluster[0].Log.Contains("Cannot resolve db.test"));
        Publish(10, 11);
        await _cluster.WaitUntilAsync("the missing node is reported", () => _cluster[0].Log.Contains("Waiting for node 2"));
        (await AddressesAsync(_cluster[0])).Should().EndWith("http://undiscovered-2.invalid");

        // The last initial node and an additional one. Neither has to be in the DNS.
        Start(2, 12, "--peers", Name);
        await _cluster.WaitUntilReadyAsync();
        (await _cluster[0].ExecAsync("CREATE TABLE t AS SELECT 7 AS a")).Status.Should().Be(200);
        Start(3, 13, "--peers", Name);
        await _cluster.WaitForMembersAsync("0 1 2 3");
        await WaitForAddressesAsync();

        _cluster.Nodes.ToList().ForEach(_cluster.Forget);
        int[] moved = [11, 10, 22, 23];
        foreach (var (id, host) in moved.Index())
        {
            Start(id, host, "--peers", Name);
        }

        Publish(moved);
        await WaitForAddressesAsync();
        (await _cluster[3].QueryAsync("SELECT a FROM t")).Scalar.GetInt32().Should().Be(7);
    }

    [Fact]
    public async Task Srv_records_have_the_ports_and_tls_verifies_the_configured_domain()
    {
        using var authority = new TestAuthority();
        authority.Issue("127.0.0.1", "db.test");
        var ports = Enumerable.Range(FreePorts.Find(3), 3).ToList();
        _dns.Serve([
            "--host-record=machine.test,127.0.0.1",
            .. ports.Select(port => $"--srv-host=_distdb._tcp.db.test,machine.test,{port}"),
        ]);
        foreach (var (id, port) in ports.OrderDescending().Index())
        {
            string[] options = ["--port", $"{port}", "--peers", "_distdb._tcp.db.test", "--dns-server", _dns.Address, .. authority.Options];
            _cluster.Add(id, new($"https://127.0.0.1:{port}"), authority.Trust, options).Start();
        }

        await WaitForAddressesAsync();
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Node_joins_by_name_and_the_cluster_follows_its_advertised_address()
    {
        // Nothing runs at the first address.
        Publish(9, 10, 11, 12);
        foreach (var id in Enumerable.Range(0, 3))
        {
            Start(id, 10 + id, "--peers", Name);
        }

        var node = Start(3, 13, "--join", Name);
        await WaitForAddressesAsync();

        _cluster.Forget(node);
        Start(3, 23, "--advertise", $"127.0.0.23:{_cluster.BasePort}");
        await WaitForAddressesAsync();
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Initial_nodes_without_their_disks_join_the_grown_cluster_instead_of_forming_another()
    {
        Publish(10, 11, 12, 13, 14);
        var nodes = Enumerable.Range(0, 5).Select(id => Start(id, 10 + id, "--peers", Name)).ToList();
        await _cluster.WaitForMembersAsync("0 1 2 3 4");
        await _cluster.WaitUntilReadyAsync();
        (await nodes[0].ExecAsync("CREATE TABLE t AS SELECT 7 AS a")).Status.Should().Be(200);
        await _cluster.ConvergeAsync();

        nodes[..3].ForEach(node => node.Kill());
        nodes[..2].ForEach(StartEmpty);
        await _cluster.WaitUntilAsync("both wait", () => nodes[..2].All(n => n.Current().Contains("but the cluster is not")));
        nodes[2].Start("--peers", Name);

        await _cluster.WaitUntilReadyAsync();
        (await nodes[0].QueryAsync("SELECT a FROM t")).Scalar.GetInt32().Should().Be(7);

        // A removed node needs no other options either.
        await _cluster.WaitForMembersAsync("0 1 2 3 4");
        nodes[1].Kill();
        await _cluster.WaitUntilAsync("it is removed", async () =>
            (await nodes[0].DeleteAsync("/cluster/members/1?abandon_outbox=true")).Status == 200
        );
        await _cluster.WaitForMembersAsync("0 2 3 4");
        StartEmpty(nodes[1]);
        await _cluster.WaitForMembersAsync("0 1 2 3 4");

        void StartEmpty(ProcessNode node)
        {
            Directory.Delete(node.Folder, recursive: true);
            node.Start("--peers", Name);
        }
    }

    private static async Task<IEnumerable<string?>> AddressesAsync(ProcessNode node) =>
        (await node.GetAsync("/cluster/members"))
            .Json.GetProperty("members")
            .EnumerateArray()
            .Select(m => m.GetProperty("address").GetString());

    private void Publish(params int[] hosts) => _dns.Serve(hosts.Select(host => $"--host-record=db.test,127.0.0.{host}"));

    private ProcessNode Start(int id, int host, params string[] options)
    {
        var address = new Uri($"http://127.0.0.{host}:{_cluster.BasePort}");
        var node = _cluster.Add(
            id,
            address,
            trust: null,
            ["--host", address.Host, "--port", $"{address.Port}", "--dns-server", _dns.Address]
        );
        node.Start(options);
        return node;
    }

    /// <summary>Waits until all nodes are ready and give clients the current addresses.</summary>
    private async Task WaitForAddressesAsync()
    {
        await _cluster.WaitUntilReadyAsync();
        var expected = _cluster.Nodes.Select(n => n.Address.GetLeftPart(UriPartial.Authority)).ToList();
        foreach (var node in _cluster.Nodes)
        {
            await _cluster.WaitUntilAsync($"node {node.Id} knows all addresses", async () =>
                (await AddressesAsync(node)).SequenceEqual(expected)
            );
        }
    }
}
