using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Transactions;

/// <summary>What the leader knows about a node whose clients have interactive transactions.</summary>
/// <param name="Incarnation">Identifies the node's process; 0 if unknown.</param>
/// <param name="SilenceMax">How long the node may take to respond; see <see cref="TransactionLimits.OriginSilenceMax"/>.</param>
/// <param name="IsSilent">Whether the node has sent no Raft response for that long.</param>
internal readonly record struct OriginState(ulong Incarnation, TimeSpan SilenceMax, bool IsSilent)
{
    /// <summary>
    /// The current state of a follower. A process that dies closes its connections, so without a connection half the time is enough.
    /// </summary>
    public static OriginState Of(NodeId node, IPeerTransport transport, RaftLoop raft, TransactionLimits limits)
    {
        var silenceMax = transport.StateOf(node).IsConnected ? limits.OriginSilenceMax : limits.OriginSilenceMax / 2;
        return new(transport.IdentityOf(node)?.Incarnation ?? 0, silenceMax, raft.SilenceOf(node) >= silenceMax);
    }
}
