using DistDb.Node.Cluster;

namespace DistDb.Node.Api.Pipeline;

/// <summary>Ends an HTTP request or a call of the provider with its token (docs/design/security.md).</summary>
internal interface IRequestWatch
{
    /// <summary>Decides whether the token is still accepted.</summary>
    Authority Authority { get; }

    /// <summary>Checks the token for the last time, and lets the request run to its end.</summary>
    /// <exception cref="OperationCanceledException">The token has ended.</exception>
    void Release();
}
