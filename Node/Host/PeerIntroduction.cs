using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Database;
using DistDb.Node.Machine;
using DistDb.Node.Raft;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Node.Host;

/// <summary>What this node reports about itself when it connects to a peer.</summary>
internal sealed class PeerIntroduction(
    ulong incarnation,
    ClusterSettings cluster,
    ReplicationOptions options,
    TimeProvider time,
    RaftStorage storage,
    DatabaseSet databases,
    AppliedState applied,
    HealthMonitor health,
    OwnMembership membership
)
{
    public PeerIdentity Create() =>
        new()
        {
            Node = membership.Self.Value,
            LogId = storage.LogId,
            HasHistory = storage.LastIndex > LogIndex.Zero,
            Address = cluster.AddressOf(membership.Self),
            IsAdvertised = cluster.IsAdvertised,
            IsJoining = membership.IsJoining,
            IsReadReplica = cluster.IsReadReplica,
            ClusterSize = cluster.Nodes.Count,
            Members = membership.MemberIds,
            Voters = membership.VoterIds,
            LastEntry = storage.LastEntry,
            IsCopy = membership.IsUnconfirmedCopy,
            ClusterId = storage.ClusterId ?? applied.ClusterId,
            Sqlite = applied.ClusterId == Guid.Empty ? "" : databases.Library.Fingerprint,
            SqliteLibraries = [.. options.SqliteLibraries.Select(l => l.Fingerprint)],
            Extensions = databases.Extensions.Fingerprint,
            Version = BuildVersion.Current,
            ClusterProtocol = applied.Rules.Protocol,
            PostponesUpgrade = options.Maintenance.PostponesUpgrade,
            IsTrusted = health.CanRead(null),
            Incarnation = incarnation,
            ClockMs = time.GetUtcNow().ToUnixTimeMilliseconds(),
        };
}
