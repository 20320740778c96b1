using System.Net;
using System.Net.Sockets;
using DistDb.Node.Raft;
using DistDb.Node.Transport;
using DistDb.Tests.Support;
using static DistDb.Tests.Integration.Transport.TransportNode;

namespace DistDb.Tests.Integration.Transport;

/// <summary>The second connection between two nodes, for bulky messages. Node 0 reaches node 1 through a proxy.</summary>
public sealed class BulkLinkTests : IAsyncDisposable
{
    private readonly TcpProxy _proxy = new();
    private readonly List<TransportNode> _nodes = [];

    public async ValueTask DisposeAsync()
    {
        foreach (var node in _nodes)
        {
            await node.DisposeAsync();
        }

        await _proxy.DisposeAsync();
    }

    [Fact]
    public async Task Small_messages_overtake_a_bulky_one_on_a_slow_link()
    {
        var (zero, one) = await PairAsync();
        one.Knocks.Should().Be(1, "the bulk connection is opened when it is needed");
        using (_proxy.Begin(new LinkFaultKind.Slow(TimeSpan.Zero, 20_000)))
        {
            zero.Transport.Send(one.Id, Chunk(0, 8 << 20));
            await Wait.UntilAsync("the chunk is arriving", () => one.Transport.PartsOf(zero.Id).Snapshots > 0);
            await zero.TalkWithAsync(one);
            one.Others.Should().BeEmpty();
        }

        await Wait.UntilAsync("the chunk has arrived", () => !one.Others.IsEmpty);
        one.Transport.PartsOf(zero.Id).Entries.Should().Be(0, "a snapshot does not delay an election");
    }

    [Fact]
    public async Task A_bulky_message_is_not_sent_again_while_it_is_in_transit()
    {
        var (zero, one) = await PairAsync();
        using (_proxy.Begin(new LinkFaultKind.Stalled()))
        {
            foreach (var offset in (int[])[0, 0, 1, 0, 1, 2])
            {
                zero.Transport.Send(one.Id, Chunk(offset));
            }
        }

        await Wait.UntilAsync("the last chunk has arrived", () => Offsets(one).Contains(2));
        Offsets(one).Should().Equal(0, 1, 2);
        await RepeatAsync(zero, one, offset: 0, until: () => one.Others.Count > 3);
    }

    [Fact]
    public async Task A_dead_bulk_connection_is_replaced()
    {
        var (zero, one) = await PairAsync(Options with { BulkSilenceMax = TimeSpan.FromSeconds(1) });
        await RepeatAsync(zero, one, offset: 0, until: () => Offsets(one).Contains(0));
        var (knocks, incoming) = (one.Knocks, one.Transport.IdentityOf(zero.Id));
        using (_proxy.Begin(new LinkFaultKind.Stalled()))
        {
            await RepeatAsync(zero, one, offset: 1, until: () =>
                zero.Log.Any(l => l.Contains("large messages to node 1: the peer stopped"))
            );
        }

        await RepeatAsync(zero, one, offset: 2, until: () => Offsets(one).Contains(2));
        one.Knocks.Should().BeGreaterThan(knocks);
        one.Transport.IdentityOf(zero.Id).Should().BeSameAs(incoming, "the first connection is still the same");
    }

    [Fact]
    public async Task Bulky_messages_arrive_over_tls()
    {
        using var authority = new TestAuthority();
        using var certificate = PeerTlsTests.Load(authority.Create([]));
        await using var one = await CreateAsync(1, certificate: certificate);
        await using var zero = await RunAsync(0, [one], options: Options with { CreateTlsOptions = authority.Trust.CreateClientOptions });
        one.SetPeers([zero]);

        // The second copy is sent only after the receipt for the first.
        await RepeatAsync(zero, one, offset: 0, until: () => one.Others.Count > 1);
        zero.Log.Should().NotContain(l => l.Contains("large messages"));
    }

