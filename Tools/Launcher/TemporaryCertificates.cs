using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Tls;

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

        using var authority = new CertificateAuthority("DistDb temporary CA", now, _lifetime);
        var (certificate, key) = authority.Issue("localhost", _lifetime);
        PrivateFiles.CreateFolder(Folder);
        Write(CaPath, authority.Certificate);
        Write(KeyPath, key);

        // Must be last: until then, the old certificate does not match the new CA, so an interrupted run leaves nothing that seems usable.
        Write(CertificatePath, certificate);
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
