using System.CommandLine;
using System.Globalization;
using System.Net;
using DistDb.Data.Core;
using DistDb.Node.Host;
using DistDb.Node.Machine.Settings;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Tools.NodeCommands;

/// <summary>The options for the location of the nodes and their files.</summary>
internal sealed class LocationOptionGroup
{
    private const int DnsPort = 53;

    private readonly Option<string> _host = SettingOption.Create(
        "--host",
        "localhost",
        "Address to listen on. On any address other than loopback (localhost, 127.0.0.1, ::1), clients need a token, and the node "
            + "needs --cert or --allow-http."
    );

    private readonly Option<int> _basePort = SettingOption.Create(
        "--base-port",
        8080,
        "Port of node 0; node i listens on this port plus i."
    );

    private readonly Option<string> _port = SettingOption.Create(
        "--port",
        "",
        "Port to listen on. Default: the base port plus the node's id."
    );

    private readonly Option<string> _advertise = SettingOption.Create(
        "--advertise",
        "",
        "Address at which clients and other nodes reach this node, such as http://10.0.0.1:8080. If you change it, the cluster is "
            + "updated automatically."
    );

    private readonly Option<string> _peers = SettingOption.Create(
        "--peers",
        "",
        "Addresses of nodes that do not use their default address, such as 0=http://127.0.0.1:8080,1=http://127.0.0.1:9001. "
            + "Or a DNS name of all nodes: db.example.org:8080, or _distdb._tcp.example.org for SRV records."
    );

    private readonly Option<string> _dnsServer = SettingOption.Create(
        "--dns-server",
        "",
        "DNS server that resolves the name of all nodes, such as 127.0.0.1:8600. Default: the operating system's."
    );

    public Option<string> Data { get; } = SettingOption.Create("--data", "data", "Data directory.");

    public IEnumerable<Option> All => [_host, _basePort, _port, _advertise, Data, _peers, _dnsServer];

    /// <summary>Reads the data directory and the nodes' addresses.</summary>
    /// <param name="nodeCount">The number of nodes, excluding node 0.</param>
    /// <param name="scheme">The URL scheme of nodes without an explicit address.</param>
    /// <exception cref="SettingsException">A value is invalid.</exception>
    public NodeLocation Read(ParseResult parsed, NodeId id, int nodeCount, string scheme)
    {
        if (nodeCount is < 0 or > NodeLocation.NodeCountMax)
        {
            throw new SettingsException(
                $"The number of nodes in addition to the master is {nodeCount}; it must be from 0 to {NodeLocation.NodeCountMax}."
            );
        }

        var basePort = parsed.GetValue(_basePort);
        var lastId = Math.Max(nodeCount, id.Value);
        if (basePort < 1 || basePort + lastId > IPEndPoint.MaxPort)
        {
            throw new SettingsException(
                $"The base port is {basePort}; with ids up to {lastId} it must be from 1 to {IPEndPoint.MaxPort - lastId}."
            );
        }

        var host = CheckHost(parsed.GetValue(_host)!);
        var port = ReadPort(parsed) ?? basePort + id.Value;
        var (given, seeds) = ReadPeers(parsed, scheme);
        var advertised = ReadAdvertised(parsed, scheme);
        if (advertised is not null)
        {
            given[id] = advertised;
        }

        var addresses = new Dictionary<NodeId, Uri>();
        var location = new NodeLocation(id, nodeCount, host, port, parsed.GetValue(Data)!, addresses, given)
        {
            Seeds = seeds,
            DnsServer = ReadDnsServer(parsed),
            IsAdvertised = advertised is not null || seeds.Count > 0,
        };

        // Use a numeric address instead of localhost, which could mean two addresses. A connection might try the wrong one first.
        var defaultHost = host == "localhost" || IsWildcard(host) ? "127.0.0.1" : host;

        // Addresses of other nodes are not guessed if they come from discovery, or from the cluster that an advertised node joins.
        var guessesOthers = seeds.Count == 0 && (advertised is null || location.IsInitial);
        foreach (var node in location.Nodes.Where(n => n == id || guessesOthers || given.ContainsKey(n)))
        {
            addresses[node] = given.GetValueOrDefault(node)
                ?? new UriBuilder(scheme, defaultHost, node == id ? port : basePort + node.Value).Uri;
        }

        if (IsWildcard(host) && !location.IsAlone && addresses.Keys.Except(given.Keys).ToList() is { Count: > 0 } unknown)
        {
            throw new SettingsException(
                $"\"{host}\" stands for all addresses of this machine, so the nodes' addresses are unknown. Add "
                    + (
                        seeds.Count > 0 || id.Value > nodeCount
                            ? $"--advertise with the address of this node, such as {scheme}://10.0.0.1:{port}."
                            : "--peers with the addresses of all nodes, such as "
                                + $"{string.Join(',', unknown.Select(n => $"{n}={scheme}://10.0.0.{n.Value + 1}:{basePort + n.Value}"))}."
                    )
            );
        }

        return location;
    }

