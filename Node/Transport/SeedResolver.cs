using System.Net;
using System.Net.Sockets;
using DnsClient;

namespace DistDb.Node.Transport;

/// <summary>
/// Resolves seeds. A seed is a URL whose host stands for any number of nodes: an SRV name such as <c>_distdb._tcp.example.org</c>, a name
/// with A or AAAA records, or an IP address.
/// </summary>
/// <param name="server">The DNS server; null for the operating system's.</param>
internal sealed class SeedResolver(IPEndPoint? server)
{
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
    /// <exception cref="IOException">The name has no records, or the DNS server does not respond.</exception>
    public async Task<IReadOnlyList<HostAddress>> ResolveAsync(Uri seed, CancellationToken cancellationToken)
    {
        if (!IsName(seed))
        {
            return [new(seed)];
        }

        // One failed query must not hide the nodes that the others find.
        var problem = "it has no records";
        List<HostAddress> hosts = [];
        foreach (var name in IsService(seed) ? await TryAsync(FindTargetsAsync(seed, cancellationToken)).ConfigureAwait(false) : [seed])
        {
            foreach (var family in (AddressFamily[])[AddressFamily.InterNetwork, AddressFamily.InterNetworkV6])
            {
                var ips = await TryAsync(FindIpsAsync(name.IdnHost, family, cancellationToken)).ConfigureAwait(false);
                hosts.AddRange(ips.Select(ip => new HostAddress(name, ip)));
            }
        }

        return hosts.Count > 0 ? hosts : throw new IOException(problem);

        async Task<T[]> TryAsync<T>(Task<T[]> query)
        {
            try
            {
                return await query.ConfigureAwait(false);
            }
            catch (Exception e) when (e is SocketException or DnsResponseException or ArgumentException or UriFormatException)
            {
                // The library's message for a timeout contains the id of the query, so it would be logged again and again.
                problem = e is DnsResponseException { DnsError: var error, Code: var code }
                    ? code is DnsResponseCode.ConnectionTimeout or DnsResponseCode.Unassigned
                        ? "the DNS server does not respond"
                        : error
                    : e.Message;
                return [];
            }
        }
    }

    private async Task<Uri[]> FindTargetsAsync(Uri seed, CancellationToken cancellationToken)
    {
        var response = await Client.QueryAsync(seed.IdnHost, QueryType.SRV, QueryClass.IN, cancellationToken).ConfigureAwait(false);
        return [.. response.Answers.SrvRecords().Select(r => new UriBuilder(seed.Scheme, r.Target.Value.TrimEnd('.'), r.Port).Uri)];
    }

    private async Task<IPAddress[]> FindIpsAsync(string name, AddressFamily family, CancellationToken cancellationToken)
    {
        if (server is null)
        {
            // The operating system also uses search domains and /etc/hosts.
            return await Dns.GetHostAddressesAsync(name, family, cancellationToken).ConfigureAwait(false);
        }

        var type = family == AddressFamily.InterNetwork ? QueryType.A : QueryType.AAAA;
        var response = await Client.QueryAsync(name, type, QueryClass.IN, cancellationToken).ConfigureAwait(false);
        return [.. response.Answers.AddressRecords().Select(r => r.Address)];
    }
}
