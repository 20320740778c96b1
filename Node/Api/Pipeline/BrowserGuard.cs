using System.Net;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Pipeline;

/// <summary>
/// Prevents web pages of other sites from using a node through a user's browser. Browsers send requests of any page, even to the user's own
/// machine, and name the page's origin in the <c>Origin</c> header. Requests of images, scripts, frames and links have no <c>Origin</c> but
/// <c>Sec-Fetch-Site</c>. DNS rebinding is detected by the <c>Host</c> header.
/// </summary>
internal sealed class BrowserGuard(ClusterOrigins origins)
{
    /// <summary>Why a request is rejected, or null.</summary>
    /// <param name="isOpen">Whether the node requires no token. If it does, that already protects against foreign pages, whatever the host
    /// name is.</param>
    public Failure? Refuse(HttpRequest request, bool isOpen)
    {
        // A page may always access the server that it came from. The Host header shows whether that is this node.
        var isForeign =
            request.Headers.Origin.Count > 0
                ? request.Headers.Origin.Any(origin => origin is null || (!IsSame(origin, request) && !origins.Contains(origin)))
                : IsEmbedded(request);
        if (isForeign)
        {
            return new(
                FailureCode.Forbidden,
                "The request comes from a web page outside this cluster (header Origin or Sec-Fetch-Site). Nothing was done; "
                    + "only programs and the cluster's own console may access a node. To open this address in a browser, enter it directly."
            );
        }

        // Browsers always send Host, but HAProxy's health checks do not.
        return isOpen && request.Host.HasValue && !IsOurs(request.Host.Host)
            ? new(
                FailureCode.Forbidden,
                "This cluster has no tokens, so the node only accepts local host names such as localhost (header "
                    + "Host). Nothing was done; use localhost, or create a token with \"distdb token init\"."
            )
            : null;
    }

    // Either scheme is accepted, because a proxy in front of the node may terminate TLS.
    private static bool IsSame(string origin, HttpRequest request) =>
        string.Equals(origin, $"http://{request.Host.Value}", StringComparison.OrdinalIgnoreCase)
        || string.Equals(origin, $"https://{request.Host.Value}", StringComparison.OrdinalIgnoreCase);

    /// <summary>Whether a page of another origin embeds or links to this resource. Links to the console are allowed.</summary>
    private static bool IsEmbedded(HttpRequest request) =>
        request.Headers["Sec-Fetch-Site"].ToString() is "cross-site" or "same-site"
        && !(request.Path == "/" && HttpMethods.IsGet(request.Method) && request.Headers["Sec-Fetch-Mode"] == "navigate");

    private bool IsOurs(string host) =>
        host.Equals("localhost", StringComparison.OrdinalIgnoreCase)
        || host.EndsWith(".localhost", StringComparison.OrdinalIgnoreCase)
        || (IPAddress.TryParse(host.Trim('[', ']'), out var address) && IPAddress.IsLoopback(address))
        || origins.All.Any(o => string.Equals(new Uri(o).Host.Trim('[', ']'), host.Trim('[', ']'), StringComparison.OrdinalIgnoreCase));
}