    [Fact]
    public async Task A_bulk_connection_lasts_only_as_long_as_the_first_connection_of_its_process()
    {
        var (zero, one) = await PairAsync();
        using var twin = new TcpClient();
        (await OpenBulkAsync(twin, zero.Introduce() with { Incarnation = 7 }, one)).Should().Be(PeerVerdictKind.Refused);
        using var bulk = new TcpClient();
        (await OpenBulkAsync(bulk, zero.Introduce(), one)).Should().Be(PeerVerdictKind.Welcome);

        using var cut = _proxy.Begin(new LinkFaultKind.Cut());

        var closed = bulk.GetStream().ReadAsync(new byte[1]).AsTask();
        await Wait.UntilAsync("the bulk connection is closed", () => closed.IsCompleted);
        using var late = new TcpClient();
        (await OpenBulkAsync(late, zero.Introduce(), one)).Should().Be(PeerVerdictKind.Refused);
    }

    [Fact]
    public async Task Entries_are_recognized_in_incomplete_frames_behind_other_messages()
    {
        var (zero, one) = await PairAsync();
        var entry = new Entry(new(1), new(7), default, new byte[1 << 20]);
        var append = new AppendEntries(zero.Id, one.Id, new(7), default, default, [entry], default, 0, WantsAnswer: true);
        using (_proxy.Begin(new LinkFaultKind.Stalled()))
        {
            // Fills the buffers, so that the next two messages wait together.
            zero.Send(one, new string('x', 16 << 20));
            zero.Send(one, "small");
            zero.Transport.Send(one.Id, new RaftPeerMessage(append));
        }

        await Wait.UntilAsync("the entry has arrived", () => !one.Others.IsEmpty);
        var parts = one.Transport.PartsOf(zero.Id);
        parts.Entries.Should().BeGreaterThan(10);
        parts.EntriesTerm.Should().Be(new Term(7));
    }

    private static SnapshotChunk Chunk(long offset, int bytes = 100_000) => new(1, offset, new byte[bytes]);

    private static IEnumerable<long> Offsets(TransportNode node) => node.Others.Cast<SnapshotChunk>().Select(chunk => chunk.Number);

    private static Task RepeatAsync(TransportNode from, TransportNode to, long offset, Func<bool> until) =>
        Wait.UntilAsync($"repeating chunk {offset} has had its effect", () =>
        {
            from.Transport.Send(to.Id, Chunk(offset));
            return until();
        });

    /// <summary>Performs the dialer's part of the handshake, without the proxy.</summary>
    private static async Task<PeerVerdictKind> OpenBulkAsync(TcpClient client, PeerIdentity self, TransportNode to)
    {
        await client.ConnectAsync(IPAddress.Loopback, to.Address.Port);
        var stream = client.GetStream();
        await stream.WriteAsync((byte[])[PeerFrames.PlainGreeting]);
        await stream.ReadExactlyAsync(new byte[1]);
        var handshake = new PeerHandshake(Options.GetSecrets());
        using var buffer = new FrameBuffer();
        await ExchangeAsync(handshake.CreateHello());
        await ExchangeAsync(handshake.CreateResponse(buffer.Written));
        handshake.ReadIntroduction(buffer.Written);
        await ExchangeAsync(handshake.Introduce(self with { IsBulk = true }));
        return handshake.ReadVerdict(buffer.Written).Kind;

        async Task ExchangeAsync(byte[] message)
        {
            await PeerFrames.SendAsync(stream, message, CancellationToken.None);
            (await PeerFrames.ReceiveAsync(stream, buffer, CancellationToken.None)).Should().BeTrue();
        }
    }

    private async Task<(TransportNode Zero, TransportNode One)> PairAsync(PeerTransportOptions? options = null)
    {
        var zero = await RunAsync(0, [], options: options);
        var one = await RunAsync(1, [zero]);
        _nodes.AddRange(zero, one);
        _proxy.Target = new(IPAddress.Loopback, one.Address.Port);
        zero.Transport.SetPeers(
            new Dictionary<NodeId, PeerRecord> { [one.Id] = new(new($"http://127.0.0.1:{_proxy.Port}"), one.LogId) },
            new Dictionary<NodeId, ulong>()
        );
        await zero.TalkWithAsync(one);
        return (zero, one);
    }
}
