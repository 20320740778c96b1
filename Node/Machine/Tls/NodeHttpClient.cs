using DistDb.Data.Core;

namespace DistDb.Node.Machine.Tls;

/// <summary>
/// An HTTP client for requests to other nodes. Always uses the current root certificates, because the TLS files may change while the node
/// runs. Thread safe.
/// </summary>
/// <param name="tls">Provides the root certificates.</param>
internal sealed class NodeHttpClient(TlsStore tls) : IDisposable
{
    private readonly Lock _lock = new();
    private CertificateTrust? _trust;
    private HttpClient? _http;

    /// <summary>The client for one request. Requests on an earlier client can complete.</summary>
    public HttpClient Current
    {
        get
        {
            var trust = tls.Current.Trust;
            lock (_lock)
            {
                if (_http is null || _trust != trust)
                {
                    (_trust, _http) = (trust, Create(trust));
                }

                return _http;
            }
        }
    }

    public void Dispose() => _http?.Dispose();

    private static HttpClient Create(CertificateTrust trust) =>
        new(
            new SocketsHttpHandler
            {
                UseProxy = false,
                UseCookies = false,
                AllowAutoRedirect = false,
                ConnectTimeout = TimeSpan.FromSeconds(3),
                Expect100ContinueTimeout = Uploads.RefusalTimeout,
                ActivityHeadersPropagator = null,
                SslOptions = trust.CreateClientOptions(),
            }
        )
        {
            Timeout = Timeout.InfiniteTimeSpan,
        };
}
