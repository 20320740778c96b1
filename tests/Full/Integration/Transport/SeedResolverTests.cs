using System.Net;
using System.Net.Sockets;
using DistDb.Node.Transport;

namespace DistDb.Tests.Integration.Transport;

public sealed class SeedResolverTests
{
    [Theory]
    [InlineData("http://_distdb._tcp.db.test")]
    [InlineData("http://db.test:8080")]
    public async Task Reply_to_another_query_is_a_failure_to_resolve(string seed)
    {
        using var server = new UdpClient(new IPEndPoint(IPAddress.Loopback, 0));
        var resolving = new SeedResolver((IPEndPoint)server.Client.LocalEndPoint!).ResolveAsync(new(seed), CancellationToken.None);
        while (server.ReceiveAsync() is var receiving && await Task.WhenAny(resolving, receiving) == receiving)
        {
            // An empty reply with the next id.
            var query = await receiving;
            query.Buffer[1]++;
            query.Buffer[2] |= 0x80;
            await server.SendAsync(query.Buffer, query.RemoteEndPoint);
        }

        await FluentActions.Awaiting(() => resolving).Should().ThrowExactlyAsync<IOException>();
    }
}
