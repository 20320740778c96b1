using System.Net.Security;
using System.Net.Sockets;

namespace DistDb.Data;

/// <summary>Creates the HTTP handlers with which the provider and the tools connect to nodes.</summary>
internal static class ClientHandler
{
    /// <summary>A node in the local network that does not accept a connection within this time is considered down.</summary>
    private static readonly TimeSpan _connectTimeout = TimeSpan.FromSeconds(3);

    /// <summary>The limit for a connection with its TLS handshake. A frozen node's system accepts connections, but nothing more.</summary>
    public static TimeSpan HandshakeTimeout { get; } = TimeSpan.FromSeconds(20);

    /// <summary>
    /// How long a file waits for a node's refusal. If that comes while it is sent, Traefik closes the connection instead.
    /// </summary>
    public static TimeSpan RefusalTimeout { get; } = TimeSpan.FromSeconds(10);

    /// <summary>Creates a handler, which the caller owns.</summary>
    /// <param name="tls">Which certificates and versions of TLS to accept.</param>
    public static SocketsHttpHandler Create(SslClientAuthenticationOptions tls) =>
        new()
        {
            // Connect directly: proxy settings in the environment are meant for external addresses.
            UseProxy = false,
            AllowAutoRedirect = false,
            UseCookies = false,
            ConnectCallback = ConnectAsync,
            Expect100ContinueTimeout = RefusalTimeout,
            ConnectTimeout = HandshakeTimeout,
            // Resolve host names again from time to time, in case an address changes.
            PooledConnectionLifetime = TimeSpan.FromMinutes(5),
            SslOptions = tls,
        };

    /// <summary>
    /// Opens a TCP connection within <see cref="_connectTimeout"/>. That limit must not include the TLS handshake, for which a process
    /// that has just started on a busy machine needs seconds. It would then report healthy nodes as down.
    /// </summary>
    private static async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken cancellation)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        try
        {
            var connecting = socket.ConnectAsync(context.DnsEndPoint, limit.Token);
            limit.CancelAfter(_connectTimeout);
            await connecting.ConfigureAwait(false);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch (Exception e)
        {
            socket.Dispose();
            if (e is OperationCanceledException && !cancellation.IsCancellationRequested)
            {
                throw new SocketException((int)SocketError.TimedOut, $"no connection within {_connectTimeout.TotalSeconds:0} s");
            }

            throw;
        }
    }
}
