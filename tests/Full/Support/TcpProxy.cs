using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;

namespace DistDb.Tests.Support;

/// <summary>
/// Forwards a loopback port to another one, with faults that a test can add. Several faults may be active; each ends when it is disposed.
/// </summary>
internal sealed class TcpProxy : IAsyncDisposable
{
    private const int ChunkBytes = 64 << 10;
    private const int ChunksMax = 64;

    // A slow link carries data in slices that take 20 ms, so that its connections take turns, as with packets.
    private const int SlicesPerSecond = 50;

    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentDictionary<long, Connection> _connections = [];
    private readonly Lock _lock = new();
    private readonly Task _running;
    private ImmutableList<LinkFaultKind> _troubles = [];
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _nextConnection;

    // The timestamps until which a slow link is busy with requests and with replies.
    private long _requestsBusyUntil;
    private long _repliesBusyUntil;

    public TcpProxy()
    {
        _listener.Start();
        Port = ((IPEndPoint)_listener.LocalEndpoint).Port;
        _running = Task.Run(AcceptAllAsync);
    }

    public int Port { get; }

    /// <summary>Number of lost replies.</summary>
    public int LostReplyCount { get; private set; }

    /// <summary>The target; null until it is set.</summary>
    public IPEndPoint? Target { get; set; }

    /// <summary>Starts a fault.</summary>
    /// <returns>Ends the fault when disposed.</returns>
    public IDisposable Begin(LinkFaultKind trouble)
    {
        Change(troubles => troubles.Add(trouble));
        if (trouble is LinkFaultKind.Cut)
        {
            foreach (var connection in _connections.Values)
            {
                connection.Abort();
            }
        }

        return new Trouble(() => Change(troubles => troubles.RemoveAll(t => ReferenceEquals(t, trouble))));
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        _listener.Dispose();
        foreach (var connection in _connections.Values)
        {
            connection.Abort();
        }

        await _running;
        _stop.Dispose();
    }

    private void Change(Func<ImmutableList<LinkFaultKind>, ImmutableList<LinkFaultKind>> change)
    {
        TaskCompletionSource changed;
        lock (_lock)
        {
            _troubles = change(_troubles);
            changed = _changed;
            _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        }

        changed.SetResult();
    }

    private bool LosesReply(Connection connection)
    {
        lock (_lock)
        {
            // The rest of a reply to an earlier request does not count as the next reply.
            var next = _troubles.OfType<LinkFaultKind.LosesNextReply>().FirstOrDefault(t => ReferenceEquals(t, connection.LosesReplyTo));
            var isLost = next is not null || Has<LinkFaultKind.LosesReplies>();
            _troubles = next is null ? _troubles : _troubles.RemoveAll(t => ReferenceEquals(t, next));
            LostReplyCount += isLost ? 1 : 0;
            return isLost;
        }
    }

    private bool Has<T>() => Volatile.Read(ref _troubles).OfType<T>().Any();

    private async Task AcceptAllAsync()
    {
        var serving = new ConcurrentDictionary<long, Task>();
        try
        {
            while (true)
            {
                var client = await _listener.AcceptSocketAsync(_stop.Token);
                var number = _nextConnection++;
                var ended = new TaskCompletionSource();
                serving[number] = ended.Task;
                _ = Task.Run(async () =>
                {
                    await ServeAsync(client, number);
                    serving.TryRemove(number, out _);
                    ended.SetResult();
                });
            }
        }
        catch (Exception e) when (e is OperationCanceledException or SocketException or ObjectDisposedException)
        {
            // The proxy was disposed.
        }

        await Task.WhenAll(serving.Values);
    }

    private async Task ServeAsync(Socket client, long number)
    {
        using var connection = new Connection(client);
        _connections[number] = connection;
        try
        {
            await PassableAsync(connection.Aborted);
            if (Has<LinkFaultKind.Cut>() || Target is not { } target)
            {
                return;
            }

            await connection.Server.ConnectAsync(target, connection.Aborted);
            connection.Client.NoDelay = connection.Server.NoDelay = true;
            await Task.WhenAll(
                PumpAsync(connection, connection.Client, connection.Server, isReply: false),
                PumpAsync(connection, connection.Server, connection.Client, isReply: true)
            );
        }
        catch (Exception e) when (e is OperationCanceledException or SocketException or ObjectDisposedException)
        {
            // The target is not listening, or the connection was broken.
        }
        finally
        {
            _connections.TryRemove(number, out _);
            connection.Abort();
        }
    }

