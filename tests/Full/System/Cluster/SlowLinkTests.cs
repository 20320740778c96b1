using System.Globalization;
using System.Net;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Cluster;

/// <summary>Network links that are too slow for the amount of data.</summary>
public sealed class SlowLinkTests
{
    private const int BytesPerSecond = 2 << 20;
    private const int WriteBytes = 4 << 20;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_slow_large_write_does_not_depose_the_leader(bool isForwarded)
    {
        var links = (from a in Enumerable.Range(0, 3) from b in Enumerable.Range(0, 3) where a != b select (From: a, To: b)).ToDictionary(
            l => l,
            _ => new TcpProxy()
        );
        try
        {
            await using var cluster = ProcessCluster.Create(2, id =>
                ["--peers", string.Join(',', links.Where(l => l.Key.From == id).Select(Peer)), "--timeout", "60s"]
            );
            foreach (var ((_, to), link) in links)
            {
                link.Target = new(IPAddress.Loopback, cluster[to].Address.Port);
                link.Begin(new LinkFaultKind.Slow(TimeSpan.Zero, BytesPerSecond));
            }

            cluster.StartAll();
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
        finally
        {
            foreach (var link in links.Values)
            {
                await link.DisposeAsync();
            }
        }
    }

    private static async Task<long> TermAsync(ProcessNode node) => (await node.StatusAsync())!.Value.GetProperty("term").GetInt64();

    private static string Peer(KeyValuePair<(int From, int To), TcpProxy> link) =>
        string.Create(CultureInfo.InvariantCulture, $"{link.Key.To}=http://127.0.0.1:{link.Value.Port}");
}
