using System.Collections.Concurrent;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>
/// The process's HTTP clients, one per CA file. They live as long as the process, so that all connections share their sockets.
/// </summary>
internal static class HttpClients
{
    private static readonly ConcurrentDictionary<string, Lazy<HttpClient>> _clients = new(StringComparer.Ordinal);

    /// <param name="ca">A PEM file; null for the operating system's CAs.</param>
    /// <exception cref="ArgumentException">The file cannot be read, or contains no certificates.</exception>
    public static HttpClient Of(string? ca)
    {
        var key = ca is null ? "" : Path.GetFullPath(ca);
        var client = _clients.GetOrAdd(key, _ => new(() => Create(ca)));
        try
        {
            return client.Value;
        }
        catch (ArgumentException)
        {
            // Do not cache the failure, so that the file can be corrected while the process runs.
            _clients.TryRemove(new(key, client));
            throw;
        }
    }

    private static HttpClient Create(string? ca) =>
        new(
            new ClientHandler(
                new SslClientAuthenticationOptions
                {
                    EnabledSslProtocols = CertificatePolicy.Protocols,
                    CertificateChainPolicy = CertificatePolicy.Create(ReadRoots(ca)),
                }
            )
        )
        {
            Timeout = Timeout.InfiniteTimeSpan,
        };

    private static X509Certificate2Collection? ReadRoots(string? ca)
    {
        if (ca is null)
        {
            return null;
        }

        var roots = new X509Certificate2Collection();
        try
        {
            roots.ImportFromPemFile(ca);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException)
        {
            throw new ArgumentException($"The connection string's Ca \"{ca}\" cannot be read: {e.Message}", e);
        }

        return roots.Count > 0 ? roots : throw new ArgumentException($"The connection string's Ca \"{ca}\" contains no PEM certificates.");
    }
}
