using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using DistDb.Node.Platform;
using DistDb.Node.Tls;

namespace DistDb.Tools.Launcher;

/// <summary>A CA, and a certificate for this machine. The CA's key is never stored, so it cannot sign other certificates.</summary>
internal sealed record TemporaryCertificates(string Folder)
{
    private static readonly TimeSpan _lifetime = TimeSpan.FromDays(30);

    /// <summary>A certificate that expires sooner is replaced, because a cluster may run for a day.</summary>
    private static readonly TimeSpan _remainingMin = TimeSpan.FromDays(1);

    public string CaPath => Path.Combine(Folder, "ca.pem");

    public string CertificatePath => Path.Combine(Folder, "node.pem");

    public string KeyPath => Path.Combine(Folder, "node.key");

    /// <summary>Creates the files, unless those of an earlier run are still usable.</summary>
    public void Ensure(DateTimeOffset now)
    {
        if (AreUsable(now + _remainingMin))
        {
            return;
        }

        using var caKey = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var caRequest = new CertificateRequest("CN=DistDb temporary CA", caKey, HashAlgorithmName.SHA256);
        var caId = new X509SubjectKeyIdentifierExtension(caRequest.PublicKey, critical: false);
        caRequest.CertificateExtensions.Add(caId);
        caRequest.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        caRequest.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign, critical: true));

        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=localhost", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName("localhost");
        names.AddIpAddress(IPAddress.Loopback);
        names.AddIpAddress(IPAddress.IPv6Loopback);
        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new("1.3.6.1.5.5.7.3.1", "serverAuth")], critical: false));
        request.CertificateExtensions.Add(X509AuthorityKeyIdentifierExtension.CreateFromSubjectKeyIdentifier(caId));

        PrivateFiles.CreateFolder(Folder);
        Write(CaPath, Sign(caRequest));
        Write(KeyPath, key.ExportPkcs8PrivateKeyPem());

        // Must be last: until then, the old certificate does not match the new CA, so an interrupted run leaves nothing that seems usable.
        Write(CertificatePath, Sign(request));

        string Sign(CertificateRequest unsigned)
        {
            var signer = X509SignatureGenerator.CreateForECDsa(caKey);

            // It is valid from some minutes ago, in case the clock is set back.
            using var certificate = unsigned.Create(
                caRequest.SubjectName,
                signer,
                now.AddMinutes(-5),
                now + _lifetime,
                RandomNumberGenerator.GetBytes(16)
            );
            return certificate.ExportCertificatePem();
        }
    }

    private static void Write(string path, string pem)
    {
        using var writer = new StreamWriter(PrivateFiles.OpenWrite(path));
        writer.Write(pem + "\n");
    }

    private bool AreUsable(DateTimeOffset until)
    {
        try
        {
            using var certificate = X509Certificate2.CreateFromPem(File.ReadAllText(CertificatePath));
            return File.Exists(KeyPath) && certificate.NotAfter > until && CertificateTrust.Read(CaPath).FindFault(certificate, []) is null;
        }
        catch (Exception e)
            when (e is FileNotFoundException or DirectoryNotFoundException or InvalidDataException or CryptographicException)
        {
            return false;
        }
    }
}