    /// <summary>Whether <c>--peers</c> contains names at which nodes are discovered.</summary>
    /// <exception cref="SettingsException">The option is invalid.</exception>
    public bool HasSeeds(ParseResult parsed) => ReadPeers(parsed, Uri.UriSchemeHttp).Seeds.Count > 0;

    /// <summary>Parses a node's id; null if it is invalid.</summary>
    public static NodeId? ParseId(string text) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var id) && id <= NodeLocation.NodeCountMax ? new(id) : null;

    /// <summary>Parses a URL, a host with a port, or an SRV name; null if it is invalid.</summary>
    /// <param name="scheme">The URL scheme if the value has none.</param>
    public static Uri? ParseSeed(string text, string scheme)
    {
        var isUrl = text.Contains("://", StringComparison.Ordinal);
        return
            PeerDirectory.ParseAddress(isUrl ? text : $"{scheme}://{text}") is { PathAndQuery: "/", UserInfo: "", Port: > 0 } seed
            && (isUrl || SeedResolver.IsService(seed) || text.EndsWith($":{seed.Port}", StringComparison.Ordinal))
            ? seed
            : null;
    }

    private static string CheckHost(string host) =>
        host == "localhost" || IPAddress.TryParse(host, out _)
            ? host
            : throw new SettingsException(
                $"\"{host}\" is not a valid address to listen on; use localhost, or an IP address of this machine."
            );

    /// <summary>Whether a host stands for all addresses of this machine.</summary>
    public static bool IsWildcard(string host) =>
        IPAddress.TryParse(host, out var address) && (address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any));

    private int? ReadPort(ParseResult parsed) =>
        parsed.GetValue(_port) is not { Length: > 0 } text ? null
        : ushort.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var port) && port > 0 ? port
        : throw new SettingsException($"--port is \"{text}\"; it must be from 1 to {IPEndPoint.MaxPort}.");

    private Uri? ReadAdvertised(ParseResult parsed, string scheme) =>
        parsed.GetValue(_advertise) is not { Length: > 0 } text ? null
        : ParseSeed(text, scheme) is { } url && !SeedResolver.IsService(url) && !IsWildcard(url.IdnHost) ? url
        : throw new SettingsException(
            $"--advertise is \"{text}\"; it must be the address at which others reach this node, such as {scheme}://10.0.0.1:8080."
        );

    private IPEndPoint? ReadDnsServer(ParseResult parsed) =>
        parsed.GetValue(_dnsServer) is not { Length: > 0 } text ? null
        : IPEndPoint.TryParse(text, out var server) ? new(server.Address, server.Port == 0 ? DnsPort : server.Port)
        : throw new SettingsException($"--dns-server is \"{text}\"; it must be an IP address, optionally with a port: 127.0.0.1:8600.");

    /// <summary>The addresses with an id, and the seeds.</summary>
    private (Dictionary<NodeId, Uri> Given, List<Uri> Seeds) ReadPeers(ParseResult parsed, string scheme)
    {
        var (given, seeds) = (new Dictionary<NodeId, Uri>(), new List<Uri>());
        foreach (var part in NodeAddress.Split(parsed.GetValue(_peers)!))
        {
            switch (part.Split('=', 2))
            {
                case [var id, var address] when ParseId(id) is { } node && PeerDirectory.ParseAddress(address) is { } url:
                    given[node] = url;
                    break;
                case [var name] when ParseSeed(name, scheme) is { } seed:
                    seeds.Add(seed);
                    break;
                default:
                    throw new SettingsException(
                        $"\"{part}\" in --peers is invalid; use a node id from 0 to {NodeLocation.NodeCountMax} and its address, "
                            + "such as 1=http://127.0.0.1:8081, or a DNS name of all nodes with their port, such as db.example.org:8080."
                    );
            }
        }

        return (given, seeds);
    }
}
