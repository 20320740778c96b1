using System.CommandLine;
using System.Globalization;
using DistDb.Data.Core;
using DistDb.Node.Host;
using DistDb.Node.Machine.Settings;
using DistDb.Node.Storage;

namespace DistDb.Tools.NodeCommands;

/// <summary>The options for a node that gets its data from a running cluster.</summary>
internal sealed class JoinOptionGroup
{
    private readonly Option<string> _join = SettingOption.Create(
        "--join",
        "",
        "Join a running cluster through the address of any of its nodes, such as http://127.0.0.1:8080, or a DNS name that resolves to "
            + "all nodes. Separate multiple addresses with commas."
    );

    // Has no environment variable, because it is for one start only.
    private readonly Option<bool> _rebuild = new("--rebuild")
    {
        Description =
            "Move this node's files aside and copy all data from the other nodes. Requires a majority, or the other voter if there are "
            + "only two. Use it for one start, after damage.",
    };

    private readonly Option<bool> _readReplica = SettingOption.Create(
        "--read-replica",
        false,
        "Run as a read replica: the node receives all data and serves clients, but never votes or counts toward the quorum."
    );

    private readonly Option<string> _statefulSet = SettingOption.Create(
        "--stateful-set",
        "",
        "Name of this node's StatefulSet in Kubernetes. The node leaves the cluster when you scale down, and rejoins it when you scale up."
    );

    private readonly Option<string> _serviceAccount = SettingOption.Create(
        "--service-account-folder",
        "/var/run/secrets/kubernetes.io/serviceaccount",
        "For tests: directory with the pod's credentials."
    );

    public JoinOptionGroup() => _serviceAccount.Hidden = true;

    public IEnumerable<Option> All => [_join, _readReplica, _rebuild, _statefulSet, _serviceAccount];

    /// <summary>Reads the URLs of nodes in the cluster to join; empty for a node of a new cluster.</summary>
    /// <exception cref="SettingsException">A URL is invalid, or missing although the node is not an initial one.</exception>
    public IReadOnlyList<Uri> ReadAddresses(ParseResult parsed, NodeLocation location)
    {
        var addresses = NodeAddress
            .Split(parsed.GetValue(_join)!)
            .Select(part =>
                LocationOptionGroup.ParseSeed(part, location.Addresses[location.Id].Scheme)
                ?? throw new SettingsException($"\"{part}\" in --join is not a valid node address. Example: http://127.0.0.1:8080.")
            )
            .Concat(location.IsInitial ? [] : location.Seeds)
            .ToList();
        if (!location.IsInitial && addresses.Count == 0 && !NodeFolder.HasLog(location.DataFolder, location.Id))
        {
            throw new SettingsException(
                $"Node {location.Id} is not an initial node of the cluster; the initial nodes are 0 to {location.NodeCount}. To add it "
                    + "to a running cluster, use --join with the address of any of its nodes."
            );
        }

        if (addresses.Count > 0 && LocationOptionGroup.IsWildcard(location.Host) && !location.GivenAddresses.ContainsKey(location.Id))
        {
            throw new SettingsException(
                $"A node that listens on \"{location.Host}\" needs --advertise with its address to join a cluster."
            );
        }

        location.CheckJoin(IsReadReplica(parsed), addresses, _join.Name);
        return addresses;
    }

    /// <summary>Reads the StatefulSet in which the node runs; null for none.</summary>
    /// <exception cref="SettingsException">The node does not run in Kubernetes, or could not find its cluster again.</exception>
    public StatefulSet? ReadStatefulSet(ParseResult parsed, NodeLocation location)
    {
        if (parsed.GetValue(_statefulSet) is not { Length: > 0 } name)
        {
            return null;
        }

        if (location.Seeds.Count == 0)
        {
            throw new SettingsException("--stateful-set requires --peers with the DNS name of all pods, such as distdb-nodes:8080.");
        }

        return
            Environment.GetEnvironmentVariable("KUBERNETES_SERVICE_HOST") is { } host
            && Uri.CheckHostName(host) != UriHostNameType.Unknown
            && ushort.TryParse(Environment.GetEnvironmentVariable("KUBERNETES_SERVICE_PORT"), CultureInfo.InvariantCulture, out var port)
            ? new(name, new UriBuilder(Uri.UriSchemeHttps, host, port).Uri, parsed.GetValue(_serviceAccount)!)
            : throw new SettingsException(
                "--stateful-set works only in Kubernetes, which sets KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT."
            );
    }

    /// <summary>Whether the node never votes.</summary>
    public bool IsReadReplica(ParseResult parsed) => parsed.GetValue(_readReplica);

    /// <summary>Whether to move this node's files away and copy all data from the other nodes.</summary>
    public bool IsRebuilding(ParseResult parsed) => parsed.GetValue(_rebuild);
}
