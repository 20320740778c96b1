using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace DistDb.Node.Machine.Tls;

/// <summary>Parses certificates in PEM format.</summary>
internal static class PemCertificates
{
    /// <summary>All certificates in a file, in order; at least one.</summary>
    /// <param name="what">Their purpose, for the error message.</param>
    /// <param name="path">The file, for the error message.</param>
    /// <exception cref="InvalidDataException">There are none, or one cannot be read.</exception>
    public static X509Certificate2Collection Parse(string pem, string what, string path)
    {
        var certificates = new X509Certificate2Collection();
        try
        {
            certificates.ImportFromPem(pem);
        }
        catch (CryptographicException e)
        {
            throw new InvalidDataException(
                $"The {what} in {path} is invalid: one of its certificates is damaged ({e.Message.TrimEnd('.')}).",
                e
            );
        }

        return certificates.Count > 0
            ? certificates
            : throw new InvalidDataException(
                $"The {what} in {path} is invalid: it contains no PEM certificate (\"-----BEGIN CERTIFICATE-----\")."
            );
    }
}
