using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using DistDb.Node.Machine.Tls;

namespace DistDb.Tests.Support;

/// <summary>A test CA, and a folder for its files. Disposing deletes the folder.</summary>
internal sealed class TestAuthority : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-tls-");
    private readonly X509Certificate2 _root;
    private readonly bool _usesRsa;
    private int _serial;

    /// <param name="name">The CA's common name.</param>
    /// <param name="usesRsa">Whether the CA and its nodes have RSA keys, which take much longer to create than ECDSA keys.</param>
    public TestAuthority(string name = "Test CA", bool usesRsa = false)
    {
        Name = name;
        _usesRsa = usesRsa;
        using var key = CreateKey();
        _root = CreateAuthority(name, key).CreateSelfSigned(DateTimeOffset.UtcNow.AddYears(-2), DateTimeOffset.UtcNow.AddYears(2));
        File.WriteAllText(CaPath, Pem);
    }

    public string Name { get; }

    public string Folder => _folder.FullName;

    public string CaPath => Path.Combine(Folder, "ca.pem");

    public string CertificatePath => Path.Combine(Folder, "node.pem");

    public string KeyPath => Path.Combine(Folder, "node.key");

    public TlsFiles Files => new(CertificatePath, KeyPath, CaPath);

    public string Pem => _root.ExportCertificatePem();

    public CertificateTrust Trust => CertificateTrust.Read(CaPath);

    /// <summary>The node options that select these files.</summary>
    public string[] Options => ["--cert", CertificatePath, "--key", KeyPath, "--ca", CaPath];

    /// <summary>Writes a certificate for this machine, valid for a year, and its key.</summary>
    /// <returns>The certificate's serial number.</returns>
    public string Issue(params string[] hosts)
    {
        var (certificate, key) = Create(hosts);
        File.WriteAllText(CertificatePath, certificate);
        File.WriteAllText(KeyPath, key);
        return SerialOf(certificate);
    }

    public static string SerialOf(string pem)
    {
        using var certificate = X509Certificate2.CreateFromPem(pem);
        return certificate.SerialNumber;
    }

    /// <summary>Creates a certificate and its key in PEM format.</summary>
    /// <param name="hosts">The host names; this machine, if empty.</param>
    /// <param name="from">Start of the validity, in days from now.</param>
    /// <param name="to">End of the validity, in days from now.</param>
    /// <param name="through">Whether to sign it with an intermediate CA, whose certificate is appended.</param>
    public (string Certificate, string Key) Create(
        IReadOnlyCollection<string> hosts,
        double from = -1,
        double to = 365,
        bool through = false
    )
    {
        using var key = CreateKey();
        var request = CreateRequest("node", key);
        var names = new SubjectAlternativeNameBuilder();
        foreach (var host in hosts.Count > 0 ? hosts : ["localhost", "127.0.0.1", "::1"])
        {
            if (IPAddress.TryParse(host, out var address))
            {
                names.AddIpAddress(address);
            }
            else
            {
                names.AddDnsName(host);
            }
        }

        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new("1.3.6.1.5.5.7.3.1")], critical: false));
        using var middle = through ? CreateMiddle() : null;

        // Unlike the overload with the issuer's certificate, this one can sign beyond the end of the CA, as openssl does.
        var issuer = middle ?? _root;
        using AsymmetricAlgorithm issuerKey = _usesRsa ? issuer.GetRSAPrivateKey()! : issuer.GetECDsaPrivateKey()!;
        using var certificate = request.Create(
            issuer.SubjectName,
            issuerKey is RSA rsa
                ? X509SignatureGenerator.CreateForRSA(rsa, RSASignaturePadding.Pkcs1)
                : X509SignatureGenerator.CreateForECDsa((ECDsa)issuerKey),
            DateTimeOffset.UtcNow.AddDays(from),
            DateTimeOffset.UtcNow.AddDays(to),
            NextSerial()
        );
        return ($"{certificate.ExportCertificatePem()}\n{middle?.ExportCertificatePem()}", key.ExportPkcs8PrivateKeyPem());
    }

    public void Dispose()
    {
        _root.Dispose();
        _folder.Delete(recursive: true);
    }

    private AsymmetricAlgorithm CreateKey() => _usesRsa ? RSA.Create(2048) : ECDsa.Create(ECCurve.NamedCurves.nistP256);

    private X509Certificate2 CreateMiddle()
    {
        using var key = CreateKey();
        using var certificate = CreateAuthority("between", key)
            .Create(_root, DateTimeOffset.UtcNow.AddYears(-1), _root.NotAfter, NextSerial());
        return X509Certificate2.CreateFromPem(certificate.ExportCertificatePem(), key.ExportPkcs8PrivateKeyPem());
    }

    private static CertificateRequest CreateRequest(string name, AsymmetricAlgorithm key) =>
        key is RSA rsa
            ? new($"CN={name}", rsa, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1)
            : new($"CN={name}", (ECDsa)key, HashAlgorithmName.SHA256);

    private static CertificateRequest CreateAuthority(string name, AsymmetricAlgorithm key)
    {
        var request = CreateRequest(name, key);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(certificateAuthority: true, false, 0, critical: true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign, critical: true));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, critical: false));
        return request;
    }

    private byte[] NextSerial() => [1, (byte)++_serial];
}
