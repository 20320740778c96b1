using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Raft;

namespace DistDb.Node.Transport;

/// <summary>
/// What a node reports about itself in the handshake, after the other node has proved that it knows the cluster secret. Both nodes check
/// it.
/// </summary>
internal sealed record PeerIdentity
{
    public required int Node { get; init; }

    /// <summary>The id of this node's log, see <see cref="Raft.Member.LogId"/>.</summary>
    public required ulong LogId { get; init; }

    /// <summary>Whether the log contains any entries. A new cluster is created only if no node has a history.</summary>
    public required bool HasHistory { get; init; }

    /// <summary>The node's URL, such as <c>http://127.0.0.1:8081</c>.</summary>
    public required string Address { get; init; }

    /// <summary>
    /// Whether <see cref="Address"/> overrides the address that other nodes know, so that they follow the node if it moves.
    /// </summary>
    public bool IsAdvertised { get; init; }

    /// <summary>Whether it wants to join an existing cluster.</summary>
    public required bool IsJoining { get; init; }

    /// <summary>Whether it never votes.</summary>
    public bool IsReadReplica { get; init; }

    /// <summary>The configured number of nodes of a new cluster, including the master.</summary>
    public required int ClusterSize { get; init; }

    /// <summary>The cluster's id; empty until this node has read it from the log.</summary>
    public required Guid ClusterId { get; init; }

    /// <summary>The fingerprint of the SQLite library that executes its entries; empty if there is none yet.</summary>
    public required string Sqlite { get; init; }

    /// <summary>The fingerprints of all SQLite libraries that it can use, newest first.</summary>
    public required IReadOnlyList<string> SqliteLibraries { get; init; }

    /// <summary>The SQLite extensions that it has loaded, with their digests; empty if it has none.</summary>
    public string Extensions { get; init; } = "";

    /// <summary>
    /// Whether nothing is known to be wrong with its data. Later changes are reported by
    /// <see cref="NodeReport.Trouble"/>.
    /// </summary>
    public bool IsTrusted { get; init; }

    /// <summary>The node's clock at the beginning of the connection, in milliseconds since 1970.</summary>
    public long ClockMs { get; init; }

    /// <summary>When this identity was received, as a timestamp of the monotonic clock; 0 for the node's own.</summary>
    public long ReadAt { get; init; }

    /// <summary>Identifies the process: a random number generated when it starts, as in <see cref="WriteId.Incarnation"/>.</summary>
    public ulong Incarnation { get; init; }

    /// <summary>The newest <see cref="ProtocolVersion"/> that it supports.</summary>
    public int Protocol { get; init; } = ProtocolVersion.Current;

    /// <summary>The <see cref="ProtocolVersion"/> that its cluster uses, as far as it knows. It rejects nodes that lack it.</summary>
    public int ClusterProtocol { get; init; } = ProtocolVersion.OldestPeer;

    /// <summary>Whether its operator wants the cluster to stay compatible with the previous release.</summary>
    public bool PostponesUpgrade { get; init; }

    /// <summary>The version of distdb, for messages.</summary>
    public required string Version { get; init; }

    /// <summary>Whether the dialer opens its second connection, for bulky messages.</summary>
    public bool IsBulk { get; init; }

    /// <summary>Whether the dialer belongs to another cluster, of which the acceptor is a member with an earlier log.</summary>
    public bool ClaimsAcceptor { get; init; }

    /// <summary>The ids of its cluster's members, as far as it knows.</summary>
    public IReadOnlyList<int> Members { get; init; } = [];

    public IReadOnlyList<int> Voters { get; init; } = [];

    /// <summary>The last entry of its log; null if its version does not report that.</summary>
    public LogPosition? LastEntry { get; init; }

    /// <summary>Whether it runs on a copy of its data directory, which may be outdated.</summary>
    public bool IsCopy { get; init; }

    /// <summary>What this dialer must tell a member that has another cluster now; null if the acceptor is no such node.</summary>
    /// <param name="acceptor">The node that it has reached.</param>
    /// <param name="record">What its membership says about that node; null if it is no member.</param>
    public PeerIdentity? ClaimOn(PeerIdentity acceptor, PeerRecord? record) =>
        record is { LogId: not 0 and var recorded } && recorded != acceptor.LogId && IsOfOtherCluster(acceptor)
            ? this with
            {
                ClaimsAcceptor = true,
            }
            : null;

    /// <summary>Whether both identities come from the same process.</summary>
    public bool IsSameProcess(PeerIdentity other) => Node == other.Node && Incarnation == other.Incarnation;

