using System.Net;

namespace DistDb.Node.Transport;

/// <summary>Where to connect to a node.</summary>
/// <param name="Url">The base URL. With TLS, the node's certificate must contain its host.</param>
/// <param name="Ip">One of the host's IP addresses; null for the first one that responds.</param>
internal sealed record HostAddress(Uri Url, IPAddress? Ip = null)
{
    public override string ToString() => Ip is null ? Url.Authority : $"{Url.Authority} ({Ip})";
}
