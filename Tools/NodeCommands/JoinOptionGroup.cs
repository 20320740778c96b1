using System.CommandLine;
using DistDb.Node;
using DistDb.Node.Raft;
using DistDb.Node.Storage;

namespace DistDb.Tools.NodeCommands;

/// <summary>The options for a node that gets its data from a running cluster.</summary>
internal sealed class JoinOptionGroup
{
    private readonly Option<string> _join = SettingOption.Create(
        "--join",
        "",
        "Join a running cluster: address of any of its nodes, such as http://127.0.0.1:8080, or a DNS name of all of them. "
            + "Separate several with commas."
    );

    // Has no environment variable, because it is for one start only.
    private readonly Option<bool> _rebuild = new("--rebuild")
    {
        Description = "Move this node's files aside and copy all data from the other nodes. Use once, after the files were damaged.",
    };

    private readonly Option<bool> _readReplica = SettingOption.Create(
        "--read-replica",
        false,
        "Never vote: the node receives all data and serves clients, but does not affect the majority."
    );

    private readonly Option<string> _upstream = SettingOption.Create(
        "--upstream",
        "",
        "Id of the node from which this read replica gets the writes. Default: the leader."
    );

    public IEnumerable<Option> All => [_join, _readReplica, _upstream, _rebuild];

    /// <summary>Reads the URLs of nodes in the cluster to join; empty for a node of a new cluster.</summary>
    /// <exception cref="SettingsException">A URL is invalid, or missing although the node is not an initial one.</exception>
    public IReadOnlyList<Uri> ReadAddresses(ParseResult parsed, NodeLocation location)
    {
        var addresses = LocationOptionGroup
            .Split(parsed.GetValue(_join)!)
            .Select(part =>
                LocationOptionGroup.ParseSeed(part, location.Addresses[location.Id].Scheme)
                ?? throw new SettingsException($"\"{part}\" in --join is not a valid node address. Example: http://127.0.0.1:8080.")
            )
            .Concat(location.Id.Value > location.NodeCount ? location.Seeds : [])
            .ToList();
        if (location.Id.Value > location.NodeCount && addresses.Count == 0 && !NodeFolder.HasLog(location.DataFolder, location.Id))
        {
            throw new SettingsException(
                $"Node {location.Id} is not an initial node of the cluster; these are 0 to {location.NodeCount}. To add it to a "
                    + "running cluster, use --join with the address of any of its nodes."
            );
        }

        if (IsReadReplica(parsed) && addresses.Count == 0 && !NodeFolder.HasLog(location.DataFolder, location.Id))
        {
            throw new SettingsException(
                "A read replica cannot form a new cluster. Use --join with the address of any node of a running cluster."
            );
        }

        return addresses;
    }

    /// <summary>Reads the node from which a read replica gets the writes; null for the leader.</summary>
    /// <exception cref="SettingsException">It is not another node's id, or this node is not a read replica.</exception>
    public NodeId? ReadUpstream(ParseResult parsed, NodeId self) =>
        parsed.GetValue(_upstream) is not { Length: > 0 } text ? null
        : !IsReadReplica(parsed)
            ? throw new SettingsException("Only read replicas can have an upstream. Add --read-replica, or remove --upstream.")
        : LocationOptionGroup.ParseId(text) is { } id && id != self ? id
        : throw new SettingsException($"--upstream is \"{text}\"; it must be the id of another node.");

    /// <summary>Whether the node never votes.</summary>
    public bool IsReadReplica(ParseResult parsed) => parsed.GetValue(_readReplica);

    /// <summary>Whether to move this node's files away and copy all data from the other nodes.</summary>
    public bool IsRebuilding(ParseResult parsed) => parsed.GetValue(_rebuild);
}
