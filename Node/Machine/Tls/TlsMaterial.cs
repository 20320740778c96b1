using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using DistDb.Data.Core;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Machine.Tls;

/// <summary>
/// A node's certificate with its key, and the root certificates that it trusts, all read at the same time. Can only be created by loading,
/// which checks that they match. Immutable.
/// </summary>
internal sealed class TlsMaterial
{
    private TlsMaterial(
        TlsFiles files,
        PemTexts texts,
        string host,
        CertificateTrust trust,
        X509Certificate2? certificate,
        SslServerAuthenticationOptions? server
    ) => (Files, Texts, Host, Trust, Certificate, ServerOptions) = (files, texts, host, trust, certificate, server);

    /// <summary>For a node without TLS files: it uses http, and trusts the root certificates of the operating system.</summary>
    public static TlsMaterial None { get; } = new(TlsFiles.None, new(null, null, null), "", CertificateTrust.OfSystem, null, null);

    public TlsFiles Files { get; }

    /// <summary>The host name or IP address that the node's certificate must contain.</summary>
    public string Host { get; }

    /// <summary>The trusted root certificates for other nodes.</summary>
    public CertificateTrust Trust { get; }

    /// <summary>The node's certificate; null if it uses http.</summary>
    public X509Certificate2? Certificate { get; }

    /// <summary>When the certificate or one of its issuers expires, after which new connections fail; null for http.</summary>
    public DateTimeOffset? ExpiresAt { get; private init; }

    /// <summary>The options for incoming TLS connections; null if the node uses http.</summary>
    public SslServerAuthenticationOptions? ServerOptions { get; }

    /// <summary>The content of the files.</summary>
    internal PemTexts Texts { get; }

    /// <summary>One line each for the certificate and the CA, beginning with its name, for the start-up banner and the log.</summary>
    public IEnumerable<string> Describe()
    {
        if (Certificate is { } certificate)
        {
            yield return $"certificate {Files.Certificate}, for {CertificateNames.HostsOf(certificate)}, valid until "
                + $"{CertificateNames.Show(certificate.NotAfter)}";
        }

        if (Files.Ca is { } ca)
        {
            yield return $"ca          {ca}";
        }
    }

    /// <summary>Loads the current files and checks that other nodes would accept the certificate.</summary>
    /// <param name="files">A certificate and its key, or neither; the CA is optional.</param>
    /// <param name="host">The host name or IP address at which other nodes connect to this one.</param>
    /// <exception cref="InvalidDataException">A file is invalid; the message is a sentence with the file and the reason.</exception>
    public static TlsMaterial Load(TlsFiles files, string host) => Load(files, files.Read(), host);

    internal static TlsMaterial Load(TlsFiles files, PemTexts texts, string host)
    {
        var trust = texts.Ca is { } ca ? CertificateTrust.Parse(ca, files.Ca!) : CertificateTrust.OfSystem;
        if (texts is not { Certificate: { } pem, Key: { } key })
        {
            return new(files, texts, host, trust, null, null);
        }

        var chain = PemCertificates.Parse(pem, "certificate", files.Certificate!);
        var certificate = WithKey(chain[0], pem, key, files);
        var intermediates = new X509Certificate2Collection(chain.Skip(1).ToArray());
        var fault = CertificateNames.FindTimeFault(certificate, DateTimeOffset.UtcNow)
            ?? (files.Ca is null ? null : trust.FindFault(certificate, intermediates))
            ?? (
                certificate.MatchesHostname(host)
                    ? null
                    : $"is for {CertificateNames.HostsOf(certificate)}, not for {host}, which is this node's address "
                        + "for the other nodes (see --peers)"
            );
        return fault is null
            ? new(files, texts, host, trust, certificate, CreateServerOptions(certificate, intermediates))
            {
                ExpiresAt = trust.FindExpiry(certificate, intermediates),
            }
            : throw new InvalidDataException($"The certificate in {files.Certificate} cannot be used: it {fault}.");
    }

    private static X509Certificate2 WithKey(X509Certificate2 certificate, string pem, string key, TlsFiles files)
    {
        if (key.Contains("ENCRYPTED", StringComparison.Ordinal))
        {
            throw new InvalidDataException(
                $"The key in {files.Key} cannot be used: it is protected by a passphrase. Remove the passphrase "
                    + "with: openssl pkey -in <file> -out <new file>"
            );
        }

        try
        {
            return HostSystem.Current.PrepareForTls(X509Certificate2.CreateFromPem(pem, key));
        }
        catch (Exception e) when (e is ArgumentException or CryptographicException { InnerException: ArgumentException })
        {
            throw new InvalidDataException(
                $"The key in {files.Key} cannot be used: it does not match the certificate ({certificate.Subject}) in {files.Certificate}.",
                e
            );
        }
        catch (CryptographicException e)
        {
            throw new InvalidDataException(
                $"The key in {files.Key} cannot be used: it is not a PEM private key of the type required by the "
                    + $"certificate in {files.Certificate}.",
                e
            );
        }
    }

    private static SslServerAuthenticationOptions CreateServerOptions(
        X509Certificate2 certificate,
        X509Certificate2Collection intermediates
    ) =>
        new()
        {
            EnabledSslProtocols = CertificatePolicy.Protocols,
            ServerCertificateContext = SslStreamCertificateContext.Create(certificate, intermediates, offline: true),

            // The same protocol as without TLS, so that all limits apply to connections in the same way.
            ApplicationProtocols = [SslApplicationProtocol.Http11],
        };
}
