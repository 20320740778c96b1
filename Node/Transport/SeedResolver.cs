using System.Net;
using System.Net.Sockets;
using DnsClient;
using DnsResponseCode = DnsClient.DnsResponseCode;

namespace DistDb.Node.Transport;

/// <summary>
/// Resolves seeds. A seed is a URL whose host stands for any number of nodes: an SRV name such as <c>_distdb._tcp.example.org</c>, a name
/// with A or AAAA records, or an IP address.
/// </summary>
/// <param name="server">The DNS server; null for the operating system's.</param>
internal sealed class SeedResolver(IPEndPoint? server)
{
    /// <summary>More than any cluster has. This node connects to each host, so a reply must not name thousands.</summary>
    private const int HostsMax = 256;

    // Without a cache, because names are resolved only while a node is missing, and it may have moved.
    private LookupClient Client =>
        field ??= new(
            server is null
                ? new LookupClientOptions { UseCache = false, ThrowDnsErrors = true }
                : new LookupClientOptions(server) { UseCache = false, ThrowDnsErrors = true }
        );

    /// <summary>Whether the host of a URL can stand for several nodes.</summary>
    public static bool IsName(Uri address) => !address.IsLoopback && !IPAddress.TryParse(address.IdnHost, out _);

    /// <summary>Whether a seed is an SRV name, whose records contain the ports.</summary>
    public static bool IsService(Uri seed) => seed.Host.StartsWith('_');

    /// <summary>Returns the nodes that a seed stands for; at least one.</summary>
    /// <exception cref="IOException">The name has no records, or the DNS server sends no valid reply.</exception>
    public async Task<IReadOnlyList<HostAddress>> ResolveAsync(Uri seed, CancellationToken cancellationToken)
    {
        if (!IsName(seed))
        {
            return [new(seed)];
        }

        // One failed query must not hide the nodes that the others find.
        var problem = "it has no records";
        List<HostAddress> hosts = [];
        var targets = IsService(seed) ? await TryAsync(FindTargetsAsync(seed, cancellationToken)) : [(seed.IdnHost, seed)];
        foreach (var (name, url) in targets.Take(HostsMax))
        {
            foreach (var family in (AddressFamily[])[AddressFamily.InterNetwork, AddressFamily.InterNetworkV6])
            {
                var ips = await TryAsync(FindIpsAsync(name, family, cancellationToken));
                hosts.AddRange(ips.Take(HostsMax - hosts.Count).Select(ip => new HostAddress(url, ip)));
            }
        }

        return hosts.Count > 0 ? hosts : throw new IOException(problem);

        async Task<T[]> TryAsync<T>(Task<T[]> query)
        {
            try
            {
                return await query;
            }
            catch (Exception e)
            {
                // The library can throw anything for an invalid reply. Its messages contain the id of the query, so they would be logged
                // again and again.
                cancellationToken.ThrowIfCancellationRequested();
                problem = e switch
                {
                    DnsResponseException { Code: DnsResponseCode.ConnectionTimeout or DnsResponseCode.Unassigned } =>
                        "the DNS server does not respond",
                    DnsResponseException { DnsError: var error } => error,
                    SocketException => e.Message,
                    _ => $"the DNS server sent an invalid reply ({e.GetType().Name})",
                };
                return [];
            }
        }
    }

    /// <summary>
    /// An SRV name without its service and protocol. TLS verifies this name (RFC 6125), because anyone who can forge a reply could choose
    /// the target's.
    /// </summary>
    private static string DomainOf(Uri seed) =>
        string.Join('.', seed.IdnHost.Split('.').SkipWhile(label => label.StartsWith('_'))) is { Length: > 0 } domain
            ? domain
            : seed.IdnHost;

    private async Task<(string Name, Uri Url)[]> FindTargetsAsync(Uri seed, CancellationToken cancellationToken)
    {
        var response = await Client.QueryAsync(seed.IdnHost, QueryType.SRV, QueryClass.IN, cancellationToken);
        return
        [
            .. response
                .Answers.SrvRecords()
                .Select(r => (Name: r.Target.Value.TrimEnd('.'), new UriBuilder(seed.Scheme, DomainOf(seed), r.Port).Uri))
                .Where(target => target.Name.Length > 0),
        ];
    }

    private async Task<IPAddress[]> FindIpsAsync(string name, AddressFamily family, CancellationToken cancellationToken)
    {
        if (server is null)
        {
            // The operating system also uses search domains and /etc/hosts.
            return await Dns.GetHostAddressesAsync(name, family, cancellationToken);
        }

        var type = family == AddressFamily.InterNetwork ? QueryType.A : QueryType.AAAA;
        var response = await Client.QueryAsync(name, type, QueryClass.IN, cancellationToken);
        return [.. response.Answers.AddressRecords().Select(r => r.Address)];
    }
}
