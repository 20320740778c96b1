using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using DistDb.Data.Core;

namespace DistDb.Node.Machine.Tls;

/// <summary>
/// The trusted root certificates: either only those in a file, or those of the operating system. Used to check a certificate's chain,
/// validity period and host name. Thread safe.
/// </summary>
internal sealed class CertificateTrust
{
    private readonly X509Certificate2Collection? _roots;
    private readonly string? _source;

    private CertificateTrust(X509Certificate2Collection? roots, string? source) => (_roots, _source) = (roots, source);

    /// <summary>Trusts the root certificates of the operating system.</summary>
    public static CertificateTrust OfSystem { get; } = new(null, null);

    /// <summary>The source of the root certificates, for messages.</summary>
    public string Source => _source ?? "the operating system";

    /// <summary>Trusts only the root certificates in a file.</summary>
    /// <exception cref="InvalidDataException">The file cannot be read, or contains no certificates.</exception>
    public static CertificateTrust Read(string path) => Parse(new TlsFiles(null, null, path).Read().Ca!, path);

    /// <exception cref="InvalidDataException">The text contains no certificates.</exception>
    internal static CertificateTrust Parse(string pem, string path) => new(PemCertificates.Parse(pem, "CA", path), path);

    /// <summary>
    /// Options for a client connection: TLS 1.2 or newer, and a check that throws <see cref="CertificateRefusedException"/>.
    /// </summary>
    public SslClientAuthenticationOptions CreateClientOptions() =>
        new()
        {
            EnabledSslProtocols = CertificatePolicy.Protocols,
            CertificateChainPolicy = CertificatePolicy.Create(_roots),
            RemoteCertificateValidationCallback = (sender, certificate, chain, errors) =>
                errors == SslPolicyErrors.None
                    ? true
                    : throw new CertificateRefusedException(
                        Explain(certificate as X509Certificate2, chain, errors, ((SslStream)sender).TargetHostName)
                    ),
        };

    /// <summary>Why a certificate's chain is not trusted, such as <c>is not signed by ...</c>; null if it is trusted.</summary>
    internal string? FindFault(X509Certificate2 certificate, X509Certificate2Collection intermediates)
    {
        using var chain = new X509Chain { ChainPolicy = CertificatePolicy.Create(_roots) };
        chain.ChainPolicy.ExtraStore.AddRange(intermediates);
        return chain.Build(certificate) ? null : Explain(chain);
    }

    /// <summary>When the first certificate of a chain expires, as far as its issuers are known; in UTC.</summary>
    internal DateTimeOffset FindExpiry(X509Certificate2 certificate, X509Certificate2Collection intermediates)
    {
        using var chain = new X509Chain { ChainPolicy = CertificatePolicy.Create(_roots) };
        chain.ChainPolicy.ExtraStore.AddRange(intermediates);
        _ = chain.Build(certificate);
        return chain.ChainElements.Select(element => element.Certificate).Append(certificate).Min(one => one.NotAfter).ToUniversalTime();
    }

    private string Explain(X509Certificate2? certificate, X509Chain? chain, SslPolicyErrors errors, string host)
    {
        if (certificate is null || chain is null)
        {
            return "it did not send a certificate";
        }

        return errors.HasFlag(SslPolicyErrors.RemoteCertificateChainErrors)
            ? $"its certificate ({Describe(certificate)}) {Explain(chain)}"
            : $"its certificate is for {CertificateNames.HostsOf(certificate)}, not for {host}";
    }

    private string Explain(X509Chain chain)
    {
        foreach (var element in chain.ChainElements)
        {
            if (CertificateNames.FindTimeFault(element.Certificate, DateTimeOffset.UtcNow) is { } fault)
            {
                return element == chain.ChainElements[0]
                    ? fault
                    : $"is signed by a certificate ({element.Certificate.Subject}) that {fault}";
            }
        }

        return chain.ChainStatus.Any(s => s.Status is X509ChainStatusFlags.UntrustedRoot or X509ChainStatusFlags.PartialChain)
            ? $"is not signed by a CA trusted by {Source}{(_roots is null ? "; specify its CA with --ca or DISTDB_CA" : "")}"
            : $"is invalid: {string.Join("; ", chain.ChainStatus.Select(s => s.StatusInformation.Trim().TrimEnd('.')))}";
    }

    private static string Describe(X509Certificate2 certificate) =>
        certificate.Subject == certificate.Issuer
            ? $"{certificate.Subject}, self-signed"
            : $"{certificate.Subject}, signed by {certificate.Issuer}";
}
