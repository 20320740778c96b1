using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace DistDb.Bench.Applications;

/// <summary>Proxies on loopback that delay all data by half a round trip. Disposing closes them and their connections.</summary>
internal sealed partial class DelayedNetwork : IAsyncDisposable
{
    private const int ChunkBytes = 16 << 10;

    private readonly TimeSpan _delay;
    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentDictionary<int, int> _proxies = [];
    private readonly ConcurrentBag<Task> _tasks = [];

    // The delay is constant, so the order of arrival is also the order of delivery.
    private readonly BlockingCollection<(long Arrived, Action Deliver)> _inTransit = [];
    private readonly Task _delivering;

    /// <param name="roundTrip">The time that each proxy adds to a request and its response.</param>
    public DelayedNetwork(TimeSpan roundTrip)
    {
        _delay = roundTrip / 2;
        _delivering = Task.Factory.StartNew(DeliverAll, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    /// <summary>Returns the port of the proxy for a server's port.</summary>
    public int Route(int port) => _proxies.GetOrAdd(port, Listen);

    /// <summary>Starts a proxy with the server's port on another loopback address. An embedded node must advertise its own port.</summary>
    public IPEndPoint RouteWithSamePort(int port)
    {
        var proxy = new IPEndPoint(IPAddress.Parse("127.0.0.2"), port);
        _tasks.Add(AcceptAllAsync(proxy, port));
        return proxy;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        while (_tasks.TryTake(out var task))
        {
            await task;
        }

        _inTransit.CompleteAdding();
        await _delivering;
        _inTransit.Dispose();
        _stop.Dispose();
    }

    /// <summary>The timers of .NET are too coarse for a delay of a millisecond.</summary>
    [LibraryImport("libc", EntryPoint = "usleep")]
    private static partial int SleepMicroseconds(uint microseconds);

    private static bool IsClosed(Exception e) => e is SocketException or OperationCanceledException or ObjectDisposedException;

    private int Listen(int target)
    {
        var port = FreePorts.Find(1);
        _tasks.Add(AcceptAllAsync(new(IPAddress.Loopback, port), target));
        return port;
    }

    private async Task AcceptAllAsync(IPEndPoint own, int target)
    {
        using var listener = new TcpListener(own);
        listener.Start();
        try
        {
            while (true)
            {
                _tasks.Add(ForwardAsync(await listener.AcceptSocketAsync(_stop.Token), target));
            }
        }
        catch (OperationCanceledException)
        {
            // The network was disposed.
        }
    }

    private async Task ForwardAsync(Socket client, int target)
    {
        var server = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            client.NoDelay = true;
            await server.ConnectAsync(IPAddress.Loopback, target, _stop.Token);
            await Task.WhenAll(PumpAsync(client, server), PumpAsync(server, client));
        }
        catch (Exception e) when (IsClosed(e))
        {
            // The server has not started yet. The client sees a closed connection.
            client.Dispose();
            server.Dispose();
        }
    }

    /// <summary>Forwards data in one direction. When the sender closes its connection, closes the receiver's.</summary>
    private async Task PumpAsync(Socket from, Socket to)
    {
        var buffer = new byte[ChunkBytes];
        try
        {
            while (await from.ReceiveAsync(buffer, _stop.Token) is > 0 and var count)
            {
                var chunk = buffer[..count];
                _inTransit.Add((Stopwatch.GetTimestamp(), () => to.Send(chunk)));
            }
        }
        catch (Exception e) when (IsClosed(e))
        {
            // The receiver learns of it below.
        }

        _inTransit.Add((Stopwatch.GetTimestamp(), to.Dispose));
    }

    private void DeliverAll()
    {
        foreach (var (arrived, deliver) in _inTransit.GetConsumingEnumerable())
        {
            // A signal can end the sleep early.
            while (_delay - Stopwatch.GetElapsedTime(arrived) is { Ticks: > 0 } left)
            {
                _ = SleepMicroseconds((uint)Math.Ceiling(left.TotalMicroseconds));
            }

            try
            {
                deliver();
            }
            catch (Exception e) when (IsClosed(e))
            {
                // The receiver has closed its connection; the pump of the other direction reports that to the sender.
            }
        }
    }
}
