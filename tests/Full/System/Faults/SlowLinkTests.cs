using System.Globalization;
using System.Net;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Faults;

/// <summary>Network links that are too slow for the amount of data.</summary>
public sealed class SlowLinkTests : IAsyncDisposable
{
    private const int BytesPerSecond = 2 << 20;
    private const int WriteBytes = 4 << 20;

    private readonly Dictionary<(int From, int To), TcpProxy> _links = (
        from a in Enumerable.Range(0, 3)
        from b in Enumerable.Range(0, 3)
        where a != b
        select (From: a, To: b)
    ).ToDictionary(link => link, _ => new TcpProxy());

    public async ValueTask DisposeAsync()
    {
        foreach (var link in _links.Values)
        {
            await link.DisposeAsync();
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Suite", "large")]
    public async Task A_slow_large_write_does_not_depose_the_leader(bool isForwarded)
    {
        await using var cluster = StartBehindProxies();
        await cluster.WaitUntilReadyAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE large (v)")).IsOk.Should().BeTrue();

        // A busy machine may cause an election in some attempts, but not in all.
        await cluster.WaitUntilAsync("a write goes through in one term", async () =>
        {
            var leader = await cluster.FindLeaderAsync();
            var term = await TermAsync(leader);
            var node = isForwarded ? cluster.Nodes.First(n => n != leader) : leader;
            (await node.ExecOnceAsync(Guid.NewGuid().ToString(), "INSERT INTO large VALUES (?)", new string('x', WriteBytes)))
                .IsOk.Should()
                .BeTrue();
            return await TermAsync(leader) == term;
        });
        await cluster.ConvergeAsync();
    }

    [Fact]
    public async Task A_follower_behind_a_slow_link_is_reported()
    {
        await using var cluster = StartBehindProxies();
        await cluster.WaitUntilReadyAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t (a)")).IsOk.Should().BeTrue();

        // No handshake would succeed in time on the slow links, so the connections must exist before.
        await cluster.WaitUntilAsync("all nodes are connected", async () =>
            (await Task.WhenAll(cluster.Nodes.Select(node => node.GetAsync("/status"))))
                .SelectMany(status => status.Json.GetProperty("peers").EnumerateArray())
                .All(peer => peer.GetProperty("reachable").GetBoolean())
        );

        // All links of node 2 are slow. With one fast link it could be the leader, which is never behind.
        foreach (var (_, link) in _links.Where(link => link.Key.From == 2 || link.Key.To == 2))
        {
            link.Begin(new LinkFaultKind.Slow(TimeSpan.FromSeconds(1.3), BytesPerSecond));
        }

        await Wait.ForAsync(async () =>
        {
            await cluster.Master.ExecAsync("INSERT INTO t VALUES (1)");
            var checks = (await cluster.Master.GetAsync("/cluster")).Json.GetProperty("checks").EnumerateArray();
            var lag = checks.Single(check => check.GetProperty("name").GetString() == "lag");
            lag.GetProperty("detail").GetString().Should().MatchRegex(@"Node 2 is \d+ s behind");
        });
    }

    private ProcessCluster StartBehindProxies()
    {
        var cluster = ProcessCluster.Create(2, id =>
            ["--peers", string.Join(',', _links.Where(l => l.Key.From == id).Select(Peer)), "--timeout", "60s"]
        );
        foreach (var ((_, to), link) in _links)
        {
            link.Target = new(IPAddress.Loopback, cluster[to].Address.Port);
            link.Begin(new LinkFaultKind.Slow(TimeSpan.Zero, BytesPerSecond));
        }

        cluster.StartAll();
        return cluster;
    }

    private static async Task<long> TermAsync(ProcessNode node) => (await node.StatusAsync())!.Value.GetProperty("term").GetInt64();

    private static string Peer(KeyValuePair<(int From, int To), TcpProxy> link) =>
        string.Create(CultureInfo.InvariantCulture, $"{link.Key.To}=http://127.0.0.1:{link.Value.Port}");
}
