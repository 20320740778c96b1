using System.Net;
using System.Net.Sockets;

namespace DistDb.Node.Transport;

/// <summary>
/// The connections of a listening socket, each when its first data has arrived, or after a second. So the data can be inspected without
/// waiting, and a silent connection delays no other. Only one caller may accept at a time.
/// </summary>
/// <param name="listener">The socket. It is disposed with this object.</param>
/// <param name="waitsForData">False if the operating system does the waiting.</param>
internal sealed class Arrivals(Socket listener, bool waitsForData) : IDisposable
{
    /// <summary>Further silent connections are returned at once, so that the web server's limit of connections applies to them.</summary>
    private const int SilentMax = 256;

    private static readonly TimeSpan _silenceMax = TimeSpan.FromSeconds(1);

    // Also used as the lock.
    private readonly Dictionary<Task, Socket> _silent = [];
    private Task<Socket>? _next;
    private bool _isDisposed;

    /// <summary>The address of the listening socket.</summary>
    public EndPoint EndPoint { get; } = listener.LocalEndPoint!;

    /// <summary>Returns the next connection.</summary>
    /// <exception cref="SocketException">A client has already disconnected, or the listening socket was closed.</exception>
    /// <exception cref="ObjectDisposedException">The listening socket is closed.</exception>
    public ValueTask<Socket> AcceptAsync(CancellationToken cancellationToken) =>
        waitsForData ? AcceptWithDataAsync(cancellationToken) : listener.AcceptAsync(cancellationToken);

    public void Dispose()
    {
        listener.Dispose();
        lock (_silent)
        {
            _isDisposed = true;
            foreach (var connection in _silent.Values)
            {
                connection.Dispose();
            }
        }
    }

    private static async Task WaitForDataAsync(Socket connection)
    {
        using var timeout = new CancellationTokenSource(_silenceMax);
        await connection.ReceiveAsync(Memory<byte>.Empty, timeout.Token);
    }

    private async ValueTask<Socket> AcceptWithDataAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var next = _next ??= listener.AcceptAsync(cancellationToken).AsTask();
            var ready = await Task.WhenAny([.. _silent.Keys, next]);
            if (ready != next)
            {
                // After a timeout or an error too. The connection's next user finds that out.
                await ready.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                lock (_silent)
                {
                    _silent.Remove(ready, out var connection);
                    return connection!;
                }
            }

            _next = null;
            var accepted = await next;
            lock (_silent)
            {
                if (
                    _isDisposed
                    || _silent.Count == SilentMax
                    || accepted.Available > 0
                    || WaitForDataAsync(accepted) is not { IsCompleted: false } wait
                )
                {
                    return accepted;
                }

                _silent.Add(wait, accepted);
            }
        }
    }
}