    /// <summary>
    /// Why the two nodes are incompatible, as a sentence for the operator of <paramref name="self"/>; null if they are compatible.
    /// </summary>
    public static string? Incompatibility(PeerIdentity self, PeerIdentity other)
    {
        if (other.Node == self.Node)
        {
            return other.LogId == self.LogId
                ? $"the peer is this node ({self.Node}) itself, or uses a copy of its data directory; check the addresses"
                : $"the peer also has the id {other.Node}; each node needs a unique id";
        }

        if (other.Protocol < ProtocolVersion.OldestPeer)
        {
            // The older node logs this text too, so it does not say "this node".
            return $"node {other.Node} runs DistDb {other.Version}, which cannot work with node {self.Node}, because its database files "
                + $"have no checksums; stop all nodes, and then start each with the version of node {self.Node}, on the same directory";
        }

        if (other.ClusterSize != self.ClusterSize && !(self.HasHistory || other.HasHistory || self.IsJoining || other.IsJoining))
        {
            return $"node {other.Node} was started for a cluster of {other.ClusterSize} nodes, this node for "
                + $"{self.ClusterSize}; start all nodes with the same <n>";
        }

        if (self.IsOfOtherCluster(other))
        {
            return $"node {other.Node} belongs to another cluster ({other.ClusterId}; this node's cluster is {self.ClusterId}); "
                + (self, other) switch
                {
                    ({ IsJoining: true }, _) => "to join that cluster, start this node once with --rebuild",
                    (_, { IsJoining: true }) => $"to join this cluster, start node {other.Node} once with --rebuild",
                    _ => "check the peers' addresses and data directories",
                };
        }

        // The older node logs this text too, so it does not say "this node".
        var (older, newer) = other.Protocol < self.Protocol ? (other, self) : (self, other);
        if (older.Protocol < newer.ClusterProtocol)
        {
            return $"the cluster uses protocol version {newer.ClusterProtocol} and cannot be downgraded, but node {older.Node} supports "
                + $"only version {older.Protocol}; start node {older.Node} with DistDb {newer.Version}, like node {newer.Node}";
        }

        if (other.Extensions != self.Extensions)
        {
            return $"node {other.Node} has {DescribeExtensions(other)}, this node {DescribeExtensions(self)}; use the same files in "
                + "--extensions on all nodes";
        }

        // A new cluster uses the newest library.
        var (own, others) = (
            self.Sqlite.Length > 0 ? self.Sqlite : self.SqliteLibraries[0],
            other.Sqlite.Length > 0 ? other.Sqlite : other.SqliteLibraries[0]
        );
        return !self.SqliteLibraries.Contains(others)
                ? $"node {other.Node} uses a SQLite library ({others}) that this node does not have; run the same version of distdb on both"
            : !other.SqliteLibraries.Contains(own)
                ? $"this node uses a SQLite library ({own}) that node {other.Node} does not have; run the same version of distdb on both"
            : null;
    }

    /// <summary>Whether both nodes know their clusters, and these differ.</summary>
    public bool IsOfOtherCluster(PeerIdentity other) =>
        ClusterId != Guid.Empty && other.ClusterId != Guid.Empty && ClusterId != other.ClusterId;

    private static string DescribeExtensions(PeerIdentity node) =>
        node.Extensions.Length == 0 ? "no SQLite extensions" : $"the SQLite extensions {node.Extensions}";

    internal void Write(WireWriter writer)
    {
        writer.WriteSigned(Node);
        writer.WriteFixed64(LogId);
        writer.WriteBool(HasHistory);
        writer.WriteText(Address);
        writer.WriteBool(IsJoining);
        writer.WriteSigned(ClusterSize);
        writer.WriteRaw(ClusterId.ToByteArray());
        writer.WriteText(Sqlite);
        writer.WriteTexts(SqliteLibraries);
        writer.WriteText(Version);
        writer.WriteBool(IsTrusted);
        writer.WriteFixed64(Incarnation);
        writer.WriteSigned(ClockMs);
        writer.WriteBool(IsReadReplica);
        writer.WriteText(Extensions);
        writer.WriteSigned(Protocol);
        writer.WriteBool(IsAdvertised);
        writer.WriteBool(IsBulk);
        writer.WriteSigned(ClusterProtocol);
        writer.WriteBool(PostponesUpgrade);
        writer.WriteBool(ClaimsAcceptor);
        writer.WriteBytes([.. Members.Select(id => checked((byte)id))]);
        if (LastEntry is { } last)
        {
            writer.WriteBytes([.. Voters.Select(id => checked((byte)id))]);
            writer.WriteBool(IsCopy);
            writer.WriteSigned(last.Term.Value);
            writer.WriteSigned(last.Index.Value);
        }

        // New fields go here, where older versions ignore them.
    }

    internal static PeerIdentity Read(ref WireReader reader) =>
        new()
        {
            Node = reader.ReadInt32(),
            LogId = reader.ReadFixed64(),
            HasHistory = reader.ReadBool(),
            Address = reader.ReadText(),
            IsJoining = reader.ReadBool(),
            ClusterSize = reader.ReadInt32(),
            ClusterId = new(reader.ReadRaw(16)),
            Sqlite = reader.ReadText(),
            SqliteLibraries = reader.ReadTexts(),
            Version = reader.ReadText(),
            IsTrusted = reader.ReadBool(),
            Incarnation = reader.ReadFixed64(),
            ClockMs = reader.ReadSigned(),
            IsReadReplica = reader.ReadBool(),
            Extensions = reader.ReadText(),
            Protocol = reader.ReadInt32(),
            IsAdvertised = reader.ReadBool(),
            IsBulk = reader.ReadBool(),
            ClusterProtocol = reader.ReadInt32(),
            PostponesUpgrade = reader.ReadBool(),
            ClaimsAcceptor = !reader.AtEnd && reader.ReadBool(),
            Members = reader.AtEnd ? [] : [.. reader.ReadBytes().ToArray().Select(id => (int)id)],
            Voters = reader.AtEnd ? [] : [.. reader.ReadBytes().ToArray().Select(id => (int)id)],
            IsCopy = !reader.AtEnd && reader.ReadBool(),
            LastEntry = reader.AtEnd ? null : new(new(reader.ReadSigned()), new(reader.ReadSigned())),
            ReadAt = TimeProvider.System.GetTimestamp(),
        };
}
