using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using DistDb.Tests.Support;

namespace DistDb.Tests.Integration.Support;

/// <summary>The faults of <see cref="TcpProxy"/> have the described effects.</summary>
[Trait("Suite", "large")]
public sealed class TcpProxyTests : IAsyncLifetime, IDisposable
{
    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(20);

    private readonly TcpListener _echo = new(IPAddress.Loopback, 0);
    private readonly TcpProxy _proxy = new();
    private readonly CancellationTokenSource _timeout = new(_timeLimit);
    private Task _echoing = Task.CompletedTask;
    private int _bytesSeen;

    public ValueTask InitializeAsync()
    {
        _echo.Start();
        _proxy.Target = (IPEndPoint)_echo.LocalEndpoint;
        _echoing = Task.Run(EchoAsync);
        return ValueTask.CompletedTask;
    }

    public async ValueTask DisposeAsync()
    {
        await _proxy.DisposeAsync();
        _echo.Dispose();
        await _echoing;
    }

    public void Dispose()
    {
        _timeout.Dispose();
        _echo.Dispose();
    }

    [Fact]
    public async Task The_proxy_forwards_data_in_both_directions()
    {
        using var client = await ConnectAsync();
        (await SendAsync(client, 200_000)).Should().Be(200_000);
    }

    [Fact]
    public async Task A_cut_closes_connections_and_rejects_new_ones()
    {
        using var client = await ConnectAsync();
        (await SendAsync(client, 1)).Should().Be(1);
        using (_proxy.Begin(new LinkFaultKind.Cut()))
        {
            (await SendAsync(client, 1)).Should().Be(0);
            await FluentActions
                .Awaiting(async () =>
                {
                    // The connection breaks while connecting or immediately afterwards.
                    using var second = await ConnectAsync();
                    if (await SendAsync(second, 1) == 0)
                    {
                        throw new SocketException((int)SocketError.ConnectionReset);
                    }
                })
                .Should()
                .ThrowAsync<SocketException>();
        }

        using var third = await ConnectAsync();
        (await SendAsync(third, 1)).Should().Be(1);
    }

    [Fact]
    public async Task Data_sent_during_a_stall_arrives_afterwards()
    {
        using var client = await ConnectAsync();
        (await SendAsync(client, 1)).Should().Be(1);
        var stall = _proxy.Begin(new LinkFaultKind.Stalled());
        var asking = SendAsync(client, 1);
        using var second = await ConnectAsync();
        var askingToo = SendAsync(second, 1);
        await FluentActions.Awaiting(() => Task.WhenAny(asking, askingToo)).Should().NotCompleteWithinAsync(TimeSpan.FromMilliseconds(200));
        stall.Dispose();
        (await asking).Should().Be(1);
        (await askingToo).Should().Be(1);
    }

    [Fact]
    public async Task Losing_a_reply_closes_the_connection_after_the_request_has_arrived()
    {
        using var client = await ConnectAsync();
        using (_proxy.Begin(new LinkFaultKind.LosesReplies()))
        {
            (await SendAsync(client, 1)).Should().Be(0);
        }

        Volatile.Read(ref _bytesSeen).Should().Be(1);
    }

    [Fact]
    public async Task Only_the_next_reply_is_lost()
    {
        using var first = await ConnectAsync();
        _proxy.Begin(new LinkFaultKind.LosesNextReply());
        (await SendAsync(first, 1)).Should().Be(0);
        using var second = await ConnectAsync();
        (await SendAsync(second, 1)).Should().Be(1);
        _proxy.LostReplyCount.Should().Be(1);
    }

    [Fact]
    public async Task Slow_links_delay_data()
    {
        using var client = await ConnectAsync();
        using var slow = _proxy.Begin(new LinkFaultKind.Slow(TimeSpan.FromMilliseconds(100), 1_000_000));
        var started = Stopwatch.GetTimestamp();
        (await SendAsync(client, 100_000)).Should().Be(100_000);
        Stopwatch
            .GetElapsedTime(started)
            .Should()
            .BeGreaterThan(TimeSpan.FromMilliseconds(300), "two delays, and a tenth of a second for the data");
    }

    [Fact]
    public async Task Connections_share_the_rate_of_a_slow_link()
    {
        using var first = await ConnectAsync();
        using var second = await ConnectAsync();
        using var slow = _proxy.Begin(new LinkFaultKind.Slow(TimeSpan.Zero, 200_000));
        var started = Stopwatch.GetTimestamp();
        (await Task.WhenAll(SendAsync(first, 50_000), SendAsync(second, 50_000))).Should().Equal(50_000, 50_000);
        Stopwatch.GetElapsedTime(started).Should().BeGreaterThan(TimeSpan.FromMilliseconds(480), "each alone takes half as long");
    }

    private async Task<Socket> ConnectAsync()
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(IPAddress.Loopback, _proxy.Port, _timeout.Token);
        return socket;
    }

    /// <summary>Sends the given number of bytes and counts how many return before the connection ends.</summary>
    private async Task<int> SendAsync(Socket socket, int count)
    {
        var received = 0;
        try
        {
            var sending = socket.SendAsync(new byte[count], _timeout.Token);
            var buffer = new byte[4096];
            while (received < count && await socket.ReceiveAsync(buffer, _timeout.Token) is > 0 and var more)
            {
                received += more;
            }

            await sending;
        }
        catch (SocketException)
        {
            // The connection was broken; count the bytes received so far.
        }

        return received;
    }

    private async Task EchoAsync()
    {
        try
        {
            while (true)
            {
                var socket = await _echo.AcceptSocketAsync();
                _ = Task.Run(async () =>
                {
                    using (socket)
                    {
                        await EchoAsync(socket);
                    }
                });
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The test has ended.
        }
    }

    private async Task EchoAsync(Socket socket)
    {
        try
        {
            var buffer = new byte[4096];
            while (await socket.ReceiveAsync(buffer) is > 0 and var count)
            {
                Interlocked.Add(ref _bytesSeen, count);
                await socket.SendAsync(buffer.AsMemory(0, count));
            }
        }
        catch (SocketException)
        {
            // The other side broke the connection.
        }
    }
}
