using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace DistDb.Tools.Launcher;

/// <summary>A CA that issues the certificates of nodes. All texts are in PEM format.</summary>
internal sealed class CertificateAuthority : IDisposable
{
    private readonly ECDsa _key;
    private readonly X500DistinguishedName _name;
    private readonly X509SubjectKeyIdentifierExtension _id;
    private readonly DateTimeOffset _now;

    /// <summary>Creates a new CA.</summary>
    /// <param name="name">The CA's common name.</param>
    /// <param name="now">The start of all lifetimes.</param>
    /// <param name="lifetime">How long the CA is valid.</param>
    public CertificateAuthority(string name, DateTimeOffset now, TimeSpan lifetime)
    {
        (_now, _name, _key) = (now, new($"CN={name}"), ECDsa.Create(ECCurve.NamedCurves.nistP256));
        var request = new CertificateRequest(_name, _key, HashAlgorithmName.SHA256);
        _id = new(request.PublicKey, critical: false);
        request.CertificateExtensions.Add(_id);
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign, critical: true));
        ExpiresAt = now + lifetime;
        Certificate = Sign(request, lifetime);
    }

    /// <summary>Loads a CA that this class has created earlier.</summary>
    /// <param name="now">The start of the lifetimes of the certificates that it issues.</param>
    /// <exception cref="CryptographicException">A text is invalid, or the key is of another kind.</exception>
    /// <exception cref="ArgumentException">The key does not belong to the certificate.</exception>
    public CertificateAuthority(string certificate, string key, DateTimeOffset now)
    {
        using var loaded = X509Certificate2.CreateFromPem(certificate, key);
        (_now, _name, Certificate, ExpiresAt) = (now, loaded.SubjectName, certificate, loaded.NotAfter.ToUniversalTime());
        _key = loaded.GetECDsaPrivateKey() ?? throw new CryptographicException("The CA's key is not an ECDSA key.");
        _id = loaded.Extensions.OfType<X509SubjectKeyIdentifierExtension>().FirstOrDefault() ?? new(loaded.PublicKey, critical: false);
    }

    /// <summary>The certificate that nodes and clients must trust.</summary>
    public string Certificate { get; }

    /// <summary>When the CA expires. Clients then reject all of its certificates.</summary>
    public DateTimeOffset ExpiresAt { get; }

    /// <summary>The private key, with which one can impersonate any node.</summary>
    public string Key => _key.ExportPkcs8PrivateKeyPem();

    /// <summary>When a certificate with this lifetime expires if it is issued now. It never outlives the CA.</summary>
    public DateTimeOffset EndOf(TimeSpan lifetime) => _now + lifetime < ExpiresAt ? _now + lifetime : ExpiresAt;

    /// <summary>Creates the certificate of a node, and its private key.</summary>
    /// <param name="host">The node's DNS name or IP address. The certificate is also valid for the loopback addresses.</param>
    /// <param name="lifetime">How long it is valid; at most as long as the CA.</param>
    public (string Certificate, string Key) Issue(string host, TimeSpan lifetime)
    {
        var names = new SubjectAlternativeNameBuilder();
        foreach (var name in ((string[])[host, "localhost", $"{IPAddress.Loopback}", $"{IPAddress.IPv6Loopback}"]).Distinct())
        {
            if (IPAddress.TryParse(name, out var address))
            {
                names.AddIpAddress(address);
            }
            else
            {
                names.AddDnsName(name);
            }
        }

        // Clients check only the alternative names. A host can be too long for the common name.
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=DistDb node", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new("1.3.6.1.5.5.7.3.1", "serverAuth")], critical: false));
        request.CertificateExtensions.Add(X509AuthorityKeyIdentifierExtension.CreateFromSubjectKeyIdentifier(_id));
        return (Sign(request, lifetime), key.ExportPkcs8PrivateKeyPem());
    }

    public void Dispose() => _key.Dispose();

    private string Sign(CertificateRequest request, TimeSpan lifetime)
    {
        // It is valid from some minutes ago, in case a clock is behind.
        using var certificate = request.Create(
            _name,
            X509SignatureGenerator.CreateForECDsa(_key),
            _now.AddMinutes(-5),
            EndOf(lifetime),
            RandomNumberGenerator.GetBytes(16)
        );
        return certificate.ExportCertificatePem();
    }
}
