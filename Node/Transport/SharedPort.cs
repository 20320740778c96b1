using System.Buffers;
using System.Net;
using System.Net.Sockets;
using DistDb.Node.Machine.Platform;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace DistDb.Node.Transport;

/// <summary>
/// Accepts the connections of clients and other nodes on the same port. The first byte shows where a connection comes from. Clients'
/// connections go to the web server. It would read from the socket asynchronously, so it must not get those of other nodes.
/// </summary>
/// <param name="acceptPeer">Receives the sockets of connections from other nodes. Must not block.</param>
/// <param name="memory">The web server's memory for responses.</param>
internal sealed class SharedPort(Action<Socket> acceptPeer, IMemoryPoolFactory<byte> memory, ILogger<SharedPort> logger)
    : IConnectionListenerFactory
{
    /// <summary>Maximum number of connections that wait to be accepted. The web server's default.</summary>
    private const int Backlog = 512;

    /// <summary>
    /// What a connection buffers of the requests after its current one. With the default of 1 MiB, all would need 10 GiB.
    /// </summary>
    private const int UnreadBytesMax = 64 * 1024;

    /// <exception cref="AddressInUseException">Another process uses the port.</exception>
    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        try
        {
            var socket = SocketTransportOptions.CreateDefaultBoundListenSocket(endpoint);
            var arrivals = new Arrivals(socket, waitsForData: !HostSystem.Current.TryAcceptWithData(socket));
            socket.Listen(Backlog);

            // A buffer of 4 KiB for each idle connection saves a system call for each request.
            var options = new SocketConnectionFactoryOptions
            {
                WaitForDataBeforeAllocatingBuffer = false,
                MaxReadBufferSize = UnreadBytesMax,
            };
            return new(new Listener(arrivals, acceptPeer, memory.Create(), new(options, logger)));
        }
        catch (SocketException e) when (e.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            throw new AddressInUseException(e.Message, e);
        }
    }

    private sealed class Listener(
        Arrivals arrivals,
        Action<Socket> acceptPeer,
        MemoryPool<byte> memory,
        SocketConnectionContextFactory clients
    ) : IConnectionListener, IMemoryPoolFeature
    {
        /// <summary>
        /// Blocks of 4 KiB for responses. Without them, the web server would begin each response with a small array, and some responses
        /// would fail if it is exactly full.
        /// </summary>
        public MemoryPool<byte> MemoryPool => memory;

        public EndPoint EndPoint { get; } = arrivals.EndPoint;

        /// <summary>Accepts the next connection of a client. Returns null when the port is closed.</summary>
        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            while (true)
            {
                Socket? connection = null;
                try
                {
                    connection = await arrivals.AcceptAsync(cancellationToken);
                    if (!IsFromPeer(connection))
                    {
                        connection.NoDelay = true;
                        var client = clients.Create(connection);
                        client.Features.Set<IMemoryPoolFeature>(this);
                        return client;
                    }

                    acceptPeer(connection);
                }
                catch (Exception e) when (e is ObjectDisposedException or SocketException { SocketErrorCode: SocketError.OperationAborted })
                {
                    return null;
                }
                catch (SocketException)
                {
                    // The client has already disconnected.
                    connection?.Dispose();
                }
            }
        }

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default)
        {
            arrivals.Dispose();
            return default;
        }

        public ValueTask DisposeAsync()
        {
            arrivals.Dispose();
            clients.Dispose();
            memory.Dispose();
            return default;
        }

        private static bool IsFromPeer(Socket connection)
        {
            Span<byte> first = stackalloc byte[1];
            return connection.Available > 0
                && connection.Receive(first, SocketFlags.Peek) > 0
                && first[0] is PeerFrames.PlainGreeting or PeerFrames.TlsGreeting;
        }
    }
}
