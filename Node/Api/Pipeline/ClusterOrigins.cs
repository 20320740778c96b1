using DistDb.Node.Cluster;

namespace DistDb.Node.Api.Pipeline;

/// <summary>
/// The origins of web pages that may use this node: the URLs of the cluster's members. So a console continues to work after the node that
/// it was loaded from has failed.
/// </summary>
internal sealed class ClusterOrigins(ClusterTopology topology)
{
    /// <summary>The names of the loopback address are equivalent.</summary>
    private static readonly string[] _loopbackHosts = ["localhost", "127.0.0.1", "[::1]"];

    /// <summary>The current origins, such as <c>http://127.0.0.1:8081</c>.</summary>
    public IEnumerable<string> All => topology.Membership.Members.SelectMany(m => Of(topology.AddressOf(m.Id))).Distinct();

    /// <summary>Whether a page with this origin may use this node.</summary>
    /// <param name="origin">The browser's <c>Origin</c> header.</param>
    public bool Contains(string origin) => All.Contains(origin, StringComparer.OrdinalIgnoreCase);

    /// <summary>The origins of a member's URL; empty if the URL is empty or invalid.</summary>
    /// <param name="address">Such as <c>http://127.0.0.1:8081</c>.</param>
    internal static IEnumerable<string> Of(string address)
    {
        if (!Uri.TryCreate(address, UriKind.Absolute, out var uri))
        {
            return [];
        }

        return uri.IsLoopback
            ? _loopbackHosts.Select(host => new UriBuilder(uri.Scheme, host, uri.Port).Uri.GetLeftPart(UriPartial.Authority))
            : [uri.GetLeftPart(UriPartial.Authority)];
    }
}
