using System.Net.Security;
using System.Net.Sockets;
using DistDb.Data.Calls;
using DistDb.Data.Core;
using DistDb.Data.Threading;

namespace DistDb.Data;

/// <summary>
/// The HTTP handler with which the provider and the tools connect to nodes. A <see cref="Blocking"/> call gets a connection of its own,
/// which needs no thread pool. All other requests share the connections of a <see cref="SocketsHttpHandler"/>.
/// </summary>
/// <param name="tls">Which certificates and versions of TLS to accept.</param>
internal sealed class ClientHandler(SslClientAuthenticationOptions tls) : DelegatingHandler(CreateShared(tls))
{
    /// <summary>A node in the local network that does not accept a connection within this time is considered down.</summary>
    private static readonly TimeSpan _connectTimeout = TimeSpan.FromSeconds(3);

    /// <summary>The limit for a connection with its TLS handshake. A frozen node's system accepts connections, but nothing more.</summary>
    public static TimeSpan HandshakeTimeout { get; } = TimeSpan.FromSeconds(20);

    /// <inheritdoc/>
    protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken) =>
        Blocking.IsActive ? Task.FromResult(SendBlocking(request, cancellationToken)) : base.SendAsync(request, cancellationToken);

    private static SocketsHttpHandler CreateShared(SslClientAuthenticationOptions tls) =>
        new()
        {
            // Connect directly: proxy settings in the environment are meant for external addresses.
            UseProxy = false,
            AllowAutoRedirect = false,
            UseCookies = false,
            ConnectCallback = ConnectAsync,
            Expect100ContinueTimeout = Uploads.RefusalTimeout,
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
                throw ConnectTimedOut();
            }

            throw;
        }
    }

    private static SocketException ConnectTimedOut() =>
        new((int)SocketError.TimedOut, $"no connection within {_connectTimeout.TotalSeconds:0} s");

    private static BlockingStream ConnectBlocking(Uri server, CancellationToken cancellation)
    {
        using var limit = new TimeLimit(_connectTimeout, cancellation);
        try
        {
            return BlockingStream.Connect(server, limit.Token);
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException && !cancellation.IsCancellationRequested)
        {
            throw new HttpRequestException(HttpRequestError.ConnectionError, e.Message, e as SocketException ?? ConnectTimedOut());
        }
    }

    /// <summary>Fails like a <see cref="SocketsHttpHandler"/>, so that callers know whether the request was sent.</summary>
    private HttpResponseMessage SendBlocking(HttpRequestMessage request, CancellationToken cancellation)
    {
        var server = request.RequestUri!;
        var stream = ConnectBlocking(server, cancellation);
        try
        {
            using var aborting = cancellation.Register(stream.Dispose);
            if (server.Scheme == Uri.UriSchemeHttps)
            {
                Secure(stream, server.IdnHost);
            }

            return BlockingHttp.Exchange(stream, request, Uploads.RefusalTimeout);
        }
        catch
        {
            stream.Dispose();
            cancellation.ThrowIfCancellationRequested();
            throw;
        }
    }

    private void Secure(BlockingStream stream, string host)
    {
        using var limit = new TimeLimit(HandshakeTimeout, CancellationToken.None);
        using var aborting = limit.Token.Register(stream.Dispose);
        try
        {
            stream.Secure(
                new()
                {
                    TargetHost = host,
                    EnabledSslProtocols = tls.EnabledSslProtocols,
                    CertificateChainPolicy = tls.CertificateChainPolicy,
                    RemoteCertificateValidationCallback = tls.RemoteCertificateValidationCallback,
                }
            );
        }
        catch (Exception e)
        {
            // That includes the exceptions of the callback that checks the certificate.
            throw limit.IsCancellationRequested
                ? new OperationCanceledException(e.Message, new TimeoutException())
                : new HttpRequestException(HttpRequestError.SecureConnectionError, e.Message, e);
        }
    }
}
