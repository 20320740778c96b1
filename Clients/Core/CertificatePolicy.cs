using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;

namespace DistDb.Data.Core;

/// <summary>The TLS versions and certificate checks that nodes, tools and clients use.</summary>
internal static class CertificatePolicy
{
    /// <summary>Older versions are insecure.</summary>
    public const SslProtocols Protocols = SslProtocols.Tls12 | SslProtocols.Tls13;

    /// <param name="roots">The only root certificates to trust; null for those of the operating system.</param>
    public static X509ChainPolicy Create(X509Certificate2Collection? roots)
    {
        var policy = new X509ChainPolicy
        {
            // The server must send missing intermediate certificates. They are not downloaded from the URL in its certificate.
            DisableCertificateDownloads = true,
            RevocationMode = X509RevocationMode.NoCheck,
        };
        policy.ApplicationPolicy.Add(new("1.3.6.1.5.5.7.3.1", "server authentication"));
        if (roots is not null)
        {
            policy.TrustMode = X509ChainTrustMode.CustomRootTrust;
            policy.CustomTrustStore.AddRange(roots);
        }

        return policy;
    }
}
