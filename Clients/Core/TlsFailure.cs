using System.Security.Authentication;

namespace DistDb.Data.Core;

/// <summary>Explains why a connection failed if one side used http and the other TLS, or if a certificate was rejected.</summary>
internal static class TlsFailure
{
    /// <summary>
    /// The <c>Upgrade</c> header that a TLS port returns to a plain HTTP request, together with problem details (RFC 9110, 7.8).
    /// </summary>
    public const string UpgradeHeader = "TLS/1.2";

    /// <summary>The reason as a clause without a full stop; null if the failure was not caused by TLS.</summary>
    public static string? Describe(Exception exception) =>
        exception switch
        {
            _ when FindRefusal(exception) is { } refusal => refusal.Message,
            _ when IsHandshakeFailure(exception) =>
                $"the TLS connection failed ({exception.GetBaseException().Message.TrimEnd('.')}); if the node has "
                    + "no certificate, use http://",
            _ => null,
        };

    /// <summary>Whether the TLS handshake failed, or the server does not support TLS.</summary>
    private static bool IsHandshakeFailure(Exception exception) =>
        Chain(exception)
            .Any(e => e is AuthenticationException or HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError });

    private static CertificateRefusedException? FindRefusal(Exception exception) =>
        Chain(exception).OfType<CertificateRefusedException>().FirstOrDefault();

    private static IEnumerable<Exception> Chain(Exception exception)
    {
        for (var e = exception; e is not null; e = e.InnerException)
        {
            yield return e;
        }
    }
}
