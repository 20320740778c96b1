using System.Security.Authentication;

namespace DistDb.Data.Core;

/// <summary>The server's certificate was rejected. The message is a clause with the reason and the certificate.</summary>
internal sealed class CertificateRefusedException(string reason) : AuthenticationException(reason);
