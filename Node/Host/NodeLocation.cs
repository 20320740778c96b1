using System.Net;
using DistDb.Node.Machine.Settings;
using DistDb.Node.Raft;
using DistDb.Node.Storage;

namespace DistDb.Node.Host;

/// <summary>The location of a node, its files and the other nodes, as set on the command line.</summary>
/// <param name="NodeCount">The number of nodes, excluding node 0.</param>
/// <param name="Host">The address to listen on: <c>localhost</c> or an IP address.</param>
/// <param name="DataFolder">The directory that contains <c>node-&lt;id&gt;</c>.</param>
/// <param name="Addresses">The URLs of all nodes, including this one, except those that must be discovered.</param>
/// <param name="GivenAddresses">The URLs specified in <c>--peers</c>, which may include other nodes.</param>
internal sealed record NodeLocation(
    NodeId Id,
    int NodeCount,
    string Host,
    int Port,
    string DataFolder,
    IReadOnlyDictionary<NodeId, Uri> Addresses,
    IReadOnlyDictionary<NodeId, Uri> GivenAddresses
)
{
    /// <summary>The highest id of a node, and so the maximum number of nodes excluding node 0.</summary>
    public const int NodeCountMax = 99;

    /// <summary>The initial nodes and this one, by id.</summary>
    public IReadOnlyList<NodeId> Nodes => [.. Enumerable.Range(0, NodeCount + 1).Select(i => new NodeId(i)).Union([Id])];

    /// <summary>The names and URLs without an id in <c>--peers</c>, at which the other nodes are discovered.</summary>
    public IReadOnlyList<Uri> Seeds { get; init; } = [];

    /// <inheritdoc cref="Transport.PeerTransportOptions.DnsServer"/>
    public IPEndPoint? DnsServer { get; init; }

    /// <inheritdoc cref="Transport.PeerIdentity.IsAdvertised"/>
    public bool IsAdvertised { get; init; }

    /// <summary>Whether this is one of the nodes that form a new cluster.</summary>
    public bool IsInitial => Id.Value <= NodeCount;

    /// <summary>Whether this node forms a cluster alone, so that no other node needs its address or its secret.</summary>
    public bool IsAlone => Nodes.Count == 1 && Seeds.Count == 0;

    /// <summary>Whether the node is reachable only from this machine.</summary>
    public bool IsLoopback => Host == "localhost" || IPAddress.IsLoopback(IPAddress.Parse(Host));

    /// <summary>Checks that a read replica has a cluster: one to join, or the one in its log.</summary>
    /// <param name="option">The name by which the user knows <paramref name="join"/>.</param>
    /// <exception cref="SettingsException">It has none.</exception>
    public void CheckJoin(bool isReadReplica, IReadOnlyList<Uri> join, string option)
    {
        if (isReadReplica && join.Count == 0 && !NodeFolder.HasLog(DataFolder, Id))
        {
            throw new SettingsException($"A read replica cannot form a new cluster. Set {option} to the address of a running node.");
        }
    }
}