    /// <summary>Forwards data in one direction until the sender closes the connection.</summary>
    private async Task PumpAsync(Connection connection, Socket from, Socket to, bool isReply)
    {
        var chunks = Channel.CreateBounded<(long Arrived, byte[] Bytes)>(ChunksMax);
        var sending = SendAllAsync(connection, chunks.Reader, to, isReply);
        try
        {
            var buffer = new byte[ChunkBytes];
            while (await from.ReceiveAsync(buffer, connection.Aborted) is > 0 and var count)
            {
                if (!isReply)
                {
                    connection.LosesReplyTo = Volatile.Read(ref _troubles).OfType<LinkFaultKind.LosesNextReply>().FirstOrDefault();
                }
                else if (LosesReply(connection))
                {
                    connection.Abort();
                    return;
                }

                await chunks.Writer.WriteAsync((Stopwatch.GetTimestamp(), buffer[..count]), connection.Aborted);
            }
        }
        catch (Exception e) when (e is OperationCanceledException or SocketException or ObjectDisposedException)
        {
            connection.Abort();
        }
        finally
        {
            chunks.Writer.Complete();
            await sending;
        }
    }

    private async Task SendAllAsync(Connection connection, ChannelReader<(long Arrived, byte[] Bytes)> chunks, Socket to, bool isReply)
    {
        try
        {
            await foreach (var (arrived, bytes) in chunks.ReadAllAsync(connection.Aborted))
            {
                for (var sent = 0; sent < bytes.Length; )
                {
                    var end = sent + await CrossAsync(arrived, bytes.Length - sent, isReply, connection.Aborted);
                    await PassableAsync(connection.Aborted);
                    while (sent < end)
                    {
                        sent += await to.SendAsync(bytes.AsMemory(sent..end), connection.Aborted);
                    }
                }
            }

            to.Shutdown(SocketShutdown.Send);
        }
        catch (Exception e) when (e is OperationCanceledException or SocketException or ObjectDisposedException)
        {
            connection.Abort();
        }
    }

    /// <summary>Waits until the next slice of data has crossed the link, and returns its size. All connections share the rate.</summary>
    private async Task<int> CrossAsync(long arrived, int bytes, bool isReply, CancellationToken cancellationToken)
    {
        LinkFaultKind.Slow[] slow = [.. Volatile.Read(ref _troubles).OfType<LinkFaultKind.Slow>()];
        if (slow.Length == 0)
        {
            return bytes;
        }

        await WaitAsync(slow.Max(s => s.Delay) - Stopwatch.GetElapsedTime(arrived));
        var rate = slow.Min(s => s.BytesPerSecond);
        var slice = Math.Min(bytes, Math.Max(1, rate / SlicesPerSecond));
        await WaitAsync(Reserve(slice * Stopwatch.Frequency / rate, isReply));
        return slice;

        Task WaitAsync(TimeSpan time) => Task.Delay(time > TimeSpan.Zero ? time : TimeSpan.Zero, cancellationToken);
    }

    /// <summary>Reserves one direction of the link for some ticks of the stopwatch. Returns the time until they have passed.</summary>
    private TimeSpan Reserve(long ticks, bool isReply)
    {
        lock (_lock)
        {
            ref var busyUntil = ref isReply ? ref _repliesBusyUntil : ref _requestsBusyUntil;
            var now = Stopwatch.GetTimestamp();
            busyUntil = Math.Max(busyUntil, now) + ticks;
            return Stopwatch.GetElapsedTime(now, busyUntil);
        }
    }

    private async Task PassableAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            Task changed;
            lock (_lock)
            {
                if (!_troubles.OfType<LinkFaultKind.Stalled>().Any())
                {
                    return;
                }

                changed = _changed.Task;
            }

            await changed.WaitAsync(cancellationToken);
        }
    }

    private sealed class Trouble(Action end) : IDisposable
    {
        public void Dispose() => end();
    }

    private sealed class Connection(Socket client) : IDisposable
    {
        private readonly CancellationTokenSource _aborted = new();
        private readonly Lock _lock = new();
        private bool _isDisposed;

        public Socket Client { get; } = client;

        public Socket Server { get; } = new(SocketType.Stream, ProtocolType.Tcp);

        public CancellationToken Aborted => _aborted.Token;

        /// <summary>The fault that was active when the latest request data arrived.</summary>
        public volatile LinkFaultKind.LosesNextReply? LosesReplyTo;

        /// <summary>Resets the connections on both sides.</summary>
        public void Abort()
        {
            lock (_lock)
            {
                if (!_isDisposed)
                {
                    _aborted.Cancel();
                    Client.Close(0);
                    Server.Close(0);
                }
            }
        }

        public void Dispose()
        {
            lock (_lock)
            {
                _isDisposed = true;
                Client.Dispose();
                Server.Dispose();
                _aborted.Dispose();
            }
        }
    }
}
